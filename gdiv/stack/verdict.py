"""Judge a whole map, and note where its assumptions fail, each time with a remedy."""

import warnings
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import xarray as xr

from gdiv.maps.areas import LARGE_GAP, hidden_shares
from gdiv.maps.flags import FLAGS, HALF, has_flag, is_trusted, share_flagged
from gdiv.maps.summaries import STILL_KEY, format_speed
from gdiv.maps.years import each_year, list_years
from gdiv.pixels.enlargement import describe_enlargement
from gdiv.scenes.passes import INFERRED
from gdiv.stack.assessment import USABLE
from gdiv.stack.one_block import Findings, Problem
from gdiv.stack.seasons import ENOUGH_SEASONS
from gdiv.stack.variances import ERRORS

MORE_SCENES = (
    "add clear scenes from late summer: more years for slow ice, or scenes a few days apart for "
    "fast ice"
)
OTHER_PAIR = (
    "add clear scenes to form a stack, or choose two with similar illumination: years apart for "
    "slow ice, or days apart for fast ice"
)
NO_DATA_REMEDY = (
    "check that no cloud or snow mask removes the ice, and check the no-data value, the band and "
    "the position of the outline"
)
#: Cause and remedy where a flag takes most of the confirmed motion.
LATER_FLAGS = {
    "against_slope": (
        "the measured motion points uphill",
        "check the order of the dates, and the elevation model",
    ),
    "uncertain": (
        "the displacement of the ice is too small compared with its uncertainty",
        "use scenes that are further apart in time, or have finer pixels",
    ),
}
#: Maps that only trusted ice has, and those that a filled vector lacks if it is left out.
RATES = ("v_trend", "v_trend_error", "v_seasonal", "v_seasonal_error")
VECTORS = ("vx", "vy", "v", "vx_error", "vy_error", "v_error", "v_change_error")

#: Notes on what the scenes lack.
FEW_SUMMERS = (
    "few summers are available; with three or more, the moving texture is separated from the "
    "stationary pattern much more reliably"
)
NO_ORBITS = (
    "unknown orbits widen the uncertainty, because parallax between orbits can look like motion; "
    "state them in a column orbit of scenes.csv or in a coordinate orbit"
)
CYCLE = f"unknown orbits were inferred from the repeat cycle, and are numbered from {INFERRED}"
NO_GROUND = (
    "too little stable ground is visible, so the scenes are co-registered on the ice, and all "
    "vectors may share a common error; use scenes that include the surrounding rock, or pass a "
    "smaller --margin to gdiv stack"
)


def shows_motion(velocity: xr.Dataset) -> bool:
    """Check that enough of the ice has a motion without a flag."""
    ice = ~has_flag(velocity["flags"], "outside_outline")
    ice &= velocity.vx.notnull() | has_flag(velocity["flags"], "filled")  # also with fill=False
    return int(is_trusted(velocity["flags"]).sum()) >= USABLE * max(int(ice.sum()), 1)


def give_verdict(velocity: xr.Dataset, limit: float | None, hidden: float = 0.0) -> str:
    """Say why a map is no result, and its remedy; empty if it shows motion or still ice.

    `hidden` is the part of the ice that fewer than two scenes show, if that is known.
    """
    if shows_motion(velocity) or velocity.attrs.get(STILL_KEY):
        return ""
    cause, remedy = _find_cause(velocity, limit, hidden)
    return f"{cause}, so do not use the speeds; {remedy}"


def name_lack_of_data(share: float) -> str:
    """State a part of the ice without data."""
    return f"{100 * share:.0f} % of the ice has no data in any pair of scenes"


def _find_cause(velocity: xr.Dataset, limit: float | None, hidden: float) -> tuple[str, str]:
    """Name the first step at which the ice is lost, and its remedy."""
    flags = velocity["flags"]
    ice = ~has_flag(flags, "outside_outline")

    # 1. The scenes must show the ice.
    unseen = ice & has_flag(flags, "no_vector") & ~has_flag(flags, "filled")
    if (share := max(hidden, int(unseen.sum()) / max(int(ice.sum()), 1))) > HALF:
        return name_lack_of_data(share), NO_DATA_REMEDY

    # 2. A motion that the check confirms may have been flagged afterwards.
    confirmed = ice & velocity.vx.notnull()
    confirmed &= ~has_flag(flags, "filled") & ~has_flag(flags, "stationary")
    if confirmed.sum() >= USABLE * ice.sum():
        for name, finding in LATER_FLAGS.items():
            if (confirmed & has_flag(flags, name)).sum() > HALF * confirmed.sum():
                return finding

    # 3. Else the scenes do not show the motion.
    remedy = MORE_SCENES
    if len(velocity.attrs.get("scene_dates", "").split()) == 2:
        remedy = OTHER_PAIR
    if limit is not None:
        remedy = f"omit max_speed= or --max-speed, or {remedy}"
    return "these scenes show no motion that passes validation", remedy


def state_stillness(velocity: xr.Dataset) -> dict[str, str | float]:
    """Make the attributes of ice that is measured as still, with the speed that it stays below."""
    still = has_flag(velocity["flags"], "stationary") & velocity.v.notnull()
    if shows_motion(velocity) or not still.any():
        return {}
    limit = (velocity.v + 2 * velocity.v_error).where(still).mean()
    return {
        STILL_KEY: float(limit),
        "change": "no change can be measured on still ice",
        "seasons": "",
    }


def withhold_motion(velocity: xr.Dataset, fill: bool = True) -> xr.Dataset:
    """Flag every trusted vector of a map in memory as ``filled``, in the mean and in each year."""
    for period in (velocity, *each_year(velocity)):  # the years share their arrays with it
        trusted = is_trusted(period["flags"])
        period["flags"].values[trusted] |= FLAGS["filled"] + FLAGS["no_vector"] * (not fill)
        for name in filter(period.__contains__, RATES if fill else RATES + VECTORS):
            period[name].values[trusted] = np.nan
    return velocity


@dataclass(frozen=True)
class Noted:
    """Limits from which a note is given.

    Values without another origin were set by hand as round numbers; they change no map.
    """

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

    flagged: int  # pixels whose scenes do not show the motion of the model
    measured: int  # pixels with an event; the other sums are over these
    x: float
    y: float
    speed: float


def name_lacks(problem: Problem, has_ground: bool) -> list[str]:
    """List the notes on what the scenes lack."""
    lacks = {
        FEW_SUMMERS: np.unique(problem.seasons).size < ENOUGH_SEASONS,
        NO_ORBITS: problem.settings.parallax > 0,
        CYCLE: bool((problem.orbits >= INFERRED).any()),
        NO_GROUND: not has_ground,
    }
    return [note for note, applies in lacks.items() if applies]


def name_moving_ground(share: float) -> list[str]:
    """List the note on a share of the stable ground that moves, unless it is small."""
    note = (
        f"{100 * share:.0f} % of the stable ground does not agree with the rest, and was not used "
        "for co-registration; if it is a glacier, mark it in a file named unstable"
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
            f"some ice is nearly as fast as the limit of the search, {limit:g} m/yr; raise the "
            "limit with max_speed= or --max-speed"
        )
    if (true_pixel := max(each.true_pixel for each in findings)) > 1:
        notes.append(describe_enlargement(true_pixel, spacing))
    notes += name_moving_ground(np.nan_to_num([each.moving_ground for each in findings]).max())
    if any(each.suspect_drift for each in findings):
        notes.append(
            "the stable ground moves steadily relative to the geolocation of the scenes, so the "
            "uncertainties are large; if it is a glacier, mark it in a file named unstable"
        )
    if not all(each.separable for each in findings):
        notes.append(
            "the seasons hardly share an orbit and a terrain model, so false motion cannot be "
            "separated from the motion of the ice, and the uncertainties are large; add scenes "
            "from one orbit in each season"
        )
    if 0 < max(each.path for each in findings) < ERRORS.short_path and is_usable:
        notes.append(
            f"the ice moves by less than {ERRORS.short_path:g} pixels from the first scene to the "
            "last, so its speed may be overestimated by up to a factor of two; add scenes from "
            "more years"
        )
    years = each_year(velocity)
    if unseen := [str(int(own.year)) for own in years if not own["count"].values[ice].any()]:
        notes.append(f"no pair measures {', '.join(unseen)}; add clear scenes from those summers")
    notes += _name_gaps(velocity) if is_usable else []
    if not velocity.attrs["verdict"] and share_flagged(velocity)["stationary"] > NOTED.mostly_still:
        notes.append(
            "most of the ice seems still: it may be slow, or the scenes may show only a "
            "stationary pattern; add scenes from late summer, or from more years"
        )
    if slips := sorted({year for each in findings for year in each.slips}):
        notes.append(
            f"the ice is stationary in most years, but moved in {', '.join(map(str, slips))}, as "
            "in a slip; to map that event, solve only the summers before and after it"
        )
    tied = {last for each in findings for first, last in each.tied if last - first == 1}
    if hidden := [year for year in differing if year in tied and differing[year].flagged]:
        notes.append(
            f"the terrain model of the scenes changes in {', '.join(map(str, hidden))}, so these "
            "years are only estimated, and are flagged; to measure them, use scenes from one "
            "processing baseline"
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
        f"{100 * share:.0f} % of the trusted ice is hidden in {year}, and is assumed to change "
        "like the rest; add clear scenes from that year"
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
            f"{100 * largest.measured / pixels:.0f} % of the ice, around x = {x:.0f}, y = "
            f"{y:.0f}, moved at {format_speed(speed)}; use the annual maps with their flags "
            "instead of the mean or the trend"
        )
    flagged = [n for n, each in differing.items() if each.flagged > NOTED.unsteady * pixels]
    if years := [str(year) for year in flagged if year not in events]:
        notes.append(
            f"the scenes of {', '.join(years)} do not show the mean motion on parts of the ice, "
            "which are flagged; use scenes from one orbit and processing baseline, or add scenes "
            "that are days apart if the flow is not steady"
        )
    return notes
