"""Register the scenes of a cube block by block, once, and keep them where they fit."""

import math
import shutil
import tempfile
import weakref
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

import dask.array as da
import numpy as np
import xarray as xr
import zarr

from gdiv.base.parallel import has_cluster, load_in_task, showing_progress
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import distance_from
from gdiv.pixels.windows import Window, shape_of
from gdiv.stack.drift import visible_ground
from gdiv.stack.layout import BUDGET, COPIES, FLOAT_BYTES
from gdiv.stack.pairing import choose_pairs
from gdiv.stack.preparation import Problem, prepare_block, to_contrast
from gdiv.stack.registration import find_registration
from gdiv.stack.scenes import SURROUNDINGS, Scenes
from gdiv.velocity.joint.windows import map_windows

#: Registered scenes up to this size stay in memory, bytes.
KEPT = 5e8
#: Side of a chunk of the result, pixels. A window reads whole chunks, so they are small.
SCENE_CHUNK = 512
#: Range of the side of a block, pixels. Each is registered alone, which needs some kilometres.
SIDES = (384, 1024)
#: Pixels around a block on which its scenes are registered too.
HALO = 96
#: Contrast of a masked edge. Zero would be no data, and leave a hole in a summer of few scenes.
BLANK = 1e-6


class Registered(NamedTuple):
    """The registered contrast of all scenes of a block, and what its preparation has found."""

    scenes: Scenes
    true_pixel: int  # side of the scenes' own pixels, in the given ones
    moving_ground: Mask  # it was given as stable, but is ice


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


def choose_blocks(cube: xr.Dataset) -> list[int]:
    """Choose the height and the width of the blocks in which scenes are registered."""
    scenes, bands, *shape = cube.reflectance.shape
    pixels = BUDGET / (FLOAT_BYTES * scenes * (bands + COPIES))
    side = np.clip(math.sqrt(pixels) - 2 * HALO, *SIDES)
    return [math.ceil(length / math.ceil(length / side)) for length in shape]


def register_scenes(problem: Problem, bands: Image, ice: Mask, stable: Mask) -> Registered | None:
    """Prepare and register images (scenes, bands, H, W) in their pixels; None without a pair."""
    if not (prepared := prepare_block(problem, bands, ice, stable)):
        return None
    finest = prepared.plans[-1]._replace(factor=1)
    scenes = to_contrast(prepared.given, prepared.pairs, finest, problem.settings)
    near = distance_from(ice) <= SURROUNDINGS
    shown = np.flatnonzero(prepared.shown)
    for number, contrast, image in zip(shown, scenes.images, prepared.given.images, strict=True):
        contrast[near & np.isnan(image) & np.isfinite(bands[number]).all(0)] = BLANK
    registration = find_registration(scenes, choose_pairs(scenes.years), visible_ground(scenes))
    scenes = registration.apply(scenes)

    images = np.zeros((len(bands), *ice.shape), np.float32)
    images[shown] = scenes.images
    every = replace(
        scenes, images=images, years=problem.years, seasons=problem.seasons, orbits=problem.views
    )
    return Registered(every, prepared.true_pixel, stable & scenes.ice & ~ice)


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
