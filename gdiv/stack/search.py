"""Search for the velocity from which the solver starts, in patches of eight pixels.

Pairs between seasons come first. Their evidence comes twice: scenes without their stationary layer
show the motion under it, and the scenes as they are keep still ice still. Pairs of weeks and of
days take over where they show motion that the longer pairs have lost, as in icefalls and outlets.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Any, NamedTuple

import cv2
import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, blur, number_cells, pool
from gdiv.pixels.compilation import f32
from gdiv.pixels.contrast import VARIANCE
from gdiv.pixels.correlation import Correlator, in_slabs
from gdiv.pixels.semi_global import sum_along_paths
from gdiv.stack.pairing import ANNUAL, Pairs, at_most, typical_interval
from gdiv.stack.scene_contrast import Scenes


@dataclass(frozen=True)
class Search:
    """Settings of the search; evidence and penalties are in standard scores.

    They were set by hand on the development stacks; the solver corrects a start that is off by a
    pixel.
    """

    step: float = 0.75  # between candidates, pixels; the peak of a correlation is twice as wide
    rough_step: float = 1.0  # the same where a search only checks a solution
    steps: int = 36  # most candidates on either side of zero, which bounds the memory
    square: float = 4.0  # weight of the squared correlation, which favours the clear pairs
    reverse: float = 0.5  # part of the evidence for the reverse velocity that is subtracted
    noise_samples: int = 13  # candidates along each axis from which the noise is estimated
    noise_floor: float = 0.1  # part of the usual noise that is added to that of a patch
    rest_floor: float = 0.1  # energy that is added to the rest, relative to that of a usual scene
    plain_reach: float = 2.5  # motion up to which the plain scenes count, pixels
    plain_cap: float = 2.0  # they may show a stationary pattern many times as strong as the ice
    plain_pairs: int = 16  # what they show is strong, and needs no more
    short: float = 0.7  # weight of the squared score of short pairs in the search of long ones
    short_floor: float = 0.3  # part of their usual spread that is added to that of a patch
    peak: float = 2.0  # score of the long pairs from which that evidence counts fully
    change: float = 2.5  # penalty of neighbours per pixel of their difference
    jump: float = 30.0  # its limit
    outlier: float = 2.0  # difference from the median of 5 x 5 patches that is replaced, pixels
    gain_window: float = 12.0  # sigma of the window that scales the stationary layer, pixels
    rest_window: float = 3.5  # the same for what remains without it
    soften: float = 0.55  # sigma of a blur of that rest, pixels; a peak must span a step
    clear: float = 1.2  # motion that differs from a small error of the registration, pixels
    # Motion that a region must reach in short pairs, pixels. Their search also finds `clear` on
    # much slower ice, since it compares a velocity with its reverse.
    distinct: float = 1.7


SEARCH = Search()


class Found(NamedTuple):
    """Result of a search, on the grid of the patches."""

    velocity: Image  # (rows, columns, 2); pixels per year
    score: Image  # standard score of the velocity over its reverse


class Searcher:
    """Searches of one zone of some registered scenes."""

    def __init__(
        self, scenes: Scenes, zone: Mask, stationary: bool, step: float = SEARCH.step
    ) -> None:
        self._step = step
        self.patches = pool(zone, PATCH) > 0
        self._numbers = number_cells(self.patches)
        self._plain = self._moving = Correlator(lambda n: scenes.images[n] * zone, self.patches)
        self._stationary = stationary
        if stationary:
            self._moving = Correlator(without_stationary(scenes, zone), self.patches)

    def search(self, pairs: Pairs, fastest: float, short: Pairs = ()) -> Found:
        """Search up to `fastest` pixels per year; `short` pairs help to choose between peaks."""
        intervals = [abs(pair.interval) for pair in pairs]
        count = min(int(fastest * np.quantile(intervals, 0.8) / self._step) + 1, SEARCH.steps)
        count = max(count, 6)  # fewer candidates do not show the noise
        speeds = np.linspace(-fastest, fastest, 2 * count + 1)
        interval = typical_interval(pairs)
        moving = self._scores(pairs, speeds)
        between_seasons = pairs[0].lag >= ANNUAL
        # Within a season, what stays in place cannot be removed, but it fits the reverse as well.
        part = (SEARCH.reverse if between_seasons else 1) * self._stationary
        cost = np.empty_like(moving)

        def subtract_reverse(slab: slice) -> None:
            reverse = moving[slab, ::-1, ::-1].clip(0)
            cost[slab] = f32(part) * reverse - moving[slab]
            moving[slab] -= reverse

        in_slabs(subtract_reverse, moving)
        if self._stationary and between_seasons:
            self._add_plain(cost, pairs, speeds, interval)
        if short:
            self._add_short(cost, short, speeds, moving)
        change = SEARCH.change * interval * fastest / count
        total = sum_along_paths(cost, self._numbers, f32(change), f32(SEARCH.jump))
        # Without any evidence, the slowest candidate wins.
        total += f32(1e-3 * interval) * np.hypot(speeds, speeds[:, None], dtype=np.float32)
        down, right = np.divmod(total.reshape(len(total), -1).argmin(1), len(speeds))
        chosen = np.arange(len(total)), down, right
        best = np.stack([speeds[right], speeds[down]], -1)
        velocity, score = self._on_grid(best, moving[chosen])
        return Found(self._without_outliers(velocity * interval) / interval, score)

    def coarse_search(self, pairs: Pairs, fastest: float) -> Found:
        """Find the best velocity of each patch alone, to a pixel, in a fraction of the time."""
        count = max(round(fastest * typical_interval(pairs)), 6)
        speeds = np.linspace(-fastest, fastest, 2 * count + 1)
        scores = self._scores(pairs, speeds).reshape(-1, len(speeds) ** 2)

        def subtract_reverse(slab: slice) -> None:
            scores[slab] -= np.maximum(scores[slab, ::-1], 0)

        in_slabs(subtract_reverse, scores)
        best = scores.argmax(1)
        down, right = np.divmod(best, len(speeds))
        velocity = np.stack([speeds[right], speeds[down]], -1)
        return self._on_grid(velocity, scores[np.arange(len(best)), best])

    def correlate(self, pairs: Pairs, speeds: Series) -> Image:
        """Sum the correlations of pairs that all lie within seasons, or all between them."""
        is_annual = any(pair.lag >= ANNUAL for pair in pairs)
        return (self._moving if is_annual else self._plain).total(pairs, speeds, SEARCH.square)

    def _on_grid(self, velocity: Series, score: Image) -> Found:
        shape = self.patches.shape
        found = Found(np.zeros((*shape, 2), np.float32), np.zeros(shape, np.float32))
        found.velocity[self.patches], found.score[self.patches] = velocity, score
        return found

    def _scores(self, pairs: Pairs, speeds: Series) -> Image:
        """Standard score of the correlation of all pairs, for each patch and velocity."""
        total = self._moving.sum_pairs(pairs, speeds, SEARCH.square * (len(pairs) > 1))
        every = max(len(speeds) // SEARCH.noise_samples, 2)
        sample = np.sort(total[:, ::every, ::every].reshape(len(total), -1))
        middle = sample[:, [sample.shape[1] // 2]]
        # The sigma of normal noise, from its mean absolute deviation.
        noise = np.sqrt(np.pi / 2) * np.abs(sample - middle).mean(1)
        noise = (noise + SEARCH.noise_floor * np.median(noise) + 1e-6).astype(np.float32)

        def standardise(slab: slice) -> None:
            total[slab] -= middle[slab, None]
            total[slab] /= noise[slab, None, None]

        in_slabs(standardise, total)
        return total

    def _add_short(self, cost: Image, pairs: Pairs, speeds: Series, long: Image) -> None:
        """Add the gain of short pairs over the reverse; it is squared, so chance adds little.

        Their peak is wide, but it tells which of the regular crevasses of a field is the same one.
        """
        gain = self.correlate(pairs, speeds)
        noise = np.empty((len(gain), 1, 1), np.float32)

        def subtract_reverse(slab: slice) -> None:
            gain[slab] = gain[slab] - gain[slab, ::-1, ::-1]
            noise[slab] = gain[slab].std((1, 2), keepdims=True)

        def add(slab: slice) -> None:
            squared = (gain[slab] / noise[slab]).clip(0) ** 2
            # Only peaks of the `long` pairs gain, or the noise of short ones would move still ice.
            squared *= long[slab].clip(0, SEARCH.peak)
            cost[slab] -= f32(SEARCH.short / SEARCH.peak) * squared

        in_slabs(subtract_reverse, gain)
        noise += f32(SEARCH.short_floor * np.median(noise) + 1e-6)
        in_slabs(add, gain)

    def _add_plain(self, cost: Image, pairs: Pairs, speeds: Series, interval: float) -> None:
        """Add the evidence of the *plain* scenes, with their stationary layer, for slow motion."""
        near = np.flatnonzero(np.abs(speeds) * interval <= SEARCH.plain_reach)
        pairs = at_most(pairs, SEARCH.plain_pairs)
        volume = self._plain.sum_narrowly(pairs, speeds[near])
        # A window holds about a hundred independent pixels.
        score = volume.clip(0) * f32(10 / len(pairs) ** 0.5)
        peak = score.max((1, 2), keepdims=True) + 1e-6
        window = slice(near[0], near[-1] + 1)
        # Rescale the scores, so that a weak peak counts a third and a strong one at most the cap.
        cap = SEARCH.plain_cap
        cost[:, window, window] -= cap * np.tanh(peak / (3 * cap)) * score / peak

    def _without_outliers(self, motion: Image) -> Image:
        """Replace the small areas that a few pairs support by chance."""
        known = np.where(self.patches[..., None], motion, np.nan)
        padded = np.pad(known, [(2, 2), (2, 2), (0, 0)], "edge")
        around = np.lib.stride_tricks.sliding_window_view(padded, (5, 5), (0, 1))[self.patches]
        own, median = motion[self.patches], np.nanmedian(around, (2, 3))
        # A margin is slower than its surroundings, and stays.
        apart = np.minimum(np.hypot(*(own - median).T), np.hypot(*own.T))
        is_outlier = apart > SEARCH.outlier + np.hypot(*median.T) / 2
        motion[self.patches] = np.where(is_outlier[:, None], median, own)
        return motion


def without_stationary(scenes: Scenes, zone: Mask) -> Callable[[int], Image]:
    """Make the function that regresses the mean of the other seasons out of a scene."""

    def local_sum(values: Image, sigma: float = SEARCH.gain_window) -> Image:
        return blur(pool(values, CELL), sigma / CELL)

    def to_pixels(values: Image) -> Any:
        return cv2.resize(values, None, fx=CELL, fy=CELL)[: len(zone), : zone.shape[1]]

    @cache
    def others(season: int) -> tuple[Image, Image]:
        mean = scenes.mean_without(season) * zone
        return mean, local_sum(mean**2) + 1e-3

    def remove(scene: int) -> Image:
        mean, energy = others(int(scenes.seasons[scene]))
        image = scenes.images[scene] * zone
        gain = to_pixels(np.maximum(local_sum(image * mean) / energy, 0))
        rest = (image != 0) * blur(image - gain * mean, SEARCH.soften)
        left = local_sum(rest**2, SEARCH.rest_window) / VARIANCE
        return rest * to_pixels((left + SEARCH.rest_floor) ** -0.5)

    return remove
