"""Choose a smooth field of candidates, by summing their costs along paths through the patches."""

import numpy as np

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image
from gdiv.pixels.cells import Numbers
from gdiv.pixels.compilation import compile_kernel, f32, inline_kernel


def sum_along_paths(cost: Image, numbers: Numbers, step: f32, jump: f32) -> Image:
    """Match semi-globally in eight directions (Hirschmüller 2008), with a truncated L1 penalty."""
    costs = np.ascontiguousarray(cost).reshape(len(cost), -1)

    def follow(sign: int) -> Image:
        total = np.zeros_like(costs)
        ordered = numbers[::sign, ::sign].copy()
        for down, right in ((0, 1), (1, 0), (1, 1), (1, -1)):
            _follow(costs, ordered, cost.shape[1], down, right, step, jump, total)
        return total

    forward, backward = in_parallel(follow, [1, -1])
    return np.add(forward, backward, out=forward).reshape(cost.shape)


@compile_kernel
def _follow(
    costs: Image,
    numbers: Numbers,
    side: int,
    down: int,
    right: int,
    step: f32,
    jump: f32,
    total: Image,
) -> None:
    """Add the lowest cost of a path that reaches each patch and candidate from one direction."""
    rows, columns = numbers.shape
    paths = np.zeros((2, columns, side * side), np.float32)  # of two rows of patches
    for y in range(rows):
        for x in range(columns):
            patch = numbers[y, x]
            if patch < 0:
                continue
            before = paths[(y - down) % 2, (x - right) % columns]
            lowest, limit = f32(0), f32(0)
            if y >= down and 0 <= x - right < columns and numbers[y - down, x - right] >= 0:
                table = before.reshape(side, side)
                _spread(table, step)
                lowest, limit = _spread(table.T, step), jump
            for k in range(side * side):
                path = costs[patch, k] + min(max(before[k] - lowest, f32(0)), limit)
                paths[y % 2, x, k] = path
                total[patch, k] += path


@inline_kernel
def _spread(table: Image, step: f32) -> f32:
    """Let each row be reached from the others for a `step` per row, in place; give the minimum."""
    side = len(table)
    for row in range(side - 1):
        source, target = table[row], table[row + 1]
        for k in range(side):
            target[k] = min(target[k], source[k] + step)
    lowest = table[0].min()
    for row in range(side - 1, 0, -1):
        source, target = table[row], table[row - 1]
        for k in range(side):
            target[k] = min(target[k], source[k] + step)
            lowest = min(lowest, source[k])
    return lowest
