"""Choose a smooth field of candidates, by summing their costs along paths through the patches."""

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.images.arrays import Image
from gdiv.images.compilation import FloatArray, f32, in_place_kernel, small_kernel
from gdiv.images.vectors import LANES, Vector, fill, if_less, load, smallest, store
from gdiv.velocity.stack.inputs.cells import Numbers

#: Cost of a candidate that does not exist.
NEVER = f32(1e9)


def sum_along_paths(cost: Image, numbers: Numbers, step: f32, jump: f32) -> Image:
    """Match semi-globally in eight directions, with a truncated linear penalty."""
    count = cost.shape[1]
    costs = np.ascontiguousarray(cost).reshape(len(cost), -1)

    def follow(sign: int) -> Image:
        total = np.zeros_like(costs)
        paths = np.full((2 * numbers.shape[1], count**2 + LANES), NEVER)  # two rows of patches
        work = np.zeros((count, count + -count % LANES), np.float32)
        ordered = numbers[::sign, ::sign].copy()
        for down, right in ((0, 1), (1, 0), (1, 1), (1, -1)):
            _follow(costs, ordered, down, right, step, jump, paths, work, work.copy(), total)
        return total

    forward, backward = in_parallel(follow, [1, -1])
    return np.add(forward, backward, out=forward).reshape(cost.shape)


@in_place_kernel
def _follow(
    costs: FloatArray,
    numbers: Numbers,
    down: int,
    right: int,
    step: f32,
    jump: f32,
    paths: FloatArray,
    work: FloatArray,
    turned: FloatArray,
    total: FloatArray,
) -> None:
    """Add the lowest cost of a path that reaches each patch and candidate from one direction."""
    (rows, columns), (count, width) = numbers.shape, work.shape
    for y in range(rows):
        for x in range(columns):
            patch, own = numbers[y, x], y % 2 * columns + x
            if patch < 0:
                continue
            limit = lowest = f32(0)
            if y >= down and 0 <= x - right < columns and numbers[y - down, x - right] >= 0:
                before = ((y - down) % 2 * columns + x - right) * paths.shape[1]
                limit, lowest = jump, _spread(paths, before, count, step, work)
                for row in range(count):
                    for k in range(count):
                        turned[row, k] = work[k, row]
                _spread(turned, np.intp(0), width, step, work)  # a literal compiles it again
                for row in range(count):
                    for k in range(count):
                        paths[own, np.uintp(row * count + k)] = work[k, row]
            for k in range(count * count):
                path = paths[own, k] - lowest
                paths[own, k] = costs[patch, k] + (path if 0 <= path < limit else limit)
                total[patch, k] += paths[own, k]


@small_kernel
def _lesser(a: Vector, b: Vector) -> Vector:
    return if_less(a, b, a, b)


@small_kernel
def _spread(
    costs: FloatArray, start: int | np.intp, stride: int, step: f32, out: FloatArray
) -> f32:
    """Let each row of candidates be reached from others for a `step` per row; give the minimum."""
    count, width = out.shape
    lowest = fill(NEVER)
    for k in range(0, width, LANES):
        best = fill(NEVER)
        for row in range(count):
            best = _lesser(best + step, load(costs, start + row * stride + k))
            store(out, row * width + k, best)
        for row in range(count - 1, -1, -1):
            best = _lesser(best + step, load(out, row * width + k))
            store(out, row * width + k, best)
            lowest = _lesser(lowest, best)
    return smallest(lowest)
