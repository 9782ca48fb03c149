"""Correlate the patches of pairs at many displacements."""

import math
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import product
from typing import Any

import cv2
import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import PATCH, Numbers, number_cells, pool
from gdiv.pixels.compilation import f32
from gdiv.pixels.contrast import VARIANCE
from gdiv.pixels.tracing import (
    LANES,
    REGISTER,
    Array,
    Value,
    Variable,
    accumulate,
    aligned_zeros,
    dot,
    fill,
    in_vectors,
    load,
    maximum,
    minimum,
    prefetch,
    store,
    traced_kernel,
    traced_range,
    when,
    where,
)

#: Weight of each of the four neighbours in the window of a patch.
NEIGHBOUR = 0.6
#: Energy that is added to a window, relative to the typical one; else a window with little data
#: reaches a high correlation by chance.
FLOOR = 0.04
#: Step between shifts from which a correlation can be interpolated, pixels.
RESOLVED = 0.7
#: Rows of shifts that are summed at once, one per register. Eight sums keep two multipliers busy
#: that each take four cycles.
ROWS = 8
#: Pixels of a patch that fit into the remaining registers.
PIXELS = 4
#: Values of a volume that are processed at once; they and a few copies stay in the cache.
SLAB = 2**17
#: Polynomials of the four weights of Keys's cubic interpolation.
KEYS = np.array([[-1, 2, -1, 0], [3, -5, 0, 2], [-3, 4, 1, 0], [1, -1, 0, 0]]) / 2


class Correlator:
    """Correlations of scenes in the windows around some patches.

    `image` makes the image of a scene, and is called only for the scenes that are correlated.
    A *volume* has a value for each patch and candidate, with the axes (patch, down, right).
    """

    def __init__(self, image: Callable[[int], Image], patches: Mask) -> None:
        self._prepared = cache(lambda scene: _with_scale(image(scene), patches))
        self._numbers = number_cells(patches)

    def add(
        self,
        volume: Image,
        first: int,
        second: int,
        shifts: Series,
        square: float = 0.0,
    ) -> None:
        """Add ``r + square * max(r, 0) ** 2`` of the correlation r at some shifts, pixels.

        The windows lie in image `first`, and the same `shifts` apply along both axes.
        """
        own, own_scale = self._prepared(first)
        other, other_scale = self._prepared(second)
        starts, taps = _interpolation(shifts)
        count, side = len(shifts), len(taps)
        reach = side // 2
        beyond = reach + PATCH + LANES
        padded = cv2.copyMakeBorder(other, reach, beyond, reach, beyond, cv2.BORDER_CONSTANT)
        table = side + -side % ROWS, side + -side % REGISTER
        work = (
            aligned_zeros(3, self._numbers.shape[1], *table),
            aligned_zeros(*table),
            aligned_zeros(table[0], count + -count % LANES),
            aligned_zeros(count**2 + LANES),
        )
        weights = own_scale * other_scale, f32(square)
        flat = volume.reshape(len(volume), -1)
        _add(flat, own, padded, self._numbers, starts, taps, *weights, *work)

    def sum_pairs(self, pairs: Sequence[Any], speeds: Series, square: float) -> Image:
        """Sum some pairs (first, second, interval) at some speeds, in a wide window."""
        return add_neighbours(self.sum_narrowly(pairs, speeds, square), self._numbers)

    def sum_narrowly(self, pairs: Sequence[Any], speeds: Series, square: float = 0.0) -> Image:
        """Sum them in the window of `add`."""

        def correlate(part: Sequence[Any]) -> Image:
            volume = np.zeros((self._numbers.max() + 1, len(speeds), len(speeds)), np.float32)
            for first, second, interval, *_ in part:
                self.add(volume, first, second, speeds * interval, square)
            return volume

        # Both parts need the same scenes at the same time, and would each prepare them.
        list(in_parallel(self._prepared, sorted({scene for pair in pairs for scene in pair[:2]})))
        # Always two parts, so that the sum does not depend on the number of threads.
        volume, *others = in_parallel(correlate, [pairs[::2], pairs[1::2]][: 1 + (len(pairs) > 1)])
        for other in others:
            volume += other
        return volume

    def total(self, pairs: Sequence[Any], speeds: Series, square: float) -> Image:
        """Return `sum_pairs`, less the median of each patch.

        Short pairs hardly differ between neighbouring speeds, so they are summed at fewer.
        """
        longest = max((abs(interval) for _, _, interval, *_ in pairs), default=0.0)
        needed = 2 * max(math.ceil(speeds[-1] * longest / RESOLVED), 3) + 1
        fewer = np.linspace(speeds[0], speeds[-1], min(needed, len(speeds)))
        volume = self.sum_pairs(pairs, fewer, square)
        volume -= np.median(volume[:, ::3, ::3], (1, 2), keepdims=True)
        if len(fewer) == len(speeds):
            return volume
        weights = spline_matrix(len(fewer), len(speeds))
        return weights @ (volume @ weights.T.copy())


def spline_matrix(known: int, wanted: int) -> Image:
    """Make the matrix (wanted, known) of a cubic spline between two even samplings of one range.

    It is SciPy's ``CubicSpline``, whose import would load all of its optimisers.
    """
    knots = np.linspace(-1, 1, known)

    def basis(places: Series) -> Series:
        return np.hstack([np.vander(places, 4), np.abs(places[:, None] - knots[2:-2]) ** 3])

    matrix = np.linalg.solve(basis(knots).T, basis(np.linspace(-1, 1, wanted)).T).T
    return np.ascontiguousarray(matrix, np.float32)


def _interpolation(shifts: Series) -> tuple[Numbers, Image]:
    """Find the first whole shift that each wanted one needs, and the weights (whole, wanted)."""
    reach = int(np.abs(shifts).max()) + 2
    # The outermost whole shifts have a weight below 0.08, and only in the outermost wanted ones.
    # Those beside them stand in, if that saves a row and a column of the kernel's blocks.
    reach -= 2 * reach % ROWS == 0
    whole = np.floor(shifts)
    needed = (whole.astype(np.intp) + reach + np.arange(-1, 3)[:, None]).clip(0, 2 * reach)
    taps = np.zeros((2 * reach + 1, len(shifts) + LANES), np.float32)
    np.add.at(taps, (needed, np.arange(len(shifts))), KEYS @ np.vander(shifts - whole, 4).T)
    return np.minimum(needed[0], len(taps) - len(KEYS)), taps


def _with_scale(image: Image, patches: Mask) -> tuple[Image, Any]:
    """Add the inverse norm of the window of each patch."""
    taps = np.array([NEIGHBOUR, 1, NEIGHBOUR])
    energy = pool(image * image, PATCH) * patches
    total = cv2.sepFilter2D(energy, -1, taps, taps, borderType=cv2.BORDER_CONSTANT)[patches]
    return image, (total + f32(FLOOR * VARIANCE * taps.sum() ** 2)) ** -0.5 / PATCH


@traced_kernel
def _add(
    volume: Array,
    first: Array,
    second: Array,
    numbers: Array,
    starts: Array,
    taps: Array,
    scale: Array,
    square: Value,
    products: Array,
    window: Array,
    half: Array,
    wanted: Array,
) -> None:
    """Work row by row, so that the products of only three rows of patches are in memory."""
    (rows, columns), size = numbers.shape, volume.shape[1]
    for row in traced_range(-1, rows):
        for column in traced_range(0, columns):
            with when(row + 1 < rows), when(numbers[row + 1, column] >= 0):
                _multiply(first, second, row + 1, column, products)
        for column in traced_range(0, columns):
            with when(row >= 0), when((patch := numbers[row, column]) >= 0):
                _add_window(products, numbers, row, column, window)
                _interpolate_across(window, starts, taps, half)
                for k, values in _interpolate_down(half, starts, taps):
                    store(wanted, k, values)
                    prefetch(volume, patch * size + k)
                own = scale[patch]
                for k, lanes in in_vectors(size):
                    r = own * load(wanted, k, lanes)
                    accumulate(volume, patch * size + k, r * (1 + square * maximum(r, 0)))


def _place(products: Array, row: Value, column: Value) -> Value:
    """Position of the products of a patch."""
    _, columns, downs, rights = products.shape
    return (row % 3 * columns + column) * downs * rights


def _multiply(first: Array, second: Array, row: Value, column: Value, out: Array) -> None:
    """Sum the products of one patch with the padded other scene at every whole shift."""
    downs, rights = out.shape[2:]
    top, left, width = row * PATCH, column * PATCH, second.shape[1]
    is_whole = (top + PATCH <= first.shape[0]) & (left + PATCH <= first.shape[1])
    for down in traced_range(0, downs, ROWS):
        for right in traced_range(0, rights, REGISTER):
            sums = [Variable(fill(0, REGISTER)) for _ in range(ROWS)]
            for y in traced_range(top, top + PATCH * is_whole, PIXELS):
                for x in traced_range(left, left + PATCH):
                    pixels = [fill(first[y + n, x], REGISTER) for n in range(PIXELS)]
                    at = (y + down) * width + x + right
                    for line in range(ROWS + PIXELS - 1):
                        other = load(second, at + line * width, REGISTER)
                        for n, pixel in enumerate(pixels):
                            if 0 <= line - n < ROWS:
                                sums[line - n] += pixel * other
            to = _place(out, row, column) + down * rights + right
            for n, total in enumerate(sums):
                store(out, to + n * rights, total)


def _add_window(products: Array, numbers: Array, row: Value, column: Value, window: Array) -> None:
    """Add the products around a patch; it stands in for a missing neighbour, without weight."""
    rows, columns = numbers.shape
    own, weights, places = _place(products, row, column), [], []
    for down, right in product((-1, 0, 1), repeat=2):
        y, x = row + down, column + right
        is_inside = (y >= 0) & (y < rows) & (x >= 0) & (x < columns)
        exists = is_inside & (numbers[y * is_inside, x * is_inside] >= 0)
        weights.append(where(exists, NEIGHBOUR ** (abs(down) + abs(right)), 0))
        places.append(where(exists, _place(products, y, x), own))
    for k in traced_range(0, window.shape[0] * window.shape[1], LANES):
        store(window, k, dot(weights, (load(products, at + k) for at in places)))


def _interpolate_across(window: Array, starts: Array, taps: Array, out: Array) -> None:
    """Interpolate each row of a window from whole shifts to the wanted ones."""
    count = starts.shape[0]
    for right in traced_range(0, count, REGISTER):
        ends = starts[right], starts[minimum(right + REGISTER, count) - 1]
        for down in traced_range(0, window.shape[0], ROWS):
            sums = [Variable(fill(0, REGISTER)) for _ in range(ROWS)]
            for x in traced_range(minimum(*ends), maximum(*ends) + len(KEYS)):
                weights = load(taps, x * taps.shape[1] + right, REGISTER)
                for n, total in enumerate(sums):
                    total += window[down + n, x] * weights
            for n, total in enumerate(sums):
                store(out, (down + n) * out.shape[1] + right, total)


def _interpolate_down(half: Array, starts: Array, taps: Array) -> Iterator[tuple[Value, Value]]:
    """Interpolate each column; give positions and vectors, which may reach into the next row."""
    count = starts.shape[0]
    for down in traced_range(0, count):
        rows = [starts[down] + n for n in range(len(KEYS))]
        weights = [taps[y, down] for y in rows]
        for x in traced_range(0, count, LANES):
            yield down * count + x, dot(weights, (load(half, y * half.shape[1] + x) for y in rows))


def add_neighbours(volume: Image, numbers: Numbers) -> Image:
    """Add to each patch its eight neighbours, which widens its window."""
    padded = np.pad(numbers, 1, constant_values=-1)
    around = np.lib.stride_tricks.sliding_window_view(padded, (3, 3))[numbers >= 0].reshape(-1, 9)
    taps = np.array([NEIGHBOUR, 1, NEIGHBOUR], np.float32)
    weights = np.outer(taps, taps).ravel() * (around >= 0)
    around = around.clip(0)
    flat = volume.reshape(len(volume), -1)
    widened = np.empty_like(flat)
    in_slabs(lambda slab: _add_rows(flat, around[slab], weights[slab], widened[slab]), volume)
    return widened.reshape(volume.shape)


@traced_kernel
def _add_rows(rows: Array, chosen: Array, weights: Array, out: Array) -> None:
    """Fill each row of `out` with the weighted sum of its nine `chosen` rows."""
    size = rows.shape[1]
    for row in traced_range(0, out.shape[0]):
        starts = [chosen[row, n] * size for n in range(9)]
        own = [weights[row, n] for n in range(9)]
        for k, lanes in in_vectors(size):
            store(out, row * size + k, dot(own, (load(rows, at + k, lanes) for at in starts)))


def in_slabs(function: Callable[[slice], None], volume: Image) -> None:
    """Call a function with a few patches of a volume at a time, on all threads."""
    step = SLAB // volume[0].size + 1
    list(in_parallel(function, [slice(n, n + step) for n in range(0, len(volume), step)]))


def find_peaks(volume: Image) -> tuple[Image, Image]:
    """Locate the peak of each patch by parabolas, in steps from the middle; add its height."""
    side = volume.shape[-1]
    flat = volume.reshape(-1, side, side)
    down, right = np.divmod(flat[:, 1:-1, 1:-1].reshape(len(flat), -1).argmax(1), side - 2)
    each, right, down = np.arange(len(flat)), right + 1, down + 1
    top = flat[each, down, right]
    shift = []
    for x, y, whole in ((1, 0, right), (0, 1, down)):
        before, after = (flat[each, down + s * y, right + s * x] for s in (-1, 1))
        part = (after - before) / np.maximum(2 * (2 * top - before - after), 1e-6)
        shift.append(whole - side // 2 + np.clip(part, -0.5, 0.5))
    height = top - flat.mean((1, 2))
    return np.stack(shift, -1).reshape(*volume.shape[:-2], 2), height.reshape(volume.shape[:-2])
