"""Fit many pairs for one velocity: the weight of each lag class, and the support of that velocity.

The *support* compares a velocity with its reverse. Whatever stays in place fits both equally well,
so only texture that moves can tell them apart. Pairs that the solution has used overstate it, since
the solution has followed their noise; `assessment.py` therefore holds scenes out.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property, lru_cache

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import WINDOW, Cells
from gdiv.pixels.equations import Equations
from gdiv.stack.pairing import (
    ANNUAL,
    LAG_CLASSES,
    Pair,
    Pairs,
    at_most,
    main_pairs,
    typical_interval,
)
from gdiv.stack.prior import Valley, find_valley
from gdiv.stack.registration import PLACEMENT, KnownShift, orbits_are_separable
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.seasons import Span
from gdiv.stack.two_layers import FITTED, Fit, Source, fit_pair, stationary_penalties


@dataclass(frozen=True)
class Settings:
    """The first three are the options of `gdiv.velocity_from_stack`."""

    #: Model the layer that stays in place (`two_layers.py`).
    stationary: bool = True
    #: Expect a profile across the ice and little divergence (`prior.py`).
    physics: bool = True
    #: Let the speed vary in time (`speed_in_time.py`).
    unsteady: bool = True
    #: Masks part the ice from the ground. Else any place without motion may be rock, and counts
    #: fully.
    has_masks: bool = True
    #: The ice is given by an outline, and not by the extent of the data.
    has_outline: bool = True
    #: Displacement that unknown orbits may give the ice in one scene, m.
    parallax: float = 0.0
    #: Years after the first scene at which the terrain model may have changed.
    terrain_change: float = np.inf
    #: Registration of a pair whose block has too little ground of its own.
    known_shift: KnownShift | None = None
    #: Each block hands out its registered scenes, from which RAFT learns.
    keeps_scenes: bool = False
    #: Each block keeps the terms of its variance, so that their factors can be fitted.
    keeps_terms: bool = False

    def list_terms(self) -> str:
        """Name the terms of the model that are switched on, for the attributes of a result."""
        optional = ("stationary", "physics", "unsteady")
        return " ".join(["smooth", *(name for name in optional if getattr(self, name))])


@dataclass(frozen=True)
class Weighing:
    """How much each pair and each lag class counts.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    #: Motion beyond which a pair is not used if there are shorter ones, pixels; paths bend, and
    #: cells deform.
    farthest: float = 45.0
    #: Sigma of the window in which the scores of a lag class are averaged, pixels.
    window: float = 5.0
    #: Squared mean score at which a lag class counts half; chance gives a single pair 0.5.
    chance: float = 0.3
    #: Weight of the main pairs where no pair shows motion, as on still ice.
    floor: float = 0.2
    #: Motion from which the score of a pair counts fully, pixels.
    full_motion: float = 1.6
    #: Motion of the ice nearby from which a pair without a score has no weight, pixels.
    lasting: float = 8.0
    #: Motion up to which the two layers mix, pixels.
    mixed: float = 1.5
    #: Lag class from which even slow ice has left its place.
    long: int = ANNUAL + 2


LAGS = Weighing()


class Stack:
    """What stays the same while a block is solved."""

    def __init__(self, scenes: Scenes, pairs: Pairs, settings: Settings, ties: Pairs = ()) -> None:
        self.scenes = scenes  # as they were given
        self.pairs = pairs
        self.ties = ties  # pairs across a change of the terrain model, which only register
        self.settings = settings
        self.cells = Cells(scenes.ice, scenes.seen)
        #: Of the pairs within a season, and of those between seasons.
        self.penalties = [stationary_penalties(self.cells, settings.stationary)] * 2
        #: Scenes after a possible change of the terrain model that no ties absorb.
        self.has_new_terrain = (scenes.years >= settings.terrain_change) & (not ties)
        self.main = main_pairs(pairs)
        self.annual_ties = [pair for pair in ties if pair.lag >= ANNUAL]
        # Beside such ties, the dates say nothing: a new terrain model always comes with new years.
        in_one_view = [
            scenes.orbits[pair.first] == scenes.orbits[pair.second] for pair in self.main
        ]
        #: The maps of the orbits cannot absorb motion.
        self.separable = (
            bool(np.mean(in_one_view) >= PLACEMENT.separable)
            if self.annual_ties
            else orbits_are_separable(scenes)
        )
        #: Typical interval of the main pairs, years.
        self.interval = typical_interval(self.main)
        #: The same of each lag class; zero if it has no pair.
        lags = [[pair for pair in pairs if pair.lag == lag] for lag in range(len(LAG_CLASSES))]
        self.intervals = np.array([typical_interval(each) if each else 0 for each in lags])

    @cached_property
    def valley(self) -> Valley:
        """The shape of the ice before its flow is known, with walls on all sides."""
        return find_valley(self.cells, self.scenes.spacing, self.settings.has_outline)

    def measure_pattern(self, registered: Scenes) -> None:
        """Let the longest pairs show how much stays in place from one season to another."""
        lag = min(max(pair.lag for pair in self.pairs), LAGS.long)
        longest = [pair for pair in self.pairs if pair.lag >= lag]
        in_place = correlate_in_place(self.cells, registered, longest)
        self.penalties[1] = stationary_penalties(self.cells, self.settings.stationary, in_place)

    def span_of(self, pair: Pair) -> Span:
        """Name the earlier and the later season of a pair."""
        first, last = sorted(int(self.scenes.seasons[n]) for n in pair[:2])
        return first, last

    @cached_property
    def tied_spans(self) -> set[Span]:
        """The periods whose pairs all span a change of the terrain model."""
        return set(map(self.span_of, self.annual_ties)) - set(map(self.span_of, self.pairs))

    def carrying_interval(self, lags: list[Equations]) -> Image:
        """Average the intervals of each cell by the information of their lag classes, years."""
        information = np.array([lag.information for lag in lags])
        return (self.intervals @ information + 1e-9 * self.interval) / (information.sum(0) + 1e-9)

    def fit(
        self,
        registered: Scenes,
        pairs: Pairs,
        velocity: Image,
        chosen: Mask,
        terms: int,
        leads: Image | None = None,
    ) -> Iterator[tuple[Pair, Fit]]:
        """Fit the layers of some pairs in the `chosen` cells, for a velocity in pixels per year."""
        speed = np.hypot(*velocity.T)
        shortest = min(pair.lag for pair in self.pairs)
        splines, seasons = registered.splines, registered.seasons.tolist()

        def seasons_left_out(pair: Pair) -> tuple[int, ...]:
            # Within a season, the other scene shows the stationary layer best.
            own = [seasons[pair.first], seasons[pair.second]] if pair.lag >= ANNUAL else seasons
            return tuple(sorted(set(own)))

        @lru_cache(maxsize=4)
        def mean_without(seasons: tuple[int, ...]) -> Source:
            return Source(registered.mean_without(*seasons), registered.spline_without(*seasons))

        def fit(pair: Pair) -> tuple[Pair, Fit]:
            first = registered.images[pair.first]
            second = Source(registered.images[pair.second], splines[pair.second])
            mean = mean_without(seasons_left_out(pair))
            near = chosen & ((speed * abs(pair.interval) <= LAGS.farthest) | (pair.lag == shortest))
            motion = follow_ice(velocity, leads, pair)
            penalties = self.penalties[pair.lag >= ANNUAL]
            return pair, fit_pair(first, second, mean, motion, near, self.cells, penalties, terms)

        return in_parallel(fit, sorted(pairs, key=seasons_left_out))


def follow_ice(velocity: Image, leads: Image | None, pair: Pair) -> Image:
    """Follow the ice from one date of a pair to the other, by the velocity halfway along its path.

    `leads` (scenes, cells) are the years by which it is ahead of steady flow (`seasons.py`).
    """
    if leads is None:
        return np.float32(pair.interval) * velocity
    years = np.float32(pair.interval) + leads[pair.second] - leads[pair.first]
    return years.repeat(2).reshape(-1, 2) * velocity  # several times faster than broadcasting


@dataclass
class Scores:
    """Mean score of the pairs of each lag class, in each patch."""

    total: Image  # (lags, patches)
    count: Image

    @classmethod
    def zeros(cls, cells: Cells) -> "Scores":
        """Begin without any pair."""
        return cls(*np.zeros((2, len(LAG_CLASSES), len(cells.patches)), np.float32))

    def add(self, pair: Pair, fit: Fit) -> None:
        """Add a pair."""
        self.total[pair.lag] += fit.score
        self.count[pair.lag] += 1

    def __add__(self, other: "Scores") -> "Scores":
        return Scores(self.total + other.total, self.count + other.count)

    def weights(self, stack: Stack, velocity: Image, local: Image) -> Image:
        """Weigh each lag class, (lags, cells), by the part of its fit that is no chance.

        A pair that has lost its texture still correlates by chance, which holds the velocity where
        it is; the longer the interval, the more firmly.
        """
        cells = stack.cells
        of_patches = self.total / self.count.clip(1)
        score = cells.smooth(of_patches.T[cells.patch], LAGS.window).T.clip(0)

        # 1. The weight rises from 0 to 1 with the score, and with the motion.
        # Below a pixel, a moved scene also helps to average the noise of a stationary layer.
        motion = np.outer(stack.intervals, np.hypot(*velocity.T))
        distinct = (motion / LAGS.full_motion).clip(0, 1) ** 2
        shown = distinct * score**2 / (score**2 + LAGS.chance)

        # 2. Where no class shows motion, the pairs up to the main ones keep a floor.
        is_short = np.arange(len(LAG_CLASSES)) <= max(pair.lag for pair in stack.main)
        floor = LAGS.floor * np.outer(is_short, (1 - shown.max(0)) ** 2)
        # Ice among fast ice is not still because its texture does not last.
        floor /= 1 + (np.outer(stack.intervals, local) / LAGS.lasting) ** 4
        weights = np.maximum(shown, floor)

        # 3. The precision of a pair grows with the square of its interval, so even a small weight
        # would let long pairs overrule short ones that show the motion more clearly. The fourth
        # power makes this a smooth switch at equal scores.
        within = (distinct * score)[:ANNUAL].max(0)
        between = score[ANNUAL:].max(0).clip(1e-3)
        lasts = 1 / (1 + (within / between) ** 4)
        weights[ANNUAL:] *= lasts
        return np.where(cells.ice, weights, 1)


@dataclass(frozen=True)
class Levels:
    """Scores are standard scores, which chance spreads by one.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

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
