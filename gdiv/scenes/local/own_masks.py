"""Bring a user's masks, outlines and elevation onto the grid of the images, by coordinates."""

import warnings
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import shapely
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling

from gdiv.base.errors import listed
from gdiv.base.home import expand_home
from gdiv.pixels.arrays import Mask
from gdiv.scenes.elevation import read_elevation
from gdiv.scenes.files.bands import open_band
from gdiv.scenes.files.rasters import FILL_VALUES, OTHER_DRIVERS, PairError
from gdiv.scenes.files.reprojection import file_layer
from gdiv.scenes.grid import EAGER_PIXELS, GRID_TOLERANCE
from gdiv.scenes.local.names import SUFFIXES
from gdiv.scenes.local.own_grid import (
    Placed,
    has_axes,
    is_on_earth,
    length_in_metres,
    place,
    regrid,
    with_yx,
)
from gdiv.scenes.local.polygons import read_unstable, read_within
from gdiv.scenes.local.visibility import declared_voids, unpack
from gdiv.scenes.masks import ground_beyond, make_masks

#: A dataset or a dictionary of layers by their names in `ROLES`, or the ice alone.
Masks: TypeAlias = Mapping[Any, Any] | xr.DataArray | gpd.GeoDataFrame | str | Path
#: Layers beside the images, and their names in lower case, the preferred one first.
ROLES = {
    "glacier": ("glacier", "glacier_mask", "ice", "ice_mask", "outline"),
    "stable": ("stable", "stable_mask", "stable_ground", "rock"),
    "unstable": ("unstable",),
    "elevation": ("elevation", "dem"),
}
#: Fraction of a pixel that a mask must cover, as in a coarsened cube. Stable ground must be pure.
MIN_COVER = {"glacier": 0.5, "stable": 1 - 1e-6, "unstable": 1e-6}
#: Polygons of each role, as messages and `gdiv.scenes.outlines.read_polygons` call them.
KINDS = {"glacier": "outline", "stable": "stable ground"}
UNUSED = "the masks {} are not used; rename the mask of the ice to glacier"


class Target(NamedTuple):
    """The images to which masks belong."""

    #: The images as they were given.
    given: Placed
    #: Grid on which they are matched.
    grid: GeoBox
    #: Time for which a survey of an outline is chosen.
    when: datetime


def layer_role(name: object) -> str:
    """Find the role in `ROLES` of a layer by its name; empty if it has none."""
    return next((role for role, names in ROLES.items() if str(name).lower() in names), "")


def align_masks(masks: Masks | None, target: Target) -> dict[str, npt.NDArray[Any]]:
    """Make ``glacier``, ``stable`` and ``elevation``, as far as the images or `masks` have them.

    If `masks` has the ice, all distant ground is stable by default, as in `gdiv.open_stack`.
    """
    sources = _name_sources(masks)
    layers = {
        role: _on_grid(layer, role, target.given.grid, target)
        for role, layer in _by_role(target.given.data).items()
        if role not in sources and {"y", "x"} <= set(layer.dims)
    }
    context = masks if isinstance(masks, xr.Dataset) else None
    beyond_ice = None
    for role, source in sources.items():
        if isinstance(source, xr.DataArray | np.ndarray):
            layers[role] = _read_array(source, context, role, target)
        elif not is_on_earth(target.grid):
            raise PairError(
                "masks from polygons or files need images with a CRS; assign it, here UTM zone 32 "
                "north: rio.write_crs(32632)"
            )
        elif role == "elevation" or _is_raster(source):
            layers[role] = _read_raster(source, role, target.grid)
        elif role == "unstable":
            moving = read_unstable(source, target.grid)
            layers[role] = ~make_masks(moving, target.grid).stable.values
        else:
            polygons = read_within(source, target.grid, KINDS[role], target.when)
            drawn = make_masks(polygons, target.grid)
            layers[role] = drawn.glacier.values
            beyond_ice = drawn.stable.values if role == "glacier" else beyond_ice
    if "glacier" not in layers:
        _warn_of_unused(target.given.data)
    if beyond_ice is not None:
        layers["stable"] = layers.get("stable", True) & beyond_ice
    elif "glacier" in sources and "stable" not in layers:
        layers["stable"] = ground_beyond(layers["glacier"], target.grid.affine.a)
    if "unstable" in layers and "stable" not in layers:
        warnings.warn("unstable has no effect without a mask of stable ground", stacklevel=2)
    for role in ("glacier", "unstable"):
        if role in layers and "stable" in layers and layers["stable"].any(where=layers[role]):
            layers["stable"] = layers["stable"] & ~layers[role]
    layers.pop("unstable", None)
    return layers


def _by_role(layers: Mapping[Any, Any]) -> dict[str, Any]:
    keys = {str(key).lower(): key for key in _layer_names(layers)}
    found = {role: [name for name in names if name in keys] for role, names in ROLES.items()}
    return {role: layers[keys[names[0]]] for role, names in found.items() if names}


def _layer_names(layers: Mapping[Any, Any]) -> list[Any]:
    if isinstance(layers, xr.Dataset):  # a mask may be a coordinate
        return [key for key, each in layers.variables.items() if each.ndim >= 2]
    return [key for key, each in layers.items() if each is not None]


def _name_sources(masks: Any) -> dict[str, Any]:
    """Layers of any form by their role; a single one is the ice, unless its name differs."""
    if masks is None:
        return {}
    masks = expand_home(masks)
    if isinstance(masks, xr.DataArray):
        return {_role_of_array(masks): masks}
    if isinstance(masks, str | Path):
        return {layer_role(Path(masks).stem) or "glacier": masks}
    if isinstance(masks, np.ndarray | gpd.GeoDataFrame | gpd.GeoSeries | shapely.Geometry):
        return {"glacier": masks}
    if not isinstance(masks, Mapping):
        raise PairError(
            f"masks must be a Dataset, a DataArray, a GeoDataFrame, a path or a dictionary of "
            f"them, not {type(masks).__name__}"
        )
    sources = _by_role(masks)
    others = [key for key in _layer_names(masks) if not layer_role(key)]
    if isinstance(masks, xr.Dataset):
        others = [key for key in others if key in masks.data_vars]
        if len(others) == 1 and not sources:
            return {"glacier": masks[others[0]]}
    if others and (not sources or not isinstance(masks, xr.Dataset)):
        raise PairError(f"the masks have {listed(others)}; name them {listed(ROLES)}")
    if others and "glacier" not in sources:
        warnings.warn(UNUSED.format(listed(others)), stacklevel=2)
    return sources


def _role_of_array(mask: xr.DataArray) -> str:
    """Role of a single array, whose name may be left over, as in ``elevation > 2500``."""
    role = layer_role(mask.name) or "glacier"
    if role == "elevation" and mask.dtype.kind == "b":
        return "glacier"
    if role in ("stable", "unstable"):
        warnings.warn(
            f"the mask is named {mask.name}, so it is read as {role} ground; if it is the ice, "
            f"rename it to glacier",
            stacklevel=2,
        )
    return role


def _warn_of_unused(data: xr.Dataset) -> None:
    """Name the variables beside the images that may be meant as the ice."""
    maps = {key: each for key, each in data.data_vars.items() if set(each.dims) == {"y", "x"}}
    masks = [key for key, each in maps.items() if each.dtype.kind == "b" or "mask" in str(key)]
    if unused := [key for key in masks if not layer_role(key)]:
        warnings.warn(UNUSED.format(listed(unused)), stacklevel=2)


def _is_raster(source: object) -> bool:
    endings = (*SUFFIXES, *OTHER_DRIVERS)
    return isinstance(source, str | Path) and Path(source).suffix.lower() in endings


def _read_raster(path: Any, role: str, grid: GeoBox) -> npt.NDArray[Any]:
    if not isinstance(path, str | Path):
        raise PairError("the elevation among the masks must be a DataArray or the path of a raster")
    if role == "elevation":
        return read_elevation(path, None, grid)
    name = f"the mask {Path(path).name}"
    with open_band(str(path), name, "1", any_format=True) as chosen:
        layer = file_layer(chosen.file, 1, name, FILL_VALUES)
        values = layer.on_grid(grid, Resampling.nearest)
    if np.isnan(values).all():
        raise PairError(f"{name} has no data within the images; check its CRS and position")
    return _to_mask(values, role)


def _read_array(
    source: Any, context: xr.Dataset | None, role: str, target: Target
) -> npt.NDArray[Any]:
    """Layer of an array; `context` is its dataset, which may hold its CRS."""
    name = f"the layer {role} of the masks"
    if isinstance(source, np.ndarray) and source.ndim == 2:
        source = xr.DataArray(source, dims=("y", "x"))
    data = xr.DataArray(source).to_dataset(name="layer")
    if context is not None:
        mappings = {key: each for key, each in context.data_vars.items() if not each.ndim}
        data = data.assign(mappings).assign_attrs(context.attrs)
    data = with_yx(data, name)
    given = target.given
    if {"y", "x", "xc"}.isdisjoint(data.coords):
        _check_position(data, given.grid, name)
        return _on_grid(data.layer, role, given.grid, target)
    placed = place(data, name, given.grid.crs)
    stored = placed.grid
    if given.grid.crs is None and stored.crs is not None:
        stored = GeoBox(stored.shape, stored.affine, None)
    if has_axes(data) and _has_corners(stored, given):
        stored = GeoBox(stored.shape, Affine.translation(*given.shift) @ stored.affine, stored.crs)
    footprint = np.broadcast_to(np.float32(1), stored.shape.yx)
    if not (regrid(footprint, stored, target.grid, Resampling.nearest) == 1).any():
        raise PairError(
            f"{name} is on another grid, whose coordinates lie outside the images; check them, and "
            f"assign its CRS with rio.write_crs"
        )
    return _on_grid(placed.data.layer, role, stored, target)


def _check_position(data: xr.Dataset, grid: GeoBox, name: str) -> None:
    """Check that a layer without coordinates can have the pixels of the images."""
    if (data.sizes["y"], data.sizes["x"]) != grid.shape.yx:
        raise PairError(f"{name} is on another grid than the images; give it coordinates y and x")
    if grid.affine.a < 0 or grid.affine.e > 0:
        warnings.warn(
            f"{name} has no coordinates, and the images are not north up; it is taken to have "
            f"their order of rows and columns",
            stacklevel=2,
        )


def _has_corners(stored: GeoBox, given: Placed) -> bool:
    """Check whether a mask was made from the coordinates of images that state corners."""
    if not any(given.shift) or stored.crs != given.grid.crs:
        return False
    steps = np.array((~given.grid.affine @ Affine.translation(*given.shift) @ stored.affine)[:6])
    is_whole = np.abs(steps - steps.round()).max() <= GRID_TOLERANCE
    return bool(is_whole and Affine(*steps.round()).is_orthonormal)


def _on_grid(layer: xr.DataArray, role: str, stored: GeoBox, target: Target) -> npt.NDArray[Any]:
    """Values of a layer on the grid; joining datasets may have repeated it for each scene."""
    if layer.dtype.kind not in "biuf":
        raise PairError(f"the layer {role} of the masks has the type {layer.dtype}; use numbers")
    layer = layer.transpose(..., "y", "x")
    others = layer.dims[:-2]
    if role == "elevation":
        metres = length_in_metres(str(layer.attrs.get("units", ""))) or 1
        heights = unpack(layer, FILL_VALUES) * np.float32(metres)
        heights = heights.mean(others) if others else heights
        values = heights.data if heights.size > EAGER_PIXELS else heights.values
        return regrid(values, stored, target.grid, Resampling.bilinear)
    values = layer.values
    if values.dtype.kind != "b":
        values = _to_mask(np.where(np.isin(values, declared_voids(layer.attrs)), 0, values), role)
    if others:
        share = values.reshape(-1, *values.shape[-2:]).mean(0)
        values = share == 1 if role == "stable" else share > 0
    values = np.asarray(regrid(values, stored, target.grid, Resampling.nearest))
    return values if values.dtype.kind == "b" else values == 1


def _to_mask(values: npt.NDArray[Any], role: str) -> Mask:
    """Pixels that a mask of numbers selects; NaN is outside."""
    classes = values[values >= 1]
    if classes.size and classes.min() != classes.max():
        warnings.warn(
            f"the layer {role} of the masks has values from {classes.min():g} to "
            f"{classes.max():g}, which all count as {role}; to choose among them, pass a "
            f"comparison such as mask == 1",
            stacklevel=2,
        )
    return values >= MIN_COVER[role]
