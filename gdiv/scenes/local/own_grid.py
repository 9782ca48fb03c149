"""Find where the pixels of a user's xarray lie, and bring them onto a north-up grid in metres.

Axes are found by name, the CRS in the grid mapping or where stackstac, odc-stac and Xee state it,
and positions in the coordinates. A stored transform only shows whether these are corners, because
it outlives cropping.
"""

import math
import re
import warnings
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

import dask.array as da
import numpy as np
import numpy.typing as npt
import odc.geo.xr  # noqa: F401  (registers .odc)
import pyproj
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox, GeoboxTiles
from rasterio.enums import Resampling

from gdiv.base.errors import check_limit
from gdiv.scenes.files.bands import MAX_UNEVENNESS, axis_kinds, order_axes
from gdiv.scenes.files.rasters import GridError, crs_name, is_metric, metric_grid
from gdiv.scenes.files.reprojection import (
    KERNEL,
    PIXEL_POSITIONS,
    Layer,
    cover,
    place_image,
    same_projection,
)
from gdiv.scenes.grid import GRID_MAPPING, GRID_TOLERANCE, grid_crs, without_cf_notes

#: Metres in each unit of length, by its spellings in lower case, singular and with underscores.
METRES = {
    **dict.fromkeys(("m", "meter", "metre"), 1.0),
    **dict.fromkeys(("km", "kilometer", "kilometre"), 1000.0),
    **dict.fromkeys(("ft", "foot", "feet", "international_foot", "international_feet"), 0.3048),
    **dict.fromkeys(("us_survey_foot", "us_survey_feet", "us_ft", "ftus"), 1200 / 3937),
}
#: Attributes that make a variable a grid mapping, and attributes that name a CRS.
MAPPING_KEYS = ("crs_wkt", "spatial_ref", "grid_mapping_name")
CRS_KEYS = ("crs", "crs_wkt", "epsg", "proj4", "pyproj_srs")
#: No coordinate in kilometres is larger than the circumference of the Earth.
MAX_KILOMETRES = 40_000
#: Coordinates without a CRS that fit degrees are refused below this step: 550 m, or else 5 mm.
MAX_DEGREE_STEP = 0.005
#: Relative difference between the sides of a pixel that is ignored: 0.1 % of a velocity.
NEARLY_SQUARE = 1e-3
#: Side of the blocks that are resampled at once, pixels.
BLOCK = 1024
#: Projection that stands in for a missing one where two grids share it.
ANY_PLANE = "EPSG:3857"


class Placed(NamedTuple):
    """A dataset with the dimensions ``y`` and ``x``, in their given direction, and its pixels."""

    #: Its coordinates are the centres of the pixels, in the unit of the CRS or else in metres.
    data: xr.Dataset
    #: Its CRS is None if the dataset states none.
    grid: GeoBox
    #: Distance along x and y by which corners were moved to become centres.
    shift: tuple[float, float] = (0.0, 0.0)


@without_cf_notes()
def place(data: xr.Dataset, name: str, default_crs: CRS | None = None) -> Placed:
    """Locate the pixels of a dataset, which is called `name` in a GridError."""
    data = with_yx(data, name)
    crs = find_crs(data, name) or default_crs
    if not has_axes(data):
        return Placed(data, _grid_without_axes(data, crs, name))
    for axis in ("y", "x"):
        index = data.indexes[axis]
        if not (index.is_monotonic_increasing or index.is_monotonic_decreasing):  # joined tiles
            data = data.sortby(axis)
    data = data.assign_coords({axis: _even_axis(data[axis], crs, name) for axis in ("y", "x")})
    shift = _corner_shift(data, name)
    data = data.assign_coords(x=data.x.values + shift[0], y=data.y.values + shift[1])
    width, height = _step(data.x.values), _step(data.y.values)
    left, top = float(data.x[0]) - width / 2, float(data.y[0]) - height / 2
    transform = Affine(width, 0, left, 0, height, top)
    shape = data.sizes["y"], data.sizes["x"]
    grid = place_image(shape, crs, transform, name) if crs else GeoBox(shape, transform, None)
    return Placed(data, grid, shift)


def with_yx(data: xr.Dataset, name: str) -> xr.Dataset:
    """Rename the two dimensions of the map to ``y`` and ``x``."""
    image = max(data.data_vars.values(), key=lambda each: each.size)
    dims = [dim for dim in image.dims if axis_kinds(str(dim), image[dim].attrs)]
    if len(dims) < 2:  # one name is enough to tell both apart
        others = [dim for dim in image.dims if dim not in (*dims, "scene", "band")]
        dims += others[len(dims) - 2 :]
    if len(dims) != 2:
        raise GridError(f"{name} has the dimensions {image.dims}; it needs one y and one x")
    rows, columns = order_axes({str(dim): image[dim].attrs for dim in dims}, name)
    if min(data.sizes[rows], data.sizes[columns]) < 2:
        raise GridError(f"{name} has only one row or column of pixels")
    if columns.lower() in ("lon", "longitude") and columns in data.coords:  # the name is lost
        data = data.assign_coords({columns: data[columns].assign_attrs(given_name="longitude")})
    return data.drop_vars({"y", "x"} - {rows, columns}, errors="ignore").rename(
        {old: new for old, new in ((rows, "y"), (columns, "x")) if old != new}
    )


def has_axes(data: xr.Dataset) -> bool:
    """Check for positions along both axes; those of a rotated grid of odc-geo count pixels."""
    return {"y", "x"} <= set(data.coords) and data.x.attrs.get("units") != "pixel"


def find_crs(data: xr.Dataset, name: str) -> CRS | None:
    """Find the CRS; a grid mapping is preferred, since attributes may outlive a reprojection."""
    crs = next(_stated_systems(data, name), None)
    if crs is None and has_axes(data):
        words = [data.x.attrs.get(key) for key in ("units", "standard_name", "given_name")]
        return CRS(4326) if "degrees_east" in words or "longitude" in words else None
    if crs is not None and data.attrs.get("crs"):
        other = _parse_crs(data.attrs["crs"], name)
        if not other.proj.to_2d().equals(crs.proj.to_2d()) and other.epsg != crs.epsg:
            warnings.warn(
                f"{name} has a grid mapping in {crs.proj.name}, which is used, but its attribute "
                f"crs is {other.proj.name}; if that is right, assign it with rio.write_crs",
                stacklevel=2,
            )
    return crs


def _stated_systems(data: xr.Dataset, name: str) -> Iterator[CRS]:
    """Every CRS that a dataset states, the most reliable one first."""
    variables = data.variables
    notes = [each.encoding | each.attrs for each in variables.values()]
    linked = [str(each["grid_mapping"]) for each in notes if "grid_mapping" in each]
    for key in (*linked, GRID_MAPPING, *map(str, variables)):
        attributes = variables[key].attrs if key in variables else {}
        if any(each in attributes for each in MAPPING_KEYS):
            yield _parse_crs(attributes, name)
    for attributes in (data.attrs, *(each.attrs for each in variables.values())):
        yield from (_parse_crs(attributes[key], name) for key in CRS_KEYS if attributes.get(key))
    if "epsg" in variables and variables["epsg"].size == 1:  # stackstac
        yield _parse_crs(variables["epsg"].values.item(), name)


def _parse_crs(value: Any, name: str) -> CRS:
    with suppress(pyproj.exceptions.CRSError, KeyError):
        if isinstance(value, dict) and any(key in value for key in MAPPING_KEYS):
            return CRS(pyproj.CRS.from_cf(value))
        text = value.to_wkt() if hasattr(value, "to_wkt") else str(value)
        if not re.fullmatch(r"[a-z ]*", text, re.I):  # PROJ would choose any CRS of a similar name
            return CRS(pyproj.CRS.from_user_input(text.removeprefix("+init=")))
    raise GridError(
        f"the CRS of {name} cannot be read; assign one, here UTM zone 32 north: "
        f"rio.write_crs(32632)"
    )


def _step(values: npt.NDArray[np.float64]) -> float:
    return float(values[-1] - values[0]) / (len(values) - 1)


def _even_axis(axis: xr.DataArray, crs: CRS | None, name: str) -> npt.NDArray[np.float64]:
    """Evenly spaced coordinates in the unit of the CRS; exact ones keep their values."""
    if axis.dtype.kind not in "iuf" or not np.isfinite(axis.values).all():
        raise GridError(f"the coordinate {axis.name} of {name} must have a number for each pixel")
    values = axis.values.astype(np.float64)
    numbers = np.arange(len(values))
    step, first = np.polyfit(numbers, values, 1)
    unevenness = np.abs(first + step * numbers - values).max()
    # In float32, a northing is rounded to half a metre.
    rounding = float(np.spacing(np.abs(axis.values).max())) if axis.dtype == np.float32 else 0
    if values[0] == values[-1] or unevenness > max(MAX_UNEVENNESS * abs(step), rounding):
        raise GridError(
            f"the coordinates of {name} are not evenly spaced; fill its gaps, for example with "
            f"reindex"
        )
    if unevenness > NEARLY_SQUARE * abs(step):
        values = first + step * numbers
    return values * _unit_factor(str(axis.attrs.get("units", "")), values, crs, name)


def length_in_metres(unit: str) -> float | None:
    """Convert one unit of length, such as "km", to metres; None for any other text."""
    return METRES.get(unit.strip().lower().replace(" ", "_").replace("-", "_").rstrip("s"))


def _unit_factor(unit: str, values: npt.NDArray[np.float64], crs: CRS | None, name: str) -> float:
    """Factor from the unit of a coordinate to that of its CRS, or to metres without one."""
    metres = length_in_metres(unit)
    largest = np.abs(values).max()
    if crs is not None and crs.geographic:
        if largest > 360:
            raise GridError(
                f"the CRS of {name} is in degrees, but its coordinates are not; assign the right "
                f"one with rio.write_crs"
            )
        return 1.0
    own = 1.0 if crs is None else float(crs.proj.axis_info[0].unit_conversion_factor)
    # rioxarray writes the unit of a CRS in feet as "0.3048 metre".
    if metres is None and unit not in ("", "1", "unknown") and not unit.endswith(" metre"):
        raise GridError(
            f"the coordinates of {name} are in {unit}, which does not fit its CRS; assign the "
            f"right CRS with rio.write_crs, or correct the attribute units of x and y"
        )
    if metres == METRES["km"] and largest > MAX_KILOMETRES:  # converted, with the old attribute
        return 1 / own
    # "ft" is written for both kinds of feet, which differ by two parts in a million.
    return 1.0 if metres is None or math.isclose(metres, own, rel_tol=1e-5) else metres / own


def _corner_shift(data: xr.Dataset, name: str) -> tuple[float, float]:
    """Distance from the coordinates to the centres of the pixels, along x and y."""
    steps = np.abs([_step(data.x.values), _step(data.y.values)])
    transform = _stated_transform(data)
    is_stackstac = "epsg" in data.coords and "id" in data.coords
    advice = 'pass xy_coords="center" to stackstac.stack'
    is_assumed = transform is None and is_stackstac
    if is_assumed:  # by default, the edges of its pixels are multiples of their size
        transform = Affine.scale(steps[0], -steps[1])
    if transform is None:
        return 0.0, 0.0
    if not np.allclose(np.abs([transform.a, transform.e]), steps, rtol=NEARLY_SQUARE, atol=0):
        if "spec" in data.attrs:
            warnings.warn(
                f"{name} was resampled after stackstac made it, so its coordinates are taken as "
                f"centres; if they were corners, the map is displaced by half a pixel: {advice}",
                stacklevel=2,
            )
        return 0.0, 0.0
    position = np.array(~transform @ (float(data.x[0]), float(data.y[0])))
    if np.abs(position - position.round()).max() > GRID_TOLERANCE:
        return 0.0, 0.0
    if is_assumed:
        warnings.warn(
            f"{name} has lost the transform of stackstac, and its coordinates are taken as the "
            f"corners of its pixels; to be sure, {advice}",
            stacklevel=2,
        )
    return transform.a / 2, transform.e / 2


def _stated_transform(data: xr.Dataset) -> Affine | None:
    """Transform of stackstac, or else of an attribute or a grid mapping."""
    notes = [data.attrs, *(each.attrs for each in data.variables.values())]
    for key in ("spec", "transform", "GeoTransform"):
        for value in (each[key] for each in notes if key in each):
            with suppress(TypeError, ValueError):  # the attribute may mean something else
                if key == "GeoTransform":
                    return Affine.from_gdal(*map(float, value.split()))
                return Affine(*map(float, getattr(value, "transform", value)[:6]))
    return None


def _grid_without_axes(data: xr.Dataset, crs: CRS | None, name: str) -> GeoBox:
    """Grid of rotated pixels, or of an array that has only a transform."""
    image = max(data.data_vars.values(), key=lambda each: each.size)
    transform: Affine | None
    if "xc" in image.coords and "yc" in image.coords:  # rioxarray; its transform ignores cropping
        centres = np.stack([image[key].transpose("y", "x")[:2, :2] for key in ("xc", "yc")])
        first = centres[:, 0, 0]
        matrix = np.column_stack([centres[:, 0, 1] - first, centres[:, 1, 0] - first, first])
        transform = Affine(*matrix.ravel()) @ Affine.translation(-0.5, -0.5)
    else:
        geobox = image.transpose(..., "y", "x").odc.geobox
        if geobox is not None and not isinstance(geobox, GeoBox):
            raise GridError(
                f"{name} has only ground control points; warp it: image.rio.reproject(CRS)"
            )
        transform = None if geobox is None else geobox.affine
    return place_image((data.sizes["y"], data.sizes["x"]), crs, transform, name)


def is_on_earth(grid: GeoBox) -> bool:
    """Check whether a grid has a CRS, other than the local one of a survey."""
    return grid.crs is not None and not grid.crs.proj.is_engineering


def check_scale(grid: GeoBox, name: str) -> None:
    """Raise a GridError if coordinates cannot be in the unit of their CRS, or else in metres."""
    left, bottom, right, top = np.abs(grid.extent.boundingbox.bbox)
    step = math.sqrt(abs(grid.affine.determinant))
    is_near_origin = max(left, bottom, right, top) < MAX_KILOMETRES / 2
    if grid.crs is None:
        fits_degrees = max(left, right) <= 360 and max(bottom, top) <= 90
        if fits_degrees and step < MAX_DEGREE_STEP:
            raise GridError(
                f"{name} has no CRS, and its coordinates seem to be degrees; assign it: "
                f"rio.write_crs(4326)"
            )
        if grid.affine.almost_equals(Affine.identity(), PIXEL_POSITIONS):
            raise GridError(f"{name} needs y and x with coordinates in metres, not pixel numbers")
    # No registered projection has ice that was imaged this finely near its origin.
    elif grid.crs.projected and is_near_origin and step < 1 and grid.crs.epsg:
        raise GridError(
            f"the coordinates of {name} seem to be kilometres or degrees, which {crs_name(grid)} "
            f"does not use; state their unit, as in x.attrs['units'] = 'km', or correct the CRS"
        )


def upright(grid: GeoBox) -> GeoBox:
    """Order the pixels of a grid from west to east and from north to south."""
    grid = grid.flipx() if grid.affine.a < 0 else grid
    return grid.flipy() if grid.affine.e > 0 else grid


def choose_grid(grid: GeoBox, has_scale: bool, name: str) -> GeoBox | None:
    """Choose a new grid as for files; None if the pixels are square and in metres of true scale.

    With `has_scale`, the user has given the scale of the map, which may then be far from 1.
    """
    check_scale(grid, name)
    width, skew, left, turn, height, top = grid.affine[:6]
    is_square = not skew and not turn
    is_square = is_square and math.isclose(abs(width), abs(height), rel_tol=NEARLY_SQUARE)
    in_metres = grid.crs is None or (
        not grid.crs.geographic and grid.crs.proj.axis_info[0].unit_conversion_factor == 1
    )
    if is_square and in_metres:
        exact = Affine(width, 0, left, 0, math.copysign(width, height), top)
        if has_scale or not is_on_earth(grid) or is_metric(GeoBox(grid.shape, exact, grid.crs)):
            return None
    if not is_on_earth(grid):
        raise GridError(
            f"the pixels of {name} must be square and in metres; or assign its CRS, so that it can "
            f"be resampled: rio.write_crs"
        )
    chosen = metric_grid(grid, name)
    check_limit("pixels", chosen.width * chosen.height, name)
    return chosen


def has_same_pixels(stored: GeoBox, grid: GeoBox) -> bool:
    """Check whether a north-up grid has the pixels of another, in any direction."""
    if stored.shape != grid.shape or (stored.crs is None) != (grid.crs is None):
        return False
    if stored.crs is not None and not same_projection(stored.crs, grid_crs(grid)):
        return False
    corners = np.array([[0, grid.width, 0], [0, 0, grid.height]])
    moved = ~upright(stored).affine @ grid.affine @ corners
    return bool(np.abs(np.subtract(moved, corners)).max() <= GRID_TOLERANCE)


def regrid(values: Any, stored: GeoBox, grid: GeoBox, resampling: Resampling) -> Any:
    """Bring images ``(..., y, x)`` onto a north-up grid; NaN beyond them, and lazy if they are."""
    if has_same_pixels(stored, grid):
        rows = -1 if stored.affine.e > 0 else 1
        columns = -1 if stored.affine.a < 0 else 1
        return values[..., ::rows, ::columns]
    if not is_on_earth(grid):
        stored, grid = (GeoBox(each.shape, each.affine, ANY_PLANE) for each in (stored, grid))
    is_lazy = isinstance(values, da.Array)
    source = values if is_lazy else da.from_array(values, chunks=-1, name=False)
    tiles: Any = GeoboxTiles(grid, (BLOCK, BLOCK))
    down, across = map(range, tiles.shape.yx)
    blocks = [[_resample(source, stored, tiles[y, x], resampling) for x in across] for y in down]
    joined = da.block(blocks)
    return joined if is_lazy else joined.compute(scheduler="synchronous")


def _resample(source: Any, stored: GeoBox, block: GeoBox, resampling: Resampling) -> Any:
    """One block of all images, from the window that covers it."""
    window = cover(stored, block, KERNEL)
    leading = source.shape[:-2]
    chunks = (*(1 for _ in leading), *block.shape.yx)
    if any(part.stop <= part.start for part in window):
        return da.full((*leading, *block.shape.yx), np.nan, dtype=np.float32, chunks=chunks)
    parts = source[..., *window].rechunk((*chunks[:-2], -1, -1))
    meta = np.empty((0,) * source.ndim, np.float32)
    grids = {"stored": stored[window], "block": block}
    return parts.map_blocks(_warp, chunks=chunks, meta=meta, resampling=resampling, **grids)


def _warp(
    part: npt.NDArray[Any], stored: GeoBox, block: GeoBox, resampling: Resampling
) -> npt.NDArray[np.float32]:
    image = part.reshape(stored.shape.yx).astype(np.float32)
    pixels = Layer(stored, image.__getitem__).on_grid(block, resampling)
    return pixels.reshape(*part.shape[:-2], *block.shape.yx)
