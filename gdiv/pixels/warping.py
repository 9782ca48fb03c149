"""Compiled interpolation at many positions, with which scenes are rendered."""

import numpy as np

from gdiv.pixels.arrays import Component, Image, Series
from gdiv.pixels.compilation import compile_kernel, f32, inline_kernel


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
