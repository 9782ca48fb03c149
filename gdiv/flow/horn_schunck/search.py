"""Search for whole-pixel displacements: local correlation, made consistent along paths.

Where ice moves farther than the width of its texture, the energy of Horn-Schunck has many minima. A
pyramid does not help if the ice is narrower than the pixels of its coarse levels. The search
therefore compares a chip of the reference with the secondary at every displacement within a radius,
at image resolution, and stores a cost of ``1 - correlation`` for each. Costs are then added up
along straight paths through the image, where a change of the displacement by one pixel has a small
penalty and a larger change a large one (semi-global matching, Hirschmüller 2008,
doi:10.1109/TPAMI.2007.1166). The displacement of minimum total cost wins and is refined to a
fraction of a pixel.

The costs of a node are a flat array of bytes: one row of displacements after the other, each
followed by `MARGIN` values of `OUTSIDE`, with a row of such values above the first and below the
last. Loops over displacements then need neither branches nor bounds checks.
"""

from typing import TypeAlias

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.flow.horn_schunck.pyramid import Level, pad
from gdiv.images.compilation import FloatArray, f32, in_place_kernel, inline_kernel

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
Bytes: TypeAlias = npt.NDArray[np.uint8]
u8 = np.uint8
#: Steps of a byte per unit of cost, the largest cost, and that of displacements outside the square.
UNIT = 120
MAX_COST = 160
OUTSIDE = 171
#: Largest sum of both penalties, for which no sum overflows a byte.
MAX_PENALTIES = 255 - OUTSIDE
#: Values of `OUTSIDE` after each row of displacements.
MARGIN = 3


def search_lattice(
    first: Level, second: Level, radius: int, penalties: tuple[float, float]
) -> tuple[FloatArray, FloatArray]:
    """Search local contrast up to `radius` pixels; ``u, v`` of nodes that are `STEP` pixels apart.

    Node ``i`` lies between the pixels ``STEP i - 1`` and ``STEP i``, in the middle of its chip.
    Invalid pixels of `first` are not compared. Time grows with the square of the radius.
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
    padded = pad(secondary, beyond_frame)
    _fill_costs(
        costs,
        pad(reference, within_frame),
        padded,
        pad(UNIT * _inverse_norm(reference, side) * first.valid, within_frame),
        pad(_inverse_norm(secondary, side) * second.valid, beyond_frame),
        np.where(np.arange(costs.shape[2]) % row_length > 2 * radius, OUTSIDE, 0).astype(np.uint8),
        np.zeros((2, len(padded) * row_length), np.float32),
        np.zeros((rows + 2, costs.shape[2]), np.float32),
    )
    return cheapest_paths(costs, radius, penalties)


def chip_correlation(first: FloatArray, moved: FloatArray, side: int) -> FloatArray:
    """Correlate local contrast in chips of an odd `side` around each pixel, -1 to 1.

    Zero is no data. The result is near zero where the texture is weak.
    """
    return _chip_sum(first * moved, side) * _inverse_norm(first, side) * _inverse_norm(moved, side)


def _chip_sum(values: FloatArray, side: int) -> FloatArray:
    """Sum of the values in the chip around each pixel, with zeros beyond the frame."""
    # A chip of an even number of pixels reaches one pixel farther up and to the left.
    summed = cv2.boxFilter(
        values, -1, (side, side), normalize=False, borderType=cv2.BORDER_CONSTANT
    )
    return np.asarray(summed, np.float32)


def _inverse_norm(image: FloatArray, side: int) -> FloatArray:
    energy = np.maximum(_chip_sum(image * image, side), 0)
    return np.asarray(1 / np.sqrt(energy + _MIN_ENERGY * side**2), np.float32)


@in_place_kernel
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


def count_costs(radius: int) -> int:
    """Count the costs of a node, with those around the square of displacements."""
    side = 2 * radius + 1
    return (side + 2) * (side + MARGIN)


def cheapest_paths(costs: Bytes, radius: int, penalties: tuple[float, float]) -> FloatArray:
    """Displacement of least cost along four paths, and that cost: ``(3, rows, columns)``.

    `penalties` are the costs of a change by one pixel and by more; larger ones than a byte can
    hold are reduced in proportion.
    """
    scale = min(UNIT, MAX_PENALTIES / max(sum(penalties), 1e-9))
    small, large = (u8(scale * each + 1e-6) for each in penalties)
    rows, columns, size = costs.shape
    found = np.empty((rows, columns, 3), np.float32)
    paths = np.full((2, columns + 1, size), OUTSIDE, np.uint8)
    lowest = np.zeros(columns + 1, np.uint8)
    totals = np.zeros(size, np.uint16)
    transitions = np.zeros(costs.shape, np.uint8)
    _follow_paths(costs, transitions, paths, lowest, totals, radius, small, large, found)
    return np.ascontiguousarray(np.moveaxis(found, -1, 0))


@in_place_kernel
def _follow_paths(
    costs: Bytes,
    transitions: Bytes,
    paths: Bytes,
    lowest: Bytes,
    totals: npt.NDArray[np.uint16],
    radius: int,
    small: np.uint8,
    large: np.uint8,
    found: FloatArray,
) -> None:
    """Follow paths down, right and left in each row; then up, choosing each node's displacement.

    `paths` alternates between two arrays for each column, and for the path along a row, which is
    last. `lowest` is the least cost of each path.
    """
    rows, columns, size = costs.shape
    down = np.uint64(2 * radius + 1 + MARGIN)
    for sweep in range(4 * rows):
        is_rising = sweep >= 3 * rows
        is_vertical = is_rising or sweep % 3 == 0
        i = 4 * rows - 1 - sweep if is_rising else sweep // 3
        for n in range(columns):
            j = columns - 1 - n if sweep % 3 == 2 else n
            slot = j if is_vertical else columns
            step = (rows - 1 - i if is_rising else i) if is_vertical else n
            last, path = paths[step & 1, slot], paths[1 - (step & 1), slot]
            cost, added = costs[i, j], transitions[i, j]
            if is_rising:  # four transitions would overflow a byte
                for t in range(size):
                    totals[t] = np.uint16(3 * cost[t] + added[t])
            # Where a path begins, no transition costs anything.
            jump = u8(large if step else 0)
            lowest[slot] = _extend(last, lowest[slot], cost, added, path, down, small, jump)
            if is_rising:
                _choose(totals, path, radius, found[i, j])


@inline_kernel
def _extend(
    last: Bytes,
    before: np.uint8,
    cost: Bytes,
    added: Bytes,
    path: Bytes,
    down: np.uint64,
    small: np.uint8,
    large: np.uint8,
) -> np.uint8:
    """Extend a path whose least cost was `before` by one node, and return its least cost.

    Unsigned indices avoid a test for negative values, which would prevent vectorisation.
    """
    one, least = np.uint64(1), u8(255)
    for n in range(np.uint64(cost.size) - down - down):
        t = n + down
        near = _less(_less(last[t - one], last[t + one]), _less(last[n], last[t + down]))
        transition = _less(u8(_less(last[t], u8(near + small)) - before), large)
        value = u8(cost[t] + transition)
        path[t] = value
        added[t] = u8(added[t] + transition)
        least = _less(least, value)
    return least


@inline_kernel
def _less(first: np.uint8, second: np.uint8) -> np.uint8:
    return first if first < second else second


@inline_kernel
def _choose(totals: npt.NDArray[np.uint16], path: Bytes, radius: int, found: FloatArray) -> None:
    """Displacement of least total cost, refined by a parabola along each axis, and its cost."""
    row_length = 2 * radius + 1 + MARGIN
    # The index in the lower bits makes one minimum find both.
    key = np.uint32(2**31)
    for n in range(np.uint64(totals.size - 2 * row_length)):
        t = n + np.uint64(row_length)
        totals[t] = total = np.uint16(totals[t] + path[t])
        own = np.uint32((np.uint32(total) << np.uint32(20)) | np.uint32(t))
        key = own if own < key else key
    best, least = int(np.int64(key & (2**20 - 1))), key >> 20
    if totals[(radius + 1) * row_length + radius] == least:  # zero motion wins ties
        best = (radius + 1) * row_length + radius
    for axis in range(2):
        whole = best // row_length - 1 if axis else min(best % row_length, 2 * radius)
        found[axis] = whole - radius
        if 0 < whole < 2 * radius:
            stride = row_length if axis else 1
            left, right = f32(totals[best - stride]), f32(totals[best + stride])
            found[axis] += f32(0.5) * (left - right) / max(left + right - f32(2 * least), f32(1))
    found[2] = least / (4 * UNIT)
