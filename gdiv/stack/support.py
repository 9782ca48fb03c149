"""Measure how well the images support a velocity, by comparing it with its reverse.

Whatever stays in place fits both equally well, so only texture that moves can tell them apart.
Pairs that the solution has used overstate the support, since it has followed their noise;
`cross_validation.py` thus scores each scene by a velocity that was found without it.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import WINDOW, Cells
from gdiv.stack.fitting import Stack
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair, Pairs, at_most
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.two_layers import FITTED


@dataclass(frozen=True)
class Levels:
    """Scores are standard scores, which chance spreads by one."""

    pair: tuple[float, float] = (-1.0, 5.0)  # range of one pair, so that none carries a motion
    apart: float = 1.0  # motion from which a velocity differs fully from its reverse, pixels
    shared: float = 0.1  # correlation of two pairs of the same seasons, which share their texture
    likely: float = 2.5  # score that a search reaches by chance
    certain: float = 5.0  # score that it does not reach by chance


SUPPORT = Levels()
#: Area of which the scores are independent, pixels.
WINDOW_AREA = 4 * np.pi * WINDOW**2
#: Sigma of the window of the check, pixels; its searches are coarser than the solution.
CHECK_WINDOW = 14.0
#: Most pairs that are correlated in place.
IN_PLACE = 24


class Support:
    """The gain of a velocity over its reverse, in each of some pairs and in the `chosen` cells.

    `weights` (lags, cells) and `leads` (scenes, cells) are those of the solver. A caller who has
    fitted the pairs for this velocity passes their `scores`.
    """

    def __init__(
        self,
        stack: Stack,
        registered: Scenes,
        pairs: Pairs,
        velocity: Image,
        chosen: Mask,
        weights: Image | None = None,
        leads: Image | None = None,
        scores: dict[Pair, Image] | None = None,
    ) -> None:
        self._stack = stack
        cells = stack.cells
        speed = cells.patch_mean(np.hypot(*velocity.T))
        weights = (
            np.ones((len(LAG_CLASSES), cells.count), np.float32) if weights is None else weights
        )
        relative = [cells.patch_mean(each) for each in weights / weights.max(0).clip(1e-9)]
        if scores is None:
            forward = stack.fit(registered, pairs, velocity, chosen, FITTED, leads)
            scores = {pair: fit.score for pair, fit in forward}
        self._gains = {pair: score.clip(*SUPPORT.pair) for pair, score in scores.items()}
        self._weights = {}
        for pair, reverse in stack.fit(registered, pairs, -velocity, chosen, FITTED, leads):
            apart = np.minimum(speed * abs(pair.interval) / SUPPORT.apart, 1)
            # A pair that fits only the reverse counts too, or any motion would find support.
            is_fitted = (self._gains[pair] != 0) | (reverse.score != 0)
            self._weights[pair] = apart * relative[pair.lag] * is_fitted
            self._gains[pair] -= reverse.score.clip(*SUPPORT.pair)

    def count(self, pairs: Iterable[Pair]) -> Image:
        """Count the pairs in each cell by their squared weight."""
        cells = self._stack.cells
        nothing = np.zeros(len(cells.patches), np.float32)
        return sum((self._weights[pair] ** 2 for pair in pairs), nothing)[cells.patch]

    def score(self, pairs: Pairs) -> Image:
        """Compute the standard score of some pairs in each cell; chance gives a spread of one."""
        cells = self._stack.cells
        nothing = np.zeros(len(cells.patches), np.float32)
        total = sum((self._weights[pair] * self._gains[pair] for pair in pairs), nothing)
        groups: dict[frozenset[int], Image] = {}
        for pair in (each for each in pairs if each.lag >= ANNUAL):
            seasons = frozenset(self._stack.scenes.seasons[[pair.first, pair.second]].tolist())
            groups[seasons] = groups.get(seasons, nothing) + self._weights[pair]
        shared = sum((weight**2 for weight in groups.values()), nothing)[cells.patch]
        return total[cells.patch] / np.sqrt(2 * (self.count(pairs) + SUPPORT.shared * shared) + 0.5)

    @cached_property
    def fitted(self) -> Image:
        """Score of all pairs."""
        return self.score(list(self._gains))

    def mean_gains(self) -> Series:
        """Average the gain of each pair over all ice."""
        patches = self._stack.cells.patch[self._stack.cells.ice]
        weighted = (gain * self._weights[pair] for pair, gain in self._gains.items())
        return np.array([each[patches].mean() for each in weighted])

    def include(self, other: "Support") -> None:
        """Add other pairs, which may have judged another velocity."""
        self._gains |= other._gains
        self._weights |= other._weights


def correlate_in_place(cells: Cells, scenes: Scenes, pairs: Pairs) -> Image:
    """Correlate some pairs without any motion, around each cell."""
    images = scenes.images
    product, energy = np.zeros((2, *images.shape[1:]), np.float32)
    for pair in at_most(pairs, IN_PLACE):
        own = images[pair.first] * images[pair.second]
        product += own
        energy += images[pair.first] ** 2 * (own != 0)
    product, energy = (cells.smooth(cells.average(each), WINDOW) for each in (product, energy))
    return product / (energy + 1e-6)
