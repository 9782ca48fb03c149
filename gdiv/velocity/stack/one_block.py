"""Solve and assess one block of a stack."""

from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from gdiv.base.parallel import load_in_task
from gdiv.images.arrays import Image, Mask, Series
from gdiv.images.contrast import merge_bands
from gdiv.velocity.stack.change.events import find_events
from gdiv.velocity.stack.change.months import measure_months
from gdiv.velocity.stack.change.periods import History, trace_history
from gdiv.velocity.stack.errors.assessment import Assessment, assess
from gdiv.velocity.stack.errors.parts import suspect_drift
from gdiv.velocity.stack.errors.unconfirmed import stand_in, trust_in
from gdiv.velocity.stack.estimates.scaled_balance import estimate_flow
from gdiv.velocity.stack.inputs.cells import Cells
from gdiv.velocity.stack.inputs.lost_ice import hide_lost_ice
from gdiv.velocity.stack.inputs.pairs import choose_pairs
from gdiv.velocity.stack.inputs.scenes import Brightness, Integers, find_colour, prepare_scenes
from gdiv.velocity.stack.inputs.seasons import find_spans
from gdiv.velocity.stack.inputs.timeline import Timeline
from gdiv.velocity.stack.solver.drift import without_warps
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.model import report, solve, stable_cells
from gdiv.velocity.stack.solver.registration import orbits_are_separable
from gdiv.velocity.stack.solver.search.reach import plan_searches

#: Smallest side of a block that can be solved, pixels.
MIN_SIDE = 16
#: Part of the ice with support that confirms a solution although the held-out pairs do not.
SUPPORTED = 0.3
#: Part of the ice that must be too fast for the given pixels, if larger ones are to be kept.
BEYOND = 0.05


class Problem(NamedTuple):
    """What all blocks share."""

    years: Series  # of each scene, since the first
    seasons: Integers
    orbits: Integers
    spacing: float  # m per pixel
    limit: float  # of the speed, pixels per year; perhaps infinite
    stationary: bool
    physics: bool
    steady: bool = False
    first: float = 0.0  # part of its calendar year that had passed at the first scene


class Findings(NamedTuple):
    """Facts about a block for the summary and the warnings."""

    bands: Series  # weights
    pairs: int
    factor: int  # by which the pixels were enlarged
    searched: float  # largest speed, pixels per year
    confirmation: float  # score of the held-out pairs
    trust: float  # part of the motion that is kept where it has no support
    estimated: bool  # the balance flow stands in for some of the rest
    moving_ground: float  # part of the stable ground; NaN without any
    suspect_drift: float  # pixels per year
    separable: bool  # the maps of the orbits cannot absorb motion
    path: float  # of the faster supported ice from the first scene to the last, pixels; 0 without
    months: Series | None  # relative speeds and their errors


class Block(NamedTuple):
    """A solved block. Lengths are in its own pixels, which may be enlarged."""

    cells: Cells
    velocity: Image  # (cells, 2)
    profile: Image  # (H, W); across the valley
    assessment: Assessment
    years: History | None  # of two or more seasons
    summers: History
    seen: Mask  # (H, W)
    ice: Mask  # in the given pixels, like `lost`
    lost: Integers  # season from which a pixel is no ice
    findings: Findings


def solve_block(
    problem: Problem, block: tuple[Any, Mask, Mask], keeps_budget: bool = False
) -> Block | None:
    """Solve lazy images (scenes, bands, H, W) with ice and stable ground; None without a pair."""
    lazy, ice, stable = block
    loaded = np.asarray(load_in_task(lazy), np.float32)
    images, bands = merge_bands(loaded)
    shown = np.isfinite(images[:, ice]).any(1)
    years, seasons = problem.years[shown], problem.seasons[shown]
    pairs = choose_pairs(years)
    if not pairs or min(ice.shape) < MIN_SIDE:
        return None
    images = images[shown]
    lost = hide_lost_ice(images, loaded[shown, 0], ice, seasons)
    colour = find_colour(loaded, ice)
    del loaded, lazy, block
    # A lake that is there from the start has a shore like any other margin.
    ice = ice & (lost > seasons[0])
    if not ice.any():
        return None
    orbits = problem.orbits[shown]
    given = Brightness(images, years, seasons, orbits, ice, stable, problem.spacing, colour)
    timeline = Timeline(problem.years, problem.seasons)
    plans = plan_searches(given, pairs, problem.limit, problem.stationary)
    for factor, reach in plans:
        scenes = prepare_scenes(given.coarsened(factor))
        stack = Stack(scenes, pairs, problem.stationary, problem.physics)
        state, support = solve(stack, reach, problem.limit / factor, timeline, problem.steady)
        found, counts = assess(state, support)
        # Enlarged pixels must show motion that the given ones cannot reach.
        beyond = factor * np.abs(state.velocity).max(1) > 0.7 * plans[-1].reach[max(reach)]
        if np.mean((beyond & ~found.filled)[stack.cells.ice]) >= BEYOND:
            break

    if not keeps_budget:
        found = found._replace(budget=None)
    cells, velocity = stack.cells, state.velocity
    if state.at_rest.any():
        velocity = without_warps(velocity, state.at_rest, cells)
    confirmation = support.confirmation(~found.stationary)
    trust = 1.0 if np.mean(found.trusted[cells.ice]) >= SUPPORTED else trust_in(confirmation)
    estimated = False
    if trust < 1:
        report("estimating the flow that the check does not confirm")
        estimates = estimate_flow(state, problem.limit / factor)
        velocity, found = stand_in(velocity, found, cells, trust, estimates, support)
        estimated = any(trust_in(each.score) > 0 for each in estimates)
    report("searching each summer and year")
    events = {} if problem.steady else find_events(state, problem.limit / factor)
    trace = partial(trace_history, replace(state, velocity=velocity), support, counts, events)
    spans = find_spans(problem.seasons, False)
    histories = trace(spans) if spans else None, trace(find_spans(problem.seasons, True))
    ground = stable_cells(stack)
    speeds = np.hypot(*velocity[cells.ice & found.trusted].T)
    findings = Findings(
        bands=bands,
        pairs=len(pairs),
        factor=factor,
        searched=factor * max(reach.values()),
        confirmation=confirmation,
        trust=trust,
        estimated=estimated,
        moving_ground=1 - state.at_rest.sum() / ground.sum() if state.had_ground else np.nan,
        suspect_drift=factor * suspect_drift(state),
        separable=orbits_are_separable(scenes),
        path=float(np.ptp(years) * np.quantile(speeds, 0.9)) if speeds.size else 0.0,
        months=None if problem.steady or trust < 1 else measure_months(state, problem.first),
    )
    profile = state.prior.valley.pixel_profile
    return Block(cells, velocity, profile, found, *histories, scenes.seen, ice, lost, findings)
