"""Solve a dataset of frames chunk by chunk, as a lazy Dask graph."""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import load_in_task
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, distance_from, pool
from gdiv.pixels.windows import Window, overlap, within
from gdiv.stack.product import with_crs_of
from gdiv.velocity.joint.dataset import (
    Timing,
    list_images,
    on_grid_of,
    split_years,
    standardise_frames,
    unit_speed,
)
from gdiv.velocity.joint.fields import enlarge, pad_to_patches
from gdiv.velocity.joint.labels import refine
from gdiv.velocity.joint.levels import WIDE_REACH, Level
from gdiv.velocity.joint.search import search_levels
from gdiv.velocity.joint.support import CHECKS, append_checks
from gdiv.velocity.joint.windows import divide_evenly, map_windows
from gdiv.velocity.products import layer_attributes

#: Pixels around a chunk beyond which the reach has ended, and votes and smoothing have faded.
HALO = 144
#: Largest side of a chunk, pixels; a larger one would leave cores idle.
CHUNK = 1024
#: Bytes of a chunk. Two threads and the maps of 800 km² then stay below 4 GB.
BUDGET = 1e9
#: Peak bytes of a solver per pixel of each image, and the copies of the costs that it holds.
IMAGE_BYTES, COPIES = 14, 5
#: Rock that is kept around the ice of a chunk, pixels.
RIM = 32
#: Attribute of a motion with the name of its solver, and the two of the recipe.
SOLVER, LABELS, NETWORK = "solver", "horn-schunck", "raft"
#: Further variable of the labels.
SOURCE = "source", "start of the search: 0 slow, 1 unconfirmed, else 2 plus its level of time"


def label_frames(
    frames: xr.Dataset, chunks: int | None = None, by_year: bool = False
) -> xr.Dataset:
    """Solve one Horn-Schunck for all pairs of frames, lazily.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`, or some of its frames.
    chunks : int, optional
        Largest side of a chunk in pixels. Each chunk is solved with a halo, so this
        changes the memory and the number of tasks, but not the result. By default, a chunk
        takes at most about 1 GB.
    by_year : bool, optional
        Solve the frames of each year of `split_years` alone, along the dimension ``year``.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` and ``v`` of the ice in m/yr, and their ``support`` by the frames in standard
        deviations. `assess_motion` adds errors and flags.
    """
    if by_year:
        years = split_years(frames)
        solved = [label_frames(each, chunks) for each in years.values()]
        return xr.concat(solved, "year").assign_coords(year=list(years))
    return solve_chunks(_label, frames, chunks, LABELS)


def _label(levels: list[Level]) -> Image:
    """Solve the motion, and add where its search has found it."""
    start = search_levels(levels)
    source = start.source.repeat(PATCH, 0).repeat(PATCH, 1)
    return np.stack([*refine(levels, enlarge(start.motion, PATCH)), source])


def solve_chunks(
    solver: Callable[..., Image],
    frames: xr.Dataset,
    side: int | None,
    name: str,
    copies: float | None = None,
    labels: xr.Dataset | None = None,
) -> xr.Dataset:
    """Apply a solver to the levels of each chunk, and check its motion.

    `copies` are as in `choose_sides`. The solver also gets the flow, the support and the source of
    any `labels`; a motion without a source is not used.
    """
    given, frames = frames, standardise_frames(frames)
    sides = [side, side] if side else choose_sides(frames, copies)
    passed = []
    if labels is not None and "source" in labels:
        labels = on_grid_of(labels, frames)
        flow = labels.vx.data / unit_speed(frames), -labels.vy.data / unit_speed(frames)
        passed.append(np.stack([*flow, labels.support.data, labels.source.data]))
    count = 2 + len(CHECKS) + (name == LABELS)
    layers = map_levels(
        partial(_solve_and_check, solver), frames, count, name, sides, passed=passed
    )
    motion = to_dataset(layers, frames).assign_attrs({SOLVER: name})
    if any(frames[axis][0] != given[axis][0] for axis in ("y", "x")):
        motion = on_grid_of(motion, given)
    return with_crs_of(motion, frames)


def _solve_and_check(solver: Callable[..., Image], levels: list[Level], *passed: Image) -> Image:
    layers = solver(levels, *passed)
    return np.concatenate([append_checks(levels, layers[:2]), layers[2:]])


def choose_sides(frames: xr.Dataset, copies: float | None = None) -> list[int]:
    """Find the largest height and width of a chunk whose images and costs fit the memory.

    A solver holds `copies` of the costs of every cell. The labels hold only those of the ice.
    """
    shape = frames.glacier.shape
    copies = copies or COPIES * float(pool(frames.glacier.values > 0, CHUNK // 2).max())
    images = sum(len(each) for each in list_images(frames))
    motions = (2 * max(frames.attrs["reach"], WIDE_REACH) + 1) ** 2
    pixels = BUDGET / (IMAGE_BYTES * images + copies * 4 * motions / PATCH**2)
    if frames.glacier.size <= pixels:  # a single chunk needs no halo
        return [CHUNK, CHUNK]
    # A strip across the whole map has halos on only two sides.
    strip = min(int(pixels / min(shape)) - 2 * HALO, CHUNK)
    if strip >= 2 * HALO:
        return [shape[0], strip] if shape[0] < shape[1] else [strip, shape[1]]
    return [min(int(math.sqrt(pixels)) - 2 * HALO, CHUNK)] * 2


def map_levels(
    work: Callable[..., Image],
    frames: xr.Dataset,
    count: int,
    name: str,
    largest: Sequence[int] = (),
    maps: Sequence[Image] = (),
    passed: Sequence[Any] = (),
) -> Any:
    """Compute `count` layers lazily from the levels of each chunk; they are NaN off the ice.

    Further `maps` (n, h, w) are in cells of four pixels, and the layers then are too. `passed`
    ones (n, H, W) are in pixels, and may be lazy.
    """
    ice, cell = pad_to_patches(frames.glacier.values > 0), CELL if maps else 1
    largest = [max(side, 2 * HALO) for side in largest or choose_sides(frames)]
    sides = divide_evenly(frames.glacier.shape, largest, PATCH)
    task = partial(
        _map_chunk, work, Timing.of(frames), list_images(frames), passed, ice, maps, count
    )
    shape = count, *(length // cell for length in ice.shape)
    layers = map_windows(task, shape, [each // cell for each in sides], HALO // cell, name)
    return layers if maps else layers[:, : frames.sizes["y"], : frames.sizes["x"]]


def to_dataset(layers: Any, frames: xr.Dataset) -> xr.Dataset:
    """Name the layers of a motion and its checks."""
    right, down, *checks = layers
    vx, vy = right * unit_speed(frames), -down * unit_speed(frames)
    motion = xr.Dataset(coords={"y": frames.y.variable, "x": frames.x.variable})
    for key, layer in {"vx": vx, "vy": vy, "v": np.hypot(vx, vy)}.items():
        motion[key] = ("y", "x"), layer, layer_attributes(key)
    for (key, meaning), layer in zip([*CHECKS.items(), SOURCE], checks, strict=False):
        motion[key] = ("y", "x"), layer, {"units": "1", "long_name": meaning}
    return motion


def _map_chunk(
    work: Callable[..., Image],
    timing: Timing,
    images: list[Any],
    passed: Sequence[Any],
    ice: Mask,
    maps: Sequence[Image],
    count: int,
    wide: Window,
    own: Window,
) -> Image:
    cell = CELL if maps else 1
    layers = np.full((count, *(span.stop - span.start for span in wide)), np.nan, np.float32)
    box = _find_box(ice, _scale(wide, cell), _scale(own, cell))
    if box is None:
        return layers
    loaded = load_in_task([each[:, *box] for each in (*images, *passed)])
    loaded = [pad_to_patches(each) for each in loaded]
    levels = timing.build(ice[box].copy(), *loaded[: len(images)])
    cells = _scale(box, 1 / cell)
    cropped = [np.ascontiguousarray(each[:, *cells]) for each in maps]
    found = work(levels, *loaded[len(images) :], *cropped)
    on_ice = pool(ice[box], cell) > 0
    layers[:, *within(cells, wide)] = np.where(on_ice, found, np.nan)
    return layers


def _scale(window: Window, factor: float) -> Window:
    rows, columns = (slice(int(span.start * factor), int(span.stop * factor)) for span in window)
    return rows, columns


def _find_box(ice: Mask, wide: Window, own: Window) -> Window | None:
    """Find the whole patches around the ice that can affect a chunk; None if the chunk has none."""
    has_ice = pool(ice[wide], PATCH) > 0
    is_own = np.zeros_like(has_ice)
    is_own[_scale(own, 1 / PATCH)] = True
    if not (has_ice & is_own).any():
        return None
    is_needed = has_ice & (distance_from(has_ice & is_own) <= HALO / PATCH)
    (box,) = ndimage.find_objects(is_needed.astype(np.uint8))
    rows, columns = (
        slice(outer.start + PATCH * inner.start, outer.start + PATCH * inner.stop)
        for inner, outer in zip(box, wide, strict=True)
    )
    return overlap((rows, columns), wide, RIM)
