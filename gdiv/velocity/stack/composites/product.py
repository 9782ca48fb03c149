"""Velocity of a glacier from the composites of its summers, with errors, flags and years."""

from itertools import pairwise
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.flow.matching import check_options
from gdiv.flow.plugins import MatcherLike, choose_matcher
from gdiv.imagery.local.own_data import StackError, restore_order, standardise_cube
from gdiv.imagery.local.own_masks import Masks
from gdiv.velocity.periods import PERIODS
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.blocks import report
from gdiv.velocity.stack.composites.averaging import Composite
from gdiv.velocity.stack.composites.summers import compose
from gdiv.velocity.stack.composites.tracking import Year, judge, weighted_mean
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.seasons import Span, find_spans, time_coordinates
from gdiv.velocity.stack.large.layout import whole_of
from gdiv.velocity.stack.maps.layers import with_years
from gdiv.velocity.stack.maps.surface import YX, Motion, Surface
from gdiv.velocity.stack.notes import name_lacks, warn_of_notes
from gdiv.velocity.stack.preparation import MIN_SIDE, Problem
from gdiv.velocity.stack.product import describe_problem, describe_scenes, with_crs_of
from gdiv.velocity.stack.verdict import USABLE, give_verdict, shows_motion, withhold_motion
from gdiv.velocity.standard_errors import CORRELATION_LENGTH

#: What to do where composites fail.
FIX = "use gdiv.velocity_from_stack"
#: Support of one year from which its motion is confirmed, in a window full of ice. Stable ground
#: seldom reaches it. With only two summers, real scenes with shuffled dates reach more.
CONFIRMED, CONFIRMED_ALONE = 0.25, 0.4
#: Share of confirmed ice that needs no note; the slow margins are the rest.
MOST = 0.75
#: Distance over which errors are alike, pixels: the width of the window that weighs the matches.
CORRELATED = 4 * WINDOW


def velocity_from_composites(
    cube: xr.Dataset | xr.DataArray,
    masks: Masks | None = None,
    *,
    matcher: MatcherLike | None = None,
    **options: Any,
) -> xr.Dataset:
    """Compute the velocity of a glacier by matching the composites of successive summers.

    This is faster than `gdiv.velocity_from_stack`, has no prior of ice flow, and works with any
    matcher. It suits ice that moves by one to ten pixels a year, and is less accurate.

    Parameters
    ----------
    cube, masks : xarray.Dataset
        As in `gdiv.velocity_from_stack`, with scenes of two or more summers.
    matcher : str, Matcher or callable, optional
        As in `gdiv.match_images`; by default the learned solver.
    **options
        Options of the matcher.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy``, ``v``, their errors in m/yr, ``count`` and ``flags``, as a mean in which
        each year counts by how clearly it shows the motion. ``annual_vx`` and the like have the
        years (see `gdiv.annual_velocity`). Motion that the images do not confirm, or that is too
        fast for a composite, has the flag ``filled``; ice that seems still has ``stationary``.

    Raises
    ------
    StackError
        If fewer than two summers show the ice.

    Warns
    -----
    UserWarning
        If an assumption fails. The attributes ``verdict`` and ``notes`` keep these texts.

    Examples
    --------
    >>> cube = gdiv.open_stack("scenes", outline="glacier.gpkg")  # doctest: +SKIP
    >>> gdiv.velocity_from_composites(cube, matcher="raft-alone").v.plot()  # doctest: +SKIP
    """
    chosen = choose_matcher(matcher, options)
    check_options(chosen, options)
    cube = standardise_cube(cube, masks, MIN_SIDE)
    problem = describe_problem(cube)
    years = _pair_summers(cube, problem)
    stable = cube.stable.values if "stable" in cube else np.zeros_like(cube.glacier)
    estimates = {}
    for span, year in years.items():
        report(f"matching the summers of {span[0]} and {span[1]}")
        estimates[span] = year.measure(chosen, options, stable)

    hidden = [span for span in years if _changes_terrain(problem, span)]
    used = [span for span in years if span not in hidden] or hidden
    mean = weighted_mean([estimates[span] for span in used])
    needed = CONFIRMED if len(years) > 1 else CONFIRMED_ALONE
    whole = _checked(judge(mean, [years[span] for span in used], needed), cube, used != hidden)
    annual = {
        span: _checked(judge(estimates[span], [year], needed), cube, span not in hidden)
        for span, year in years.items()
    }
    whole = _with_spread(whole, list(annual.values()))
    velocity = _assemble(cube, problem, whole, annual)
    velocity = velocity if shows_motion(velocity) else withhold_motion(velocity)

    notes = _collect_notes(cube, whole, annual, hidden)
    notes += name_lacks(problem, bool((stable & ~whole.missing).any()))
    velocity.attrs = describe_scenes(cube, "composites") | {
        PERIODS: len(years),
        "matcher": chosen.name,
        "composites": len(years) + 1,
        CORRELATION_LENGTH: CORRELATED * problem.spacing,
        "travel_years": 1.0,
        "verdict": give_verdict(velocity, None, f"add clear scenes of late summer, or {FIX}"),
        "notes": "\n".join(notes),
    }
    warn_of_notes(velocity)
    return with_crs_of(restore_order(velocity, cube), cube)


def _pair_summers(cube: xr.Dataset, problem: Problem) -> dict[Span, Year]:
    """Pair each summer that shows the ice with the next."""
    summers, ice = {}, cube.glacier.values
    if find_spans(problem.seasons, False):
        report(f"averaging {len(problem.years)} scenes")
        layers = compose(cube, problem)[list(Composite._fields)].compute()
        for season in layers.season.values.tolist():
            summer = Composite(*(each.values for each in layers.sel(season=season).values()))
            if np.isfinite(summer.contrast[ice]).any():
                summers[season] = summer
    if len(summers) < 2:
        raise StackError(f"composites need two summers that show the ice; add scenes, or {FIX}")
    return {(a, b): Year(summers[a], summers[b], ice) for a, b in pairwise(summers)}


def _changes_terrain(problem: Problem, span: Span) -> bool:
    return bool(np.ptp(problem.terrains[np.isin(problem.seasons, span)]))


def _confirmed(motion: Motion, cube: xr.Dataset) -> float:
    """Share of the measured ice without a doubt."""
    ice = cube.glacier.values & ~motion.missing
    return float((ice & ~motion.filled & ~motion.stationary).sum() / max(ice.sum(), 1))


def _checked(motion: Motion, cube: xr.Dataset, is_sound: bool) -> Motion:
    """Flag all ice of a period that is unsound, or has no more confirmed ice than chance gives."""
    if is_sound and _confirmed(motion, cube) >= USABLE:
        return motion
    return motion._replace(filled=cube.glacier.values & ~motion.stationary & ~motion.missing)


def _with_spread(whole: Motion, years: list[Motion]) -> Motion:
    """Let the error of the mean cover the confirmed years, which it does not weigh alike."""
    confirmed = np.stack([~(year.filled | year.stationary | year.missing) for year in years])
    squares = np.stack([(year.velocity - whole.velocity) ** 2 for year in years])
    variance = (squares * confirmed[:, None]).sum(0) / confirmed.sum(0).clip(1)
    return whole._replace(sigma=np.maximum(whole.sigma, np.sqrt(variance, dtype=np.float32)))


def _assemble(
    cube: xr.Dataset, problem: Problem, whole: Motion, annual: dict[Span, Motion]
) -> xr.Dataset:
    surface = Surface(cube, whole_of(cube.glacier.shape))
    # A match starts at its pixel already, so it need not travel.
    mean, *years = (surface.to_velocity(each, 0.0, True) for each in (whole, *annual.values()))
    velocity = with_years(mean, [year.assign(v_change_error=year.v_error) for year in years])
    axes = {axis: (axis, cube[axis].values, layer_attributes(axis)) for axis in YX}
    dates = pd.DatetimeIndex(cube.time.values)
    return velocity.assign_coords(axes | time_coordinates(list(annual), dates, problem.seasons))


def _collect_notes(
    cube: xr.Dataset, whole: Motion, annual: dict[Span, Motion], hidden: list[Span]
) -> list[str]:
    notes = []
    if 0 < (share := _confirmed(whole, cube)) < MOST:
        notes.append(
            f"{100 * (1 - share):.0f} % of the ice is flagged: it is too fast or too slow for "
            f"composites, or shows no lasting texture; to measure it, {FIX}"
        )
    if hidden:
        notes.append(
            f"the terrain model of the scenes changes in {_name(hidden)}, so these years are "
            "flagged; to measure them, use scenes of one processing baseline"
        )
    shares = {span: _confirmed(annual[span], cube) for span in annual if span not in hidden}
    if weak := [span for span, share in shares.items() if share < max(shares.values()) / 2]:
        notes.append(
            f"the composites confirm little motion in {_name(weak)}, so the mean rests on the "
            f"other years, and would miss a surge; add clear scenes, or {FIX}"
        )
    return notes


def _name(spans: list[Span]) -> str:
    return ", ".join(str(last) for _, last in spans)
