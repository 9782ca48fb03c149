"""Solve and assess one block of a stack; `_run_stages` has the stages of the method in order."""

import logging
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.base.errors import counted
from gdiv.base.parallel import side_by_side
from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import CELL, Cells, coarsen
from gdiv.stack.assessment import (
    Assessment,
    Check,
    Measures,
    assess,
    cross_validate,
    measure_solution,
)
from gdiv.stack.covers import NEVER
from gdiv.stack.events import Event, find_events
from gdiv.stack.fitting import SUPPORT, Stack, Support
from gdiv.stack.history import History, trace_history
from gdiv.stack.layout import holds_second_search
from gdiv.stack.months import Spurt, find_spurts, measure_months
from gdiv.stack.pairing import at_most
from gdiv.stack.preparation import Prepared, Problem, prepare_block, to_contrast
from gdiv.stack.reach import REACH, Plan, adapted, find_start
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.seasons import Span, Timeline, find_spans
from gdiv.stack.solver import Solution, converge, register, stable_cells, start_from
from gdiv.stack.variances import suspect_drift

#: Part of the ice that must be too fast for the given pixels, if larger ones are to be kept.
BEYOND = 0.05
#: Tolerance of the first solution, pixels; it only has to register the scenes.
ROUGH = 0.2
report = logging.getLogger(__name__).info


class Findings(NamedTuple):
    """Facts about a block for the summary and the warnings."""

    bands: Series  # weights
    pairs: int
    factor: int  # by which the pixels were enlarged
    true_pixel: int  # side of the scenes' own pixels, in the given ones
    searched: float  # largest speed, pixels per year
    confirmation: float  # score of the held-out scenes
    moving_ground: float  # part of the stable ground; NaN without any
    suspect_drift: float  # pixels per year
    separable: bool  # the maps of the orbits cannot absorb motion
    tied: tuple[Span, ...]  # periods that a change of the terrain model hides
    path: float  # of the faster supported ice from the first scene to the last, pixels; 0 without
    months: Series | None  # relative speeds and their errors
    spurts: tuple[Spurt, ...]  # changes within a season
    is_still: bool  # the ice is measured as still
    slips: tuple[int, ...]  # seasons before which it has moved all the same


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
    registered: Scenes | None  # if the settings keep them


class _Stages(NamedTuple):
    """Results of the stages."""

    state: Solution
    measures: Measures
    check: Check
    assessment: Assessment
    events: dict[Span, Event]


def solve_block(problem: Problem, block: tuple[Image, Mask, Mask]) -> Block | None:
    """Solve images (scenes, bands, H, W) with ice and stable ground; None without a pair."""
    prepared = prepare_block(problem, *block)
    del block  # the bands take most of the memory
    if prepared is None:
        return None
    for plan in prepared.plans:
        stages = _run_stages(problem, prepared, plan)
        if _exceeds(stages, plan, prepared.plans[-1]):
            break
    return _describe(problem, prepared, stages, plan)


def _run_stages(problem: Problem, prepared: Prepared, plan: Plan) -> _Stages:
    """Run the stages of the method on pixels of one size."""
    settings, pairs = problem.settings, prepared.pairs
    given, limit = prepared.given.coarsened(plan.factor), problem.limit / plan.factor

    # 1. Ice beside the outline must be known before the rest serves as stable ground.
    scenes = to_contrast(given, pairs, plan, settings)
    stack = Stack(scenes, pairs, settings, prepared.ties)

    # 2. Registration and motion depend on each other, so a rough solution comes first. Long pairs
    # wait, since a rough velocity misses their motion.
    report(f"registering {len(scenes.years)} scenes in {counted(len(pairs), 'pair')}")
    state = register(stack, Timeline(problem.years, problem.seasons))
    report("searching")
    early = [pair for pair in pairs if pair.lag <= stack.main[-1].lag]
    found = find_start(stack, state.registered, early, plan.reach, REACH.pairs[0])
    state = start_from(state, found)

    # 3. The scenes are then registered well enough to show faint texture. Two scenes have only one
    # shift, which the rough solution does not improve.
    reach = plan.reach
    if len(scenes.years) > 2:
        state = converge(state, early, ROUGH)
        report("searching again")
        reach = adapted(plan.reach, stack, state.velocity, limit)
        found = find_start(stack, state.registered, pairs, reach, REACH.pairs[1])
        state = start_from(state, found, at_most(early, REACH.pairs[0]))

    # 4. Solve all pairs, and let the speed vary in time.
    report("solving")
    state = converge(state, pairs, varies=settings.unsteady)

    # 5. Check the solution, measure its errors, and search each period for a surge. None of these
    # changes the solution, so they run side by side if the memory holds a second search.
    report("checking the solution with scenes that are held out, and searching each year")
    jobs: tuple[Callable[[], Any], ...] = (
        partial(cross_validate, state, reach),
        partial(measure_solution, state),
        partial(find_events, state, limit) if settings.unsteady else dict,
    )
    has_room = holds_second_search(scenes.ice, len(scenes.years))
    check, measures, events = side_by_side(*jobs) if has_room else [job() for job in jobs]
    return _Stages(state, measures, check, assess(given, state, measures, check), events)


def _exceeds(stages: _Stages, plan: Plan, finest: Plan) -> bool:
    """Check that enlarged pixels show motion that the given ones can hardly reach."""
    speed = plan.factor / finest.factor * np.abs(stages.state.velocity).max(1)
    beyond = (speed > 0.7 * finest.reach[max(finest.reach)]) & ~stages.assessment.filled
    return bool(beyond[stages.state.stack.cells.ice].mean() >= BEYOND)


def _describe(problem: Problem, prepared: Prepared, stages: _Stages, plan: Plan) -> Block:
    """Add the periods and the findings to a solution."""
    state, measures, check, assessment, events = stages
    given, lost = prepared.given, prepared.lost
    settings, stack, factor = problem.settings, state.stack, plan.factor
    varies = settings.unsteady
    trace = partial(trace_history, state, measures.support, measures.counts, events)
    spans = find_spans(problem.seasons, False)

    outlined = coarsen(given.ice, factor) > 0
    neighbours = (stack.scenes.ice & ~outlined).repeat(factor, 0).repeat(factor, 1)
    neighbours = neighbours[: len(lost), : lost.shape[1]]
    moving = (neighbours & given.stable).sum() / (factor * CELL) ** 2
    ground = moving + stable_cells(stack).sum() * state.had_ground
    speeds = np.hypot(*state.velocity[stack.cells.ice & assessment.trusted].T)
    findings = Findings(
        bands=prepared.bands,
        pairs=len(stack.pairs),
        factor=factor,
        true_pixel=prepared.true_pixel,
        searched=factor * max(plan.reach.values()),
        confirmation=check.whole,
        moving_ground=1 - state.at_rest.sum() / ground if ground else np.nan,
        suspect_drift=factor * suspect_drift(state),
        separable=stack.separable,
        tied=tuple(sorted(stack.tied_spans)),
        path=float(np.ptp(given.years) * np.quantile(speeds, 0.9)) if speeds.size else 0.0,
        months=measure_months(state, problem.first) if varies and speeds.size else None,
        spurts=find_spurts(state) if varies else (),
        is_still=assessment.is_still,
        slips=assessment.slips,
    )
    return Block(
        cells=stack.cells,
        velocity=state.velocity,
        profile=state.prior.valley.pixel_profile,
        assessment=assessment,
        years=trace(spans) if spans else None,
        summers=trace(find_spans(problem.seasons, True)),
        seen=stack.scenes.seen,
        ice=given.ice | neighbours,
        lost=_without_moving_lakes(state, lost, factor),
        findings=findings,
        # A copy of the fields leaves the cached splines and means behind.
        registered=replace(state.registered) if settings.keeps_scenes else None,
    )


def _without_moving_lakes(state: Solution, lost: Integers, factor: int) -> Integers:
    """Give back the dark areas that still move in the last season: they are ice in shadow."""
    stack = state.stack
    lakes, count = ndimage.label(lost < NEVER)
    late = [pair for pair in stack.pairs if stack.scenes.seasons[-1] in stack.span_of(pair)]
    for number in range(1, count + 1):
        chosen = stack.cells.average(coarsen(lakes == number, factor)) > 0.5
        support = Support(stack, state.registered, late, state.velocity, chosen, state.weights)
        if support.fitted[chosen].sum() > SUPPORT.likely * chosen.sum():
            lost = np.where(lakes == number, NEVER, lost)
    return lost
