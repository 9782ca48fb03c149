"""Time a stack with the traced correlation, and with the same kernel in plain Numba.

`gdiv/images/tracing.py` stays only while the plain kernel costs more than a tenth of the time.
Run ``python bench/large/plain_numba.py SCENES``.
"""

import sys
import time
from unittest.mock import patch

import numpy as np

import gdiv
from gdiv.images.arrays import Image
from gdiv.images.compilation import compile_kernel, f32
from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.stack.inputs.cells import PATCH, Numbers
from gdiv.velocity.stack.solver.numerics import correlation
from gdiv.velocity.stack.solver.numerics.correlation import NEIGHBOUR


@compile_kernel
def multiply(own: Image, window: Image, products: Image) -> None:
    """Sum the products of a patch at all shifts, in one long loop that Numba vectorises."""
    flat = window.copy().ravel()
    for y in range(PATCH):
        a, b, c, d, e, f, g, h = own[y]
        row = flat[y * window.shape[1] :]
        for k in range(len(products)):
            near = a * row[k] + b * row[k + 1] + c * row[k + 2] + d * row[k + 3]
            products[k] += near + e * row[k + 4] + f * row[k + 5] + g * row[k + 6] + h * row[k + 7]


@compile_kernel
def add(
    volume: Image,
    first: Image,
    second: Image,
    numbers: Numbers,
    starts: Numbers,
    taps: Image,
    scale: Image,
    square: f32,
    *work: Image,
) -> None:
    """Do the work of the traced kernel."""
    (rows, columns), side, count = numbers.shape, len(taps), len(starts)
    width = side + PATCH
    products = np.zeros((3, columns + 2, side * width), np.float32)
    across = np.zeros((width, count), np.float32)
    across[:side] = taps[:, :count]
    down, w = across[:side].T.copy(), f32(NEIGHBOUR)
    for row in range(-1, rows):
        a, b, c = products[(row - 1) % 3], products[row % 3], products[(row + 1) % 3]
        c.fill(0)
        for x in range(columns):
            top, left = PATCH * (row + 1), PATCH * x
            own = first[top : top + PATCH, left : left + PATCH]
            if own.size == PATCH**2 and numbers[row + 1, x] >= 0:
                multiply(own, second[top : top + width, left : left + width], c[x + 1])
        for x in range(columns):
            n = numbers[row, x]
            if row >= 0 and n >= 0:
                corners = a[x] + a[x + 2] + c[x] + c[x + 2]
                total = b[x + 1] + w * (b[x] + b[x + 2] + a[x + 1] + c[x + 1] + w * corners)
                wanted, out = (down @ (total.reshape(side, width) @ across)).ravel(), volume[n]
                for k in range(len(wanted)):
                    r = scale[n] * wanted[k]
                    out[k] += r * (f32(1) + square * max(r, f32(0)))


if __name__ == "__main__":
    cube = gdiv.open_stack(sys.argv[1]).load()
    for name, kernel in {"traced": correlation._add, "plain": add}.items():
        with patch.object(correlation, "_add", kernel):
            gdiv.velocity_from_stack(Tongue().render())  # compiles
            begun = time.process_time()
            speed = gdiv.velocity_from_stack(cube).v.mean()
        print(f"{name}: {time.process_time() - begun:.1f} s, {speed:.2f} m/yr")
