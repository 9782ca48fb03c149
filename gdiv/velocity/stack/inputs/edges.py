"""Mask the edges that pass through a place: those of shadows, snow, cloud, fronts and lakes.

Such an edge moves steadily and recurs in every summer, so every check would confirm its motion.
Local contrast makes it look like texture. But it divides two areas, it is many times stronger than
the texture around it, and unlike a moraine, the bare surface does not have it in that place.
"""

from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.images.arrays import Image
from gdiv.images.contrast import log_brightness
from gdiv.velocity.stack.inputs.bare_ice import BARE
from gdiv.velocity.stack.inputs.cells import CELL, pool, quantile_of_scenes
from gdiv.velocity.stack.inputs.scenes import THINNING

#: Logarithms of the brightness, or their differences, in the unit of `Edges`; zero is no data.
Levels = npt.NDArray[np.uint8]


@dataclass(frozen=True)
class Edges:
    """A *step* is the range of the logarithm of the brightness in a window, without fine detail."""

    window: int = 5  # side, pixels; it holds the half-shadow of a ridge
    weakest: float = 0.3  # step of an edge; bare ice has about 0.1, a snow line or a shadow 1
    stronger: float = 3.0  # factor by which an edge exceeds the usual step around it
    around: int = 9  # side of that area, cells; a front wanders over less than half of it
    margin: int = 1  # beside an edge, pixels; the filters of the contrast reach that far
    unit: float = 0.025  # of the levels; a byte then spans a factor of 600
    scenes: int = 40  # that show what is usual


EDGES = Edges()
WINDOW = np.ones((EDGES.window,) * 2, np.uint8)
#: Level of the usual brightness, and of no difference. Shadows reach farther from it than snow.
MIDDLE = 150


def mask_passing_edges(images: Image) -> None:
    """Set the passing edges in the brightness (scenes, H, W) to NaN."""
    shown = [image for image in images if np.isfinite(image).any()]
    sample = shown[:: len(shown) // EDGES.scenes + 1]
    pixels = (image[np.isfinite(image)][::THINNING] for image in sample)
    usual = np.median([np.median(log_brightness(each)) for each in pixels])
    levels = [_to_levels(image, usual) for image in sample]
    bare = _bare_surface(levels)
    limit = np.maximum(EDGES.weakest / EDGES.unit, EDGES.stronger * _usual_step(levels))
    margin = np.ones((2 * EDGES.margin + 1,) * 2, np.uint8)
    for image in shown:
        level = _to_levels(image, usual)
        departure = (level.astype(np.int16) - bare + MIDDLE).clip(1, 255).astype(np.uint8)
        departure *= (level > 0) & (bare > 0)
        is_edge = np.minimum(_measure_steps(level), _measure_steps(departure)) > limit
        image[cv2.dilate(is_edge.astype(np.uint8), margin) > 0] = np.nan


def _to_levels(image: Image, usual: float) -> Levels:
    level = (log_brightness(image) - np.float32(usual)) / np.float32(EDGES.unit) + MIDDLE
    return np.fmax(level.clip(1, 255), 0).astype(np.uint8)


def _bare_surface(levels: list[Levels]) -> Levels:
    """Take the level that each pixel has in its darker scenes, a few rows at a time."""
    parts = zip(*(np.array_split(level, len(levels)) for level in levels), strict=True)
    known = (np.where(part, part, np.float32(np.nan)) for part in parts)
    bare = np.vstack([quantile_of_scenes(each, BARE.quantile) for each in known])
    return np.nan_to_num(bare).astype(np.uint8)


def _measure_steps(level: Levels) -> Levels:
    """Measure the step around each pixel; the median removes detail, but keeps edges sharp."""
    valid = level > 0
    areas = cv2.medianBlur(np.where(valid, level, cv2.dilate(level, WINDOW)), EDGES.window)
    high: Any = cv2.dilate(areas * valid, WINDOW)
    low: Any = cv2.erode(np.where(valid, areas, np.uint8(255)), WINDOW)
    return (high - low) * valid


def _usual_step(levels: list[Levels]) -> Image:
    """Take the median of the steps in time, and then around each pixel."""
    with np.errstate(invalid="ignore"):
        steps = (_measure_steps(each).astype(np.float32) for each in levels)
        shown = (pool(each > 0, CELL) for each in levels)
        cells = [pool(step, CELL) / part for step, part in zip(steps, shown, strict=True)]
    own = quantile_of_scenes(np.stack(cells), 0.5)
    own[np.isnan(own)] = np.nanmedian(own)
    usual = cv2.medianBlur(own.round().astype(np.uint8), EDGES.around).astype(np.float32)
    height, width = levels[0].shape
    return np.asarray(cv2.resize(usual, None, fx=CELL, fy=CELL), np.float32)[:height, :width]
