"""Open rasters in the formats of scenes, check their pixels, and choose their grid in metres."""

import math
import os
import shlex
import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from itertools import product
from pathlib import Path
from threading import Lock
from typing import Any

import numpy as np
import numpy.typing as npt
import rasterio
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from odc.geo.geom import point
from pyproj import Proj
from pyproj.exceptions import ProjError
from rasterio.enums import ColorInterp, MaskFlags
from rasterio.env import getenv, hasenv
from rasterio.errors import NotGeoreferencedWarning
from rasterio.io import DatasetReader

from gdiv.base.errors import FixableError
from gdiv.pixels.arrays import Mask
from gdiv.scenes.files.connections import holding_connection
from gdiv.scenes.files.locations import gdal_name, stored_file
from gdiv.scenes.grid import SQUARE_TOLERANCE, grid_crs

#: Supported formats. Others, such as VRT, are text files that make GDAL read any file they name.
DRIVERS = ["GTiff", "JP2OpenJPEG"]
#: Further formats of local files, by their endings.
OTHER_DRIVERS = {
    ".nc": ["netCDF"],
    ".nc4": ["netCDF"],
    ".png": ["PNG"],
    ".jpg": ["JPEG"],
    ".jpeg": ["JPEG"],
    ".img": ["HFA", "ENVI"],
}
#: Drivers that conda-forge packages apart from GDAL, and the driver that each ending needs.
CONDA_DRIVERS = {"JP2OpenJPEG": "libgdal-jp2openjpeg", "netCDF": "libgdal-netcdf"}
OPTIONAL_FORMATS = {".jp2": "JP2OpenJPEG", ".nc": "netCDF", ".nc4": "netCDF"}
#: GDAL settings: use all netCDF coordinates as they are stored, and write no file beside archives.
FORMAT_OPTIONS = {
    "GDAL_NETCDF_IGNORE_XY_AXIS_NAME_CHECKS": "YES",
    "GDAL_NETCDF_CONVERT_LAT_180": "NO",
    "CPL_VSIL_GZIP_WRITE_PROPERTIES": "NO",
}
#: Values with which programs fill pixels without data, beside zero.
FILL_VALUES = (-9999, -99999, -32768, -(2**31), float(np.finfo(np.float32).min))
#: Side of a corner that has one value if the image has a frame without data, pixels.
CORNER = 16
#: Maximum position error of resampled pixels, in pixels; GDAL does not accept zero.
TOLERANCE = 0.001
#: GDAL settings for remote files: do not look for files beside them, repeat failed requests, and
#: abandon stalled ones.
ALONE = {"GDAL_DISABLE_READDIR_ON_OPEN": "EMPTY_DIR"}
REMOTE_OPTIONS = ALONE | {
    "GDAL_HTTP_MAX_RETRY": "4",
    "GDAL_HTTP_RETRY_DELAY": "1",  # seconds, doubled each time
    "GDAL_HTTP_LOW_SPEED_LIMIT": "1000",  # bytes per second; a slow line takes minutes for a block
    "GDAL_HTTP_LOW_SPEED_TIME": "60",  # seconds
    "GDAL_HTTP_CONNECTTIMEOUT": "20",  # seconds
}
#: GDAL settings with credentials.
AWS_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
#: GDAL settings for local files. A mask, no-data value or position may be in a file beside them.
LOCAL_OPTIONS = {"GDAL_DISABLE_READDIR_ON_OPEN": "FALSE"}
#: Guards the filters of warnings, which threads share.
_FILTERS = Lock()
#: Maximum scale error of a projection. UTM and polar stereographic CRS stay below it in their area
#: of use; Web Mercator is 44 % too large in the Alps.
MAX_SCALE_ERROR = 0.05
#: Latitudes between which UTM is defined; polar stereographic grids are used beyond them.
UTM_LATITUDES = (-80, 84)


class PairError(FixableError, ValueError):
    """Two images cannot be compared; the message names the difference and the fix."""


class GridError(PairError):
    """The pixels of an image cannot be matched; the message names it and the fix."""


@contextmanager
def open_raster(
    path: str | Path, any_format: bool = False, overview: bool = False, pixels: bool = False
) -> Iterator[DatasetReader]:
    """Open a GeoTIFF or JPEG 2000, or a local file with an ending of `OTHER_DRIVERS`.

    `path` may be a URL, a member of an archive (``a.zip/b.tif``) or a variable (``a.nc/B08``).
    `any_format` is for files that the user has named, and allows all formats of GDAL. `overview`
    opens the finest overview, if the file has one. `pixels` announces reads at one resolution.
    """
    text = str(path)
    remote = text.startswith(("https://", "http://", "/vsicurl", "s3://"))
    # Settings of the caller, or those that another package or a local file left in the thread.
    settings = getenv() if hasenv() else {}
    # rasterio adds the user's keys to the settings, but refuses them as arguments.
    settings = {key: value for key, value in settings.items() if key not in AWS_KEYS}
    options = (
        REMOTE_OPTIONS | own_certificates() | settings | ALONE
        if remote
        else LOCAL_OPTIONS | FORMAT_OPTIONS
    )
    drivers = DRIVERS
    endings = [Path(text.partition("?")[0] if remote else text).suffix]
    if not remote:
        endings.append(stored_file(Path(text)).suffix)
        drivers = DRIVERS + [name for end in endings for name in OTHER_DRIVERS.get(end.lower(), [])]
        text = gdal_name(text)
    elif text.startswith("http") and not any_format:
        text = f"/vsicurl/{text}"
    with (
        holding_connection(text, settings if remote else {}),
        rasterio.Env(**({} if remote and any_format else options)) as gdal,
    ):
        _require_drivers(endings, gdal)
        # With a level, GDAL lists the masks while it opens the file. At the first read, that
        # request would stop all threads of Python.
        level = {"overview_level": "NONE"} if remote and pixels else {}
        with nullcontext() if remote else _without_position_warning():
            file = (
                rasterio.open(text) if any_format else DatasetReader(text, drivers, False, **level)
            )
        if overview:
            with suppress(OSError):  # it has none
                whole, file = file, DatasetReader(text, drivers, False, overview_level=0)
                whole.close()
        with file:
            yield file


@contextmanager
def forgetting_damage(link: str) -> Iterator[None]:
    """After a failed read, make GDAL drop its copy of a file; it would repeat a cut response."""
    try:
        yield
    except (OSError, RuntimeError):
        if "://" in link or link.startswith("/vsicurl"):
            once = rasterio.Env(
                CPL_VSIL_CURL_NON_CACHED="/vsi", GDAL_HTTP_MAX_RETRY="0", GDAL_HTTP_TIMEOUT="5"
            )
            with suppress(OSError), once, open_raster(link):
                pass
        raise


def own_certificates() -> dict[str, str]:
    """Let GDAL trust the certificates that the user has named for requests or curl."""
    bundle = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")
    return {"GDAL_CURL_CA_BUNDLE": bundle} if bundle else {}


def _require_drivers(endings: list[str], gdal: rasterio.Env) -> None:
    """Name the package of a missing driver; GDAL would report the file as unreadable."""
    for ending in endings:
        driver = OPTIONAL_FORMATS.get(ending.lower())
        if driver and driver not in gdal.drivers():
            raise GridError(
                f"GDAL lacks the driver for {ending} files; install it: "
                f"conda install {CONDA_DRIVERS[driver]}"
            )


@contextmanager
def _without_position_warning() -> Iterator[None]:
    """Ignore that a file has no position; gdiv says so itself where it needs one."""
    with _FILTERS, warnings.catch_warnings(action="ignore", category=NotGeoreferencedWarning):
        yield


def is_void(values: npt.NDArray[Any], nodata: float) -> Mask:
    """Mark pixels without data, also in files that do not state their fill value.

    A constant border would otherwise be matched with that of the other image, as stable ground.
    """
    return np.isin(values, (nodata, 0, *FILL_VALUES))


def find_fill(
    read: Callable[[tuple[slice, slice]], npt.NDArray[Any]], shape: tuple[int, ...]
) -> float:
    """Find the most common value that fills a corner but not the centre; zero without one.

    Two images with the same frame, such as the white one of orthophotos, would otherwise seem to be
    registered, whatever their shift.
    """
    last = [max(side - CORNER, 0) for side in shape]
    starts = [*product(*((0, end) for end in last)), tuple(end // 2 for end in last)]
    *corners, centre = (
        read((slice(row, row + CORNER), slice(column, column + CORNER))) for row, column in starts
    )
    values = [float(corner[0, 0]) for corner in corners if (corner == corner[0, 0]).all()]
    fills = Counter(value for value in values if (centre != value).any())
    return fills.most_common(1)[0][0] if fills else 0.0


def exact_warp(file: DatasetReader, band: int = 1) -> dict[str, Any]:
    """Make the options of an exact `WarpedVRT`; zero is no data if the file states no value.

    By default, GDAL interpolates positions, with errors of up to an eighth of a pixel, and only
    drops pixels without data in every band.
    """
    options = {
        "tolerance": TOLERANCE,
        "dtype": "float32",
        "nodata": float("nan"),
        "UNIFIED_SRC_NODATA": "NO",
    }
    if file.count == 1 and MaskFlags.per_dataset in file.mask_flag_enums[0]:
        return options  # GDAL would ignore the mask of a single band if a value were passed
    nodata = file.nodatavals[band - 1]
    return options | {"src_nodata": 0 if nodata is None else nodata}


def is_metric(grid: GeoBox, name: str = "the image") -> bool:
    """Check whether pixels are square in metres of true scale; axes may be reversed or swapped."""
    return _has_true_scale(grid, *_centre(grid, name)) and _is_square(_upright(grid))


def metric_grid(grid: GeoBox, name: str = "the image") -> GeoBox:
    """Choose the grid of square, north-up pixels in metres on which an image is matched.

    Unsuitable pixels keep their projection if it has true scale, else they get the centre's zone.
    Their shorter side, or the north-south one for degrees, is rounded to two digits. Edges lie at
    multiples of it, so that similar images share one grid.
    """
    if is_metric(grid, name):
        return _upright(grid)
    longitude, latitude = _centre(grid, name)
    crs = target = grid_crs(grid)
    if not _has_true_scale(grid, longitude, latitude):
        is_polar = not UTM_LATITUDES[0] <= latitude <= UTM_LATITUDES[1]
        polar = 3413 if latitude > 0 else 3031
        target = CRS(polar if is_polar else utm_code(longitude, latitude))
    row, column = grid.height // 2, grid.width // 2
    corners = grid[row : row + 1, column : column + 1].extent.to_crs(target).exterior.points
    sides = [math.dist(corners[n], corners[n + 1]) for n in (0, 1)]
    side = float(f"{sides[0] if crs.geographic else min(sides):.2g}")
    footprint = grid.extent.to_crs(target, resolution=grid.extent.boundary.length / 100)
    if not all(map(math.isfinite, footprint.boundingbox)):
        raise GridError(f"{name} covers too much of the Earth for one grid; crop it to the glacier")
    return GeoBox.from_bbox(footprint.boundingbox, resolution=side)


def _centre(grid: GeoBox, name: str) -> tuple[float, float]:
    centre = point(*grid.affine @ (grid.width / 2, grid.height / 2), grid.crs)
    with suppress(ProjError):
        longitude, latitude = centre.to_crs("EPSG:4326").coords[0]
        if abs(latitude) <= 90 and not grid.affine.is_degenerate:
            return longitude, latitude
    raise GridError(
        f"{name} is in {crs_name(grid)}, where it has no position on the Earth; georeference it "
        f"first, or correct its CRS"
    )


def _has_true_scale(grid: GeoBox, longitude: float, latitude: float) -> bool:
    """Check that the CRS of a grid is in metres of true scale at a place."""
    crs = grid_crs(grid)
    # Files name the metre in many ways, so its factor decides.
    is_metre = all(axis.unit_conversion_factor == 1 for axis in crs.proj.axis_info[:2])
    if not (crs.projected and is_metre):
        return False
    factors = Proj(crs.proj).get_factors(longitude, latitude)
    scale = max((factors.meridional_scale, factors.parallel_scale), key=lambda part: abs(part - 1))
    return not abs(scale - 1) > MAX_SCALE_ERROR


def _upright(grid: GeoBox) -> GeoBox:
    """The same pixels with x increasing along rows and y decreasing along columns."""
    if not grid.affine.a and not grid.affine.e:
        grid = GeoBox(grid.shape.xy, grid.affine @ Affine.permutation(), grid.crs)
    grid = grid.flipx() if grid.affine.a < 0 else grid
    return grid.flipy() if grid.affine.e > 0 else grid


def _is_square(grid: GeoBox) -> bool:
    """Check whether pixels are square, with rows along x and columns along y."""
    width, skew, _, turn, height, _ = grid.affine[:6]
    return not skew and not turn and math.isclose(abs(width), abs(height), rel_tol=SQUARE_TOLERANCE)


def check_control(file: DatasetReader, name: str) -> None:
    """Raise an error if a file has only ground control points, like radar images as downloaded."""
    points, crs = file.gcps
    if file.crs is None and points:
        epsg = utm_code(*point(points[0].x, points[0].y, crs or 4326).to_crs(4326).coords[0])
        raise GridError(
            f"{name} has only ground control points; use a terrain-corrected product, or warp it: "
            f"rio warp --resampling cubic --dst-crs EPSG:{epsg} {shlex.quote(file.name)} out.tif"
        )


def check_values(file: DatasetReader, band: int, name: str) -> None:
    """Raise an error if a band has complex numbers or indices into a palette, not brightnesses."""
    if file.colorinterp[band - 1] == ColorInterp.palette:
        raise GridError(f"{name} has a colour palette; export it with grey values or as RGB")
    if file.dtypes[band - 1].startswith("complex"):
        raise GridError(f"{name} has complex numbers; convert it to magnitude")


def utm_code(longitude: float, latitude: float) -> int:
    """Return the EPSG code of the UTM zone at a position.

    Zones are wider in southern Norway and Svalbard. The EPSG registry, and thus pyproj, ignores it.
    """
    zone = int((longitude + 180) % 360 // 6) + 1
    if 56 <= latitude < 64 and 3 <= longitude < 12:
        zone = 32
    elif 72 <= latitude < 84 and 0 <= longitude < 42:
        zone = 31 + 2 * int((longitude + 3) // 12)  # only odd zones, with limits at 9, 21 and 33
    return (32600 if latitude >= 0 else 32700) + zone


def crs_name(grid: GeoBox) -> str:
    """Return a short name of the CRS of a grid: its EPSG code, or the name in its definition."""
    crs = grid_crs(grid)
    return f"EPSG:{crs.epsg}" if crs.epsg else str(crs.proj.name)
