"""Assess a solution: which ice is measured, which is still, and which is only filled in.

A motion counts only if scenes that were held out confirm it (`cross_validate`). A pattern that
lasts in place is still ice only if the scenes would have shown a motion (`measure_stillness`): they
are many, span years, and show bare ice beside stable ground. `assess` joins both with the test of
`ambiguity.py`, and with the uncertainty of `variances.py`.
"""

from dataclasses import dataclass, replace
from itertools import combinations, pairwise
from typing import NamedTuple

import numpy as np

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, ICE, WINDOW
from gdiv.pixels.correlation import Correlator, find_peaks
from gdiv.pixels.equations import Equations
from gdiv.stack.ambiguity import (
    Texture,
    has_distant_rival,
    lost_texture_variance,
    rival_variance,
)
from gdiv.stack.covers import is_snowy
from gdiv.stack.false_motion import find_counterflow, find_slow_edges
from gdiv.stack.fitting import CHECK_WINDOW, SUPPORT, WINDOW_AREA, Support, correlate_in_place
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair, at_most, is_crowded
from gdiv.stack.reach import Reach, find_start, to_cells
from gdiv.stack.scene_contrast import Brightness, Scenes, add_by_season
from gdiv.stack.search import SEARCH, Searcher
from gdiv.stack.seasons import ENOUGH_SEASONS, Span
from gdiv.stack.solver import Solution, System
from gdiv.stack.two_layers import OF_CELLS
from gdiv.stack.variances import (
    add_terms,
    find_resolution,
    largest_drift,
    layer_variance,
    margin_variance,
    may_be_misplaced,
    shared_variance,
    unmeasured_variance,
    variance_terms,
)


@dataclass(frozen=True)
class Folds:
    """Size and limits of the check.

    Values without another origin were set by hand on the development stacks.
    """

    #: Number of folds; each search then keeps more than half of the pairs.
    count: int = 4
    #: Most pairs of a lag class in the search of a fold; all folds then cost as much as one full
    #: search.
    pairs: int = 24
    #: Most pairs that judge a fold: as many as a stack of 25 scenes has, which is ample for a
    #: verdict.
    judges: int = 48
    #: Sigma of the smoothing that removes the steps between the candidates of a search, pixels.
    smoothing: float = 6.0
    #: Score over all ice from which there is a result. Chance has longer tails than a Gaussian:
    #: real scenes with shuffled dates reach 3.
    passed: float = 3.5
    #: Weight from which a lag class carries a cell.
    carries: float = 0.5


FOLDS = Folds()


class Check(NamedTuple):
    """Result of the cross-validation; scores are multiples of the measured level of chance."""

    local: Image  # score of each cell
    whole: float  # score of all ice

    @property
    def passed(self) -> bool:
        """Whether the scenes confirm any motion."""
        return self.whole >= FOLDS.passed


def cross_validate(state: Solution, reach: Reach) -> Check:
    """Let each scene judge a motion that was found without it; two scenes judge the solution.

    The search is repeated without each fold of scenes, which then compare its result with the
    reverse, in the pairs that predict one of them. Chance is measured by the pairs that favour the
    reverse, and by a decoy motion across the flow.
    """
    stack, cells = state.stack, state.stack.cells
    reach = _carrying(state, reach)
    folds = np.arange(len(stack.scenes.years)) % FOLDS.count
    held_out = state.support([])
    decoy = state.support([])
    for fold in np.unique(folds):
        found = _search_with(state, reach, folds != fold)
        across = found[:, ::-1] * np.array([1, -1], np.float32)
        judges = at_most([pair for pair in stack.pairs if folds[pair.first] == fold], FOLDS.judges)
        held_out.include(replace(state, velocity=found).support(judges))
        decoy.include(replace(state, velocity=across).support(judges))
    local_chance = np.sqrt(np.mean(decoy.fitted[cells.ice] ** 2))
    return Check(
        local=cells.smooth(held_out.fitted, CHECK_WINDOW) / max(local_chance, 1),
        whole=score_against_chance(held_out.mean_gains(), decoy.mean_gains(), len(folds)),
    )


def score_against_chance(gains: Series, decoys: Series, scenes: int) -> float:
    """Divide the sum of the gains of all pairs by its spread under chance.

    Chance favours a motion as often as its reverse, so the negative gains hold half of its
    variance. Such errors belong to scenes, and all pairs of a scene repeat them.
    """
    pairs_per_scene = 2 * len(gains) / scenes
    contradiction = 2 * np.sum(np.minimum(gains, 0) ** 2)
    variance = pairs_per_scene * contradiction + np.sum(decoys**2)
    return float(gains.sum() / np.sqrt(variance + 1e-3))


def _carrying(state: Solution, reach: Reach) -> Reach:
    """Keep the longest lag class, and the shorter ones that carry some ice; this saves time."""
    weights = state.weights[:, state.stack.cells.ice]
    needs_short = (weights.max(0) > FOLDS.carries) & (weights[ANNUAL:].max(0) < FOLDS.carries)
    areas = CELL**2 * np.bincount(weights.argmax(0), needs_short, len(weights))
    return {lag: reach[lag] for lag in reach if lag == max(reach) or areas[lag] > WINDOW_AREA / 2}


def _search_with(state: Solution, reach: Reach, kept: Mask) -> Image:
    """Search the `kept` scenes alone. The registration is that of the solution."""
    stack, registered = state.stack, state.registered
    if len(kept) == 2:
        return state.velocity
    pairs = [pair for pair in stack.pairs if kept[pair.first] and kept[pair.second]]
    scenes = registered.averaging(kept)
    found = find_start(stack, scenes, pairs, reach, FOLDS.pairs, SEARCH.rough_step)
    return stack.cells.smooth(found, FOLDS.smoothing) * state.prior.valley.profile[:, None]


@dataclass(frozen=True)
class StillIce:
    """Limits of ice that stays in place.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    motion: float = 0.5  # below which ice counts as still, pixels in its pairs
    lasts: float = 0.2  # correlation in place of still ice; cloud and fresh snow have none
    reach: float = 30.0  # of the search for a slip, pixels
    bridge: int = 3  # most summers between two that stand in for a snowy one between them


STILL_ICE = StillIce()
#: Shifts around the place of still ice at which two summers are compared, pixels.
NEAR = np.arange(-2.0, 3.0)


class Stillness(NamedTuple):
    """The evidence of all years on the ice that seems still."""

    is_measured: bool  # most of the ice stays in place in every year
    slips: tuple[int, ...] = ()  # seasons before which some of it has moved
    variance: Image | float = 0.0  # (cells, 2) of the small motions of single years


def measure_stillness(given: Brightness, state: Solution, stationary: Mask) -> Stillness:
    """Check that most of the ice is `stationary`, in scenes that would show its motion.

    The solver takes what most years share for the stationary layer, so a slope that slips once
    would pass for still. Each summer is therefore compared with the next, as plain sums of scenes.
    """
    stack, cells = state.stack, state.stack.cells

    # 1. The scenes must be able to show a motion.
    has_scenes = is_crowded(given.seasons) and np.unique(given.seasons).size >= ENOUGH_SEASONS
    is_registered = state.at_rest.any() and stack.separable
    if not (has_scenes and is_registered and stationary[cells.ice].mean() > HALF):
        return Stillness(False)
    if is_snowy(given.images, given.ice, stack.scenes.stable):
        return Stillness(False)

    # 2. No summer may match the next one in another place.
    scenes = state.registered
    middles = [scenes.years[scenes.seasons == each].mean() for each in np.unique(scenes.seasons)]
    summers = add_by_season(scenes, np.array(middles), lambda scene: scenes.images[scene])
    years = [_pair_of(summers, *ends) for ends in pairwise(range(len(summers.years)))]
    searcher = Searcher(summers, summers.ice, stationary=False)
    creep = {year: _find_creep(state, summers, searcher.patches, year) for year in years}
    slipping = [year for year in years if _slips(state, searcher, year, creep[year], stationary)]
    if slipping:
        return Stillness(False, tuple(int(summers.seasons[year.second]) for year in slipping))

    # 3. Each year must lie between two summers that match in place.
    stays = np.zeros((len(years), cells.count), bool)
    for first, last in combinations(range(len(summers.years)), 2):
        if last - first <= STILL_ICE.bridge:
            correlation = correlate_in_place(cells, summers, [_pair_of(summers, first, last)])
            stays[first:last] |= correlation > STILL_ICE.lasts
    if (stationary & stays.all(0))[cells.ice].mean() <= HALF:
        return Stillness(False)

    # 4. A motion that is too small for a slip enters the errors.
    variance = np.mean(np.square(list(creep.values())), 0)
    return Stillness(True, variance=variance * stationary[:, None])


def _pair_of(summers: Scenes, first: int, last: int) -> Pair:
    return Pair(first, last, float(summers.years[last] - summers.years[first]), ANNUAL)


def _slips(state: Solution, searcher: Searcher, year: Pair, creep: Image, stationary: Mask) -> bool:
    """Check whether a whole window of the ice fits a motion far better than its reverse."""
    cells = state.stack.cells
    found = searcher.coarse_search([year], STILL_ICE.reach / year.interval)
    velocity, score = (to_cells(each, searcher.patches, cells) for each in found)
    # Against its reverse, any motion within the peak around zero seems to be over a pixel long.
    is_far = np.hypot(*velocity.T) * year.interval > SEARCH.distinct
    has_moved = is_far | (np.hypot(*creep.T) * year.interval > STILL_ICE.motion)
    is_certain = stationary & has_moved & (score > SUPPORT.certain)
    areas = CELL**2 * np.bincount(cells.label_regions(is_certain))[1:]
    return bool((areas > WINDOW_AREA).any())


def _find_creep(state: Solution, summers: Scenes, patches: Mask, year: Pair) -> Image:
    """Locate the peak of a year that lies near zero, as a velocity (cells, 2)."""
    images = Correlator(lambda n: summers.images[n], patches)
    shifts, heights = find_peaks(images.total([year], NEAR / year.interval, 0.0))
    grid = np.zeros((*patches.shape, 3), np.float32)
    grid[patches] = np.column_stack([shifts, heights])
    cells = state.stack.cells
    found = to_cells(grid, patches, cells)
    motion = cells.smooth(found[:, :2], 2 * WINDOW, found[:, 2].clip(0) ** 2)
    has_peak = correlate_in_place(cells, summers, [year]) > STILL_ICE.lasts
    return motion * has_peak[:, None] / year.interval


#: Part of the ice without a flag below which a map shows no usable motion. Six real stacks that
#: show none have 0.0 %, and synthetic streaks up to 4 %. The snowy Fee Glacier has 8 %.
USABLE = 0.05


@dataclass(frozen=True)
class Flagging:
    """Limits of the flags; scores are standard scores.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    # Errors of the drift within which motion may be a stationary layer in misplaced scenes. All
    # pairs would support that, also those that were held out.
    drifts: float = 4.0
    likely: float = 1.6  # score of the fitted pairs that suffices if the held-out scenes agree
    confirmed: float = 0.8  # their score for that
    counts: float = 0.02  # weight from which a pair counts in a cell


FLAGGING = Flagging()


class Assessment(NamedTuple):
    """Properties of each cell; velocities are in pixels per year."""

    sigma: Image  # (cells, 2)
    terms: Image | None  # `variance_terms`, if the settings keep them
    shared: float  # the part of the error that all ice shares
    pairs: Image  # number of those with data
    filled: Mask  # the vector comes from the prior
    stationary: Mask  # the ice is still, or moves under a stationary pattern
    resolution: Image  # pixels
    interval: Image  # of the pairs that carry the cell, years
    lags: Image  # (lags, cells); their parts of the information
    is_still: bool  # all ice together is measured as still
    slips: tuple[int, ...]  # seasons before which ice that is otherwise still has moved

    @property
    def trusted(self) -> Mask:
        """The cells without a flag."""
        return ~(self.filled | self.stationary)


class Measures(NamedTuple):
    """The part of an assessment that needs no held-out scenes."""

    support: Support
    terms: Image  # `variance_terms`
    rivals: Image  # (cells, 2); variance of other motions that fit as well
    lost: Image  # the same where the texture is lost; zero elsewhere
    counts: dict[Span, Image]  # pairs between every two seasons, in each cell
    resolution: Image
    interval: Image
    lags: Image


def measure_solution(state: Solution) -> Measures:
    """Fit all pairs once more, to find how firmly they hold the solution."""
    rivals = rival_variance(state)  # before the equations take their memory
    system, counts, scores, texture = _gather(state)
    support = state.support(state.stack.pairs, scores)
    information = np.array([lag.information for lag in system.lags])
    return Measures(
        support=support,
        terms=variance_terms(state, system, rivals),
        rivals=rivals,
        lost=lost_texture_variance(state, texture, support),
        counts=counts,
        resolution=find_resolution(state, system),
        interval=system.interval,
        lags=information / (information.sum(0) + 1e-12),
    )


def assess(given: Brightness, state: Solution, measures: Measures, check: Check) -> Assessment:
    """Flag each cell, and complete its errors."""
    stack, cells = state.stack, state.stack.cells
    support, interval = measures.support, measures.interval
    count = np.sum(list(measures.counts.values()), 0)

    # 1. Ice is stationary if it is too slow to measure, but keeps its texture.
    middle = np.hypot(*state.velocity.T) / state.prior.valley.profile
    unseen = STILL_ICE.motion / np.maximum(interval, stack.interval)
    slowest = np.maximum(unseen, FLAGGING.drifts * largest_drift(state))
    is_slow = cells.ice & (middle < slowest)
    is_slow |= cells.ice & may_be_misplaced(state)
    staying = correlate_in_place(cells, state.registered, stack.main)
    stationary = is_slow & (staying > STILL_ICE.lasts)

    # 2. It is measured if the scenes confirm its motion and no other, and that motion is ice flow.
    variance = add_terms(measures.terms) + margin_variance(state)
    variance += layer_variance(state, interval)
    measured = _is_supported(state, support, check) & ~is_slow
    has_rival = has_distant_rival(state.velocity, variance, measures.rivals)
    is_ambiguous = measured & (has_rival | measures.lost.any(1))
    measured &= ~is_ambiguous & ~find_slow_edges(given, state)
    measured &= ~find_counterflow(cells, state.velocity, stack.interval)
    filled = (cells.ice & ~stationary & ~measured) | (count == 0)

    # 3. Scenes that would show a motion bound that of the still ice, also beside some that moves.
    is_bounded, slips, creep = measure_stillness(given, state, stationary)
    is_still = is_bounded and measured[cells.ice].mean() < USABLE

    # 4. Ambiguous ice may have another motion that fits. Ice without any may move like the rest.
    unmeasured = unmeasured_variance(state, measured | is_ambiguous | (stationary & is_bounded))
    shared = shared_variance(state)
    variance += (measures.rivals + measures.lost) * is_ambiguous[:, None]
    variance += creep + (unmeasured + shared)[:, None]
    return Assessment(
        sigma=np.sqrt(variance).clip(state.drift_sigma),
        terms=measures.terms if stack.settings.keeps_terms else None,
        shared=max(float(np.sqrt(shared[cells.ice].mean())), state.drift_sigma),
        pairs=count,
        filled=filled,
        stationary=stationary,
        resolution=measures.resolution,
        interval=interval,
        lags=measures.lags,
        is_still=bool(is_still),
        slips=slips,
    )


def _is_supported(state: Solution, support: Support, check: Check) -> Mask:
    """Find the cells whose motion the fitted pairs show, and the held-out scenes confirm."""
    cells = state.stack.cells
    fitted = cells.smooth(support.fitted, 2 * CELL)
    supported = (fitted > FLAGGING.likely) & (check.local > FLAGGING.confirmed)
    supported |= (fitted > SUPPORT.certain) & (check.local > 0)
    return supported & check.passed


def _gather(state: Solution) -> tuple[System, dict[Span, Image], dict[Pair, Image], Texture]:
    """Fit all pairs; add their equations by lag class, count them, and score the ice."""
    stack, cells = state.stack, state.stack.cells
    lags = [Equations.zeros((cells.count,))] * len(LAG_CLASSES)
    strongest = state.weights.max(0)
    counts: dict[Span, Image] = {}
    scores, on_ice = {}, cells.patches[:, 0] == ICE
    overlap, main = np.zeros((len(cells.patches), 2), np.float32), set(stack.main)
    for pair, fit in state.fit(stack.pairs, OF_CELLS):
        if pair in main:
            overlap += fit.overlap
        scores[pair] = fit.score * on_ice
        weight, span = state.weights[pair.lag], stack.span_of(pair)
        lags[pair.lag] += fit.moving.chain(pair.interval)
        # Texture that lasts for several years has lasted for each of them.
        lasting = state.weights[pair.lag :].max(0) if pair.lag == ANNUAL else weight
        counted = fit.seen & (lasting >= FLAGGING.counts * strongest)
        counts[span] = counts.get(span, 0) + counted.astype(np.float32)
    # A year across a change of the terrain model keeps an estimate, which `history.py` flags.
    for pair, fit in state.fit(stack.annual_ties, OF_CELLS):
        span = stack.span_of(pair)
        counts[span] = counts.get(span, 0) + fit.seen.astype(np.float32)
    texture = Texture(overlap, sum(lags[1:ANNUAL], lags[0]))
    lags = [state.weigh(each, lag) for lag, each in enumerate(lags)]
    return System(state, lags), counts, scores, texture
