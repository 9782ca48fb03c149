"""Compare the images of a pair along a motion, only in the cells with ice.

Most of a glacier's box is rock, so values are listed by cell instead of being held as maps.
"""

from collections.abc import Iterator
from functools import partial
from operator import add
from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.cells import CELL, Numbers, pool
from gdiv.pixels.compilation import compile_kernel, f32
from gdiv.pixels.splines import FRAME, read_moved, spline_coefficients
from gdiv.pixels.tracing import (
    LANES,
    REGISTER,
    Array,
    Value,
    divide,
    load_square,
    store,
    sum_each,
    traced_kernel,
    traced_range,
    when,
)
from gdiv.velocity.joint.frames import Frames, Pair


class Products(NamedTuple):
    """Means over each cell of the products of five images.

    They are the reference (r), the secondary moved back (m) and still (s), and the gradients x and
    y of the moved one.
    """

    rm: Image
    rs: Image
    ms: Image
    xx: Image
    xy: Image
    yy: Image
    xr: Image
    xm: Image
    xs: Image
    yr: Image
    ym: Image
    ys: Image


class Along:
    """Frames without a `share` of their stationary layer, with the splines that move them."""

    def __init__(self, frames: Frames, share: float | Image) -> None:
        self.cells: Mask = pool(frames.ice, CELL) > 0
        self._places = np.argwhere(self.cells).copy()
        self._images: list[Any] = []
        for contrast, stationary in zip(frames.contrast, frames.stationary, strict=True):
            weakened = contrast - np.float32(share) * stationary
            self._images.append(np.pad(weakened, FRAME))
        self._splines = [spline_coefficients(image) for image in self._images]

    def squares(self) -> list[Image]:
        """Average the square of each image over each cell."""
        inner = (image[FRAME:-FRAME, FRAME:-FRAME] for image in self._images)
        return [pool(image**2, CELL)[self.cells] for image in inner]

    def follow(self, motion: Flow, time: float) -> Image:
        """Find the displacement (cell, 2) along a motion (2, h, w), by midpoints."""
        return _follow(motion, self._places, f32(time))

    def correlate(self, pair: Pair, path: Image) -> Image:
        """Compute only the product `rm` of a pair."""
        return self._sum(_correlate, pair, path)[0]

    def multiply(self, pair: Pair, path: Image) -> Products:
        """Compute all products of a pair."""
        return Products._make(self._sum(_multiply, pair, path)[: len(Products._fields)].copy())

    def _sum(self, kernel: Any, pair: Pair, path: Image) -> Image:
        sums = np.zeros((len(self._places), 2 * REGISTER), np.float32)
        reference, secondary = self._images[pair.reference], self._images[pair.secondary]
        kernel(reference, secondary, self._splines[pair.secondary], self._places, path, sums)
        return sums.T

    def to_grid(self, values: Any) -> Image:
        """Arrange the values of the cells as a map, with zeros elsewhere."""
        grid = np.zeros(self.cells.shape, np.float32)
        grid[self.cells] = values
        return grid


@compile_kernel
def _follow(motion: Flow, places: Numbers, time: np.float32) -> Image:
    path = np.zeros((len(places), 2), np.float32)
    stride = np.zeros((len(places), 2), np.float32)
    for _ in range(2):  # halves of the time
        _read_motion(motion, places, path, time / f32(2), stride)
        _read_motion(motion, places, path + stride / f32(2), time / f32(2), stride)
        path += stride
    return path


@compile_kernel
def _read_motion(motion: Flow, places: Numbers, path: Image, time: np.float32, out: Image) -> None:
    """Interpolate the motion in some `time` at the ends of the paths."""
    height, width = motion.shape[1:]
    for cell in range(len(places)):
        x = min(max(f32(places[cell, 1]) + path[cell, 0] / f32(CELL), f32(0)), f32(width - 1))
        y = min(max(f32(places[cell, 0]) + path[cell, 1] / f32(CELL), f32(0)), f32(height - 1))
        left, top = min(int(x), width - 2), min(int(y), height - 2)
        right, down = x - f32(left), y - f32(top)
        for axis in range(2):
            upper = motion[axis, top, left] * (f32(1) - right) + motion[axis, top, left + 1] * right
            lower = motion[axis, top + 1, left] * (f32(1) - right)
            lower += motion[axis, top + 1, left + 1] * right
            out[cell, axis] = time * (upper + down * (lower - upper))


def _visit(image: Array, spline: Array, places: Array, path: Array) -> Iterator[Any]:
    """Loop over the cells that stay within an image; give each, its position and its reader."""
    height, width = image.shape
    for cell in traced_range(0, places.shape[0]):
        left, top = FRAME + CELL * places[cell, 1], FRAME + CELL * places[cell, 0]
        u, v = path[cell, 0], path[cell, 1]
        fits_across = (u >= 2 - left) & (u < width - CELL - 2 - left)
        with when(fits_across & (v >= 2 - top) & (v < height - CELL - 2 - top)):
            here = top * width + left
            yield cell, here, partial(read_moved, image, spline, here, u, v)


def _store_means(sums: Array, position: Value, squares: list[Value]) -> None:
    """Write the means of up to eight squares."""
    halves = [add(*divide(each, REGISTER)) for each in squares]
    store(sums, position, sum_each(halves) * (1 / LANES))


@traced_kernel
def _correlate(
    reference: Array, secondary: Array, spline: Array, places: Array, path: Array, sums: Array
) -> None:
    for cell, here, read in _visit(secondary, spline, places, path):
        _store_means(sums, 2 * REGISTER * cell, [load_square(reference, here) * read()])


@traced_kernel
def _multiply(
    reference: Array, secondary: Array, spline: Array, places: Array, path: Array, sums: Array
) -> None:
    for cell, here, read in _visit(secondary, spline, places, path):
        r, m, s = load_square(reference, here), read(), load_square(secondary, here)
        x, y = (0.5 * (read(step) - read(0 - step)) for step in (1, secondary.shape[1]))
        products = [r * m, r * s, m * s, x * x, x * y, y * y]
        products += [x * r, x * m, x * s, y * r, y * m, y * s]
        _store_means(sums, 2 * REGISTER * cell, products[:REGISTER])
        _store_means(sums, 2 * REGISTER * cell + REGISTER, products[REGISTER:])
