"""Check a solution by cross-validation over whole scenes.

The scenes are dealt into folds. The search is repeated without each fold, and the scenes of that
fold then compare its result with the reverse motion. Chance is measured on the same scenes, in
two ways: by the pairs that favour the reverse, and by a decoy motion across the flow.
"""

from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL
from gdiv.stack.pairing import ANNUAL, at_most
from gdiv.stack.reach import Reach, find_start
from gdiv.stack.search import SEARCH
from gdiv.stack.solver import Solution
from gdiv.stack.support import CHECK_WINDOW, WINDOW_AREA


@dataclass(frozen=True)
class Folds:
    """Size and limits of the check."""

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
    """Let each scene judge a motion that was found without it; two scenes judge the solution."""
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
