"""The scenes of a stack as the model sees them: local contrast, with ice and ground apart."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import NamedTuple

import cv2
import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import coarsen, distance_from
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
#: Means of seasons that stay in memory: all that the pairs of four summers need.
KEPT_MEANS = 7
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
    def _sums(self) -> dict[int, Image]:
        return {n: self.images[self.seasons == n].sum(0) for n in np.unique(self.seasons).tolist()}

    @cached_property
    def _total(self) -> Image:
        return np.sum(list(self._sums.values()), 0)

    def give_up(self) -> Image:
        """Hand over the memory of the images. Any later use of these scenes is an error."""
        images = self.images
        vars(self).clear()
        return images

    def averaging(self, kept: Mask) -> "Scenes":
        """Leave all other scenes out of the means, without a copy of any image."""
        scenes = replace(self)
        sums = {n: self.images[kept & (self.seasons == n)].sum(0) for n in self._sums}
        vars(scenes).update(_sums=sums, splines=self.splines)
        return scenes

    def mean_without(self, *seasons: int) -> Image:
        """Average the scenes of all other seasons, in which only the stationary layer adds up."""
        count = np.isin(self.seasons, seasons, invert=True).sum()
        if not count:
            return np.zeros_like(self._total)
        return (self._total - sum(self._sums[n] for n in set(seasons))) / np.float32(count)

    @cached_property
    def _means(self) -> dict[tuple[int, ...], tuple[Image, Image]]:
        return {}

    def mean_and_spline(self, without: tuple[int, ...]) -> tuple[Image, Image]:
        """Return `mean_without` some seasons, and its spline; the first few are kept."""
        if without in self._means:
            return self._means[without]
        mean = self.mean_without(*without)
        result = mean, spline_coefficients(mean)
        if len(self._means) < KEPT_MEANS:
            self._means[without] = result
        return result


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
