"""Say where a stack's assumptions fail, each time with what the user can do about it."""

import warnings
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import xarray as xr

from gdiv.maps.flags import HALF, has_flag, is_trusted, share_flagged
from gdiv.maps.same_ice import LARGE_GAP, hidden_shares
from gdiv.maps.summaries import format_speed
from gdiv.maps.years import each_year, list_years
from gdiv.pixels.enlargement import describe_enlargement
from gdiv.scenes.passes import INFERRED
from gdiv.stack.one_block import Findings
from gdiv.stack.preparation import Problem
from gdiv.stack.seasons import ENOUGH_SEASONS
from gdiv.stack.variances import ERRORS
from gdiv.stack.verdict import NO_DATA_REMEDY, name_lack_of_data, shows_motion

#: Notes on what the scenes lack.
FEW_SUMMERS = "few summers: three or more tell moving from stationary texture much better"
NO_ORBITS = (
    "unknown orbits count as one; if there are several, name them in a column orbit of "
    "scenes.csv or a coordinate orbit, or their false motion enters the map"
)
CYCLE = f"unknown orbits were inferred from the repeat cycle, and are numbered from {INFERRED}"
NO_GROUND = (
    "too little stable ground is visible, so the scenes are registered on the ice, and all "
    "vectors may share an error; use scenes that show the rock around it (gdiv stack also takes a "
    "smaller --margin)"
)


@dataclass(frozen=True)
class Noted:
    """Limits from which a note is given."""

    #: Part of the ice near a given largest speed from which the limit may be too low.
    near_limit: float = 0.005
    #: Part of the stable ground that may seem to move, as shadows and snow do.
    moving_ground: float = 0.25
    #: Part of the ice on which a year must differ from the mean for a note.
    unsteady: float = 0.08
    #: Pixels of the smallest event that is named: half a window of the fit.
    event: int = 600
    #: Fraction of the ice that seems still from which a note explains it.
    mostly_still: float = 0.5


NOTED = Noted()


class ScenesWarning(UserWarning):
    """The scenes lack something that would make their velocity more certain."""


class Departure(NamedTuple):
    """Sums over the pixels in which one period departs from the usual flow."""

    doubted: int  # pixels whose scenes do not show the motion of the model
    measured: int  # pixels with an event; the other sums are over these
    x: float
    y: float
    speed: float


def name_lacks(problem: Problem, has_ground: bool) -> list[str]:
    """List the notes on what the scenes lack."""
    lacks = {
        FEW_SUMMERS: np.unique(problem.seasons).size < ENOUGH_SEASONS,
        NO_ORBITS: not problem.orbits.all(),
        CYCLE: bool((problem.orbits >= INFERRED).any()),
        NO_GROUND: not has_ground,
    }
    return [note for note, applies in lacks.items() if applies]


def name_moving_ground(share: float) -> list[str]:
    """List the note on a share of the stable ground that moves, unless it is small."""
    note = (
        f"{100 * share:.0f} % of the stable ground does not agree with the rest, and was not "
        "used for the registration; if it is a glacier, mark it in a file named unstable"
    )
    return [note] if share > NOTED.moving_ground else []


def name_hidden_ice(share: float) -> list[str]:
    """List the note on a share of the ice that fewer than two scenes show, if it is most."""
    return [f"{name_lack_of_data(share)}; {NO_DATA_REMEDY}"] if share > HALF else []


def warn_of_notes(velocity: xr.Dataset) -> None:
    """Issue the verdict and every note of a result, which its report shows too."""
    for text in filter(None, [velocity.attrs["verdict"], *velocity.attrs["notes"].splitlines()]):
        kind = ScenesWarning if text in (FEW_SUMMERS, NO_ORBITS, CYCLE, NO_GROUND) else UserWarning
        warnings.warn(text, kind, stacklevel=3)


def collect_notes(
    velocity: xr.Dataset,
    findings: list[Findings],
    limit: float | None,
    differing: dict[int, Departure],
    pixels: int,
    spacing: float,
) -> list[str]:
    """List the warnings of a stack, or of a sample of its `pixels` of ice, given its departures."""
    ice = ~has_flag(velocity["flags"], "outside_outline").values
    notes = []
    is_usable = shows_motion(velocity)  # else the verdict warns of all speeds
    fastest = np.maximum(abs(velocity.vx), abs(velocity.vy)).values[ice]
    if limit is not None and np.mean(fastest > 0.9 * limit) > NOTED.near_limit:
        notes.append(
            f"some ice is nearly as fast as the limit of the search, {limit:g} m/yr; raise it: "
            "max_speed=, or --max-speed"
        )
    if (true_pixel := max(each.true_pixel for each in findings)) > 1:
        notes.append(describe_enlargement(true_pixel, spacing))
    notes += name_moving_ground(np.nan_to_num([each.moving_ground for each in findings]).max())
    if any(each.suspect_drift for each in findings):
        notes.append(
            "the stable ground moves steadily against the geolocation of the scenes, so the errors "
            "are wide; if it is a glacier, mark it in a file named unstable"
        )
    if not all(each.separable for each in findings):
        notes.append(
            "the seasons hardly share an orbit and a terrain model, so false motion mixes with "
            "that of the ice, and the errors are wide; add scenes of one orbit in each season"
        )
    if 0 < max(each.path for each in findings) < ERRORS.short_path and is_usable:
        notes.append(
            f"the ice moves by less than {ERRORS.short_path:g} pixels from the first scene to "
            "the last, and may read up to twice too fast; add scenes of more years"
        )
    years = each_year(velocity)
    if unseen := [str(int(own.year)) for own in years if not own["count"].values[ice].any()]:
        notes.append(f"no pair measures {', '.join(unseen)}; add clear scenes of those summers")
    notes += _name_gaps(velocity) if is_usable else []
    if not velocity.attrs["verdict"] and share_flagged(velocity)["stationary"] > NOTED.mostly_still:
        notes.append(
            "most ice seems still: it may be slow, or the scenes show only what stays in place; "
            "add scenes of late summer, or of more years"
        )
    if slips := sorted({year for each in findings for year in each.slips}):
        notes.append(
            f"the ice stays in place in most years, but not in {', '.join(map(str, slips))}, as in "
            "a slip; to map that, solve the summers before and after it alone"
        )
    tied = {last for each in findings for first, last in each.tied if last - first == 1}
    if hidden := [year for year in differing if year in tied and differing[year].doubted]:
        notes.append(
            f"the terrain model of the scenes changes in {', '.join(map(str, hidden))}, so these "
            "years are flagged estimates; to measure them, use scenes of one processing baseline"
        )
    differing = {year: each for year, each in differing.items() if year not in hidden}
    notes += _name_departures(differing, pixels)
    return notes + _name_spurts(findings, pixels) * is_usable


def _name_spurts(findings: list[Findings], pixels: int) -> list[str]:
    areas = [(each.factor**2 * spurt.pixels, spurt) for each in findings for spurt in each.spurts]
    if not areas:
        return []
    area, largest = max(areas)
    seasons = ", ".join(map(str, sorted({spurt.season for _, spurt in areas})))
    return [
        f"the flow is not steady within {seasons}, as in a surge or a strong seasonal cycle: in "
        f"{largest.season}, {min(100 * area / pixels, 100):.0f} % of the ice moved "
        f"{largest.ratio:.1f} times as fast at the end of the season as at its start; to map "
        "that, solve the early and the late scenes separately"
    ]


def _name_gaps(velocity: xr.Dataset) -> list[str]:
    trusted = is_trusted(velocity["flags"])
    hidden = hidden_shares(np.stack([year.v.values[trusted] for year in each_year(velocity)]))
    return [
        f"{100 * share:.0f} % of the trusted ice is hidden in {year}, and is taken to change like "
        "the rest; add clear scenes of that year"
        for year, share in zip(list_years(velocity), hidden, strict=True)
        if LARGE_GAP < share < 1
    ]


def _name_departures(differing: dict[int, Departure], pixels: int) -> list[str]:
    notes = []
    if events := {year: each for year, each in differing.items() if each.measured > NOTED.event}:
        year, largest = max(events.items(), key=lambda item: item[1].speed)
        x, y, speed = np.array(largest[2:]) / largest.measured
        notes.append(
            f"the flow is not steady in {', '.join(map(str, events))}, as in a surge: in {year}, "
            f"{100 * largest.measured / pixels:.0f} % of the ice, around x = {x:.0f}, y = {y:.0f}, "
            f"moved at {format_speed(speed)}; use the years with their flags, not the mean or the "
            "trend"
        )
    doubted = [n for n, each in differing.items() if each.doubted > NOTED.unsteady * pixels]
    if years := [str(year) for year in doubted if year not in events]:
        notes.append(
            f"the scenes of {', '.join(years)} do not show the mean motion on parts of the ice, "
            "which are flagged; if the flow is not steady, add scenes that are days apart"
        )
    return notes
