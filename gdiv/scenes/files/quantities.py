"""Read other people's maps of elevation, thickness or speed, with scale, unit and gaps."""

import re
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pyproj
import rasterio
from affine import Affine
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasterio.io import DatasetReader, MemoryFile
from rasterio.vrt import WarpedVRT
from rasterio.windows import Window

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError, listed
from gdiv.pixels.arrays import Image
from gdiv.scenes.files.locations import bucket_options
from gdiv.scenes.files.rasters import FILL_VALUES, exact_warp, open_raster
from gdiv.scenes.grid import grid_crs

#: Metres, and years, by the pattern of a unit.
LENGTHS = {
    "m|met(er|re)s?|m?[ah]m?sl|mosl": 1.0,
    "km|kilomet(er|re)s?": 1e3,
    "dm|decimet(er|re)s?": 0.1,
    "cm|centimet(er|re)s?": 0.01,
    "mm|millimet(er|re)s?": 1e-3,
    "ft|foot|feet": 0.3048,
}
TIMES = {
    "a|y|yr|years?|annum": 1.0,
    "d|days?": 1 / DAYS_PER_YEAR,
    "s|sec|seconds?": 1 / (86_400 * DAYS_PER_YEAR),
}
#: A rate without a gap, such as ma-1, and words that stand for no unit.
JOINED_RATE = r"^([kcm]?m)(a|yr?|d|s)(?=\^?-1)"
UNSTATED = ("unknown", "none", "unspecified", "undefined")
#: Numbers that mean no data even if a file does not say so; ITS_LIVE uses -32767.
VOIDS = np.array([*FILL_VALUES, -32767, 32767, 65535], np.float32)
#: Larger numbers are fill values too, such as that of netCDF.
HUGE = 1e19
#: Attribute in which OGGM and IGM state their projection, as GDAL names it.
MODEL_CRS = "NC_GLOBAL#pyproj_srs"
#: Points along a side of a grid that locate it in a file.
NODES = 21
#: Most pixels along a side that are read, unless the grid has more: 64 MB in all.
MAX_SIDE = 4096


class MapError(FixableError, ValueError):
    """A map cannot be read as the quantity that is asked for."""


class Quantity(NamedTuple):
    """What a map shows."""

    names: str  # pattern of the variables or bands that hold it
    lowest: float  # possible values on Earth, in metres or m/yr
    highest: float
    is_rate: bool = False


ELEVATION = Quantity("usurf|topo|surface|elevation|dem|z", -500, 9000)
THICKNESS = Quantity("thk|.*thickness", 0, 5000)
THICKNESS_ERROR = Quantity("errbed|(thk|.*thickness)_(err|error|std)", 0, 5000)
SPEED = Quantity("(.*_)?v|speed|velocity|velsurf_mag", 0, 50_000, True)


def unit_factor(unit: str | None, is_rate: bool) -> float:
    """Find the factor to metres, or to m/yr; a map without a unit is taken to have these."""
    text = re.sub(JOINED_RATE, r"\1 \2", str(unit or "").lower())
    words = [word for word in re.findall("[a-z]+", text) if word != "per"]
    if not words or words[0] in UNSTATED:
        return 1.0
    tables = [LENGTHS, TIMES][: 1 + is_rate]
    factors = [
        factor
        for word, table in zip(words, tables, strict=False)
        for pattern, factor in table.items()
        if re.fullmatch(pattern, word)
    ]
    if len(factors) < len(tables):
        usual = "m/yr or m/day" if is_rate else "m"
        raise MapError(f"the unit {unit!r} is unknown; set it to one such as {usual}")
    return factors[0] / factors[1] if is_rate else factors[0]


def read_numbers(file: DatasetReader, band: int, **part: Any) -> Image:
    """Read a band with its scale and offset; NaN is no data."""
    with np.errstate(over="ignore"):  # the fill value of float64
        stored = file.read(band, masked=True, **part).astype(np.float32).filled(np.nan)
    stored[np.isin(stored, VOIDS) | (np.abs(stored) > HUGE)] = np.nan
    return stored * file.scales[band - 1] + file.offsets[band - 1]


def read_map(location: str | Path, quantity: Quantity, grid: GeoBox) -> Image:
    """Read a file on a grid, in metres or m/yr. ``FILE.nc/NAME`` chooses a variable."""
    with _open_variable(str(location), quantity) as file:
        crs = file.crs or file.tags().get(MODEL_CRS)
        if not crs:
            raise MapError("it states no CRS; assign one")
        whole = GeoBox(file.shape, file.transform, crs)
        rows, columns = _locate(grid, whole)
        part = whole[rows, columns]
        if part.is_empty():
            return np.full(grid.shape.yx, np.nan, np.float32)
        shape = tuple(np.minimum(part.shape.yx, max(MAX_SIDE, 2 * max(grid.shape.yx))).tolist())
        band = _choose_band(file, quantity)
        values = read_numbers(file, band, window=Window.from_slices(rows, columns), out_shape=shape)
        tags = {key.lower(): text for key, text in (file.tags() | file.tags(band)).items()}
        unit = file.units[band - 1] or tags.get("units") or tags.get("unit")
    transform = part.affine @ Affine.scale(part.width / shape[1], part.height / shape[0])
    return resample_map(values, unit, GeoBox(shape, transform, crs), quantity, grid)


def resample_map(
    values: Image, unit: str | None, own: GeoBox, quantity: Quantity, grid: GeoBox
) -> Image:
    """Convert a map, and remove its impossible values before they can mix with others."""
    values = values * unit_factor(unit, quantity.is_rate)
    values = np.where((values >= quantity.lowest) & (values <= quantity.highest), values, np.nan)
    with MemoryFile() as memory:
        with memory.open("GTiff", count=1, dtype="float32", nodata=np.nan, **_place(own)) as file:
            file.write(values, 1)
        options = _place(grid) | {"resampling": Resampling.bilinear}
        with memory.open() as file, WarpedVRT(file, **options, **exact_warp(file)) as warped:
            return np.asarray(warped.read(1))


def _place(grid: GeoBox) -> dict[str, Any]:
    size = {"width": grid.width, "height": grid.height}
    return {"crs": grid_crs(grid).to_wkt(), "transform": grid.affine, **size}


@contextmanager
def _open_variable(location: str, quantity: Quantity) -> Iterator[DatasetReader]:
    with rasterio.Env(**bucket_options(location)), open_raster(location) as file:
        if file.count:
            yield file
            return
        names = [each.rpartition(":")[2] for each in file.subdatasets]
    fitting = [name for name in names if re.fullmatch(quantity.names, name.lower())]
    if len(fitting) != 1:
        raise MapError(
            f"it has the variables {listed(fitting or names)}; name one: {Path(location).name}/NAME"
        )
    with open_raster(f"{location}/{fitting[0]}") as file:
        yield file


def _choose_band(file: DatasetReader, quantity: Quantity) -> int:
    """The band with the name of the quantity, the last time of a model, or else the first."""
    for band, name in enumerate(file.descriptions, 1):
        if file.count == 1 or re.fullmatch(quantity.names, (name or "").lower()):
            return band
    band = file.count if file.driver == "netCDF" else 1
    name = Path(file.name.partition("?")[0]).name
    warnings.warn(f"{name} has {file.count} bands or times; number {band} is used", stacklevel=2)
    return int(band)


def _locate(grid: GeoBox, whole: GeoBox) -> tuple[slice, slice]:
    """Find the rows and columns of a map around a grid, with room for the interpolation."""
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
