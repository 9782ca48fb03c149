"""The scenes of a stack as the model sees them: local contrast, with ice and ground apart."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property, partial, reduce
from itertools import compress
from typing import NamedTuple

import cv2
import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import coarsen, distance_from
from gdiv.pixels.compilation import exact_kernel, f32
from gdiv.pixels.contrast import (
    LIMIT,
    MIN_VALID,
    SPREAD_FLOOR,
    VARIANCE,
    gaussian_blur,
    log_brightness,
)
from gdiv.pixels.splines import spline_coefficients

#: Sigma of the local contrast, pixels. In broader texture, the two layers overlap up to a larger
#: motion, and the ice seems faster than it is.
DETAIL = 1.2
#: Width of the ground around the ice that is used, pixels.
SURROUNDINGS = 40
#: Step between the pixels of which a median is taken.
THINNING = 11


class Brightness(NamedTuple):
    """Scenes as they are given, with the fields of `Scenes`."""

    images: Image  # (scenes, H, W); NaN without data
    years: Series
    seasons: Integers
    orbits: Integers
    ice: Mask
    stable: Mask
    spacing: float

    def coarsened(self, factor: int) -> "Brightness":
        """Enlarge the pixels."""
        images, ice, stable = (
            coarsen(each, factor) for each in (self.images, self.ice, self.stable)
        )
        return self._replace(
            images=images,
            ice=ice > 0,
            stable=stable > 0.99,
            spacing=self.spacing * factor,
        )


class SeasonSums:
    """The sum of the `kept` images of each season; the others count as zero."""

    def __init__(self, images: list[Image], seasons: Integers, kept: Mask) -> None:
        self._seasons = seasons
        self._zero = np.zeros_like(images[0])
        self._sums = {}
        for season in np.unique(seasons).tolist():
            own = list(compress(images, kept & (seasons == season)))
            self._sums[season] = reduce(np.add, own or [self._zero])  # one image is not copied
        self._total = reduce(np.add, self._sums.values())

    def mean_without(self, seasons: tuple[int, ...]) -> Image:
        """Average the images of all other seasons; zero without any."""
        count = np.isin(self._seasons, seasons, invert=True).sum()
        if not count:
            return self._zero
        first, *others = (self._sums[season] for season in set(seasons))
        second = reduce(np.add, others or [self._zero])
        mean = np.empty(self._total.shape, np.float32)
        _subtract_and_divide(self._total, first, second, f32(count), mean)
        return mean


@exact_kernel
def _subtract_and_divide(total: Image, first: Image, second: Image, count: f32, out: Image) -> None:
    """Take one pass through the memory, where NumPy would take three."""
    for y in range(out.shape[0]):
        for x in range(out.shape[1]):
            out[y, x] = (total[y, x] - (first[y, x] + second[y, x])) / count


@dataclass(frozen=True)
class Scenes:
    """Scenes on one grid, in order of time."""

    images: Image  # (scenes, H, W); local contrast, 0 without data
    years: Series  # since the first scene
    seasons: Integers
    orbits: Integers  # numbered from 0, which has the most scenes
    ice: Mask
    stable: Mask
    spacing: float  # m per pixel

    @cached_property
    def splines(self) -> list[Image]:
        """Spline of each image, for its interpolation."""
        return list(in_parallel(spline_coefficients, list(self.images)))

    @cached_property
    def seen(self) -> Mask:
        """Pixels with data in any scene."""
        return np.asarray(self.images.any(0))

    @cached_property
    def _kept(self) -> Mask:
        return np.ones(len(self.seasons), bool)

    @cached_property
    def _sums(self) -> SeasonSums:
        return SeasonSums(list(self.images), self.seasons, self._kept)

    @cached_property
    def _spline_sums(self) -> SeasonSums:
        return SeasonSums(self.splines, self.seasons, self._kept)

    def give_up(self) -> Image:
        """Hand over the memory of the images. Any later use of these scenes is an error."""
        images = self.images
        vars(self).clear()
        return images

    def averaging(self, kept: Mask) -> "Scenes":
        """Leave all other scenes out of the means, without a copy of any image."""
        scenes = replace(self)
        vars(scenes).update(_kept=kept, splines=self.splines)
        return scenes

    def mean_without(self, *seasons: int) -> Image:
        """Average the scenes of all other seasons, in which only the stationary layer adds up."""
        return self._sums.mean_without(seasons)

    def spline_without(self, *seasons: int) -> Image:
        """Compute the spline of `mean_without`, as the mean of the splines."""
        return self._spline_sums.mean_without(seasons)


def prepare_scenes(given: Brightness, neighbours: Mask | bool = False) -> Scenes:
    """Convert brightness to the input of the model; `neighbours` is ice beside the outline."""
    brightness, years, seasons, orbits, ice, stable, spacing = given
    near = distance_from(ice) <= SURROUNDINGS
    ice = ice | (near & neighbours)
    images = np.stack(list(in_parallel(lambda each: _contrast(each, ice, near), list(brightness))))
    _, groups, counts = np.unique(orbits, return_inverse=True, return_counts=True)
    ranks = np.argsort(np.argsort(-counts, kind="stable"))
    stable = stable & ~ice & images.any(0)
    return Scenes(images, years, seasons, ranks[groups], ice, stable, spacing)


def add_by_season(scenes: Scenes, middles: Series, image: Callable[[int], Image]) -> Scenes:
    """Add an `image` of each scene on the ice; the sum of a season is scaled like one scene."""
    seasons = np.unique(scenes.seasons)
    sums = np.zeros((len(seasons), *scenes.ice.shape), np.float32)
    for total, season in zip(sums, seasons, strict=True):
        for scene in np.flatnonzero(scenes.seasons == season).tolist():
            total += image(scene)
        total *= scenes.ice
        total *= np.sqrt(VARIANCE * np.count_nonzero(total) / ((total**2).sum() + 1e-9))
    return replace(scenes, images=sums, years=middles, seasons=seasons, orbits=0 * seasons)


def _contrast(image: Image, ice: Mask, near: Mask) -> Image:
    """`gdiv.pixels.contrast.local_contrast` of ice and ground apart, so that no edge remains."""
    result = np.zeros(image.shape, np.float32)
    valid = near & np.isfinite(image)
    level = log_brightness(np.where(valid, image, np.nan))
    smooth = partial(gaussian_blur, sigma=DETAIL, border=cv2.BORDER_REFLECT)
    for side in (ice & valid, ~ice & valid):
        if side.any():
            centred = np.where(side, level - level[side].mean(), np.float32(0))
            coverage = smooth(side.astype(np.float32)) + np.float32(MIN_VALID)
            mean = smooth(centred) / coverage
            spread = np.sqrt(np.abs(smooth(centred * centred) / coverage - mean * mean))
            floor = SPREAD_FLOOR * np.median(spread[side][::THINNING]) + 1e-6
            np.copyto(result, (centred - mean) / (spread + floor), where=side)
    return result.clip(-LIMIT, LIMIT)
