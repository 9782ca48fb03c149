"""Search for whole-pixel displacements: local correlation, made consistent along paths.

Where ice moves farther than the width of its texture, the energy of Horn-Schunck has many minima. A
pyramid does not help if the ice is narrower than the pixels of its coarse levels. The search
therefore compares a chip of the reference with the secondary at every displacement within a radius,
at image resolution, and stores a cost of ``1 - correlation`` for each. Costs are then added up
along straight paths through the image, where a change of the displacement by one pixel has a small
penalty and a larger change a large one (semi-global matching, Hirschmüller 2008,
doi:10.1109/TPAMI.2007.1166). The displacement of minimum total cost wins and is refined to a
fraction of a pixel (`gdiv.flow.horn_schunck.paths`).
"""

import cv2
import numpy as np

from gdiv.flow.horn_schunck.levels import Level
from gdiv.flow.horn_schunck.paths import (
    MARGIN,
    OUTSIDE_COST,
    choose_displacements,
    count_costs,
)
from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel

__all__ = ["NEUTRAL", "STEP", "chip_correlation", "search_lattice"]

#: Pixels between the nodes of a search, and half the side of its chips. Larger chips are more
#: reliable but lose more of the motion of narrow ice. `_add_products` is written for four pixels,
#: and `MARGIN` must be at least three.
STEP = 4

#: Cost of a displacement that leaves the frame or reaches pixels without data: zero correlation.
NEUTRAL = f32(1)

# Added to the square of a norm, per pixel of a chip, so that weak texture does not count.
_MIN_ENERGY = f32(0.1)


def search_lattice(
    first: Level,
    second: Level,
    radius: int,
    penalties: tuple[float, float],
) -> tuple[FloatArray, FloatArray]:
    """Search all displacements up to a radius on a lattice of nodes.

    A chip has ``2 STEP`` pixels on each side and a node in its middle, where four pixels meet.

    Parameters
    ----------
    first, second : Level
        Local contrast of the reference and the secondary, ``(H, W)``. Pixels of the first that are
        not valid are not compared.
    radius : int
        Longest displacement along columns and along rows, in pixels. Time grows with its square.
    penalties : tuple of float
        Cost of a change of the displacement by one pixel and by more, between neighbouring nodes.

    Returns
    -------
    u, v : ndarray
        float32 ``(ceil(H / STEP), ceil(W / STEP))``, the displacement of each node (pixel). Node
        ``i`` of a column lies between the pixels ``STEP i - 1`` and ``STEP i``.
    """
    side = 2 * STEP
    height, width = first.shape
    down = -height % STEP
    right = -width % STEP
    reference = first.image * first.valid
    secondary = second.image * second.valid
    # The chips of the first row of nodes extend above the frame.
    within_frame = (STEP, down, 0, right)
    beyond_frame = (STEP + radius, radius + down, radius, radius + right)
    images = [
        _pad(reference, within_frame),
        _pad(secondary, beyond_frame),
        _pad(_inverse_norm(reference, side) * first.valid, within_frame),
        _pad(_inverse_norm(secondary, side) * second.valid, beyond_frame),
    ]
    columns = (width + right) // STEP

    def strip_costs(top: int, bottom: int) -> FloatArray:
        costs = np.empty((bottom - top, columns, count_costs(radius)), np.float32)
        _fill_costs(costs, radius, *[image[STEP * top :] for image in images])
        return costs

    return choose_displacements(strip_costs, ((height + down) // STEP, columns), radius, penalties)


def chip_correlation(first: FloatArray, moved: FloatArray, side: int) -> FloatArray:
    """Correlation of the chips around each pixel of two images.

    Parameters
    ----------
    first, moved : ndarray
        float32 ``(H, W)``, local contrast; zero is no data.
    side : int
        Side of a chip in pixels, odd.

    Returns
    -------
    ndarray
        float32 ``(H, W)``, -1 to 1; near zero where the texture is weak.
    """
    return _chip_sum(first * moved, side) * _inverse_norm(first, side) * _inverse_norm(moved, side)


def _chip_sum(values: FloatArray, side: int) -> FloatArray:
    """Sum of the values in the chip around each pixel, with zeros beyond the frame."""
    # A chip of an even number of pixels reaches one pixel farther up and to the left.
    summed = cv2.boxFilter(
        values,
        -1,
        (side, side),
        anchor=(side // 2, side // 2),
        normalize=False,
        borderType=cv2.BORDER_CONSTANT,
    )
    return np.asarray(summed, np.float32)


def _inverse_norm(image: FloatArray, side: int) -> FloatArray:
    """Reciprocal norm of the chip around each pixel."""
    energy = np.maximum(_chip_sum(image * image, side), 0)
    return np.asarray(1 / np.sqrt(energy + _MIN_ENERGY * side**2), np.float32)


def _pad(image: FloatArray, margins: tuple[int, int, int, int]) -> FloatArray:
    """Pad an image with zeros above, below, on the left and on the right."""
    return np.asarray(cv2.copyMakeBorder(image, *margins, cv2.BORDER_CONSTANT), np.float32)


@compile_kernel
def _fill_costs(
    costs: FloatArray,
    radius: int,
    reference: FloatArray,
    secondary: FloatArray,
    reference_scale: FloatArray,
    secondary_scale: FloatArray,
) -> None:
    """Compute the cost of each displacement at the nodes of some rows.

    All images begin `STEP` rows above the first node. The secondary is also padded by `radius` on
    all sides. The scales are reciprocal norms of chips, zero without data. Products are summed over
    squares of `STEP` pixels; four squares form a chip.
    """
    rows, columns, size = costs.shape
    side = 2 * radius + 1
    row_length = side + MARGIN
    inner = side * row_length
    # Sums of two neighbouring squares, in the row of squares above.
    above = np.zeros((columns, inner), np.float32)
    squares = np.empty((2, inner), np.float32)
    # Copies of the pixels that a node is compared with, so that one loop covers all displacements.
    window = np.zeros((side + STEP) * row_length, np.float32)
    scales = np.empty(inner, np.float32)
    for i in range(-1, rows):
        y = STEP * (i + 1)
        squares[1] = f32(0)
        for j in range(columns):
            x = STEP * j
            _copy_rows(secondary[y:, x:], side + STEP - 1, row_length, window)
            square = squares[j & 1]
            for t in range(inner):
                square[t] = f32(0)
            for p in range(STEP):
                pixels = reference[y + p, x:]
                _add_products(pixels, window[p * row_length :], square)
            _copy_rows(secondary_scale[y:, x:], side, row_length, scales)
            weight = reference_scale[y, x]
            left = squares[1 - (j & 1)]
            last = above[j]
            if i < 0:
                for t in range(inner):
                    last[t] = square[t] + left[t]
                continue
            node = costs[i, j]
            node[:row_length] = OUTSIDE_COST
            node[size - row_length :] = OUTSIDE_COST
            cost = node[row_length : size - row_length]
            for t in range(inner):
                pair = square[t] + left[t]
                cost[t] = NEUTRAL - (pair + last[t]) * (weight * scales[t])
                last[t] = pair
            for k in range(side, inner, row_length):
                for m in range(MARGIN):
                    cost[k + m] = OUTSIDE_COST


@inline_kernel
def _copy_rows(image: FloatArray, count: int, length: int, copied: FloatArray) -> None:
    """Copy the beginnings of rows, one after the other."""
    for k in range(count):
        source = image[k]
        target = copied[k * length :]
        for m in range(length):
            target[m] = source[m]


@inline_kernel
def _add_products(pixels: FloatArray, window: FloatArray, sums: FloatArray) -> None:
    """Add the products of a row of `STEP` pixels with a window, at every displacement."""
    a = pixels[0]
    b = pixels[1]
    c = pixels[2]
    d = pixels[3]
    first = window[: sums.size]
    second = window[1 : sums.size + 1]
    third = window[2 : sums.size + 2]
    fourth = window[3 : sums.size + 3]
    for t in range(sums.size):
        sums[t] += (a * first[t] + b * second[t]) + (c * third[t] + d * fourth[t])
