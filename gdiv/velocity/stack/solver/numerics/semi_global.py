"""Choose a smooth field of candidates, by summing their costs along paths through the patches."""

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.images.arrays import Image
from gdiv.images.compilation import f32
from gdiv.images.tracing import (
    Array,
    Index,
    Value,
    Variable,
    maximum,
    minimum,
    traced_kernel,
    traced_range,
    when,
)
from gdiv.images.vectors import (
    LANES,
    ROW,
    accumulate,
    aligned_zeros,
    fill,
    in_vectors,
    load,
    load_square,
    smallest,
    store,
    store_square,
    transpose,
)
from gdiv.velocity.stack.inputs.cells import Numbers

#: Cost of a candidate that does not exist.
NEVER = 1e9


def sum_along_paths(cost: Image, numbers: Numbers, step: f32, jump: f32) -> Image:
    """Match semi-globally in eight directions, with a truncated linear penalty."""
    count = cost.shape[1]
    width = count + -count % LANES
    costs = np.ascontiguousarray(cost).reshape(len(cost), -1)

    def follow(sign: int) -> Image:
        total = np.zeros_like(costs)
        paths = np.full((2 * numbers.shape[1], count**2 + LANES), NEVER, np.float32)
        work = aligned_zeros(2, width, width)
        ordered = numbers[::sign, ::sign].copy()
        for down, right in ((0, 1), (1, 0), (1, 1), (1, -1)):
            _follow(costs, ordered, count, down, right, step, jump, paths, *work, total)
        return total

    forward, backward = in_parallel(follow, [1, -1])
    return np.add(forward, backward, out=forward).reshape(cost.shape)


@traced_kernel
def _follow(
    costs: Array,
    numbers: Array,
    count: Value,
    down: Value,
    right: Value,
    step: Value,
    jump: Value,
    paths: Array,
    work: Array,
    turned: Array,
    total: Array,
) -> None:
    """Add the lowest cost of a path that reaches each patch and candidate from one direction.

    `paths` holds these costs for two rows of patches.
    """
    (rows, columns), width, size = numbers.shape, work.shape[1], costs.shape[1]

    def place(y: Value, x: Value) -> Value:
        return (y % 2 * columns + x) * paths.shape[1]

    for y in traced_range(0, rows):
        for x in traced_range(0, columns):
            patch, own = numbers[y, x], place(y, x)
            with when(patch >= 0):
                limit, lowest = Variable(0.0), Variable(0.0)
                is_inside = (y >= down) & (x >= right) & (x - right < columns)
                with when(is_inside), when(numbers[y - down, x - right] >= 0):
                    limit.set(jump)
                    lowest.set(_spread(paths, place(y - down, x - right), count, count, step, work))
                    _turn(work, count, turned)
                    _spread(turned, 0, width, count, step, work)
                    _turn(work, count, turned)
                    _pack(turned, count, paths, own)
                for k, lanes in in_vectors(size):
                    path = minimum(maximum(load(paths, own + k, lanes) - lowest, 0), limit)
                    path += load(costs, patch * size + k, lanes)
                    store(paths, own + k, path)
                    accumulate(total, patch * size + k, path)


def _spread(
    costs: Array, start: Index, stride: Value, count: Value, step: Value, out: Array
) -> Value:
    """Let each row of candidates be reached from others for a `step` per row; give the minimum."""
    width = out.shape[1]
    lowest = Variable(fill(NEVER))
    for k in traced_range(0, width, LANES):
        best = Variable(fill(NEVER))
        for row in traced_range(0, count):
            best.set(minimum(best + step, load(costs, start + row * stride + k)))
            store(out, row * width + k, best)
        for done in traced_range(0, count):
            at = (count - 1 - done) * width + k
            best.set(minimum(best + step, load(out, at)))
            store(out, at, best)
            lowest.set(minimum(lowest, best))
    return smallest(lowest)


def _turn(table: Array, count: Value, out: Array) -> None:
    """Transpose the first `count` rows and columns of a table."""
    width = table.shape[1]
    for y in traced_range(0, count, ROW):
        for x in traced_range(0, count, ROW):
            store_square(out, y * width + x, transpose(load_square(table, x * width + y)))


def _pack(table: Array, count: Value, out: Array, start: Value) -> None:
    """Copy a table without its padding, and end it with candidates that do not exist."""
    for y in traced_range(0, count):
        for x in traced_range(0, count, LANES):
            store(out, start + y * count + x, load(table, y * table.shape[1] + x))
    store(out, start + count * count, fill(NEVER))
