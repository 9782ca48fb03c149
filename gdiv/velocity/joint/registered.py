"""Register the scenes of a cube block by block, once, and keep them where they fit."""

import shutil
import tempfile
import weakref
from functools import partial
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr
import zarr

from gdiv.base.parallel import has_cluster, load_in_task, showing_progress
from gdiv.images.arrays import Image, Mask
from gdiv.velocity.joint.windows import map_windows
from gdiv.velocity.stack.composites.averaging import register_scenes
from gdiv.velocity.stack.composites.summers import HALO, choose_blocks
from gdiv.velocity.stack.large.layout import Window, shape_of
from gdiv.velocity.stack.preparation import Problem

#: Registered scenes up to this size stay in memory, bytes.
KEPT = 5e8
#: Side of a chunk of the result, pixels. A window reads whole chunks, so they are small.
SCENE_CHUNK = 512


def register_cube(cube: xr.Dataset, problem: Problem, ice: Mask, stable: Mask) -> Any:
    """Compute the registered contrast (scene, H, W), as a Dask array that is cheap to read.

    Two further layers have the side of the scenes' own pixels, and the ground that is ice.
    """
    work = partial(_register_window, problem, cube.reflectance.data, ice, stable)
    shape = len(problem.years) + 2, *ice.shape
    scenes = map_windows(work, shape, choose_blocks(cube), HALO, "register")
    with showing_progress("registering"):
        if scenes.nbytes <= KEPT:
            return da.from_array(
                scenes.compute(), (-1, 2 * SCENE_CHUNK, 2 * SCENE_CHUNK), name=False
            )
        if has_cluster():  # its workers may lack this disk
            return scenes.rechunk((-1, SCENE_CHUNK, SCENE_CHUNK)).persist()
        store = _TemporaryArray(scenes)
    return da.from_array(store, (-1, SCENE_CHUNK, SCENE_CHUNK), name=False, meta=scenes._meta)


def _register_window(
    problem: Problem, reflectance: Any, ice: Mask, stable: Mask, window: Window, _: Window
) -> Image:
    layers = np.zeros((len(problem.years) + 2, *shape_of(window)), np.float32)
    if ice[window].any():
        bands = np.asarray(load_in_task(reflectance[..., *window]))
        if found := register_scenes(problem, bands, ice[window].copy(), stable[window].copy()):
            layers[:-2] = found.scenes.images
            layers[-2], layers[-1] = found.true_pixel, found.moving_ground
    return layers


class _TemporaryArray:
    """A computed array in a temporary folder, which is removed with the last reference to it."""

    def __init__(self, lazy: Any) -> None:
        folder = tempfile.mkdtemp(prefix="gdiv-scenes-")
        weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        self.shape, self.ndim, self.dtype = lazy.shape, lazy.ndim, lazy.dtype
        # Blocks share the files at their edges, so they write in turn.
        chunks = len(lazy), SCENE_CHUNK, SCENE_CHUNK
        array: Any = zarr.create_array(folder, shape=self.shape, dtype=self.dtype, chunks=chunks)
        da.store(lazy, array, lock=True)
        self._array = array

    def __getitem__(self, window: Any) -> Any:
        return self._array[window]
