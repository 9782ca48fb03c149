"""Cubic B-splines of the scenes.

Cheaper interpolation smooths noise most at half pixels, which pulls slow ice towards that motion.
"""

from typing import Any

import cv2
import numpy as np

from gdiv.images.arrays import Image
from gdiv.images.compilation import FloatArray, f32, in_place_kernel, small_kernel
from gdiv.images.vectors import LANES, ROW, Vector, fill, if_equal, load_square, slide_down, store

Taps = tuple[f32, f32, f32, f32]
#: Pixels without data around an image, so that a cell can reach over its edge.
FRAME = 2 * ROW
# The inverse of the spline's kernel (1, 4, 1) / 6 decays by this factor per pixel.
POLE = 3**0.5 - 2
PREFILTER = (3**0.5 * POLE ** np.abs(np.arange(-6, 7))).astype(np.float32)


def spline_coefficients(image: Image) -> Image:
    """Compute the coefficients of the spline through the pixels of an image."""
    return np.asarray(cv2.sepFilter2D(image, cv2.CV_32F, PREFILTER, PREFILTER), np.float32)


@small_kernel
def spline_weights(t: f32) -> Taps:
    """Weigh the four coefficients around a point that lies `t` pixels beyond the second."""
    s = f32(1) - t
    before, after = s * s * s * f32(1 / 6), t * t * t * f32(1 / 6)
    near = f32(2 / 3) + t * t * (f32(0.5) * t - f32(1))
    return before, near, f32(1) - before - near - after, after


@small_kernel
def spline_slopes(t: f32) -> Taps:
    """Differentiate `spline_weights`."""
    s = f32(1) - t
    before, after = f32(-0.5) * s * s, f32(0.5) * t * t
    near = t * (f32(1.5) * t - f32(2))
    return before, near, -before - near - after, after


@small_kernel
def interpolate_square(spline: FloatArray, position: int, across: Taps, down: Taps) -> Vector:
    """Interpolate a square of pixels a fraction beyond a position, first along its rows."""
    width = spline.shape[1]
    upper = lower = fill(0)
    for tap in range(4):
        upper += across[tap] * load_square(spline, position - width + tap - 1)
        lower += across[tap] * load_square(spline, position + 2 * width + tap - 1)
    second, third = slide_down(upper, lower)
    return down[0] * upper + down[1] * second + down[2] * third + down[3] * lower


def displace(image: Image, field: Image) -> Image:
    """Read each cell of an image beyond its place by a field (rows, columns, 2); 0 is no data."""
    padded: Any = cv2.copyMakeBorder(image, FRAME, FRAME, FRAME, FRAME, cv2.BORDER_CONSTANT)
    out = np.zeros(np.multiply(field.shape[:2], ROW), np.float32)
    field, square = np.ascontiguousarray(field, np.float32), np.empty(LANES, np.float32)
    _displace(padded, spline_coefficients(padded), field, square, out)
    return out[: len(image), : image.shape[1]]


@in_place_kernel
def _displace(
    image: FloatArray, spline: FloatArray, field: FloatArray, square: FloatArray, out: FloatArray
) -> None:
    height, width = image.shape
    for row in range(field.shape[0]):
        for column in range(field.shape[1]):
            left, top = FRAME + ROW * column, FRAME + ROW * row
            x, y = left + field[row, column, 0], top + field[row, column, 1]
            if not (1 <= x < width - ROW - 1 and 1 <= y < height - ROW - 1):
                continue
            across, down = spline_weights(f32(x - int(x))), spline_weights(f32(y - int(y)))
            values = interpolate_square(spline, int(y) * width + int(x), across, down)
            known = load_square(image, top * width + left)
            known *= load_square(image, int(y + 0.5) * width + int(x + 0.5))
            store(square, 0, if_equal(known, 0, 0, values))
            for lane in range(LANES):
                out[ROW * row + lane // ROW, ROW * column + lane % ROW] = square[lane]
