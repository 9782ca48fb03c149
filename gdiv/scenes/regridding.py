"""Bring one map, such as a mask or an elevation model, from a file or from xarray onto a grid."""

import os
import re
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import dask.array as da
import numpy as np
import numpy.typing as npt
import odc.geo.xr  # noqa: F401  (registers .odc)
import pyproj
import rasterio
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox, GeoboxTiles
from rasterio.enums import Resampling
from rasterio.errors import NotGeoreferencedWarning
from rasterio.io import DatasetReader, MemoryFile
from rasterio.vrt import WarpedVRT
from rasterio.windows import Window

from gdiv.base.errors import FixableError, listed
from gdiv.pixels.arrays import Image
from gdiv.scenes.access import bucket_options, find_bucket
from gdiv.scenes.downloads import is_url, refuse_password
from gdiv.scenes.grid import GRID_TOLERANCE, LAYER_CHUNK, crs_name, grid_crs
from gdiv.scenes.placing import cover
from gdiv.scenes.rasters import REMOTE_OPTIONS

#: Supported formats. Others, such as VRT, are text files that make GDAL read any file they name.
DRIVERS = ["GTiff", "JP2OpenJPEG", "netCDF", "PNG", "JPEG", "HFA", "ENVI"]
#: GDAL settings: use the coordinates of netCDF as they are stored.
LOCAL = {"GDAL_NETCDF_IGNORE_XY_AXIS_NAME_CHECKS": "YES", "GDAL_NETCDF_CONVERT_LAT_180": "NO"}
#: Attribute in which OGGM and IGM state their projection.
MODEL_CRS = "pyproj_srs"
#: Projection that stands in for a missing one, where two grids share it.
ANY_PLANE = "EPSG:3857"
#: Numbers that mean no data even if a map does not declare them; ITS_LIVE uses -32767.
VOIDS = (-99999, -32768, -32767, -9999, 32767, 65535, -(2**31))
#: Larger numbers are fill values too, such as that of netCDF.
HUGE = 1e19
#: Attributes in which CF, odc-stac and rioxarray declare values for no data.
NODATA_KEYS = ("_FillValue", "missing_value", "nodata", "nodatavals", "fill_value")
#: Pattern of the words that stand for no unit.
UNSTATED = "unknown|none|unspecified|undefined|"
#: Metres, by the pattern of a unit.
LENGTHS = {
    "m|met(er|re)s?|m?[ah]m?sl|mosl": 1.0,
    "km|kilomet(er|re)s?": 1e3,
    "dm|decimet(er|re)s?": 0.1,
    "cm|centimet(er|re)s?": 0.01,
    "mm|millimet(er|re)s?": 1e-3,
    "ft|foot|feet|international|us": 0.3048,  # the US survey foot is 2 parts in a million longer
    UNSTATED: 1.0,
}
#: Patterns of the names, or standard names, of the two axes of a map.
AXES = {"y": r"y|lat(itude)?|north(ing)?|.*_y_.*", "x": r"x|lon(gitude)?|east(ing)?|.*_x_.*"}
#: Largest deviation of a coordinate from even spacing, pixels; a missing row causes about half.
UNEVEN = 0.1
#: Largest error of a resampled position, pixels. By default, GDAL errs by an eighth of a pixel.
TOLERANCE = 0.001
#: Points along a side of a grid that locate it in a map.
NODES = 21
#: Margin of a window for the kernel of a resampling, pixels.
KERNEL = 4
#: Most pixels along a side that are read from a file, unless the grid has more: 64 MB in all.
MAX_SIDE = 4096


class MapError(FixableError, ValueError):
    """A map cannot be read as the quantity that is asked for."""


class Map(NamedTuple):
    """Numbers ``(y, x)`` with NaN for no data, their grid, and the unit that they state."""

    values: Any
    grid: GeoBox
    unit: str = ""


def read_part(location: str | Path, names: str, grid: GeoBox) -> Map:
    """Read the part of a file or URL around a grid; `names` is the pattern of the wanted variable.

    ``FILE.nc/NAME`` chooses a variable.
    """
    with _open_variable(str(location), names) as file:
        crs = file.crs or file.tags().get(f"NC_GLOBAL#{MODEL_CRS}")
        if not crs:
            raise MapError("it states no CRS; assign one")
        whole = GeoBox(file.shape, file.transform, crs)
        rows, columns = _find_window(whole, grid)
        part = whole[rows, columns]
        if part.is_empty():
            return Map(np.full(grid.shape.yx, np.nan, np.float32), grid)
        shape = tuple(np.minimum(part.shape.yx, max(MAX_SIDE, 2 * max(grid.shape.yx))).tolist())
        band = _choose_band(file, names)
        values = read_numbers(file, band, window=Window.from_slices(rows, columns), out_shape=shape)
        tags = {key.lower(): text for key, text in (file.tags() | file.tags(band)).items()}
        unit = file.units[band - 1] or tags.get("units") or tags.get("unit", "")
    transform = part.affine @ Affine.scale(part.width / shape[1], part.height / shape[0])
    return Map(values, GeoBox(shape, transform, crs), unit)


@contextmanager
def open_map(location: str | Path) -> Iterator[DatasetReader]:
    """Open a file, a URL, or a variable such as ``model.nc/thk``, in one of the `DRIVERS`."""
    name = str(location)
    refuse_password(name)
    if is_url(name) or name.startswith("s3://"):
        options = _remote_options(name)
        name = f"/vsicurl/{name}" if is_url(name) else name
    else:
        path = Path(name).expanduser()
        options = LOCAL | {"GDAL_DISABLE_READDIR_ON_OPEN": "FALSE"}  # a CRS may be beside it
        name = f'NETCDF:"{path.parent}":{path.name}' if path.parent.is_file() else str(path)
    with rasterio.Env(**options):
        with warnings.catch_warnings(action="ignore", category=NotGeoreferencedWarning):
            file = DatasetReader(name, DRIVERS)
        with file:
            yield file


def _remote_options(link: str) -> dict[str, str]:
    """GDAL settings for a link; those of the user or the caller have priority."""
    given = {*os.environ, *(rasterio.env.getenv() if rasterio.env.hasenv() else ())}
    options = {key: value for key, value in REMOTE_OPTIONS.items() if key not in given}
    if bundle := os.environ.get("REQUESTS_CA_BUNDLE"):
        options["GDAL_CURL_CA_BUNDLE"] = bundle
    options |= bucket_options(find_bucket(link)) | {"GDAL_DISABLE_READDIR_ON_OPEN": "EMPTY_DIR"}
    return options


@contextmanager
def _open_variable(location: str, names: str) -> Iterator[DatasetReader]:
    with open_map(location) as file:
        if file.count:
            yield file
            return
        variables = [each.rpartition(":")[2] for each in file.subdatasets]
    fitting = [name for name in variables if re.fullmatch(names, name.lower())]
    if len(fitting) != 1:
        raise MapError(
            f"it has the variables {listed(fitting or variables)}; name one: "
            f"{Path(location).name}/NAME"
        )
    with open_map(f"{location}/{fitting[0]}") as file:
        yield file


def _choose_band(file: DatasetReader, names: str) -> int:
    """The band with one of the names, the last time of a model, or else the first."""
    for band, name in enumerate(file.descriptions, 1):
        if file.count == 1 or re.fullmatch(names, (name or "").lower()):
            return band
    band = file.count if file.driver == "netCDF" else 1
    name = Path(file.name.partition("?")[0]).name
    warnings.warn(f"{name} has {file.count} bands or times; number {band} is used", stacklevel=2)
    return int(band)


def read_numbers(file: DatasetReader, band: int, **part: Any) -> Image:
    """Read a band with its scale and offset; NaN is no data."""
    with np.errstate(over="ignore"):  # the fill value of float64
        stored = file.read(band, masked=True, **part).astype(np.float32).filled(np.nan)
    stored[np.isin(stored, VOIDS) | (np.abs(stored) > HUGE)] = np.nan
    return stored * file.scales[band - 1] + file.offsets[band - 1]


def decode(layer: xr.DataArray, usual: Sequence[float] = VOIDS) -> xr.DataArray:
    """Apply the no-data, the scale and the offset of an array, lazily, as for a file."""
    stated = layer.attrs
    declared = [value for key in NODATA_KEYS for value in np.ravel(stated.get(key, []))]
    with np.errstate(over="ignore"):
        numbers = layer.astype(np.float32)
        voids = np.array([*declared, *usual], np.float32)
    is_valid = ~numbers.isin(voids) & (abs(numbers) < HUGE)
    if layer.dtype.kind in "iu":  # once decoded, an array keeps the range of its packed numbers
        ends = stated.get("valid_min", -np.inf), stated.get("valid_max", np.inf)
        low, high = stated.get("valid_range", ends)
        is_valid &= (numbers >= low) & (numbers <= high)
    scale = np.float32(stated.get("scale_factor", 1))
    offset = np.float32(stated.get("add_offset", 0))
    return numbers.where(is_valid) * scale + offset


def metres_per(unit: str) -> float:
    """Convert a unit of length by its first word; a map without a unit is in metres."""
    word = next(iter(re.findall("[a-z]+", unit.lower())), "")
    for pattern, metres in LENGTHS.items():
        if re.fullmatch(pattern, word):
            return metres
    raise MapError(f"the unit {unit!r} is unknown; set it to one such as m")


def with_axes_last(layer: xr.DataArray) -> xr.DataArray:
    """Order the dimensions as ``(..., y, x)``, by their names; the names stay."""

    def find(axis: str) -> Any:
        for dim in layer.dims:
            words = str(dim), layer[dim].attrs.get("axis"), layer[dim].attrs.get("standard_name")
            if any(re.fullmatch(AXES[axis], str(word).lower()) for word in words):
                return dim
        raise MapError(f"it has the dimensions {layer.dims}; name those of the map y and x")

    return layer.transpose(..., find("y"), find("x"))


def find_grid(layer: xr.DataArray, default_crs: CRS | None) -> GeoBox:
    """Find the grid of an array ``(..., y, x)`` from its coordinates, the centres of its pixels.

    A stored transform is not used, since it outlives cropping.
    """
    y, x = (layer[dim] for dim in layer.dims[-2:])
    if x.attrs.get("units") == "pixel":  # a rotated grid of odc-geo
        return layer.odc.geobox
    crs = layer.odc.crs or layer.rio.crs
    if not crs and (str(x.name).lower().startswith("lon") or "degree" in x.attrs.get("units", "")):
        crs = 4326
    if {"xc", "yc"} <= set(layer.coords):  # a rotated grid of rioxarray
        east, north = (layer[name].transpose(y.name, x.name).values for name in ("xc", "yc"))
    else:
        east, north = np.broadcast_arrays(_even_axis(x), _even_axis(y)[:, None])
    first, right, below = (np.array([east[at], north[at]]) for at in ((0, 0), (0, -1), (-1, 0)))
    matrix = np.column_stack(
        [(right - first) / (x.size - 1), (below - first) / (y.size - 1), first]
    )
    transform = Affine(*matrix.ravel()) @ Affine.translation(-0.5, -0.5)
    return GeoBox((y.size, x.size), transform, crs or default_crs)


def _even_axis(axis: xr.DataArray) -> npt.NDArray[np.float64]:
    """Coordinates along an axis, with kilometres converted to metres."""
    values = axis.values.astype(np.float64)
    even = np.linspace(values[0], values[-1], len(values))
    rounding = np.spacing(np.abs(axis.values).max()) if axis.dtype == np.float32 else 0
    if len(values) < 2 or np.abs(values - even).max() > UNEVEN * abs(even[1] - even[0]) + rounding:
        raise MapError(
            f"its coordinate {axis.name} is not evenly spaced; sort it, or fill its gaps"
        )
    is_kilometres = re.fullmatch("km|kilomet(er|re)s?", str(axis.attrs.get("units")).lower())
    return 1000 * values if is_kilometres else values


def is_on_earth(grid: GeoBox) -> bool:
    """Check whether a grid has a CRS, other than the local one of a survey."""
    return grid.crs is not None and not grid.crs.proj.is_engineering


def regrid(values: Any, own: GeoBox, grid: GeoBox, resampling: Resampling) -> Any:
    """Resample numbers ``(y, x)`` from their `own` grid, with NaN beyond it.

    Pixels that differ only in their order keep their type, and stay lazy if they are.
    """
    if not is_on_earth(grid):
        own, grid = (GeoBox(each.shape, each.affine, ANY_PLANE) for each in (own, grid))
    if steps := _find_order(own, grid):
        return values[:: steps[0], :: steps[1]]
    window = _find_window(own, grid)
    if own[window].is_empty():
        return np.full(grid.shape.yx, np.nan, np.float32)
    # Only a virtual file takes a tolerance; `rasterio.warp.reproject` does not.
    with MemoryFile() as memory:
        layout = {"count": 1, "dtype": "float32", "nodata": np.nan} | _position(own[window])
        with memory.open("GTiff", **layout) as file:
            file.write(np.asarray(values[window], np.float32), 1)
        options = {"resampling": resampling, "tolerance": TOLERANCE} | _position(grid)
        with memory.open() as file, WarpedVRT(file, **options) as warped:
            return warped.read(1)


def _position(grid: GeoBox) -> dict[str, Any]:
    size = {"width": grid.width, "height": grid.height}
    return {"crs": grid_crs(grid).to_wkt(), "transform": grid.affine} | size


def describe_resampling(grid: GeoBox) -> str:
    """State the grid to which images are resampled, for the attribute ``resampled``."""
    return f"once to pixels of {grid.affine.a:g} m in {crs_name(grid)}, by cubic convolution"


def resample(images: xr.Variable, stored: GeoBox, grid: GeoBox) -> xr.Variable:
    """Resample images or masks ``(..., y, x)`` block by block; lazily if they are lazy."""
    is_lazy = images.chunks is not None
    source = images.data if is_lazy else da.from_array(images.values, chunks=-1, name=False)
    how = Resampling.nearest if images.dtype == bool else Resampling.cubic
    tiles: Any = GeoboxTiles(grid, (LAYER_CHUNK, LAYER_CHUNK))
    down, across = map(range, tiles.shape.yx)
    blocks = [[_resample_block(source, stored, tiles[y, x], how) for x in across] for y in down]
    joined = da.block(blocks) == 1 if images.dtype == bool else da.block(blocks)
    return xr.Variable(images.dims, joined if is_lazy else joined.compute(scheduler="synchronous"))


def _resample_block(source: Any, stored: GeoBox, block: GeoBox, how: Resampling) -> Any:
    window = cover(stored, block, KERNEL)
    leading = source.shape[:-2]
    chunks = (*(1 for _ in leading), *block.shape.yx)
    if any(part.stop <= part.start for part in window):
        return da.full((*leading, *block.shape.yx), np.nan, dtype=np.float32, chunks=chunks)

    def warp(part: Any) -> Any:
        image = part.reshape(part.shape[-2:]).astype(np.float32)
        return regrid(image, stored[window], block, how).reshape(chunks)

    parts = source[..., *window].rechunk((*chunks[:-2], -1, -1))
    return parts.map_blocks(warp, chunks=chunks, meta=np.empty((0,) * source.ndim, np.float32))


def _find_order(own: GeoBox, grid: GeoBox) -> tuple[int, int] | None:
    """Steps along rows and columns that turn one grid into another; None if their pixels differ."""
    if own.shape != grid.shape or own.crs != grid.crs:
        return None
    rows = 1 if own.affine.e * grid.affine.e > 0 else -1
    columns = 1 if own.affine.a * grid.affine.a > 0 else -1
    own = own.flipy() if rows < 0 else own
    own = own.flipx() if columns < 0 else own
    corners = np.array([[0, grid.width, 0], [0, 0, grid.height]])
    distances = np.subtract(~own.affine @ grid.affine @ corners, corners)
    return (rows, columns) if np.abs(distances).max() <= GRID_TOLERANCE else None


def _find_window(whole: GeoBox, grid: GeoBox) -> tuple[slice, slice]:
    """Rows and columns of a map around a grid, with room for the interpolation."""
    nodes = np.meshgrid(*(np.linspace(-2, side + 2, NODES) for side in grid.shape.xy))
    to_map = pyproj.Transformer.from_crs(grid_crs(grid).proj, grid_crs(whole).proj, always_xy=True)
    x, y = to_map.transform(*grid.pix2wld(*nodes))
    if grid_crs(whole).geographic:  # longitudes may run from 0 to 360
        middle = np.mean(whole.boundingbox.range_x)
        x = (x - middle + 180) % 360 + middle - 180
    pixels = np.nan_to_num(whole.wld2pix(x, y))
    columns, rows = (
        slice(*np.clip([each.min() - 2, each.max() + 3], 0, side).astype(int).tolist())
        for each, side in zip(pixels, whole.shape.xy, strict=True)
    )
    return rows, columns


def interpolate(part: Map, factor: float, limits: tuple[float, float], grid: GeoBox) -> Image:
    """Scale a map and resample it bilinearly, without the values beyond its possible `limits`."""
    values = part.values * np.float32(factor)
    values = np.where((values >= limits[0]) & (values <= limits[1]), values, np.float32(np.nan))
    return regrid(values, part.grid, grid, Resampling.bilinear)
