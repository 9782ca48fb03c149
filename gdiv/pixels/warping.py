"""Bicubic warp of an image along a displacement."""

import cv2
import numpy as np

from gdiv.pixels.arrays import Component, Flow, Image, Mask, Series
from gdiv.pixels.compilation import FloatArray, compile_kernel, f32, inline_kernel

# Pixels. The bicubic kernel reads one pixel before and two after the pixel it starts from.
_TAPS_BEFORE = 1
_TAPS_AFTER = 2
# The kernel indexes pixels with 32-bit integers.
_MAX_PIXELS = 2**31


def remove_motion(flow: Flow, image: Image) -> Image:
    """Warp the later image back, so that only residual displacement remains; NaN without data."""
    moved, inside = warp_back(image.astype(np.float32), *flow)
    return np.where(inside, moved, np.float32(np.nan))


def warp_back(image: FloatArray, u: FloatArray, v: FloatArray) -> tuple[FloatArray, Mask]:
    """Sample an image at ``(x + u, y + v)``, and mark where that is in the frame and has data.

    A displacement of NaN counts as no motion.
    """
    # Each other layout would compile the kernel again.
    image, u, v = map(np.ascontiguousarray, (image, u, v))
    finite = np.isfinite(image)
    moved = np.empty(u.shape, np.float32)
    inside = np.empty(u.shape, np.float32)
    warp(
        pad_for_bicubic(np.where(finite, image, 0).astype(np.float32)),
        finite.astype(np.float32),
        np.nan_to_num(u),
        np.nan_to_num(v),
        moved,
        inside,
    )
    return moved, inside > 0


def pad_for_bicubic(image: FloatArray) -> FloatArray:
    """Repeat the edge of a finite image to ``(H + 3, W + 3)``, for the reads of `warp`."""
    if image.size >= _MAX_PIXELS:
        raise ValueError(
            f"an image of {image.shape} pixels is too large to interpolate; solve it in blocks"
        )
    padded = cv2.copyMakeBorder(
        image, _TAPS_BEFORE, _TAPS_AFTER, _TAPS_BEFORE, _TAPS_AFTER, cv2.BORDER_REPLICATE
    )
    return np.asarray(padded, np.float32)


@compile_kernel
def warp(
    padded: FloatArray,
    valid: FloatArray,
    u: FloatArray,
    v: FloatArray,
    moved: FloatArray,
    moved_valid: FloatArray,
) -> None:
    """Write the image from `pad_for_bicubic` at ``(x + u, y + v)`` to `moved`.

    `moved_valid` becomes 1 where that position is in the frame and its nearest pixel is `valid`.
    The kernel is Keys' with a = -0.5 (Keys 1981, doi:10.1109/TASSP.1981.1163711). Each row takes
    three passes: positions and vertical weights, the sixteen reads, the horizontal cubic. The
    compiler vectorises the first and the last pass, but cannot vectorise the reads.
    """
    height, width = u.shape
    last_x = f32(width - 1)
    last_y = f32(height - 1)
    pixels = padded.ravel()
    valid_pixels = valid.ravel()
    # Unsigned indices avoid a test for negative values at each read.
    one = np.uint64(1)
    two = np.uint64(2)
    three = np.uint64(3)
    stride = np.uint64(padded.shape[1])
    corner = np.empty(width, np.int32)
    nearest = np.empty(width, np.int32)
    offset_x = np.empty(width, np.float32)
    inside = np.empty(width, np.float32)
    # Vertical weights of the four rows, and the interpolated values of the four columns.
    weight0 = np.empty(width, np.float32)
    weight1 = np.empty(width, np.float32)
    weight2 = np.empty(width, np.float32)
    weight3 = np.empty(width, np.float32)
    column0 = np.empty(width, np.float32)
    column1 = np.empty(width, np.float32)
    column2 = np.empty(width, np.float32)
    column3 = np.empty(width, np.float32)
    for y in range(height):
        for x in range(width):
            target_x = f32(x) + u[y, x]
            target_y = f32(y) + v[y, x]
            # A displacement of NaN samples the first pixel and is not inside.
            sample_x = min(target_x if target_x > 0 else f32(0), last_x)
            sample_y = min(target_y if target_y > 0 else f32(0), last_y)
            unclipped = (sample_x == target_x) & (sample_y == target_y)
            inside[x] = f32(1) if unclipped else f32(0)
            whole_x = np.int32(sample_x)
            whole_y = np.int32(sample_y)
            corner[x] = whole_y * np.int32(width + 3) + whole_x
            nearest_x = np.int32(sample_x + f32(0.5))
            nearest_y = np.int32(sample_y + f32(0.5))
            nearest[x] = nearest_y * np.int32(width) + nearest_x
            offset_x[x] = sample_x - f32(whole_x)
            s = sample_y - f32(whole_y)
            weight0[x] = s * (f32(-0.5) + s * (f32(1) - f32(0.5) * s))
            weight1[x] = f32(1) + s * s * (f32(1.5) * s - f32(2.5))
            weight2[x] = s * (f32(0.5) + s * (f32(2) - f32(1.5) * s))
            weight3[x] = s * s * (f32(0.5) * s - f32(0.5))
        for x in range(width):
            # First of the four pixels in each of the four rows.
            i = np.uint64(corner[x])
            j = i + stride
            k = j + stride
            m = k + stride
            a = weight0[x]
            b = weight1[x]
            c = weight2[x]
            d = weight3[x]
            column0[x] = a * pixels[i] + b * pixels[j] + c * pixels[k] + d * pixels[m]
            column1[x] = (
                a * pixels[i + one]
                + b * pixels[j + one]
                + c * pixels[k + one]
                + d * pixels[m + one]
            )
            column2[x] = (
                a * pixels[i + two]
                + b * pixels[j + two]
                + c * pixels[k + two]
                + d * pixels[m + two]
            )
            column3[x] = (
                a * pixels[i + three]
                + b * pixels[j + three]
                + c * pixels[k + three]
                + d * pixels[m + three]
            )
            moved_valid[y, x] = inside[x] * valid_pixels[np.uint64(nearest[x])]
        for x in range(width):
            t = offset_x[x]
            cubic = f32(3) * (column1[x] - column2[x]) + column3[x] - column0[x]
            square = f32(2) * column0[x] - f32(5) * column1[x] + f32(4) * column2[x] - column3[x]
            slope = column2[x] - column0[x]
            moved[y, x] = column1[x] + f32(0.5) * t * (slope + t * (square + t * cubic))


def interpolate(field: Component, columns: Component, rows: Component) -> Component:
    """Sample at finite positions as `gdiv.pixels.sampling.sample_at` does, but much faster."""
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
def spline_weights(t: np.float32) -> tuple[np.float32, ...]:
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
        across, down = spline_weights(f32(columns[n] - left)), spline_weights(f32(rows[n] - top))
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
