"""Costs of displacements, added up along straight paths through the image.

The costs of a node are a flat array of bytes: one row of displacements after the other, each
followed by `MARGIN` values of `OUTSIDE`, with a row of such values above the first and below the
last. Loops over displacements then need neither branches nor bounds checks (semi-global matching,
Hirschmüller 2008, doi:10.1109/TPAMI.2007.1166).
"""

from typing import TypeAlias

import numpy as np
import numpy.typing as npt

from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel

__all__ = ["MARGIN", "MAX_COST", "OUTSIDE", "UNIT", "Bytes", "cheapest_paths", "count_costs"]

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


@compile_kernel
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
    """The smaller of two bytes."""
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
