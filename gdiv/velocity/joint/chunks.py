"""Solve a dataset of frames chunk by chunk, as a lazy Dask graph."""

import math
from collections.abc import Callable
from functools import partial

import dask.array as da
import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.velocity.joint.frames import Frames
from gdiv.velocity.joint.labels import solve_labels
from gdiv.velocity.joint.reach import LEAST
from gdiv.velocity.joint.support import CHECKS, measure_support
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.inputs.cells import PATCH
from gdiv.velocity.stack.inputs.scenes import Integers

#: Pixels around a chunk, beside the reach, beyond which votes and smoothing have faded.
HALO = 128
#: Side of a chunk at the least reach, and at any; pixels. The costs then take some 100 MB.
SIDE, LEAST_SIDE = 1280, 256
#: Rock that is kept around the ice of a chunk, pixels.
RIM = 32
Solver = Callable[[Frames, int], Flow]


def label_frames(frames: xr.Dataset, chunks: int | None = None) -> xr.Dataset:
    """Solve one Horn-Schunck for all pairs of frames, lazily.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`, or some of its frames.
    chunks : int, optional
        Largest side of a chunk in pixels; by default it follows the reach. Each chunk is solved
        with a halo, so this changes the memory and the number of tasks, but not the result.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` and ``v`` of the ice in m/yr, and their ``support`` by the frames in standard
        deviations. `assess_motion` adds errors and flags.
    """
    return solve_chunks(solve_labels, frames, chunks or default_side(frames), "horn-schunck")


def default_side(frames: xr.Dataset, copies: int = 1) -> int:
    """Choose the side of a chunk for work that holds so many times the costs of the labels."""
    return max(int(SIDE * LEAST / frames.attrs["reach"] / copies**0.5), LEAST_SIDE)


def in_intervals(frames: xr.Dataset) -> Series:
    """Count the time of each frame from that of the first."""
    days = (frames.time.values - frames.time.values[0]) / np.timedelta64(1, "D")
    return np.asarray(days / DAYS_PER_YEAR / frames.attrs["interval"])


def unit_speed(frames: xr.Dataset) -> float:
    """Convert one pixel per interval to m/yr on the map."""
    return float(frames.attrs["spacing"] / frames.attrs["interval"])


def to_flow(motion: xr.Dataset, frames: xr.Dataset) -> Flow:
    """Convert a velocity back to pixels per interval, to the right and down."""
    return np.stack([motion.vx.values, -motion.vy.values]) / np.float32(unit_speed(frames))


def solve_chunks(solver: Solver, frames: xr.Dataset, side: int, name: str) -> xr.Dataset:
    """Apply a solver to chunks that all have the same cells, and check its motion."""
    height, width = frames.glacier.shape
    padding = (0, 0), (0, -height % PATCH), (0, -width % PATCH)
    halo = _in_cells(HALO + frames.attrs["reach"])
    sides = [_in_cells(n / math.ceil(n / max(side, 2 * halo))) for n in (height, width)]
    depth = {0: 0, 1: halo * (sides[0] < height), 2: halo * (sides[1] < width)}
    inputs = frames.contrast.data, frames.stationary.data, frames.glacier.values[None]
    chunked = (da.pad(da.asarray(each), padding).rechunk((-1, *sides)) for each in inputs)
    wide = [da.overlap.overlap(each, depth, "none") for each in chunked]

    facts = in_intervals(frames), frames["geometry"].values, int(frames.attrs["reach"])
    shape = (2 + len(CHECKS), *wide[0].chunks[1:])
    work, meta = partial(_solve_chunk, solver, *facts), np.empty((0, 0, 0), np.float32)
    layers = da.map_blocks(work, *wide, chunks=shape, meta=meta, token=name)
    layers = da.overlap.trim_internal(layers, depth, "none")[:, :height, :width]
    right, down, *checks = layers.rechunk((-1, *sides))

    vx, vy = right * unit_speed(frames), -down * unit_speed(frames)
    motion = xr.Dataset(coords={"y": frames.y.variable, "x": frames.x.variable})
    for key, layer in {"vx": vx, "vy": vy, "v": da.hypot(vx, vy)}.items():
        motion[key] = ("y", "x"), layer, layer_attributes(key)
    for key, layer in zip(CHECKS, checks, strict=True):
        motion[key] = ("y", "x"), layer, {"units": "1", "long_name": CHECKS[key]}
    return motion


def _in_cells(pixels: float) -> int:
    return PATCH * math.ceil(pixels / PATCH)


def _solve_chunk(
    solver: Solver,
    time: Series,
    geometry: Integers,
    reach: int,
    contrast: Image,
    stationary: Image,
    ice: Mask,
) -> Image:
    layers = np.full((2 + len(CHECKS), *ice.shape[1:]), np.nan, np.float32)
    for box in ndimage.find_objects(ice[0].astype(np.uint8)):  # none without ice
        y, x = (slice(max(_in_cells(n.start) - RIM, 0), _in_cells(n.stop) + RIM) for n in box)
        images = (np.ascontiguousarray(each[:, y, x]) for each in (contrast, stationary))
        frames = Frames._make([*images, time, geometry, ice[0, y, x]])
        flow = solver(frames, reach)
        layers[:, y, x] = np.where(frames.ice, [*flow, *measure_support(frames, flow)], np.nan)
    return layers
