"""Compiled interpolation: cubic B-splines of scenes, and samples at any positions."""

from collections.abc import Sequence
from typing import Any

import cv2
import numpy as np

from gdiv.pixels.arrays import Component, Image, Series
from gdiv.pixels.compilation import compile_kernel, f32, inline_kernel
from gdiv.pixels.tracing import (
    REGISTER,
    ROW,
    Array,
    Value,
    dot,
    fill,
    join,
    load,
    load_square,
    shuffle,
    split,
    store_square,
    traced_kernel,
    traced_range,
    when,
    where,
)

Taps = Sequence[Value]
#: Coefficients along an axis that one pixel needs, and that a square of pixels needs.
TAPS = 4
SPAN = ROW + TAPS - 1
#: Pixels without data around an image, so that a cell can reach over its edge.
FRAME = 2 * ROW
# The inverse of the spline's kernel (1, 4, 1) / 6 decays by this factor per pixel.
POLE = 3**0.5 - 2
PREFILTER = (3**0.5 * POLE ** np.abs(np.arange(-6, 7))).astype(np.float32)


def spline_coefficients(image: Image) -> Image:
    """Compute the coefficients of the spline through the pixels of an image.

    Cheaper interpolation smooths noise most at half pixels, and pulls slow ice towards that motion.
    """
    return np.asarray(cv2.sepFilter2D(image, cv2.CV_32F, PREFILTER, PREFILTER), np.float32)


def spline_weights(t: Value) -> Taps:
    """Weigh the four coefficients around a point that lies `t` pixels beyond the second."""
    s = 1 - t
    before, after = s * s * s * (1 / 6), t * t * t * (1 / 6)
    near = 2 / 3 + t * t * (0.5 * t - 1)
    return before, near, 1 - before - near - after, after


def spline_slopes(t: Value) -> Taps:
    """Differentiate `spline_weights`."""
    s = 1 - t
    before, after = -0.5 * s * s, 0.5 * t * t
    near = t * (1.5 * t - 2)
    return before, near, 0 - before - near - after, after


def interpolate_down(spline: Array, position: Value, down: Taps) -> list[Value]:
    """Interpolate a square a fraction below a position; give one square for each tap across."""
    width = spline.shape[1]
    starts = [position + row * width - 1 for row in range(-1, SPAN - 1)]
    lines = [load(spline, start, REGISTER) for start in starts[:-1]]
    # A register has one value more than the span, which could lie beyond the end of the image.
    last = load(spline, starts[-1] - 1, REGISTER)
    lines.append(shuffle(last, last, [*range(1, REGISTER), 0]))
    weights = [fill(tap, REGISTER) for tap in down]
    a, b, c, d = (dot(weights, lines[row : row + TAPS]) for row in range(ROW))
    upper, lower = join(a, b), join(c, d)
    square = [REGISTER * row + column for row in range(ROW) for column in range(ROW)]
    return [shuffle(upper, lower, (n + tap for n in square)) for tap in range(TAPS)]


def displace(image: Image, field: Image) -> Image:
    """Read each cell of an image beyond its place by a field (rows, columns, 2); 0 is no data."""
    padded: Any = cv2.copyMakeBorder(image, FRAME, FRAME, FRAME, FRAME, cv2.BORDER_CONSTANT)
    out = np.zeros(np.multiply(field.shape[:2], ROW), np.float32)
    _displace(padded, spline_coefficients(padded), np.ascontiguousarray(field, np.float32), out)
    return out[: len(image), : image.shape[1]]


@traced_kernel
def _displace(image: Array, spline: Array, field: Array, out: Array) -> None:
    height, width = image.shape
    for row in traced_range(0, field.shape[0]):
        for column in traced_range(0, field.shape[1]):
            left, top = FRAME + ROW * column, FRAME + ROW * row
            u, v = field[row, column, 0], field[row, column, 1]
            fits_across = (u >= 1 - left) & (u < width - ROW - 1 - left)
            with when(fits_across & (v >= 1 - top) & (v < height - ROW - 1 - top)):
                (right, u), (down, v) = split(u), split(v)
                here = top * width + left
                there = here + down * width + right
                moved = dot(spline_weights(u), interpolate_down(spline, there, spline_weights(v)))
                nearest = there + (v >= 0.5) * width + (u >= 0.5)
                moved = where(load_square(image, here) * load_square(image, nearest) == 0, 0, moved)
                store_square(out, ROW * (row * out.shape[1] + column), moved)


def interpolate(field: Component, columns: Component, rows: Component) -> Component:
    """Sample bilinearly at finite positions; beyond the frame, the nearest pixel counts."""
    x, y = (np.ascontiguousarray(each, float).ravel() for each in (columns, rows))
    values = np.empty(columns.size)
    _interpolate(np.ascontiguousarray(field, float), x, y, values)
    return values.reshape(columns.shape).astype(field.dtype)


def interpolate_spline(coefficients: Image, columns: Component, rows: Component) -> Image:
    """Sample cubic B-splines ``(layers, H, W)`` at finite positions; edges are repeated."""
    x, y = (np.ascontiguousarray(each, float).ravel() for each in (columns, rows))
    values = np.empty((len(coefficients), columns.size), np.float32)
    _interpolate_spline(np.ascontiguousarray(coefficients, f32), x, y, values)
    return values.reshape(len(values), *columns.shape)


@inline_kernel
def _weigh_taps(t: np.float32) -> tuple[np.float32, ...]:
    """Weights of the four coefficients of a cubic B-spline around a position."""
    s = f32(1) - t
    near, far = f32(2 / 3) - t * t * (f32(1) - f32(0.5) * t), f32(1 / 6) * t * t * t
    before = f32(1 / 6) * s * s * s
    return before, near, f32(1) - before - near - far, far


@compile_kernel
def _interpolate_spline(layers: Image, columns: Series, rows: Series, values: Image) -> None:
    count, height, width = layers.shape
    for n in range(columns.size):
        left, top = int(np.floor(columns[n])), int(np.floor(rows[n]))
        across, down = _weigh_taps(f32(columns[n] - left)), _weigh_taps(f32(rows[n] - top))
        for layer in range(count):
            total = f32(0)
            for i in range(4):
                y = np.uint64(min(max(top + i - 1, 0), height - 1))
                for j in range(4):
                    x = np.uint64(min(max(left + j - 1, 0), width - 1))
                    total += down[i] * across[j] * layers[layer, y, x]
            values[layer, n] = total


@compile_kernel
def _interpolate(field: Component, columns: Series, rows: Series, values: Series) -> None:
    height, width = field.shape
    for n in range(values.size):
        column = min(columns[n] if columns[n] > 0 else 0.0, width - 1.0)
        row = min(rows[n] if rows[n] > 0 else 0.0, height - 1.0)
        left, top = int(column), int(row)
        right, bottom = min(left + 1, width - 1), min(top + 1, height - 1)
        upper = field[top, left] + (column - left) * (field[top, right] - field[top, left])
        lower = field[bottom, left] + (column - left) * (field[bottom, right] - field[bottom, left])
        values[n] = upper + (row - top) * (lower - upper)
