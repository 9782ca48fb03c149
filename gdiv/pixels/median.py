"""NaN-aware median filter for displacement fields."""

import numpy as np
import numpy.typing as npt

from gdiv.pixels.arrays import Component
from gdiv.pixels.compilation import FloatArray, compile_kernel, f32, in_place_kernel

# Bits of a quantised value. The difference of two values, that of NaN included, fits into a signed
# 16-bit integer.
_BITS = 14
# Largest quantised value. The one above it stands for NaN.
_TOP = 2**_BITS - 2
# Smallest step of the quantisation, to avoid division by zero for a constant field.
_MIN_STEP = 1e-30


def median_filter(field: Component, size: int) -> FloatArray:
    """Lower median of the finite values in a window of odd `size`, which is cut at the frame.

    It is exact to 1/16000 of the field's range, and NaN for an empty window. Bisection halves the
    range and counts the neighbours below the middle, whole rows at a time, which takes few
    instructions for 32 pixels. Sorting each window cannot be vectorised in this way.
    """
    values = np.ascontiguousarray(field, np.float32)
    is_finite = np.isfinite(values)
    if not is_finite.any():
        return np.full(values.shape, np.nan, np.float32)
    full = bool(is_finite.all())
    finite = values if full else values[is_finite]
    low, high = float(finite.min()), float(finite.max())
    step = max((high - low) / _TOP, f32(_MIN_STEP))
    quantised = _quantise(values, low, step, size // 2)
    return _window_medians(quantised, size, low, step, full)


@compile_kernel
def _quantise(
    field: FloatArray, low: float, step: float | np.float32, reach: int
) -> npt.NDArray[np.int16]:
    """Values from 0 to `_TOP`, one above it for NaN, with `reach` columns of NaN on both sides."""
    height, width = field.shape
    quantised = np.full((height, width + 2 * reach), np.int16(_TOP + 1))
    for y in range(height):
        for x in range(width):
            value = (field[y, x] - low) / step + f32(0.5)
            in_range = 0 <= value < _TOP + 1
            quantised[y, x + reach] = np.int16(value) if in_range else np.int16(_TOP + 1)
    return quantised


@compile_kernel
def _window_medians(
    quantised: npt.NDArray[np.int16], size: int, least: float, step: float | np.float32, full: bool
) -> FloatArray:
    """Lower median of the finite values in each window, in units of the field."""
    height = quantised.shape[0]
    width = quantised.shape[1] - size + 1
    medians = np.empty((height, width), np.float32)
    low = np.empty(width, np.int16)
    high = np.empty(width, np.int16)
    middle = np.empty(width, np.int16)
    # Counts are negative, see `_count_below`.
    below = np.empty(width, np.int16)
    finite = np.empty(width, np.int16)
    nan_bound = np.full(width, np.int16(_TOP + 1))
    for y in range(height):
        first = max(y - size // 2, 0)
        last = min(y + size // 2 + 1, height)
        if full:
            for x in range(width):
                columns = min(x + size // 2, width - 1) - max(x - size // 2, 0) + 1
                finite[x] = -(last - first) * columns
        else:
            _count_below(quantised, first, last, nan_bound, size, finite)
        low[:] = 0
        high[:] = _TOP
        for _ in range(_BITS):
            for x in range(width):
                middle[x] = (low[x] + high[x] + 1) >> 1
            _count_below(quantised, first, last, middle, size, below)
            for x in range(width):
                # Fewer than half of the window lies below its lower median.
                above = 2 * below[x] > finite[x]
                low[x] = middle[x] if above else low[x]
                high[x] = high[x] if above else np.int16(middle[x] - 1)
        for x in range(width):
            medians[y, x] = low[x] * step + least if finite[x] < 0 else f32(np.nan)
    return medians


@in_place_kernel
def _count_below(
    quantised: npt.NDArray[np.int16],
    first: int,
    last: int,
    bound: npt.NDArray[np.int16],
    size: int,
    below: npt.NDArray[np.int16],
) -> None:
    """Write minus the number of values below `bound` in the window of each pixel.

    The sign bit of a difference, shifted over all 16 bits, is minus one where the difference is
    negative. Nine columns, the default window, are added in one pass over the row.
    """
    below[:] = 0
    for y in range(first, last):
        start = 0
        while start + 9 <= size:
            row = quantised[y, start:]
            for x in range(below.size):
                b = bound[x]
                below[x] += (
                    (np.int16(row[x] - b) >> np.int16(15))
                    + (np.int16(row[x + 1] - b) >> np.int16(15))
                    + (np.int16(row[x + 2] - b) >> np.int16(15))
                    + (np.int16(row[x + 3] - b) >> np.int16(15))
                    + (np.int16(row[x + 4] - b) >> np.int16(15))
                    + (np.int16(row[x + 5] - b) >> np.int16(15))
                    + (np.int16(row[x + 6] - b) >> np.int16(15))
                    + (np.int16(row[x + 7] - b) >> np.int16(15))
                    + (np.int16(row[x + 8] - b) >> np.int16(15))
                )
            start += 9
        while start < size:
            row = quantised[y, start:]
            for x in range(below.size):
                below[x] += np.int16(row[x] - bound[x]) >> np.int16(15)
            start += 1
