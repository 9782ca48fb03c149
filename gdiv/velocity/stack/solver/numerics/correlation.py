"""Correlate the patches of pairs at many displacements.

A *volume* has a value for each patch and candidate, with the axes (patch, down, right).
"""

from typing import Any

import cv2
import numpy as np
from scipy import sparse

from gdiv.images.arrays import Image, Mask, Series
from gdiv.images.compilation import FloatArray, f32, in_place_kernel, small_kernel
from gdiv.images.vectors import LANES, fill, load, store
from gdiv.velocity.stack.inputs.cells import PATCH, Numbers, number_cells, pool
from gdiv.velocity.stack.inputs.scenes import VARIANCE

#: Weight of each of the four neighbours in the window of a patch.
NEIGHBOUR = 0.6
#: Energy that is added to a window, relative to the typical one; else a window with little data
#: reaches a high correlation by chance.
FLOOR = 0.04
#: Rows of shifts that are multiplied at once, as many as fit into the processor's registers.
ROWS = 3
#: Polynomials of the four weights of Keys's cubic interpolation.
KEYS = np.array([[-1, 2, -1, 0], [3, -5, 0, 2], [-3, 4, 1, 0], [1, -1, 0, 0]]) / 2


class Correlator:
    """Correlations of some images (scenes, H, W), in the windows around some patches."""

    def __init__(self, images: Image, patches: Mask) -> None:
        self._images = images
        self._numbers = number_cells(patches)
        taps = np.array([NEIGHBOUR, 1, NEIGHBOUR])
        self._scales: list[Any] = []
        for image in images:
            energy = pool(image * image, PATCH) * patches
            total = cv2.sepFilter2D(energy, -1, taps, taps, borderType=cv2.BORDER_CONSTANT)[patches]
            self._scales.append((total + f32(FLOOR * VARIANCE * taps.sum() ** 2)) ** -0.5 / PATCH)

    def add(
        self,
        volume: Image,
        first: int,
        second: int,
        shifts: Series,
        linear: Image | float = 1.0,
        square: float = 0.0,
    ) -> None:
        """Add ``linear * r + square * max(r, 0) ** 2`` of the correlation r at some shifts, pixels.

        The windows lie in image `first`, and the same `shifts` apply along both axes.
        """
        count, whole = len(shifts), np.floor(shifts)
        reach = int(np.abs(shifts).max()) + 2
        side = 2 * reach + 1
        starts = whole.astype(np.intp) + reach - 1
        # Weight of each whole shift in each of those that are wanted.
        taps = np.zeros((side, count + LANES), np.float32)
        taps[starts + np.arange(4)[:, None], np.arange(count)] = (
            KEYS @ np.vander(shifts - whole, 4).T
        )
        beyond = reach + PATCH + LANES
        other = cv2.copyMakeBorder(
            self._images[second], reach, beyond, reach, beyond, cv2.BORDER_CONSTANT
        )
        table = side + -side % ROWS, side + -side % LANES
        work = (
            np.empty((3, self._numbers.shape[1], *table), np.float32),
            np.empty(table, np.float32),
            np.empty((count, table[1]), np.float32),
            np.empty(count**2 + LANES, np.float32),
        )
        scale = self._scales[first] * self._scales[second]
        weights = scale, np.full_like(scale, linear), f32(square)
        flat = volume.reshape(len(volume), -1)
        _add(flat, self._images[first], other, self._numbers, starts, taps, *weights, *work)


@in_place_kernel
def _add(
    volume: FloatArray,
    first: FloatArray,
    second: Any,
    numbers: Numbers,
    starts: Numbers,
    taps: FloatArray,
    scale: FloatArray,
    linear: FloatArray,
    square: f32,
    products: FloatArray,
    window: FloatArray,
    half: FloatArray,
    wanted: FloatArray,
) -> None:
    """Work row by row, so that the products of only three rows of patches are in memory."""
    rows, columns = numbers.shape
    for row in range(-1, rows):
        for column in range(columns * (row + 1 < rows)):
            if numbers[row + 1, column] >= 0:
                _multiply(first, second, row + 1, column, products)
        for column in range(columns * (row >= 0)):
            patch = numbers[row, column]
            if patch >= 0:
                _add_window(products, numbers, row, column, window)
                _interpolate(window, starts, taps, half, wanted)
                own, weight = scale[patch], linear[patch]
                for k in range(volume.shape[1]):
                    r = own * wanted[k]
                    volume[patch, k] += r * (weight + f32(0.5) * square * (r + abs(r)))


@small_kernel
def _multiply(
    first: FloatArray, second: FloatArray, row: int, column: int, out: FloatArray
) -> None:
    """Sum the products of one patch with the padded other scene at every whole shift."""
    _, columns, downs, rights = out.shape
    top, left, width = row * PATCH, column * PATCH, second.shape[1]
    is_whole = (top + PATCH <= first.shape[0]) & (left + PATCH <= first.shape[1])
    for down in range(0, downs, ROWS):
        for right in range(0, rights, LANES):
            one = two = three = fill(0)
            for x in range(left, left + PATCH * is_whole):
                at = (top + down) * width + x + right
                for y in range(PATCH):
                    pixel = first[np.uintp(top + y), np.uintp(x)]
                    one += pixel * load(second, at + y * width)
                    two += pixel * load(second, at + (y + 1) * width)
                    three += pixel * load(second, at + (y + 2) * width)
            to = ((row % 3 * columns + column) * downs + down) * rights + right
            store(out, to, one)
            store(out, to + rights, two)
            store(out, to + 2 * rights, three)


@small_kernel
def _add_window(
    products: FloatArray, numbers: Numbers, row: int, column: int, window: FloatArray
) -> None:
    rows, columns = numbers.shape
    for k in range(0, window.size, LANES):
        store(window, k, 0)
    for y in range(row - (row > 0), row + 1 + (row + 1 < rows)):
        for x in range(column - (column > 0), column + 1 + (column + 1 < columns)):
            weight = (1 if y == row else NEIGHBOUR) * (1 if x == column else NEIGHBOUR)
            at = (y % 3 * columns + x) * window.size
            for k in range(0, window.size * (numbers[y, x] >= 0), LANES):
                store(window, k, load(window, k) + weight * load(products, at + k))


@small_kernel
def _interpolate(
    window: FloatArray, starts: Numbers, taps: FloatArray, half: FloatArray, out: FloatArray
) -> None:
    """Interpolate from whole shifts to the wanted ones: down into `half`, then across."""
    count, width = half.shape
    for down in range(count):
        for x in range(0, width, LANES):
            total = fill(0)
            for y in range(starts[down], starts[down] + 4):
                total += taps[np.uintp(y), down] * load(window, y * width + x)
            store(half, down * width + x, total)
    for down in range(count):
        for right in range(0, count, LANES):
            a, b = starts[right], starts[right + LANES - 1 if right + LANES < count else count - 1]
            total = fill(0)
            for x in range(a if a < b else b, 4 + (b if a < b else a)):
                total += half[down, np.uintp(x)] * load(taps, x * taps.shape[1] + right)
            store(out, down * count + right, total)


def add_neighbours(volume: Image, numbers: Numbers) -> Image:
    """Add to each patch its eight neighbours, which widens its window."""
    padded = np.pad(numbers, 1, constant_values=-1)
    around = np.lib.stride_tricks.sliding_window_view(padded, (3, 3))[numbers >= 0]
    own, y, x = np.nonzero(around >= 0)
    taps = np.array([NEIGHBOUR, 1, NEIGHBOUR], np.float32)
    matrix = sparse.csr_array((taps[y] * taps[x], (own, around[own, y, x])))
    return (matrix @ volume.reshape(len(volume), -1)).reshape(volume.shape)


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
