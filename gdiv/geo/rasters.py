"""Open raster files, and describe their bands from their headers."""

import os
import shlex
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox
from odc.geo.geom import point
from rasterio.enums import ColorInterp
from rasterio.errors import NotGeoreferencedWarning, RasterioIOError
from rasterio.io import DatasetReader

from gdiv.base.errors import InputError, check_limit, short_message
from gdiv.base.formats import FORMAT_KEY
from gdiv.geo.axes import find_time, parse_times, place
from gdiv.geo.dates import date_in_name
from gdiv.geo.grid import choose_projection, make_grid
from gdiv.geo.sensors import find_scaling, orbit_in_tags
from gdiv.geo.unpacking import unpack_member
from gdiv.pixels.arrays import Window

#: Endings of netCDF.
NETCDF = (".nc", ".nc4")

#: Drivers by the ending of a file. Others, such as VRT, make GDAL read any file that they name.
DRIVERS = {
    **{ending: ["GTiff", "JP2OpenJPEG"] for ending in (".tif", ".tiff", ".jp2")},
    **{ending: ["netCDF"] for ending in NETCDF},
    **{ending: ["JPEG"] for ending in (".jpg", ".jpeg")},
    ".png": ["PNG"],
    ".img": ["HFA", "ENVI"],
}

#: GDAL's file system for each ending of an archive.
SYSTEMS = {".zip": "vsizip", ".tar": "vsitar", ".tgz": "vsitar", ".tar.gz": "vsitar"}

#: Drivers that conda-forge packages apart from GDAL, by the ending that needs them.
CONDA_DRIVERS = {".jp2": "JP2OpenJPEG", ".nc": "netCDF", ".nc4": "netCDF"}

#: Settings of GDAL for local files: read masks and positions beside them, keep the order of the
#: rows of netCDF, and write no file beside an archive.
LOCAL_OPTIONS = {
    "GDAL_DISABLE_READDIR_ON_OPEN": "FALSE",
    "GDAL_NETCDF_BOTTOMUP": "NO",
    "CPL_VSIL_GZIP_WRITE_PROPERTIES": "NO",
}

#: Settings for remote files: seek none beside them, repeat failed requests, abandon stalled ones.
REMOTE_OPTIONS = {
    "GDAL_DISABLE_READDIR_ON_OPEN": "EMPTY_DIR",
    "GDAL_HTTP_MERGE_CONSECUTIVE_RANGES": "YES",
    "GDAL_HTTP_MAX_RETRY": "4",
    "GDAL_HTTP_RETRY_DELAY": "1",  # seconds, doubled each time
    "GDAL_HTTP_LOW_SPEED_LIMIT": "1000",  # bytes per second; a slow line takes minutes for a block
    "GDAL_HTTP_LOW_SPEED_TIME": "60",  # seconds
    "GDAL_HTTP_CONNECTTIMEOUT": "20",  # seconds
}

#: Reflectance per number by data type, where neither the file nor its sensor states a scale.
SCALES = {"uint8": 1 / 255, "uint16": 1e-4, "int16": 1e-4, "uint32": 1e-4, "int32": 1e-4}

#: Side of a corner that has one value if the image has a frame without data, pixels.
CORNER = 16

#: Rows that are read at once to check a file.
CHECKED_ROWS = 1024

#: Attributes, variables and units that only the files of a velocity have.
VELOCITY_TRACES = {"date_start", "first_date", "flag_masks", "vx", "uvelsurfobs", "meter/year"}

#: Attribute, and tag of a file in capitals, that marks images that were rendered, not acquired.
SYNTHETIC_MARK = "synthetic"

#: Reasons why a raster is no scene.
OWN_FILE = "left out: result of gdiv"
PICTURE = "not read: a preview, or a picture without a position; if it is a scene, rename it"

RGB = (ColorInterp.red, ColorInterp.green, ColorInterp.blue)


class DamageError(InputError):
    """A file is empty, cut or corrupt; the message names it."""


class NoSceneError(InputError):
    """A raster is something else than a scene; the message says what."""


class Layer(NamedTuple):
    """One band of a file, at one time."""

    #: A URL or a path, which may lead into an archive or to a variable: ``a.zip/b.tif``.
    link: str
    #: Number of the band in GDAL, from 1.
    number: int
    description: str
    #: Position of the pixels as they are stored; without a CRS if the file states no position.
    grid: GeoBox
    dtype: str
    #: Reflectance is the number times the scale plus the offset.
    scale: float
    offset: float
    #: Time from a time axis or a description; None if only the name can show it.
    time: pd.Timestamp | None = None
    orbit: int = 0
    is_synthetic: bool = False
    #: True for a variable of netCDF.
    is_variable: bool = False
    #: Reason why it cannot be matched, with the fix, as a sentence without its subject; or empty.
    fault: str = ""


def is_remote(link: str) -> bool:
    """Check whether a link is a URL."""
    return "://" in link


def stored_file(path: Path) -> Path:
    """Return the archive or netCDF file that contains a path, or else the path itself."""
    return next(filter(os.path.isfile, (path, *path.parents)), path)


def find_netcdf(link: str) -> Path | None:
    """Find the netCDF file that a local link names or leads into; it may lie in an archive."""
    if is_remote(link):
        return None
    path = Path(link)
    stored = stored_file(path)
    parts = (each for each in (path, *path.parents) if each.is_relative_to(stored))
    return next((each for each in parts if each.suffix.lower() in NETCDF), None)


def _as_real_file(path: Path) -> Path:
    """Return the path itself, or an unpacked copy if it lies in an archive."""
    stored = stored_file(path)
    return path if stored == path else unpack_member(stored, path.relative_to(stored).as_posix())


def gdal_name(link: str) -> str:
    """Translate a link into GDAL's name of the raster."""
    if is_remote(link):
        return f"/vsis3/{link[5:]}" if link.startswith("s3://") else f"/vsicurl/{link}"
    path = Path(link).absolute()
    if netcdf := find_netcdf(str(path)):
        path = _as_real_file(netcdf) / path.relative_to(netcdf)
    file = stored_file(path)
    if file == path:  # or it is GDAL's name already, such as /vsizip/a.zip/b.tif
        return str(path) if os.path.exists(path) else link  # noqa: PTH110  (it may be too long)
    member = path.relative_to(file).as_posix()
    for ending, system in SYSTEMS.items():
        if file.name.lower().endswith(ending):
            return f"/{system}/{{{file}}}/{member}"
    return f"/vsigzip/{file}" if file.suffix.lower() == ".gz" else f'NETCDF:"{file}":{member}'


def gdal_options(link: str) -> dict[str, str]:
    """Choose the settings of GDAL for a link; the user's own ones for requests have priority."""
    if not is_remote(link):
        return LOCAL_OPTIONS
    options = REMOTE_OPTIONS.copy()
    if bundle := os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE"):
        options["GDAL_CURL_CA_BUNDLE"] = bundle
    given = {*os.environ, *(rasterio.env.getenv() if rasterio.env.hasenv() else ())}
    return {key: value for key, value in options.items() if key not in given or "HTTP" not in key}


@contextmanager
def open_raster(link: str | Path, any_format: bool = False) -> Iterator[DatasetReader]:
    """Open a scene in the format of its ending; `any_format` is for files that the user named."""
    link = str(link)
    drivers = [name for ending in (".tif", *_endings(link)) for name in DRIVERS.get(ending, [])]
    with (
        rasterio.Env(**gdal_options(link)),
        open_with(None if any_format else drivers, link) as file,
    ):
        yield file


def open_with(drivers: list[str] | None, link: str) -> DatasetReader:
    """Open a link with some drivers or any, under the settings of GDAL that the caller has made."""
    for ending in CONDA_DRIVERS.keys() & _endings(link):
        with rasterio.Env() as gdal:
            if CONDA_DRIVERS[ending] not in gdal.drivers():  # GDAL would call the file unreadable
                raise InputError(
                    f"GDAL lacks the driver for {ending} files; install it: "
                    f"conda install libgdal-{CONDA_DRIVERS[ending].lower()}"
                )
    # gdiv checks positions itself. Threads open files, so `catch_warnings` would be unsafe.
    warnings.filterwarnings("ignore", category=NotGeoreferencedWarning, module=__name__)
    return DatasetReader(gdal_name(link), drivers, sharing=False)


def _endings(link: str) -> set[str]:
    """Endings of a local file, and of the archive or netCDF file that contains it."""
    files = [] if is_remote(link) else [Path(link), find_netcdf(link) or stored_file(Path(link))]
    return {file.suffix.lower() for file in files}


@contextmanager
def reporting_damage(name: str) -> Iterator[None]:
    """Translate a failure to read a file into a DamageError."""
    try:
        yield
    except OSError as error:
        reason = short_message(error.__cause__ or error)
        raise DamageError(f"{name} cannot be read: {reason}") from None


def list_layers(link: str, name: str, any_format: bool = False) -> list[Layer]:
    """Describe the bands of a file, which messages call `name`, or raise an InputError."""
    with reporting_damage(name):
        if netcdf := find_netcdf(link):
            layers = _list_variables(netcdf, name)
            # A link such as cube.nc/B08 names one variable.
            return [layer for layer in layers if Path(layer.link) == Path(link)] or layers
        with open_raster(link, any_format) as file:
            return _list_bands(file, link, name)


def _list_bands(file: DatasetReader, link: str, name: str) -> list[Layer]:
    tags = file.tags()
    _require_scene({key.lower() for key in tags} | {tags.get("units", "")})
    if file.driver in ("PNG", "JPEG") and file.transform.is_identity:
        raise NoSceneError(PICTURE)
    if not file.count:
        raise InputError(f"{name} contains several rasters; convert the one to match to a GeoTIFF")
    grid, misplaced = _read_position(file)
    texts = [text or "" for text in file.descriptions]
    times = _read_band_times(texts)
    layers = []
    for index, kind in enumerate(file.colorinterp):
        if kind == ColorInterp.alpha and index:
            continue
        dtype = file.dtypes[index]
        stated = file.scales[index], file.offsets[index]
        scale, offset = _choose_scaling(stated, dtype, f"{link} {texts[index]}")
        layer = Layer(
            link=link,
            number=index + 1,
            description=texts[index] or (kind.name if kind in RGB else ""),
            grid=grid,
            dtype=dtype,
            scale=scale,
            offset=offset,
            time=times[index],
            orbit=orbit_in_tags(file.tags(index + 1) | tags),
            is_synthetic=SYNTHETIC_MARK.upper() in tags,
            fault=misplaced or _find_fault(dtype, kind),
        )
        layers.append(layer)
    return layers


def _read_position(file: DatasetReader) -> tuple[GeoBox, str]:
    """Read the grid of a file, and the fault if it has no position."""
    nowhere = GeoBox(file.shape, file.transform, None)
    if file.crs is None:
        file.read(1, window=((0, 1), (0, 1)))  # a cut file loses its tags; report the cause
        points, crs = file.gcps
        if points:  # as radar is delivered
            place = point(points[0].x, points[0].y, crs or 4326).to_crs(4326).coords[0]
            return nowhere, (
                f"has only ground control points; use a terrain-corrected product, or a resampled "
                f"copy from: rio warp --co compress=deflate --resampling cubic --dst-crs "
                f"EPSG:{choose_projection(*place)} {shlex.quote(file.name)} out.tif"
            )
    try:
        return make_grid(file.shape, file.crs, file.transform, "", file.name), ""
    except InputError as error:
        return nowhere, str(error).strip()


def _read_band_times(texts: list[str]) -> Sequence[pd.Timestamp | None]:
    """Read the times of a collection that Earth Engine has exported as bands with dates."""
    with suppress(InputError):
        times = [date_in_name(text) for text in texts]
        if None not in times and len(set(times)) > 1:
            return times
    return [None] * len(texts)


def _list_variables(path: Path, name: str) -> list[Layer]:
    """Describe a netCDF file as xarray reads it; GDAL would guess its axes from their order."""
    with xr.open_dataset(_as_real_file(path), engine="netcdf4", mask_and_scale=False) as dataset:
        units = {str(each.attrs.get("units")) for each in dataset.variables.values()}
        _require_scene({str(key).lower() for key in (*dataset.attrs, *dataset.variables)} | units)
        images = [key for key, each in dataset.items() if each.ndim >= 2 and each.size > 4]
        if not images:
            raise InputError(f"{name} contains no image")
        placed = place(dataset, name)
        grid = make_grid(placed.grid.shape.yx, placed.grid.crs, placed.grid.affine, name)
        data = placed.data
        time = find_time(data)
        if time is not None:
            times = parse_times(data[time]).reshape(data[time].shape)
            data = data.assign_coords(time=(data[time].dims, times))
        images = [key for key in images if {"y", "x"} == set(data[key].dims[-2:])]
        if not images:
            raise InputError(
                f"the last two dimensions of {name} are not y and x; save a copy with "
                "dataset.transpose(..., 'y', 'x').to_netcdf('copy.nc')"
            )
        return [layer for key in images for layer in _split(data, str(key), path, grid, name)]


def _split(data: xr.Dataset, key: str, path: Path, grid: GeoBox, name: str) -> Iterator[Layer]:
    """Describe each image of a variable, in the order in which GDAL numbers them."""
    variable = data[key]
    if variable.dims[-1] == "y":
        grid = GeoBox(grid.shape.xy, grid.affine @ grid.affine.permutation(), grid.crs)
    leading = variable.dims[:-2]
    check_limit("scenes", max(variable.shape[:-2], default=1), name)
    stated = variable.attrs.get("scale_factor", 1), variable.attrs.get("add_offset", 0)
    scale, offset = _choose_scaling(stated, variable.dtype.name, f"{path} {key}")
    for number, index in enumerate(np.ndindex(variable.shape[:-2]), 1):
        own = data.isel(dict(zip(leading, index, strict=True)))
        facts = {str(label): each.values for label, each in own.variables.items() if not each.ndim}
        band = facts.get("band", np.array(0))
        yield Layer(
            link=str(path / key),
            number=number,
            description=str(band) if band.dtype.kind in "UO" else key,
            grid=grid,
            dtype=variable.dtype.name,
            scale=scale,
            offset=offset,
            time=pd.Timestamp(facts["time"].item()).round("s") if "time" in facts else None,
            orbit=orbit_in_tags({"relative_orbit": facts.get("orbit")} | facts | data.attrs),
            is_synthetic=SYNTHETIC_MARK in data.attrs,
            is_variable=True,
        )


def _require_scene(words: set[str]) -> None:
    """Leave out gdiv's own results, wherever they were copied; it saves scenes too."""
    if (FORMAT_KEY in words and VELOCITY_TRACES & words) or {"matcher", "date_start"} <= words:
        raise NoSceneError(OWN_FILE)


def _choose_scaling(stated: tuple[float, float], dtype: str, text: str) -> tuple[float, float]:
    if stated != (1.0, 0.0):
        return float(stated[0]), float(stated[1])
    if dtype == "uint16":
        return find_scaling(text)
    return SCALES.get(dtype, 1.0), 0.0


def _find_fault(dtype: str, kind: ColorInterp) -> str:
    if kind == ColorInterp.palette:
        return "has a colour palette; export it with grey values or as RGB"
    return "has complex numbers; convert it to magnitude" if dtype.startswith("complex") else ""


def find_frame(read: Callable[[Window], Any], shape: tuple[int, ...]) -> float:
    """Find the most common value that fills a corner but not the centre; NaN without one.

    Two images with the same frame, such as the white one of orthophotos, would otherwise seem to be
    registered, whatever their shift.
    """
    return _choose_frame(*map(read, _frame_windows(shape)))


def _frame_windows(shape: tuple[int, ...]) -> list[Window]:
    """Windows in the centre and in the corners of an image."""
    bottom, right = (max(side - CORNER, 0) for side in shape)
    starts = [(bottom // 2, right // 2), *product((0, bottom), (0, right))]
    return [(slice(top, top + CORNER), slice(left, left + CORNER)) for top, left in starts]


def _choose_frame(centre: Any, *corners: Any) -> float:
    values = [float(corner[0, 0]) for corner in corners if (corner == corner[0, 0]).all()]
    frames = Counter(value for value in values if value and (centre != value).any())
    return frames.most_common(1)[0][0] if frames else np.nan


def find_frames(link: str, numbers: Sequence[int]) -> list[float]:
    """Find the frames of some bands of a file; NaN without one, and where it cannot be read."""
    none = [np.nan] * len(numbers)
    if link.lower().endswith(".jp2"):  # it is slow to read, and its products use zero
        return none
    try:
        with open_raster(link, any_format=True) as file:
            # The gaps that a file states are no frame.
            read = partial(file.read, numbers, masked=True, out_dtype=np.float64)
            parts = [read(window=window).filled(np.nan) for window in _frame_windows(file.shape)]
    except RasterioIOError:  # the check of all its pixels reports the damage
        return none
    return list(map(_choose_frame, *parts))


def check_pixels(link: str, numbers: Sequence[int], window: Window) -> None:
    """Decode a window of some bands, which raises an error if the file is damaged there."""
    rows, columns = window
    with open_raster(link) as file:
        for top in range(rows.start, rows.stop, CHECKED_ROWS):
            strip = slice(top, min(top + CHECKED_ROWS, rows.stop)), columns
            for number in numbers:
                file.read(number, window=strip)
