"""Solve a dataset of frames chunk by chunk, as a lazy Dask graph."""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.images.arrays import Flow, Image
from gdiv.velocity.joint.dataset import (
    Timing,
    list_images,
    on_grid_of,
    standardise_frames,
    unit_speed,
)
from gdiv.velocity.joint.labels import solve_labels
from gdiv.velocity.joint.levels import Level
from gdiv.velocity.joint.support import CHECKS, check_motion
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.inputs.cells import PATCH
from gdiv.velocity.stack.product import with_crs_of

#: Pixels around a chunk beyond which the reach has ended, and votes and smoothing have faded.
HALO = 144
#: Side of a chunk, pixels. The widest costs of one that is all ice take 0.3 GB.
CHUNK = 1024
#: Rock that is kept around the ice of a chunk, pixels.
RIM = 32
#: Attribute of a motion with the name of its solver, and the two of the recipe.
SOLVER, LABELS, NETWORK = "solver", "horn-schunck", "raft"
Solver = Callable[[list[Level]], Flow]


def label_frames(frames: xr.Dataset, chunks: int | None = None) -> xr.Dataset:
    """Solve one Horn-Schunck for all pairs of frames, lazily.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`, or some of its frames.
    chunks : int, optional
        Largest side of a chunk in pixels. Each chunk is solved with a halo, so this
        changes the memory and the number of tasks, but not the result.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` and ``v`` of the ice in m/yr, and their ``support`` by the frames in standard
        deviations. `assess_motion` adds errors and flags.
    """
    return solve_chunks(solve_labels, frames, chunks, LABELS)


def solve_chunks(solver: Solver, frames: xr.Dataset, side: int | None, name: str) -> xr.Dataset:
    """Apply a solver to each chunk, and check its motion."""
    given, frames = frames, standardise_frames(frames)
    layers = map_levels(partial(_solve_and_check, solver), frames, 2 + len(CHECKS), name, side)
    motion = to_dataset(layers, frames).assign_attrs({SOLVER: name})
    if any(frames[axis][0] != given[axis][0] for axis in ("y", "x")):
        motion = on_grid_of(motion, given)
    return with_crs_of(motion, frames)


def _solve_and_check(solver: Solver, levels: list[Level]) -> Image:
    flow = solver(levels)
    return np.concatenate([flow, check_motion(levels, flow)])


def map_levels(
    work: Callable[..., Image],
    frames: xr.Dataset,
    count: int,
    name: str,
    side: int | None = None,
    maps: Sequence[Image] = (),
) -> Any:
    """Compute `count` layers lazily from the levels and further `maps` (n, H, W) of each chunk.

    All chunks have the same cells. The layers are NaN off the ice.
    """
    height, width = frames.glacier.shape
    padding = (0, 0), (0, -height % PATCH), (0, -width % PATCH)
    sides = [_in_cells(n / math.ceil(n / max(side or CHUNK, 2 * HALO))) for n in (height, width)]
    depth = {0: 0, 1: HALO * (sides[0] < height), 2: HALO * (sides[1] < width)}
    inputs = [*maps, *list_images(frames)]
    chunked = (da.pad(da.asarray(each), padding).rechunk((-1, *sides)) for each in inputs)
    wide = [da.overlap.overlap(each, depth, "none") for each in chunked]

    task = partial(_map_chunk, work, Timing.of(frames), count, len(maps))
    shape, meta = (count, *wide[0].chunks[1:]), np.empty((0, 0, 0), np.float32)
    layers = da.map_blocks(task, *wide, chunks=shape, meta=meta, token=name)
    layers = da.overlap.trim_internal(layers, depth, "none")[:, :height, :width]
    return layers.rechunk((-1, *sides))


def to_dataset(layers: Any, frames: xr.Dataset) -> xr.Dataset:
    """Name the layers of a motion and its checks."""
    right, down, *checks = layers
    vx, vy = right * unit_speed(frames), -down * unit_speed(frames)
    motion = xr.Dataset(coords={"y": frames.y.variable, "x": frames.x.variable})
    for key, layer in {"vx": vx, "vy": vy, "v": np.hypot(vx, vy)}.items():
        motion[key] = ("y", "x"), layer, layer_attributes(key)
    for key, layer in zip(CHECKS, checks, strict=True):
        motion[key] = ("y", "x"), layer, {"units": "1", "long_name": CHECKS[key]}
    return motion


def _in_cells(pixels: float) -> int:
    return PATCH * math.ceil(pixels / PATCH)


def _map_chunk(
    work: Callable[..., Image], timing: Timing, count: int, maps: int, *inputs: Any
) -> Image:
    ice = next(each for each in inputs if each.dtype == bool)[0]
    layers = np.full((count, *ice.shape), np.nan, np.float32)
    for box in ndimage.find_objects(ice.astype(np.uint8)):  # none without ice
        y, x = (slice(max(_in_cells(n.start) - RIM, 0), _in_cells(n.stop) + RIM) for n in box)
        cropped = [np.ascontiguousarray(each[:, y, x]) for each in inputs]
        found = work(timing.build(*cropped[maps:]), *cropped[:maps])
        layers[:, y, x] = np.where(ice[y, x], found, np.nan)
    return layers
