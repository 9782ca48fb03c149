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
    MAX_COST,
    OUTSIDE,
    UNIT,
    Bytes,
    cheapest_paths,
    count_costs,
)
from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel

__all__ = ["NEUTRAL", "PENALTIES", "STEP", "chip_correlation", "search_lattice", "search_nodes"]

#: Pixels between the nodes of a search, and half the side of its chips. Larger chips are more
#: reliable but lose more of the motion of narrow ice. `_dot` is written for four pixels,
#: and `MARGIN` must be at least three.
STEP = 4

#: Cost of a displacement that leaves the frame or reaches pixels without data: zero correlation.
NEUTRAL = f32(1)

#: Costs of a change of the displacement between nodes by one pixel and by more.
PENALTIES = (0.1, 0.6)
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
    u, v, _ = search_nodes(first, second, radius, penalties)
    return u, v


def search_nodes(
    first: Level, second: Level, radius: int, penalties: tuple[float, float]
) -> FloatArray:
    """Displacement of each node as in `search_lattice`, and its cost: ``(3, rows, columns)``."""
    side = 2 * STEP
    height, width = first.shape
    down, right = -height % STEP, -width % STEP
    reference = first.image * first.valid
    secondary = second.image * second.valid
    # The chips of the first row and column of nodes extend beyond the frame.
    within_frame = (STEP, down, STEP, right)
    beyond_frame = (STEP + radius, radius + down + 1, STEP + radius, radius + right)
    rows, columns = (height + down) // STEP, (width + right) // STEP
    row_length = 2 * radius + 1 + MARGIN
    costs = np.empty((rows, columns, count_costs(radius)), np.uint8)
    padded = _pad(secondary, beyond_frame)
    _fill_costs(
        costs,
        _pad(reference, within_frame),
        padded,
        _pad(UNIT * _inverse_norm(reference, side) * first.valid, within_frame),
        _pad(_inverse_norm(secondary, side) * second.valid, beyond_frame),
        np.where(np.arange(costs.shape[2]) % row_length > 2 * radius, OUTSIDE, 0).astype(np.uint8),
        np.zeros((2, len(padded) * row_length), np.float32),
        np.zeros((rows + 2, costs.shape[2]), np.float32),
    )
    return cheapest_paths(costs, radius, penalties)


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
    costs: Bytes,
    reference: FloatArray,
    secondary: FloatArray,
    reference_scale: FloatArray,
    secondary_scale: FloatArray,
    least: Bytes,
    strips: FloatArray,
    sums: FloatArray,
) -> None:
    """Compute the cost of each displacement at each node, one column of nodes after the other.

    The scales are reciprocal norms of chips, zero without data. `least` is `OUTSIDE` beyond the
    square of displacements. `strips` takes the columns of the secondary and of its scale that a
    column of nodes can reach, so that one loop covers all displacements. Products are summed over
    squares of `STEP` pixels, four of which form a chip: `sums` takes the two squares on the left
    of each node, and in its last row the square above.
    """
    rows, columns, size = costs.shape
    length = strips.shape[1] // secondary.shape[0]
    down, inner = np.uint64(length), np.uint64(size - 2 * length)
    above = sums[rows + 1]
    for j in range(columns + 1):
        x = STEP * j
        for y in range(secondary.shape[0]):
            source, source_scale = secondary[y, x:], secondary_scale[y, x:]
            target, target_scale = strips[0, y * length :], strips[1, y * length :]
            for m in range(length):
                target[m], target_scale[m] = source[m], source_scale[m]
        for i in range(rows + 1):
            y = STEP * i
            window, scales = strips[0, y * length :], strips[1, y * length :]
            a, b = _four(reference[y], x), _four(reference[y + 1], x)
            c, d = _four(reference[y + 2], x), _four(reference[y + 3], x)
            weight, left = reference_scale[y, x], sums[i]
            # The first row and column only begin the sums; their costs are overwritten.
            cost = costs[max(i - 1, 0), max(j - 1, 0)]
            for n in range(inner):
                t = np.uint64(n)
                square = (_dot(a, window, t) + _dot(b, window, t + down)) + (
                    _dot(c, window, t + down + down) + _dot(d, window, t + down + down + down)
                )
                pair = square + above[t]
                value = np.int32(f32(UNIT + 0.5) - (pair + left[t]) * (weight * scales[t]))
                above[t], left[t] = square, pair
                cost[t + down] = max(np.uint8(min(max(int(value), 0), MAX_COST)), least[t])


@inline_kernel
def _four(row: FloatArray, x: int) -> tuple[np.float32, ...]:
    """Four consecutive pixels, which the compiler keeps in registers."""
    return row[x], row[x + 1], row[x + 2], row[x + 3]


@inline_kernel
def _dot(pixels: tuple[np.float32, ...], window: FloatArray, t: np.uint64) -> np.float32:
    """Sum of the products of four pixels with four consecutive values."""
    first = pixels[0] * window[t] + pixels[1] * window[t + np.uint64(1)]
    return first + (pixels[2] * window[t + np.uint64(2)] + pixels[3] * window[t + np.uint64(3)])
