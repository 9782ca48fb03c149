"""Lazy arrays whose chunks each read their own window of the inputs, with a halo.

Dask's ``map_overlap`` would keep a whole row of chunks in memory until the next row has its halos.
With all scenes in each chunk, that row takes gigabytes on a large glacier.
"""

import math
from collections.abc import Callable, Sequence
from functools import partial
from itertools import product
from typing import Any

import dask.array as da
import numpy as np

from gdiv.base.parallel import make_tasks
from gdiv.pixels.arrays import Image
from gdiv.pixels.windows import Window, overlap, shape_of, whole_of, within


def divide_evenly(shape: Sequence[int], largest: Sequence[int], step: int = 1) -> list[int]:
    """Choose the sides of about equal chunks, as multiples of `step`."""
    sides = (whole / math.ceil(whole / side) for whole, side in zip(shape, largest, strict=True))
    return [step * math.ceil(side / step) for side in sides]


def list_windows(shape: Sequence[int], sides: Sequence[int]) -> list[Window]:
    """List the chunks of a grid, row by row."""
    rows, columns = (
        [slice(start, min(start + side, length)) for start in range(0, length, side)]
        for length, side in zip(shape, sides, strict=True)
    )
    return list(product(rows, columns))


def join_windows(parts: Sequence[Any], windows: Sequence[Window]) -> Any:
    """Join the lazy arrays of the chunks from `list_windows`."""
    width = sum(rows.start == 0 for rows, _ in windows)
    return da.block([list(parts[n : n + width]) for n in range(0, len(parts), width)])


def map_windows(
    work: Callable[[Window, Window], Image],
    shape: tuple[int, ...],
    sides: Sequence[int],
    halo: int,
    name: str,
) -> Any:
    """Compute layers of `shape` (count, H, W) lazily, with one task for each chunk.

    `work` gets the window of a chunk with its halo, and the chunk within that window. It returns
    the layers of the window, and must load lazy inputs with `load_in_task`.
    """
    count, *grid = shape
    windows = list_windows(grid, sides)
    tasks = make_tasks(partial(_trim, work, whole_of(tuple(grid)), halo), windows, name)
    parts = [
        da.from_delayed(task, (count, *shape_of(window)), np.float32)
        for task, window in zip(tasks, windows, strict=True)
    ]
    return join_windows(parts, windows)


def _trim(
    work: Callable[[Window, Window], Image], grid: Window, halo: int, window: Window
) -> Image:
    wide = overlap(window, grid, halo)
    own = within(window, wide)
    return np.ascontiguousarray(work(wide, own)[:, *own], np.float32)
