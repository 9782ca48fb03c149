"""Semi-global matching (Hirschmüller 2008), which chooses a smooth field from a cost volume.

Along each of eight directions, a patch adds to its own costs the lowest cost of reaching each
candidate from the patch before it. A change of the candidate has a truncated L1 penalty.
"""

from collections.abc import Iterator
from functools import reduce

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image
from gdiv.pixels.cells import Numbers
from gdiv.pixels.compilation import f32
from gdiv.pixels.tracing import (
    REGISTER,
    Array,
    Value,
    Variable,
    accumulate,
    aligned_zeros,
    fill,
    in_vectors,
    lane,
    load,
    minimum,
    store,
    traced_kernel,
    traced_range,
    transpose,
    when,
    where,
)

#: Down and right of the four directions that one sweep through the patches can follow.
DIRECTIONS = np.array([(0, 1), (1, 0), (1, 1), (1, -1)])
#: Tables of a sweep: the costs of the present patch, their sum over the directions, and the costs
#: of one path. They are processed in tiles of eight registers.
COSTS, TOTAL, PATH = range(3)


def sum_along_paths(costs: Image, numbers: Numbers, step: f32, jump: f32) -> Image:
    """Sum the costs (patch, down, right) of the best paths that reach each candidate.

    `numbers` is the grid of the patches. Neighbours pay `step` for each candidate by which they
    differ, but at most `jump`.
    """
    costs = np.ascontiguousarray(costs)
    side = costs.shape[1] + -costs.shape[1] % REGISTER

    def sweep(sign: int) -> Image:
        total = np.empty_like(costs)
        tables = aligned_zeros(PATH + 2, side, side)  # the last begins with the row below the path
        tables[COSTS] = np.inf  # no path uses the candidates that only fill a register
        penalties = aligned_zeros(2 * numbers.shape[1] * len(DIRECTIONS), side, side)
        ordered = numbers[::sign, ::sign].copy()
        _sweep(costs, ordered, DIRECTIONS, step, jump, tables, penalties, total)
        return total

    forward, backward = in_parallel(sweep, [1, -1])
    return np.add(forward, backward, out=forward)


@traced_kernel
def _sweep(
    costs: Array,
    numbers: Array,
    directions: Array,
    step: Value,
    jump: Value,
    tables: Array,
    penalties: Array,
    total: Array,
) -> None:
    """Follow four directions. `penalties` holds what the last two rows of patches pass on."""
    columns, size = numbers.shape[1], tables.shape[1] * tables.shape[2]

    def locate(y: Value, x: Value, direction: Value) -> Value:
        # Along a row, only the last patch counts; reusing its table keeps it in the cache.
        return ((y % 2 * columns + x) * (direction > 0) * len(DIRECTIONS) + direction) * size

    for y, x, patch in _each_patch(numbers):
        for given, padded, lanes in _each_candidate(costs, tables, patch):
            store(tables, COSTS * size + padded, load(costs, given, lanes))
        for k in traced_range(0, size, REGISTER):
            store(tables, TOTAL * size + k, fill(0, REGISTER))

        for direction in traced_range(0, len(DIRECTIONS)):
            row, column = y - directions[direction, 0], x - directions[direction, 1]
            is_inside = (row >= 0) & (column >= 0) & (column < columns)
            continues = is_inside & (numbers[row * is_inside, column * is_inside] >= 0)
            before = locate(row * continues, column * continues, direction)
            lowest = _extend_path(tables, step, penalties, before, continues)
            after = locate(y, x, direction)
            for k, reached in _reach_from_all(tables, step):
                store(penalties, after + k, minimum(reached - lowest, jump))

        for given, padded, lanes in _each_candidate(costs, tables, patch):
            store(total, given, load(tables, TOTAL * size + padded, lanes))


def _each_patch(numbers: Array) -> Iterator[tuple[Value, Value, Value]]:
    for y in traced_range(0, numbers.shape[0]):
        for x in traced_range(0, numbers.shape[1]):
            with when(numbers[y, x] >= 0):
                yield y, x, numbers[y, x]


def _each_candidate(
    costs: Array, tables: Array, patch: Value
) -> Iterator[tuple[Value, Value, int]]:
    """Give the positions of some candidates in the volume and in a table, and their number."""
    count = costs.shape[1]
    for row in traced_range(0, count):
        for column, lanes in in_vectors(count):
            yield (patch * count + row) * count + column, row * tables.shape[2] + column, lanes


def _extend_path(
    tables: Array, step: Value, penalties: Array, before: Value, continues: Value
) -> Value:
    """Add a patch to a path and to the total, and return the lowest cost of the path.

    The table of the path gets the cost of reaching each candidate from those above it.
    """
    side = tables.shape[1]
    size, lowest = side * side, Variable(fill(np.inf, REGISTER))
    for top in traced_range(0, side, REGISTER):
        for left in traced_range(0, side, REGISTER):
            places = [(top + n) * side + left for n in range(REGISTER)]
            tile = []
            for k in places:
                penalty = continues * load(penalties, before + k, REGISTER)
                tile.append(load(tables, COSTS * size + k, REGISTER) + penalty)
                accumulate(tables, TOTAL * size + k, tile[-1])
            lowest.assign(minimum(reduce(minimum, tile), lowest))
            above = where(top > 0, load(tables, PATH * size + places[0] - side, REGISTER), np.inf)
            for k, reached in zip(places, _reach(above, tile, step), strict=True):
                store(tables, PATH * size + k, reached)
    return reduce(minimum, (lane(lowest, n) for n in range(REGISTER)))


def _reach_from_all(tables: Array, step: Value) -> Iterator[tuple[Value, Value]]:
    """Give the cost of reaching the candidates from any side, with their position in a table."""
    side = tables.shape[1]
    path, below = PATH * side * side, (PATH + 1) * side * side
    for left in traced_range(0, side, REGISTER):
        store(tables, below + left, fill(np.inf, REGISTER))

    for above_bottom in traced_range(0, side, REGISTER):
        rows = [(side - REGISTER - above_bottom + n) * side for n in range(REGISTER)]

        # 1. From below, and then from the left. The tiles are stored as their transposes.
        beside = Variable(fill(np.inf, REGISTER))
        for left in traced_range(0, side, REGISTER):
            tile = [load(tables, path + row + left, REGISTER) for row in rows]
            tile = _reach(load(tables, below + left, REGISTER), tile[::-1], step)[::-1]
            store(tables, below + left, tile[0])
            columns = _reach(beside, transpose(tile), step)
            beside.assign(columns[-1])
            for row, column in zip(rows, columns, strict=True):
                store(tables, path + row + left, column)

        # 2. From the right.
        beside.assign(np.inf)
        for from_right in traced_range(0, side, REGISTER):
            places = [row + side - REGISTER - from_right for row in rows]
            columns = [load(tables, path + k, REGISTER) for k in places]
            columns = _reach(beside, columns[::-1], step)[::-1]
            beside.assign(columns[0])
            yield from zip(places, transpose(columns), strict=True)


def _reach(start: Value, lines: list[Value], step: Value) -> list[Value]:
    """Let each line of candidates be reached from the one before it, for a `step`."""
    reached = [start]
    for line in lines:
        reached.append(minimum(reached[-1] + step, line))
    return reached[1:]
