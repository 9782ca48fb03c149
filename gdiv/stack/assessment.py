"""Assess a solution: the errors and flags of its mean velocity."""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, ICE
from gdiv.pixels.equations import Equations
from gdiv.stack.cross_validation import Check
from gdiv.stack.false_motion import find_counterflow, find_slow_edges
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair
from gdiv.stack.rivals import may_be_misplaced, rival_variance
from gdiv.stack.scene_contrast import Brightness
from gdiv.stack.seasons import Span
from gdiv.stack.solver import Solution, System
from gdiv.stack.stillness import STAYING, measure_stillness
from gdiv.stack.support import SUPPORT, Support, correlate_in_place
from gdiv.stack.two_layers import STILL_X
from gdiv.stack.variances import (
    drift_error,
    find_resolution,
    fixed_variance,
    held_back_variance,
    variance_parts,
)
from gdiv.stack.verdict import USABLE


@dataclass(frozen=True)
class Flagging:
    """Limits of the flags; scores are standard scores."""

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
    variance: Image  # (cells, 2); (pixels per year)^2
    rivals: Image  # the same of other motions that fit as well
    counts: dict[Span, Image]  # pairs between every two seasons, in each cell
    resolution: Image
    interval: Image
    lags: Image


def measure_solution(state: Solution) -> Measures:
    """Fit all pairs once more, to find how firmly they hold the solution."""
    stack = state.stack
    rivals = rival_variance(state)  # before the equations take their memory
    system, gradients, counts, scores = _gather(state)
    support = state.support(stack.pairs, scores)
    longest = max(pair.lag for pair in stack.pairs)
    long_pairs = [pair for pair in stack.pairs if pair.lag == longest]
    staying = correlate_in_place(stack.cells, state.registered, long_pairs)
    parts = variance_parts(state, system, gradients, support)
    information = np.array([lag.information for lag in system.lags])
    return Measures(
        support=support,
        variance=parts.sum(1) + held_back_variance(state, staying),
        rivals=rivals,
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
    unseen = STAYING.motion / np.maximum(interval, stack.interval)
    slowest = np.maximum(unseen, FLAGGING.drifts * drift_error(state))
    is_slow = cells.ice & (middle < slowest)
    is_slow |= cells.ice & may_be_misplaced(state)
    staying = correlate_in_place(cells, state.registered, stack.main)
    stationary = is_slow & (staying > STAYING.lasts)

    # 2. It is measured if the scenes confirm its motion, and that motion is a flow of ice.
    measured = _is_supported(state, support, check) & ~is_slow
    counterflow = find_counterflow(cells, state.velocity, stack.interval)
    measured &= ~counterflow.flagged & ~find_slow_edges(given, state)
    filled = (cells.ice & ~stationary & ~measured) | (count == 0)

    # 3. Scenes that would show a motion bound that of the still ice, also beside some that moves.
    is_bounded, slips, creep = measure_stillness(given, state, stationary)
    is_still = is_bounded and measured[cells.ice].mean() < USABLE

    # 4. The ice that is neither measured nor bounded may move like the rest.
    variance = measures.variance + creep + measures.rivals * measured[:, None]
    variance += fixed_variance(state, measured | (stationary & is_bounded))
    variance = np.maximum(variance, (counterflow.error / 2) ** 2)  # two sigma cover it
    variance = np.maximum(variance, state.misplaced**2)  # misplaced seasons are a rival too
    return Assessment(
        sigma=np.sqrt(variance),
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


def _gather(state: Solution) -> tuple[System, Image, dict[Span, Image], dict[Pair, Image]]:
    """Fit all pairs; add their equations by lag class and scene, count them, and score the ice."""
    stack, cells = state.stack, state.stack.cells
    nothing = Equations.zeros((cells.count,))
    lags = [nothing] * len(LAG_CLASSES)
    by_scene = [nothing] * len(stack.scenes.years)
    strongest = state.weights.max(0)
    counts: dict[Span, Image] = {}
    scores, on_ice = {}, cells.patches[:, 0] == ICE
    for pair, fit in state.fit(stack.pairs, STILL_X):
        scores[pair] = fit.score * on_ice
        weight, span = state.weights[pair.lag], stack.span_of(pair)
        own = fit.moving.chain(pair.interval)
        lags[pair.lag] += own
        weighted = own.weighted(weight)
        for scene in pair[:2]:
            by_scene[scene] += weighted
        # Texture that lasts for several years has lasted for each of them.
        lasting = state.weights[pair.lag :].max(0) if pair.lag == ANNUAL else weight
        counted = fit.seen & (lasting >= FLAGGING.counts * strongest)
        counts[span] = counts.get(span, 0) + counted.astype(np.float32)
    # A year across a change of the terrain model keeps an estimate, which `history.py` flags.
    for pair, fit in state.fit(stack.annual_ties, STILL_X):
        span = stack.span_of(pair)
        counts[span] = counts.get(span, 0) + fit.seen.astype(np.float32)
    lags = [state.weigh(each, lag) for lag, each in enumerate(lags)]
    gradients = np.array([state.along_margin(each).right for each in by_scene])
    return System(state, lags), gradients, counts, scores
