"""Costs that keep single pixels, and add up over pairs.

For a cell c of 8 x 8 pixels x, and a motion w, the cost is

    C(c, w) = sum over pairs (i, j), sum over x in c, of  I_i(x) I_j(x + w (t_j - t_i)).

As in RAFT, a high "cost" is a good match. The moving texture is fine and faint: one pair hardly
shows its peak, and coarser pixels lose it. But every pair has that peak at the same w, whereas its
false peaks lie elsewhere. The labels start from these costs, and the network reads them.
"""

from collections.abc import Sequence

import numpy as np
from scipy import sparse, spatial

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import PATCH, Numbers
from gdiv.pixels.compilation import compile_kernel
from gdiv.velocity.joint.frames import Pair

#: Half-width of the Lanczos kernel that interpolates between whole shifts, pixels.
LOBES = 3
#: Cells that are correlated at once; their tables stay in the processor's cache.
CELLS_AT_ONCE = 128
#: Sigmas at which a window of cells ends.
TRUNCATION = 2.3


def sum_costs(images: Image, pairs: Sequence[Pair], cells: Mask, motions: Series) -> Image:
    """Compute C (cell, down, right) for the chosen cells, with the same `motions` on both axes."""
    corners = PATCH * np.argwhere(cells).copy()
    costs = np.zeros((len(corners), len(motions), len(motions)), np.float32)
    for i, j, time in pairs:
        reach = int(np.abs(motions * time).max()) + LOBES - 1
        weights = lanczos_weights(motions * time, reach)
        padded = np.pad(images[j], reach)
        for first in range(0, len(corners), CELLS_AT_ONCE):
            batch = slice(first, first + CELLS_AT_ONCE)
            products = _correlate(images[i], padded, corners[batch], 2 * reach + 1)
            costs[batch] += weights @ products @ weights.T.copy()
    return costs


def lanczos_weights(shifts: Series | Image, reach: int) -> Image:
    """Make the matrix that interpolates from the whole shifts within a reach to any `shifts`."""
    distance = shifts[:, None] - np.arange(-reach, reach + 1)
    lanczos = np.sinc(distance) * np.sinc(distance / LOBES) * (abs(distance) < LOBES)
    return lanczos.astype(np.float32)


def window_of_cells(cells: Mask, sigma: float) -> sparse.csr_array:
    """Make the matrix that adds the chosen cells around each, with a Gaussian of `sigma` cells."""
    # SciPy crashes on a split at zero if the process flushes tiny numbers, as a training may.
    tree = spatial.KDTree(np.argwhere(cells) + 1)
    near = tree.sparse_distance_matrix(tree, TRUNCATION * sigma, output_type="ndarray")
    weights = np.exp(-((near["v"] / sigma) ** 2) / 2, dtype=np.float32)
    return sparse.csr_array((weights, (near["i"], near["j"])))


@compile_kernel
def _correlate(reference: Image, padded: Image, corners: Numbers, side: int) -> Image:
    """Sum the products of each cell at all whole shifts, (cell, side, side)."""
    width = side + PATCH - 1
    products = np.zeros((len(corners), side * width), np.float32)
    # With its rows end to end, the area around a cell takes one long loop, which is vectorised.
    area = np.zeros(width * width + PATCH, np.float32)
    for cell in range(len(corners)):
        top, left = corners[cell, 0], corners[cell, 1]
        for row in range(width):
            source, target = padded[top + row, left:], area[row * width :]
            for column in range(width):
                target[column] = source[column]
        total = products[cell]
        for row in range(PATCH):
            pixels, shifted = reference[top + row, left:], area[row * width :]
            for shift in range(side * width):
                value = total[shift]
                for column in range(PATCH):
                    value += pixels[column] * shifted[shift + column]
                total[shift] = value
    return products.reshape(len(corners), side, width)[:, :, :side]
