"""Reduce a motion to cells of four pixels, in which it is assessed."""

import dask.array as da
import numpy as np
import xarray as xr

from gdiv.base.parallel import showing_progress
from gdiv.base.startup import return_freed_memory
from gdiv.pixels.arrays import Image
from gdiv.pixels.cells import CELL, PATCH, pool
from gdiv.velocity.joint.chunks import CHUNK
from gdiv.velocity.joint.dataset import on_grid_of
from gdiv.velocity.joint.support import CHECKS


def average_cells(motion: xr.Dataset, frames: xr.Dataset) -> xr.Dataset:
    """Compute the motion of frames chunk by chunk, and keep only the mean of each cell's ice."""
    motion = on_grid_of(motion, frames)
    names = [name for name in ("vx", "vy", *CHECKS) if name in motion]
    layers = da.stack([da.asarray(motion[name].data) for name in names])
    padding = [(0, 0), *((0, -side % PATCH) for side in layers.shape[1:])]
    layers = da.pad(layers, padding, constant_values=np.nan).rechunk((-1, CHUNK, CHUNK))
    chunks = len(names), *(tuple(side // CELL for side in each) for each in layers.chunks[1:])
    return_freed_memory()  # of the last motion, whose chunks took gigabytes
    with showing_progress("motion"):
        cells = layers.map_blocks(_average_block, chunks=chunks, dtype=np.float32).compute()
    return xr.Dataset({name: (("y", "x"), each) for name, each in zip(names, cells, strict=True)})


def _average_block(layers: Image) -> Image:
    sums = np.stack([pool(np.nan_to_num(each), CELL) for each in layers])
    shares = np.stack([pool(np.isfinite(each), CELL) for each in layers])
    return sums / np.where(shares > 0, shares, np.float32("nan"))
