"""Assess a solution: the errors and flags of its mean velocity."""

from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.errors.features import describe_cells
from gdiv.velocity.stack.errors.network import Budget, load_network
from gdiv.velocity.stack.errors.parts import (
    drift_error,
    find_resolution,
    fixed_variance,
    lowest_gains,
    variance_parts,
)
from gdiv.velocity.stack.inputs.cells import CELL
from gdiv.velocity.stack.inputs.pairs import ANNUAL, LADDER
from gdiv.velocity.stack.inputs.seasons import Span
from gdiv.velocity.stack.solver.model import Solution, System
from gdiv.velocity.stack.solver.numerics.equations import Equations
from gdiv.velocity.stack.solver.physics.valley import SLIP
from gdiv.velocity.stack.solver.stationary_layer import STILL_X
from gdiv.velocity.stack.solver.support import CHECK_WINDOW, Support

#: Motion below which ice counts as still, pixels in the pairs that carry it.
STILL = 0.5
#: Errors of the drift within which motion may be a stationary layer in misplaced scenes. All
#: pairs would support that, also those that were held out.
DRIFTS = 4.0
#: Scores of the fitted pairs that suffice alone, and with `CONFIRMED` of the held-out ones.
CERTAIN, LIKELY, CONFIRMED = 5.0, 1.6, 0.8
#: Score that suffices if there is only one pair, which can reach 3.
SINGLE = 2.6
#: Weight from which a pair counts in a cell.
COUNTS = 0.02


class Assessment(NamedTuple):
    """Properties of each cell; velocities are in pixels per year."""

    sigma: Image  # (cells, 2)
    pairs: Image  # number of those with data
    filled: Mask  # the vector comes from the prior
    stationary: Mask  # the ice is still, or moves under a stationary pattern
    resolution: Image  # pixels
    interval: Image  # of the pairs that carry the cell, years
    rungs: Image  # (rungs, cells); their parts of the information
    budget: Budget | None  # only kept for training

    @property
    def trusted(self) -> Mask:
        """The cells without a flag."""
        return ~(self.filled | self.stationary)


def assess(state: Solution, support: Support) -> tuple[Assessment, dict[Span, Image]]:
    """Assess a solution, and count the pairs between every two seasons in each cell."""
    stack, cells = state.stack, state.stack.cells
    system, pulls, counts = _gather(state)
    parts = variance_parts(state, system, pulls, support)
    interval = system.interval
    count = np.sum(list(counts.values()), 0)

    checked = cells.smooth(support.held_out, CHECK_WINDOW)
    fitted = cells.smooth(support.fitted, 2 * CELL)
    has_check = support.count(pair for pair in stack.pairs if pair.held_out) > 0.5
    few = support.count(stack.pairs) ** 0.25 * SINGLE
    supported = np.where(
        has_check,
        ((fitted > LIKELY) & (checked > CONFIRMED)) | ((fitted > CERTAIN) & (checked > 0)),
        fitted > few.clip(SINGLE, (LIKELY + CERTAIN) / 2),
    )
    supported &= ~state.retreats
    middle = np.hypot(*state.velocity.T) / state.prior.valley.profile
    slowest = np.maximum(STILL / np.maximum(interval, stack.interval), DRIFTS * drift_error(state))
    stationary = cells.ice & ((middle < slowest) | (state.prior.valley.profile < SLIP / 2))
    filled = (cells.ice & ~stationary & ~supported) | (count == 0)

    features = describe_cells(state, system, support, parts)
    budget = Budget(features, parts, fixed_variance(state, support, stationary))
    gains = np.ones(parts.shape[:2], np.float32)
    resolution = find_resolution(state, system)
    lowest = lowest_gains(state, resolution)[cells.ice]
    gains[cells.ice] = load_network().gains(features[cells.ice]).clip(lowest)
    information = np.array([rung.information for rung in system.rungs])
    return Assessment(
        sigma=np.sqrt(budget.variance(gains)),
        pairs=count,
        filled=filled,
        stationary=stationary,
        resolution=resolution,
        interval=interval,
        rungs=information / (information.sum(0) + 1e-12),
        budget=budget,
    ), counts


def _gather(state: Solution) -> tuple[System, Image, dict[Span, Image]]:
    """Fit all pairs once more; add their equations by rung and scene, and count them."""
    stack, cells = state.stack, state.stack.cells
    nothing = Equations.zeros((cells.count,))
    rungs = [nothing] * len(LADDER)
    by_scene = [nothing] * len(stack.scenes.years)
    strongest = state.weights.max(0)
    counts: dict[Span, Image] = {}
    for pair, fit in state.fit(stack.pairs, STILL_X):
        weight, span = state.weights[pair.rung], stack.span_of(pair)
        own = fit.moving.chain(pair.interval)
        rungs[pair.rung] += own
        weighted = own.weighted(weight)
        for scene in pair[:2]:
            by_scene[scene] += weighted
        # Texture that lasts for several years has lasted for each of them.
        lasting = state.weights[pair.rung :].max(0) if pair.rung == ANNUAL else weight
        counted = fit.seen & (lasting >= COUNTS * strongest)
        counts[span] = counts.get(span, 0) + counted.astype(np.float32)
    rungs = [state.weigh(each, rung) for rung, each in enumerate(rungs)]
    pulls = np.array([state.along_margin(each).right for each in by_scene])
    return System(state, rungs), pulls, counts
