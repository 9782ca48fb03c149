"""The composites of a cube as a lazy dataset, with one task for each block of pixels."""

import math
from collections.abc import Callable
from functools import partial
from typing import Any

import dask.array as da
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.imagery.local.own_data import restore_order, standardise_cube
from gdiv.imagery.local.own_masks import Masks
from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.composites.averaging import Composite, average_summer, register_scenes
from gdiv.velocity.stack.large.layout import BUDGET, COPIES, FLOAT_BYTES
from gdiv.velocity.stack.preparation import MIN_SIDE, Problem
from gdiv.velocity.stack.product import describe_problem, with_crs_of

#: Range of the side of a block, pixels. Each is registered alone, which needs some kilometres.
SIDES = (384, 1024)
#: Pixels around a block on which its scenes are registered too.
HALO = 96
#: Units and meaning of each layer.
LAYERS = {
    "contrast": ("1", "weighted mean of the registered local contrast"),
    "stationary": ("1", "part of the contrast that stays in place"),
    "date": ("year", "weighted mean time after the first scene"),
    "duration": ("year", "weighted standard deviation of the dates"),
    "scenes": ("1", "number of scenes with data"),
}


def seasonal_composites(cube: xr.Dataset | xr.DataArray, masks: Masks | None = None) -> xr.Dataset:
    """Average the scenes of each summer into one image of its texture, lazily.

    The scenes are registered first. In each place, a scene counts by how well it agrees with the
    others of its summer, so cloud and fresh snow need no mask.

    Parameters
    ----------
    cube, masks : xarray.Dataset
        As in `gdiv.velocity_from_stack`. The result does not depend on the chunks of the cube.

    Returns
    -------
    xarray.Dataset
        Dask arrays ``(season, y, x)`` of the ice and 40 pixels around it. ``contrast`` is the
        composite, and ``stationary`` the part of it that the other summers show in the same place.
        Their difference is the texture that moves. ``date`` and ``duration`` are the mean and the
        spread of the ``scenes`` in years. The masks of the cube are included.

    Examples
    --------
    >>> summers = gdiv.seasonal_composites(gdiv.open_stack("scenes"))  # doctest: +SKIP
    >>> (summers.contrast - summers.stationary).plot(col="season")  # doctest: +SKIP
    """
    cube = standardise_cube(cube, masks, MIN_SIDE)
    return with_crs_of(restore_order(compose(cube, describe_problem(cube)), cube), cube)


def choose_blocks(cube: xr.Dataset) -> list[int]:
    """Choose the height and the width of the blocks in which scenes are registered."""
    scenes, bands, *shape = cube.reflectance.shape
    pixels = BUDGET / (FLOAT_BYTES * scenes * (bands + COPIES))
    side = np.clip(math.sqrt(pixels) - 2 * HALO, *SIDES)
    return [math.ceil(length / math.ceil(length / side)) for length in shape]


def _map_scene_blocks(
    work: Callable[[Image, Mask, Mask], Image], cube: xr.Dataset, sizes: tuple[int, int]
) -> Any:
    """Turn the bands, ice and stable ground of each block into layers (*sizes, H, W), lazily."""
    blocks, shape = choose_blocks(cube), cube.glacier.shape
    halos = [HALO * (block < length) for block, length in zip(blocks, shape, strict=True)]

    ice = cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    inputs = cube.reflectance.data, ice[None, None], stable[None, None]
    depth = dict(enumerate([0, 0, *halos]))
    chunked = [da.asarray(each).rechunk((-1, -1, *blocks)) for each in inputs]
    wide = [da.overlap.overlap(each, depth, "none") for each in chunked]
    chunks = (*sizes, *wide[0].chunks[2:])
    layers = da.map_blocks(work, *wide, chunks=chunks, meta=np.empty((0,) * 4, np.float32))
    return da.overlap.trim_internal(layers, depth, "none")


def compose(cube: xr.Dataset, problem: Problem) -> xr.Dataset:
    """Make the composites of a cube from `standardise_cube`."""
    dates = pd.Series(cube.time.values).groupby(problem.seasons).mean()
    layers = _map_scene_blocks(partial(_compose_block, problem), cube, (len(LAYERS), len(dates)))
    summers = cube.drop_dims(["scene", "band"])
    for name, layer in zip(Composite._fields, layers, strict=True):
        units, meaning = LAYERS[name]
        summers[name] = (("season", "y", "x"), layer, {"units": units, "long_name": meaning})
    return summers.assign_coords(season=dates.index.values, time=("season", dates.dt.round("min")))


def _compose_block(problem: Problem, bands: Image, ice: Mask, stable: Mask) -> Image:
    """Compute all layers of all seasons in a block, (layers, seasons, H, W)."""
    seasons = np.unique(problem.seasons).tolist()
    if not (ice.any() and (found := register_scenes(problem, bands, ice[0, 0], stable[0, 0]))):
        return np.full((len(LAYERS), len(seasons), *ice.shape[2:]), np.nan, np.float32)
    return np.stack([average_summer(found.scenes, season) for season in seasons], 1)
