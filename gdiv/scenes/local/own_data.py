"""Bring a user's own xarray into the one form that pairs and stacks are solved from.

The result is north up, and its coordinates are the centres of square pixels in metres. Images have
NaN for no data. ``glacier`` and ``stable`` are boolean, and ``map_scale`` exists where the CRS is
known. The attributes are ``crs`` (WKT, if known) and ``spacing``, metres of the map per pixel.
Pixels are resampled only where those of a file would be.
"""

import warnings
from datetime import datetime
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling

from gdiv.base.errors import FixableError, check_limit
from gdiv.scenes.acquisitions import (
    are_newest,
    complete_orbits,
    find_acquisitions,
    join_duplicates,
)
from gdiv.scenes.clouds import with_masks
from gdiv.scenes.elevation import ElevationError
from gdiv.scenes.files.rasters import PairError, crs_name
from gdiv.scenes.files.reprojection import describe_difference
from gdiv.scenes.grid import lazy_if_large, map_scale, pixel_centres
from gdiv.scenes.local.image import SYNTHETIC_MARK
from gdiv.scenes.local.own_grid import (
    CRS_KEYS,
    Placed,
    choose_grid,
    is_on_earth,
    place,
    regrid,
    upright,
    with_yx,
)
from gdiv.scenes.local.own_scenes import (
    HOW_TO_MAKE,
    find_baselines,
    find_orbits,
    find_reflectance,
    name_terrains,
    to_brightness,
    with_scenes,
)
from gdiv.scenes.local.pair import find_dates
from gdiv.scenes.local.visibility import NODATA_KEYS
from gdiv.scenes.masks import MaskError
from gdiv.scenes.outlines import VectorError
from gdiv.scenes.own_masks import Masks, align_masks
from gdiv.scenes.regridding import MapError
from gdiv.scenes.terrain import number_terrains

#: The two images of a pair.
ROLES = ("reference", "secondary")
#: Attribute with the axes that were reversed to make a dataset north up, such as "y".
REVERSED = "reversed_axes"
#: Attributes that describe pixels as they were given.
OUTDATED = {*CRS_KEYS, *NODATA_KEYS, "spec", "transform", "resolution", "grid_mapping"}
OUTDATED |= {"scale_factor", "add_offset"}


class StackError(FixableError, ValueError):
    """A stack cannot be solved; the message states the problem and the fix."""


def standardise_cube(cube: Any, masks: Masks | None = None, min_side: int = 2) -> xr.Dataset:
    """Standardise a cube, in order of time and lazy if it was, or raise a StackError.

    The result has ``reflectance`` (scene, band, y, x) with ``time``, ``orbit`` (0 where unknown),
    ``terrain`` (a number for its elevation model) and ``resolution`` (m) of each scene,
    ``glacier``, and perhaps ``stable`` and ``elevation``.
    """
    try:
        standard = _read_cube(cube, masks)
    except (PairError, ElevationError, MapError, MaskError, VectorError) as error:
        raise StackError(str(error)) from None
    if min(standard.sizes["y"], standard.sizes["x"]) < min_side:
        raise StackError(f"each side of the scenes needs at least {min_side} pixels")
    if "glacier" not in standard:
        seen = standard.reflectance.notnull().any(("scene", "band")).compute()
        standard["glacier"] = seen & ~standard.stable if "stable" in standard else seen
        if seen.any() and not standard.glacier.any():
            raise StackError("the stable ground covers all pixels; leave the moving area out of it")
    if not standard.glacier.any():
        raise StackError("the outline contains no pixel with data; check its size and CRS")
    standard = _without_water(standard)
    return standard.assign_coords(terrain=("scene", number_terrains(standard)))


def _without_water(cube: xr.Dataset) -> xr.Dataset:
    return with_masks(cube, cube[["stable"] if "stable" in cube else []])


def standardise_pair(pair: Any, masks: Masks | None, min_side: int) -> xr.Dataset:
    """Standardise a pair from `gdiv.open_pair`, or a cube of two scenes, as a cube."""
    if isinstance(pair, xr.Dataset) and all(role in pair for role in ROLES):
        pair = _as_cube(pair)
    cube = standardise_cube(pair, masks, min_side)
    if cube.sizes["scene"] != 2:
        raise PairError(
            f"a pair has two scenes, but the cube has {cube.sizes['scene']}; select two, as in "
            f"cube.isel(time=[0, -1]), or use gdiv.velocity_from_stack"
        )
    return cube


def restore_order(velocity: xr.Dataset, standard: xr.Dataset) -> xr.Dataset:
    """Reverse the axes of a result that were reversed when its images were standardised."""
    axes = standard.attrs[REVERSED].split()
    return velocity.isel({axis: slice(None, None, -1) for axis in axes})


def _read_cube(cube: Any, masks: Masks | None) -> xr.Dataset:
    if isinstance(cube, xr.DataArray):
        cube = cube.drop_vars("reflectance", errors="ignore")
        cube = cube.to_dataset(name="reflectance").assign_attrs(cube.attrs)
    if not isinstance(cube, xr.Dataset) or not cube.data_vars:
        raise PairError(f"a cube is a Dataset or DataArray of images with a time; {HOW_TO_MAKE}")
    placed = _place(with_scenes(cube), "the cube")
    cube = placed.data
    check_limit("pixels times scenes", cube.y.size * cube.x.size * cube.scene.size, "the cube")
    cube = _without_old_versions(cube)
    layers = find_reflectance(cube, _is_prepared(cube))
    if "overcast" in layers.coords:
        is_shown = ~layers.overcast.values
        cube, layers = cube.isel(scene=is_shown), layers.isel(scene=is_shown)
    reflectance = layers.reflectance
    times = pd.DatetimeIndex(cube.time.values)
    standard = _assemble(dict(layers.data_vars), placed, masks, times.mean(), "the cube")
    resolution = cube.coords.get("resolution")
    if resolution is None or resolution.dims != ("scene",):
        resolution = xr.DataArray(np.full(len(times), standard.attrs["spacing"]))
    facts = {"orbit": find_orbits(cube), "terrain": name_terrains(cube)}
    scenes = complete_orbits(
        pd.DataFrame({"time": times, **facts, "resolution": resolution.values})
    )
    columns: dict[str, Any] = {name: ("scene", column.values) for name, column in scenes.items()}
    standard = standard.assign_coords(
        scene=cube.scene.values, band=reflectance.band.values, **columns
    )
    return join_duplicates(standard, scenes)


def _without_old_versions(cube: xr.Dataset) -> xr.Dataset:
    baselines = pd.to_numeric(pd.Series(find_baselines(cube)), errors="coerce")
    scenes = pd.DataFrame({"time": cube.time.values, "orbit": find_orbits(cube)})
    is_newest = baselines.groupby(find_acquisitions(scenes)).transform(are_newest)
    return cube if is_newest.all() else cube.isel(scene=is_newest.to_numpy(bool))


def _as_cube(pair: xr.Dataset) -> xr.Dataset:
    """Join the two images of a pair as scenes with their dates and orbits."""
    keys = [f"{role}_date" for role in ROLES]
    if not all(key in pair.attrs for key in keys):
        raise PairError(f"the pair needs the attributes {' and '.join(keys)}; see gdiv.open_pair")
    dates = find_dates((pair.reference, pair.secondary), (pair.attrs[keys[0]], pair.attrs[keys[1]]))
    pair = with_yx(pair, "the pair")
    images = []
    for role in ROLES:
        image = pair[role].reset_coords(drop=True).squeeze(drop=True)
        if set(image.dims) != {"y", "x"}:
            raise PairError(f"the {role} has the dimensions {image.dims}; select one band, (y, x)")
        images.append(to_brightness(image, _is_prepared(pair)).drop_attrs(deep=False))
    orbits = pair.attrs.get("relative_orbits", "unknown unknown").split()
    cube = pair.drop_vars([*ROLES, "time", "band"], errors="ignore")
    cube = cube.assign(reflectance=xr.concat(images, "scene"))
    return cube.assign_coords(time=("scene", list(dates)), orbit=("scene", orbits))


def _is_prepared(data: xr.Dataset) -> bool:
    """Check whether gdiv has read the images, and thus set all pixels without data to NaN."""
    return "spacing" in data.attrs


def _place(data: xr.Dataset, name: str) -> Placed:
    """Locate images by their coordinates; a transform alone may be that of uncropped ones."""
    data = with_yx(data, name)
    if not ({"y", "x"} <= set(data.coords) or {"yc", "xc"} <= set(data.coords)):
        raise PairError(f"{name} needs y and x with coordinates in metres, or in those of its CRS")
    return place(data, name)


def _assemble(
    images: dict[Any, xr.DataArray], placed: Placed, masks: Masks | None, when: datetime, name: str
) -> xr.Dataset:
    """Images ``(..., y, x)`` and masks on the standard grid."""
    data, stored, _ = placed
    attributes = {key: value for key, value in data.attrs.items() if key not in OUTDATED}
    new_grid = choose_grid(stored, "map_scale" in data.variables, name)
    if new_grid is None:
        grid = upright(stored)
        axes = {"y": np.sort(data.y.values)[::-1], "x": np.sort(data.x.values)}
        flipped = [axis for axis, values in axes.items() if values[0] != data[axis].values[0]]
    else:
        grid, axes, flipped = new_grid, pixel_centres(new_grid), []
        attributes["resampled"] = _note_resampling(placed, grid, name)
    spacing = float(grid.affine.a)
    standard = xr.Dataset(coords=axes, attrs=attributes)
    for key, image in images.items():
        is_mask = image.dtype == bool
        values = regrid(
            image.data, stored, grid, Resampling.nearest if is_mask else Resampling.cubic
        )
        standard[key] = (image.dims, values == 1 if is_mask else values)
    for key, layer in align_masks(masks, grid, when, data, stored, placed.shift).items():
        standard[key] = (("y", "x"), layer)
    if new_grid is None and "map_scale" in data.variables:
        given = data.map_scale.variable.set_dims({axis: data.sizes[axis] for axis in ("y", "x")})
        scale = regrid(given.data, stored, grid, Resampling.nearest)
        standard.coords["map_scale"] = (("y", "x"), scale)
    elif grid.crs is not None:
        standard.coords["map_scale"] = (("y", "x"), _scale_of(grid, attributes))
    if grid.crs is not None:
        standard.attrs["crs"] = grid.crs.to_wkt()
    elif not _is_prepared(data):
        warnings.warn(
            f"{name} has no CRS, so its pixels are taken to be {spacing:g} m wide on the ground; "
            f"assign it with rio.write_crs",
            stacklevel=5,
        )
    return standard.assign_attrs({"spacing": spacing, REVERSED: " ".join(flipped)})


def _scale_of(grid: GeoBox, attributes: dict[Any, Any]) -> Any:
    """Map distance per ground distance; the map plane of a rendered glacier is its ground."""
    is_rendered = SYNTHETIC_MARK in attributes and "resampled" not in attributes
    if is_rendered or not is_on_earth(grid):
        return lazy_if_large(lambda part: np.ones(part.shape.yx, np.float32), grid)
    return lazy_if_large(map_scale, grid)


def _note_resampling(placed: Placed, grid: GeoBox, name: str) -> str:
    """Warn that images are resampled, and return the text for the attribute ``resampled``."""
    reason = describe_difference(placed.grid.crs, placed.grid.affine, grid, any_size=True)
    target = f"pixels of {grid.affine.a:g} m in {crs_name(grid)}"
    note = f"{name} ({reason}) once to {target}, by cubic convolution"
    warnings.warn(f"resampled {note}", stacklevel=6)
    return "; ".join(filter(None, [placed.data.attrs.get("resampled"), note]))
