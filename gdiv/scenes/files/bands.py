"""Find and check the band of a file that is matched; pairs and folders share this choice.

A band is found by its number, from 1, or by any usual name in descriptions, variables and file
names. The axes x, y and time of arrays and netCDF files are found by name, never by their order.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from affine import Affine
from rasterio.crs import CRS
from rasterio.enums import ColorInterp
from rasterio.errors import RasterioIOError
from rasterio.io import DatasetReader

from gdiv.base.files import short_message
from gdiv.pixels.enlargement import ENLARGED, SIDE, measure_enlargement
from gdiv.scenes.dates import AmbiguousNameError, date_in_name
from gdiv.scenes.files.rasters import GridError, check_values, open_raster

#: Common names of bands, and other words for them.
COLOURS = ("blue", "green", "red", "nir", "swir1", "swir2", "pan")
SYNONYMS = {
    "nir": ("nir08", "nir1", "near_infrared"),
    "swir1": ("swir16",),
    "swir2": ("swir22",),
    "pan": ("panchromatic",),
}
#: Bands of each sensor in the order of `COLOURS`, by a pattern of the names of its files or bands.
#: The last row is Sentinel-2, which is assumed for all other names.
SENSORS = {
    r"_(l[cot]0?[89](\d{13}\w+)?|l0?[89]|landsat_?[89]|(hls)?l30|sr_b6|st_b10)_": (
        "b2 b3 b4 b5 b6 b7 b8"
    ),
    r"_(l[et]0?[457](\d{13}\w+)?|l0?[457]|landsat_?[457]|st_b6|b6_vcid)_": "b1 b2 b3 b4 b5 b7 b8",
    r"_sr_b5_sr_b7_": "b1 b2 b3 b4 b5 b7 -",
    r"_lm0?[45](\d{13}\w+)?_": "- b1 b2 b4 - - -",
    r"_lm0?[123](\d{13}\w+)?_": "- b4 b5 b7 - - -",
    r"_(ast|aster|b3n)_": "- b1 b2 b3n b4 b6 -",
    r"": "b2 b3 b4 b8 b11 b12 -",
}
#: Scale and offset of the 16-bit numbers of Landsat Collection 2 at Level 2 and at Level 1 (USGS).
LANDSAT_SCALING = {r"_sr_b\d_": (2.75e-5, -0.2), r"_l[co]0[89]_l1": (2e-5, -0.1)}
#: Numbered band in any spelling, such as ``B04`` or ``band_4``, after `_words`.
NUMBERED = re.compile(r"(?<=_)b(?:and_?)?0*(\d{1,2}[an]?)(?=_)")
#: Names of each axis in lower case, and values of its CF attributes.
AXES = {
    "x": "x lon longitude easting east xdim col column projection_x_coordinate degrees_east",
    "y": "y lat latitude northing north ydim row projection_y_coordinate degrees_north",
}
CF_KEYS = ("axis", "standard_name", "units")
#: Maximum distance of a coordinate from an even grid, pixels.
MAX_UNEVENNESS = 0.1
#: Note for files of several bands without a known name.
FIRST_BAND = (
    "no band is described as near infrared, so the first one is matched; choose another by its "
    "number: band=N, or --bands N. Bands with enlarged pixels are skipped"
)
RGB = (ColorInterp.red, ColorInterp.green, ColorInterp.blue)


class DamageError(GridError):
    """A file is empty, cut or corrupt; the message names it."""


class FileBand(NamedTuple):
    """Band of an open file."""

    file: DatasetReader
    #: Number of the band at each time of a netCDF file; the only key is None without a time axis.
    numbers: dict[datetime | None, int]
    description: str
    #: False if the first of several bands stands in for near infrared; None without a choice.
    is_near_infrared: bool | None
    #: Variables of a netCDF file that has several; `description` is the chosen one.
    variables: list[str]


@contextmanager
def open_band(link: str, name: str, band: str, any_format: bool = False) -> Iterator[FileBand]:
    """Open a file as `open_raster` does, and choose its band or variable, or raise a GridError.

    An empty `band` means near infrared, or else the first. `name` may identify sensor and band.
    """
    try:
        with ExitStack() as stack:
            file = stack.enter_context(open_raster(link, any_format))
            variables = [each.rpartition(":")[2] for each in file.subdatasets if not file.count]
            if variables and file.driver == "netCDF":
                variable = variables[_require_band(variables, name, band) - 1]
                file = stack.enter_context(open_raster(f"{link}/{variable}"))
                yield _choose(file, name, "")._replace(description=variable, variables=variables)
            elif file.count:
                if file.crs is None:  # a cut file loses its tags; report the cause, not the effect
                    file.read(1, window=((0, 1), (0, 1)))
                yield _choose(file, name, band)
            else:
                raise GridError(f"{name} contains several rasters; name one of its subdatasets")
    except RasterioIOError as error:
        reason = short_message(error.__cause__ or error)
        raise DamageError(f"{name} cannot be read: {reason}") from None


def _choose(file: DatasetReader, name: str, band: str) -> FileBand:
    by_time: dict[datetime | None, list[int]] = {}
    # Earth Engine exports a collection as bands with dates; a number or a full name selects one.
    try:
        dated = [date_in_name(text or "") for text in file.descriptions]
    except AmbiguousNameError:
        dated = []
    is_series = (
        all(dated) and len(set(dated)) > 1 and not (band.isdecimal() or band in file.descriptions)
    )
    for number, time in enumerate(dated if is_series else band_times(file), 1):
        by_time.setdefault(time, []).append(number)
    numbers = next(iter(by_time.values()))
    kinds = [file.colorinterp[number - 1] for number in numbers]
    texts = [file.descriptions[n - 1] or file.tags(n).get("NETCDF_VARNAME") for n in numbers]
    names = [
        text or (kind.name if kind in RGB else None)
        for text, kind in zip(texts, kinds, strict=True)
    ]
    images = [n for n, kind in enumerate(kinds, 1) if kind != ColorInterp.alpha] or [1]
    found = find_band(names if file.driver != "netCDF" or len(names) == 1 else [], band, name)
    is_named = len(images) == 1 and any(has_name(name, each) for each in band_names(band, name))
    if not (found or is_named or not band):
        found = _require_band(names, name, band)
    chosen = found or images[_find_finest(file, [numbers[n - 1] for n in images])]
    check_values(file, numbers[chosen - 1], name)
    return FileBand(
        file=file,
        numbers={time: each[min(chosen, len(each)) - 1] for time, each in by_time.items()},
        description=texts[chosen - 1] or "",
        is_near_infrared=None if band or len(images) == 1 else found is not None,
        variables=[],
    )


def _find_finest(file: DatasetReader, numbers: list[int]) -> int:
    """Position of the first band that is not enlarged; Sentinel-2's own first has 60 m."""
    if len(numbers) == 1:
        return 0
    rows, columns = (slice(max(n // 2 - SIDE, 0), min(n // 2 + SIDE, n)) for n in file.shape)
    sizes: list[float] = []
    for number in numbers:
        sizes.append(measure_enlargement(file.read(number, window=(rows, columns)).real))
        if sizes[-1] == 1:
            break
    return int(np.argmax(np.less(sizes, ENLARGED * min(sizes))))


def _require_band(descriptions: list[str] | list[str | None], name: str, band: str) -> int:
    number = find_band(descriptions, band, name)
    if number is None:
        raise GridError(
            f"{name} has no band {band or 'described as near infrared'} among "
            f"{list_bands(descriptions)}; choose one: --bands NUMBER or NAME"
        )
    return number


def list_bands(descriptions: Sequence[str | None]) -> str:
    """Format the numbers and descriptions of the bands of a file."""
    return ", ".join(f"{n} {text or ''}".strip() for n, text in enumerate(descriptions, 1))


def find_band(descriptions: Sequence[str | None], band: str = "", file: str = "") -> int | None:
    """Find the number of a band, by default near infrared; `file` may identify the sensor."""
    texts = [(description or "").strip().lower() for description in descriptions]
    if band.isdecimal():
        return int(band) if 1 <= int(band) <= len(texts) else None
    if band and band.lower() in texts:
        return texts.index(band.lower()) + 1
    names = band_names(band, " ".join([file, *texts]))
    found = (n for name in names for n, text in enumerate(texts, 1) if has_name(text, name))
    return next(found, None)


def band_names(band: str, context: str) -> list[str]:
    """List the names of a band in lower case, best first; of near infrared if `band` is empty.

    `context`, the name of the file and the descriptions of its bands, identifies the sensor.
    """
    name = _words(f"b{band}" if band.isdecimal() else band or "nir").strip("_")
    name = re.sub(r"^sr_(?=b\d)", "", name)
    known = _words(context)
    numbers = next(row for pattern, row in SENSORS.items() if re.search(pattern, known)).split()
    for colour, number in zip(COLOURS, numbers, strict=True):
        names = [colour, *SYNONYMS.get(colour, ()), *([] if number == "-" else [number])]
        if name in names:
            # Without near infrared, Landsat's panchromatic B8 is the next best band.
            others = ["b8", "b8a"] if not band else ["b8a"] if name == "nir" else []
            return list(dict.fromkeys([name, *names, *others]))
    return [name]


def has_name(text: str, name: str) -> bool:
    """Check whether a text contains the name of a band between separators."""
    return re.search(rf"_{re.escape(name)}_(?!edge_)", _words(text)) is not None


def landsat_scaling(text: str) -> tuple[float, float] | None:
    """Look up scale and offset of a 16-bit band of Landsat by its name; its file states none."""
    found = (each for name, each in LANDSAT_SCALING.items() if re.search(name, _words(text)))
    return next(found, None)


def _words(text: str) -> str:
    """Words of a text in lower case between underscores, with one spelling of numbered bands."""
    return NUMBERED.sub(r"b\1", re.sub(r"[\W_]+", "_", f"_{text.lower()}_"))


def order_axes(dims: Mapping[str, Mapping[Any, Any]], name: str) -> tuple[str, str]:
    """Order two dimensions as ``(y, x)``, by their names and attributes."""
    first, second = dims
    kinds = [axis_kinds(dim, attributes) for dim, attributes in dims.items()]
    is_upright = "y" in kinds[0] or "x" in kinds[1]
    if is_upright == ("x" in kinds[0] or "y" in kinds[1]):
        raise GridError(
            f"the names of the dimensions {tuple(dims)} of {name} do not show which is x and which "
            f"is y; rename them, for example with image.rename({{{first!r}: 'y', {second!r}: 'x'}})"
        )
    return (first, second) if is_upright else (second, first)


def check_axis(values: Any, even: Any, unit: str, crs: Any, name: str) -> None:
    """Raise an error unless coordinates are evenly spaced, and in the unit of their CRS."""
    if not np.allclose(values, even, rtol=0, atol=MAX_UNEVENNESS * abs(even[1] - even[0])):
        raise GridError(
            f"the coordinates of {name} are not evenly spaced; fill its gaps, for example with "
            f"reindex"
        )
    is_metric = crs is not None and crs.linear_units.lower().startswith("met")
    if is_metric and unit not in ("", "m") and not unit.lower().startswith("met"):
        raise GridError(
            f"the coordinates of {name} are in {unit}, but its CRS is in metres; correct them, "
            f"from km with image.assign_coords(x=1000 * image.x.values, y=1000 * image.y.values)"
        )


def place_netcdf(file: DatasetReader, name: str) -> tuple[CRS | None, Affine]:
    """Find the position of a variable of a netCDF file; GDAL takes its last dimension for x."""
    tags = file.tags()
    crs = file.crs
    with suppress(ValueError):  # Xee and stackstac state the CRS in an attribute
        crs = crs or CRS.from_string(file.tags(1).get("crs") or tags.get("NC_GLOBAL#crs", ""))
    axes = _read_axes(file)
    disorder = (
        f"the last two dimensions of {name} are not named y and x; rename them, and save it again "
        f"with dataset.transpose(..., 'y', 'x').to_netcdf(file)"
    )
    if len(axes) < len(AXES):
        is_stated = any(key.endswith("#GeoTransform") for key in tags)
        if not is_stated and not file.transform.is_identity:  # GDAL has guessed the axes
            raise GridError(disorder)
        return crs, file.transform
    if not crs and axes["x"][1] == "degrees_east":
        crs = CRS.from_epsg(4326)
    for values, unit in axes.values():
        check_axis(values, np.linspace(values[0], values[-1], len(values)), unit, crs, name)
    middle = [axes[axis][0].mean() for axis in AXES]
    sizes = tuple(len(axes[axis][0]) for axis in ("y", "x"))
    swapped = Affine.permutation() @ file.transform
    for transform, shape in ((file.transform, file.shape), (swapped, file.shape[::-1])):
        centre = transform @ (file.width / 2, file.height / 2)
        # GDAL subtracts 360 from coordinates that it takes for longitudes.
        offset = np.subtract(centre, middle) - [[0, 0], [360, 0]]
        if shape == sizes and (abs(offset) < max(file.res)).all(axis=1).any():
            return crs, transform
    raise GridError(disorder)


def band_times(file: DatasetReader) -> list[datetime | None]:
    """Read the time (UTC) of each band of a netCDF file; None without a time axis."""
    tags = file.tags()
    for axis in tags.get("NETCDF_DIM_EXTRA", "").strip("{}").split(","):
        attributes = {key: tags.get(f"{axis}#{key}", "standard") for key in ("units", "calendar")}
        with suppress(KeyError, ValueError, ImportError):  # other calendars need another package
            if " since " in attributes["units"]:
                numbers = [float(file.tags(n)[f"NETCDF_DIM_{axis}"]) for n in file.indexes]
                times = xr.decode_cf(xr.Dataset({"time": ("time", numbers, attributes)})).time
                return list(pd.DatetimeIndex(times.values).round("s").to_pydatetime())
    return [None] * file.count


def band_orbits(file: DatasetReader) -> list[int]:
    """Read the coordinate ``orbit`` of each band of a netCDF file; zero where it is unknown."""
    if file.driver == "netCDF":
        with suppress(RasterioIOError), open_raster(f"{file.files[0]}/orbit") as variable:
            if variable.shape == (1, file.count):
                return [int(each) for each in np.nan_to_num(variable.read(1)[0])]
    return [0] * file.count


def axis_kinds(name: str, attributes: Mapping[Any, Any]) -> set[str]:
    """Find the axes that the name and the attributes of a coordinate stand for."""
    words = {str(word).lower() for word in (name, *map(attributes.get, CF_KEYS))}
    return {axis for axis, names in AXES.items() if words & set(names.split())}


def _read_axes(file: DatasetReader) -> dict[str, tuple[Any, str]]:
    tags = file.tags()
    described = sorted({key.partition("#")[0] for key in tags if "#" in key})
    axes: dict[str, tuple[Any, str]] = {}
    for name in (*described, "x", "y", "X", "Y", "lon", "lat"):
        attributes = {key: tags.get(f"{name}#{key}", "") for key in CF_KEYS}
        for axis in axis_kinds(name, attributes) - set(axes):
            with suppress(RasterioIOError), open_raster(f"{file.files[0]}/{name}") as variable:
                if variable.height == 1 < variable.width:
                    axes[axis] = variable.read(1)[0].astype(float), attributes["units"]
    return axes
