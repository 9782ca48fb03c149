"""Fit many pairs for one velocity, and weigh each rung of intervals where it shows motion."""

from collections.abc import Iterator
from copy import copy
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Self

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import ICE, Cells
from gdiv.velocity.stack.inputs.pairs import (
    ANNUAL,
    LADDER,
    Pair,
    Pairs,
    main_pairs,
    typical_interval,
)
from gdiv.velocity.stack.inputs.scenes import Scenes
from gdiv.velocity.stack.inputs.seasons import Span
from gdiv.velocity.stack.inputs.splines import spline_coefficients
from gdiv.velocity.stack.inputs.stripes import find_stripes
from gdiv.velocity.stack.solver.numerics.equations import Equations
from gdiv.velocity.stack.solver.physics.balance import balance_flow
from gdiv.velocity.stack.solver.physics.guidance import Guidance
from gdiv.velocity.stack.solver.physics.valley import Valley, find_valley
from gdiv.velocity.stack.solver.stationary_layer import Fit, Source, fit_pair, stationary_penalty

#: Motion beyond which a pair is not used if there are shorter ones, pixels; paths bend, and cells
#: deform.
FARTHEST = 45.0
#: Sigma of the window in which the scores of a rung are averaged, pixels.
RUNG_WINDOW = 12.0
#: Squared mean score at which a rung counts half; chance gives a single pair 0.5.
CHANCE = 0.3
#: Weight of the main pairs where no pair shows motion. Bare ice is then probably still, while snow
#: hides its motion.
ON_BARE_ICE, ON_SNOW = 0.3, 0.1
#: Motion from which the score of a pair counts fully, pixels.
DISTINCT = 1.6
#: Motion of the ice nearby from which a pair without a score has no weight, pixels.
LASTING = 8.0
#: Motion up to which the two layers mix, pixels.
MIXED = 1.5
#: Further penalty of the stationary layer there if bare ice has stripes, relative to the usual one.
#: With more, real stationary patterns slow the ice.
ON_STRIPES = 60.0


class Stack:
    """What stays the same while a block is solved."""

    def __init__(self, scenes: Scenes, pairs: Pairs, stationary: bool, physics: bool) -> None:
        self.scenes = scenes  # as they were given
        self.pairs = pairs
        self.stationary = stationary
        self.physics = physics
        self.cells = Cells(scenes.ice, scenes.seen)
        self.snow = self.cells.average(scenes.snow)
        self.striped = np.zeros_like(self.snow)  # known once there is a flow
        self.penalty = stationary_penalty(self.cells, self.snow, stationary)
        self.main = main_pairs(pairs)
        #: Typical interval of the main pairs, years.
        self.interval = typical_interval(self.main)
        #: The same of each rung; zero if it has no pair.
        rungs = [[pair for pair in pairs if pair.rung == rung] for rung in range(len(LADDER))]
        self.intervals = np.array([typical_interval(each) if each else 0 for each in rungs])

    @cached_property
    def valley(self) -> Valley:
        """The shape of the ice before its flow is known, with walls on all sides."""
        return find_valley(self.cells, self.scenes.spacing)

    @cached_property
    def balance(self) -> Image:
        """The flow (cells, 2) that the outline and the snow imply, with a mean speed of one."""
        return balance_flow(self.cells, self.valley, self.snow)

    @cached_property
    def guidance(self) -> Guidance | None:
        """What the outline and the snow tell a search."""
        if not self.physics or self.scenes.ice.all():
            return None
        flow = np.column_stack([self.cells.patch_mean(each) for each in self.balance.T])
        return Guidance(self.scenes.ice, flow[self.cells.patches[:, 0] == ICE])

    def with_stripes(self, velocity: Image) -> Self:
        """Give the stripes along a flow to the moving layer."""
        stack, cells = copy(self), self.cells
        stack.striped = find_stripes(self.scenes.images, cells, velocity)
        motion = cells.smooth(np.hypot(*velocity.T), RUNG_WINDOW) * self.interval
        extra = ON_STRIPES * stack.striped * (1 - self.snow) * np.exp(-((motion / MIXED) ** 2))
        stack.penalty = self.penalty * (1 + cells.patch_mean(extra))
        return stack

    def span_of(self, pair: Pair) -> Span:
        """Name the earlier and the later season of a pair."""
        first, last = sorted(int(self.scenes.seasons[n]) for n in pair[:2])
        return first, last

    def carrying_interval(self, rungs: list[Equations]) -> Image:
        """Average the intervals of each cell by the information of their rungs, years."""
        information = np.array([rung.information for rung in rungs])
        return (self.intervals @ information + 1e-9 * self.interval) / (information.sum(0) + 1e-9)

    def fit(
        self,
        placed: Scenes,
        pairs: Pairs,
        velocity: Image,
        chosen: Mask,
        terms: int,
        leads: Image | None = None,
    ) -> Iterator[tuple[Pair, Fit]]:
        """Fit the layers of some pairs in the `chosen` cells, for a velocity in pixels per year."""
        speed = np.hypot(*velocity.T)
        shortest = min(pair.rung for pair in self.pairs)
        splines, seasons = placed.splines, placed.seasons.tolist()

        def seasons_left_out(pair: Pair) -> tuple[int, ...]:
            # Within a season, the other scene shows the stationary layer best.
            own = [seasons[pair.first], seasons[pair.second]] if pair.rung >= ANNUAL else seasons
            return tuple(sorted(set(own)))

        @lru_cache(maxsize=4)
        def mean_without(seasons: tuple[int, ...]) -> Source:
            mean = placed.mean_without(*seasons)
            return Source(mean, spline_coefficients(mean))

        def fit(pair: Pair) -> tuple[Pair, Fit]:
            first = placed.images[pair.first]
            second = Source(placed.images[pair.second], splines[pair.second])
            mean = mean_without(seasons_left_out(pair))
            near = chosen & ((speed * abs(pair.interval) <= FARTHEST) | (pair.rung == shortest))
            motion = follow_ice(velocity, leads, pair)
            return pair, fit_pair(
                first, second, mean, motion, near, self.cells, self.penalty, terms
            )

        return in_parallel(fit, sorted(pairs, key=seasons_left_out))


def follow_ice(velocity: Image, leads: Image | None, pair: Pair) -> Image:
    """Follow the ice from one date of a pair to the other, by the velocity halfway along its path.

    `leads` (scenes, cells) are the years by which it is ahead of steady flow (`timeline.py`).
    """
    years = np.float32(pair.interval) + (
        0 if leads is None else leads[pair.second] - leads[pair.first]
    )
    return np.stack([years * each for each in velocity.T], 1)


@dataclass
class Scores:
    """Mean score of the pairs of each rung, in each patch."""

    total: Image  # (rungs, patches)
    count: Image

    @classmethod
    def zeros(cls, cells: Cells) -> "Scores":
        """Begin without any pair."""
        return cls(*np.zeros((2, len(LADDER), len(cells.patches)), np.float32))

    def add(self, pair: Pair, fit: Fit) -> None:
        """Add a pair."""
        self.total[pair.rung] += fit.score
        self.count[pair.rung] += 1

    def weights(self, stack: Stack, velocity: Image, local: Image) -> Image:
        """Weigh each rung in each cell, (rungs, cells), by the part of its fit that is no chance.

        A pair that has lost its texture still correlates by chance, which holds the velocity where
        it is; the longer the interval, the more firmly.
        """
        cells = stack.cells
        mean = cells.smooth((self.total / self.count.clip(1)).T[cells.patch], RUNG_WINDOW).T
        square = mean.clip(0) ** 2
        # Below a pixel, a moved scene also helps to average the noise of a stationary layer.
        motion = np.outer(stack.intervals, np.hypot(*velocity.T))
        shown = square / (square + CHANCE) * (motion / DISTINCT).clip(0, 1) ** 2
        floor = ON_BARE_ICE * (ON_SNOW / ON_BARE_ICE) ** stack.snow * (1 - shown.max(0)) ** 2
        is_short = np.arange(len(LADDER)) <= max(pair.rung for pair in stack.main)
        # Ice among fast ice is not still because its texture does not last.
        floor = is_short[:, None] * floor / (1 + (np.outer(stack.intervals, local) / LASTING) ** 4)
        return np.where(cells.ice, np.maximum(shown, floor), 1)
