"""Prepare, solve and assess one block; `_run_stages` has the stages of the method in order."""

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
from gdiv.pixels.cells import CELL, WINDOW, Cells, coarsen
from gdiv.pixels.contrast import merge_bands
from gdiv.pixels.enlargement import measure_enlargement, whole_factor, without_blocks
from gdiv.stack.assessment import (
    Assessment,
    Check,
    Measures,
    assess,
    cross_validate,
    measure_solution,
)
from gdiv.stack.covers import NEVER, find_clear, find_lost_ice, mask_passing_edges, sample_places
from gdiv.stack.drift import visible_ground
from gdiv.stack.events import Event, find_events
from gdiv.stack.fitting import SUPPORT, WINDOW_AREA, Settings, Stack, Support
from gdiv.stack.history import History, trace_history
from gdiv.stack.layout import holds_second_search
from gdiv.stack.pairing import Pairs, at_most, choose_pairs, split_by_terrain, typical_interval
from gdiv.stack.reach import (
    FIRST_PAIRS,
    SECOND_PAIRS,
    Plan,
    adapt_reach,
    find_start,
    plan_searches,
    searched_pairs,
    to_cells,
)
from gdiv.stack.registration import (
    Registration,
    find_registration,
    place_scenes,
    trend_of,
    without_transient_ground,
)
from gdiv.stack.scene_contrast import Brightness, Scenes, prepare_scenes
from gdiv.stack.search import SEARCH, Searcher
from gdiv.stack.seasons import Span, Timeline, find_spans
from gdiv.stack.solver import STEPS, Solution, converge, register, stable_cells, start_from
from gdiv.stack.variances import suspect_drift
from gdiv.stack.within_season import Spurt, find_spurts, measure_months

#: Smallest side of a block that can be solved, pixels.
MIN_SIDE = 16
#: Mean support that ice beside the outline needs in the earlier and the later half of the scenes.
#: A jump of the geolocation also moves the ground, but only in one of them.
STEADY = 1.0

#: Part of the ice that must be too fast for the given pixels, if larger ones are to be kept.
BEYOND = 0.05
#: Tolerance of the first solution, pixels; it only has to register the scenes.
ROUGH = 0.2
report = logging.getLogger(__name__).info


class Problem(NamedTuple):
    """What all blocks share."""

    years: Series  # of each scene, since the first
    seasons: Integers
    orbits: Integers
    spacing: float  # m per pixel
    limit: float  # of the speed, pixels per year; perhaps infinite
    settings: Settings
    first: float  # part of its calendar year that had passed at the first scene
    terrains: Integers  # model with which each scene was rectified; -1 if it is unknown
    infrared: int | None  # position of the band that shows water
    sizes: Series  # of each scene's own pixels as its file states them, in those of the cube

    @property
    def views(self) -> Integers:
        """Number the viewing geometries: an orbit with another terrain model is a new one."""
        return self.orbits * (np.ptp(self.terrains) + 1) + self.terrains - self.terrains.min()


class Prepared(NamedTuple):
    """The scenes of one block, and what they reveal before any motion is solved."""

    given: Brightness  # of the scenes that show ice, in one band and without passing edges
    shown: Mask  # these scenes among all
    bands: Series  # weights
    true_pixel: int  # side of the scenes' own pixels, in the given ones
    lost: Integers  # season from which a pixel is no ice
    pairs: Pairs  # that measure motion
    ties: Pairs  # that only register the scenes
    plans: list[Plan]  # pixels and speeds to try; the last has the finest pixels


def prepare_block(problem: Problem, loaded: Image, ice: Mask, stable: Mask) -> Prepared | None:
    """Prepare images (scenes, bands, H, W) with ice and stable ground; None without a pair."""
    settings = problem.settings

    # 1. Merge the bands, and keep the scenes that show some ice.
    images, bands = merge_bands(loaded)
    shown = np.asarray(np.isfinite(images[:, ice]).any(1))
    if not choose_pairs(problem.years[shown]) or min(ice.shape) < MIN_SIDE:
        return None
    images = images[shown]
    years, seasons = problem.years[shown], problem.seasons[shown]

    # 2. Find what would match without being the texture of ice: lakes, repeated pixels, and the
    # edges of shadows and of snow.
    water = images if problem.infrared is None else loaded[shown, problem.infrared]
    lost = find_lost_ice(water, ice, seasons)
    del water
    true_pixel = _smooth_enlarged(images, problem.sizes[shown], seasons)
    mask_passing_edges(images)

    # 3. Pair the scenes, and let coarse copies show how far to search.
    given = Brightness(images, years, seasons, problem.views[shown], ice, stable, problem.spacing)
    clear = find_clear(sample_places(images, ice), seasons)
    pairs, ties = split_by_terrain(choose_pairs(years, clear), problem.terrains[shown])
    plans = plan_searches(given.coarsened(true_pixel), pairs, problem.limit / true_pixel, settings)
    plans = [plan._replace(factor=true_pixel * plan.factor) for plan in plans]
    return Prepared(given, shown, bands, true_pixel, lost, pairs, ties, plans)


def _smooth_enlarged(images: Image, sizes: Series, seasons: Integers) -> int:
    """Smooth the scenes whose pixels are repeated, in place; return the pixel to solve on.

    That is the usual true pixel of the coarsest season. On finer pixels, its motion would be drawn
    towards whole true pixels, which would pass for a change of speed.
    """
    factors = [measure_enlargement(image) for image in images]
    for image, factor in zip(images, factors, strict=True):
        image[:] = without_blocks(image, factor)
    true = np.maximum(factors, sizes)
    return whole_factor(max(float(np.median(true[seasons == n])) for n in np.unique(seasons)))


def to_contrast(given: Brightness, pairs: Pairs, plan: Plan, settings: Settings) -> Scenes:
    """Convert scenes in the pixels of a plan; ice beside the outline is then no stable ground."""
    scenes = prepare_scenes(given)
    neighbours = find_neighbours(scenes, pairs, plan, settings)
    scenes = prepare_scenes(given, neighbours) if neighbours.any() else scenes
    # The ground of a pair was checked before, with a wider search.
    return scenes if len(scenes.years) == 2 else without_transient_ground(scenes, pairs)


def find_neighbours(scenes: Scenes, pairs: Pairs, plan: Plan, settings: Settings) -> Mask:
    """Find the pixels outside the outline that move steadily; they are solved as ice.

    Inventories cut glaciers at divides and moraines, and users draw rectangles. Such an edge is no
    wall, and what lies beyond it is no stable ground.
    """
    # Two scenes cannot show that a motion is steady, but their stable ground was checked before.
    is_pair = len(scenes.years) == 2
    outside = scenes.seen & ~scenes.ice & ~(scenes.stable & is_pair)
    if outside.sum() < WINDOW_AREA:
        return np.zeros_like(outside)
    searched = at_most(searched_pairs(pairs)[plan.lag], FIRST_PAIRS)
    interval = typical_interval(searched)
    if is_pair:
        registration = place_scenes(scenes, pairs, visible_ground(scenes), settings.known_shift)
    else:
        registration = _register_outside(replace(scenes, ice=outside), pairs, interval)
    scenes = replace(scenes, ice=outside)
    stack = Stack(scenes, pairs, settings)
    cells = stack.cells
    drift, _ = trend_of(scenes, registration.shifts)
    registered = registration.apply(scenes)
    searcher = Searcher(registered, outside, settings.stationary)
    found = searcher.search(searched, plan.reach[plan.lag])
    velocity = to_cells(found.velocity, searcher.patches, cells)
    # In scenes that are registered on slow ice, the rock moves, but not against the geolocation.
    speed = np.minimum(np.hypot(*velocity.T), np.hypot(*(velocity + drift).T))
    moves = cells.ice & (speed * interval > SEARCH.clear)

    judges = [pair for pair in pairs if pair.lag <= searched[-1].lag]
    # Without ground, the orbits are not registered well enough to judge slow motion.
    judges = [pair for pair in judges if scenes.orbits[pair.first] == scenes.orbits[pair.second]]
    support = Support(stack, registered, judges, velocity, moves)
    moves &= support.fitted > SUPPORT.likely
    regions = cells.label_regions(moves)
    sizes = np.bincount(regions)
    # A region must exceed chance by one sigma over a whole window, or by more over less.
    is_ice = np.bincount(regions, support.fitted - SUPPORT.likely) * CELL**2 > WINDOW_AREA
    middle = len(scenes.years) // 2
    earlier = [pair for pair in judges if max(pair[:2]) <= middle]
    later = [pair for pair in judges if min(pair[:2]) >= middle]
    for half in () if is_pair else (earlier, later):
        is_ice &= np.bincount(regions, support.score(half)) > STEADY * sizes
    share = cells.smooth(moves & is_ice[regions], WINDOW)
    neighbours = outside & (cells.to_pixels(share) > 0.5)
    # A gap that is too small to be measured would become a wall.
    gaps = ndimage.label(outside & ~neighbours)[0]
    is_small = (np.bincount(gaps.ravel()) < WINDOW_AREA)[gaps] & outside
    return ndimage.binary_propagation(neighbours, mask=is_small)


def _register_outside(scenes: Scenes, pairs: Pairs, interval: float) -> Registration:
    """Register on the zone of the scenes; by their geolocation, if that zone may be ice."""
    registration = find_registration(scenes, pairs, scenes.ice)
    drift, _ = trend_of(scenes, registration.shifts)
    if np.hypot(*drift) * interval > SEARCH.clear / 2:
        return find_registration(scenes, pairs, None)
    return registration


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
    found = find_start(stack, state.registered, early, plan.reach, FIRST_PAIRS)
    state = start_from(state, found)

    # 3. The scenes are then registered well enough to show faint texture. Two scenes have only one
    # shift, which the rough solution does not improve. In a long record, the speed already varies
    # here, since the long pairs of ice that has slowed match no steady flow.
    reach = plan.reach
    if len(scenes.years) > 2:
        is_long = np.ptp(scenes.years) > STEPS.years_per_step
        state = converge(state, early, ROUGH, varies=settings.unsteady and bool(is_long))
        report("searching again")
        reach = adapt_reach(plan.reach, stack, state.velocity, limit)
        found = find_start(stack, state.registered, pairs, reach, SECOND_PAIRS)
        state = start_from(state, found, at_most(early, FIRST_PAIRS))

    # 4. Solve all pairs.
    report("solving")
    state = converge(state, pairs, varies=settings.unsteady)

    # 5. Check the solution, measure its errors, and search each period for a surge. None of these
    # changes the solution, so they run side by side if the memory holds a second search.
    report("validating the solution on held-out scenes, and searching each year")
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
