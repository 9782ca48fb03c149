"""Open rasters, restricted to the formats in which scenes are delivered."""

import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from itertools import product
from pathlib import Path
from threading import Lock
from typing import Any

import numpy as np
import numpy.typing as npt
import rasterio
from rasterio.enums import MaskFlags, Resampling
from rasterio.env import getenv, hasenv
from rasterio.errors import NotGeoreferencedWarning
from rasterio.io import DatasetReader
from stackstac.raster_spec import RasterSpec
from stackstac.rio_env import LayeredEnv
from stackstac.rio_reader import AutoParallelRioReader

from gdiv.extras import requires
from gdiv.files import redacted
from gdiv.imagery.packed import gdal_name, stored_file
from gdiv.images.arrays import Mask

__all__ = [
    "REMOTE_OPTIONS",
    "GuardedReader",
    "SigningReader",
    "exact_warp",
    "find_fill",
    "is_void",
    "open_raster",
]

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
#: abandon slow ones.
ALONE = {"GDAL_DISABLE_READDIR_ON_OPEN": "EMPTY_DIR"}
REMOTE_OPTIONS = ALONE | {
    "GDAL_HTTP_MAX_RETRY": "4",
    "GDAL_HTTP_RETRY_DELAY": "1",  # seconds, doubled each time
    "GDAL_HTTP_TIMEOUT": "60",  # seconds
    "GDAL_HTTP_CONNECTTIMEOUT": "20",  # seconds
}
#: GDAL settings with credentials.
AWS_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
#: GDAL settings for local files. A mask, no-data value or position may be in a file beside them.
LOCAL_OPTIONS = {"GDAL_DISABLE_READDIR_ON_OPEN": "FALSE"}
#: Guards the filters of warnings, which threads share.
_FILTERS = Lock()


def is_void(values: npt.NDArray[Any], nodata: float) -> Mask:
    """Mark pixels without data, also in files that do not state their fill value.

    A constant border would otherwise be matched with that of the other image, as ground without
    motion.

    Parameters
    ----------
    values : ndarray
        Pixels as stored.
    nodata : float
        Value for no data that is stated.

    Returns
    -------
    ndarray of bool
        True where the value is the stated one, zero, or one of `FILL_VALUES`.
    """
    return np.isin(values, (nodata, 0, *FILL_VALUES))


def find_fill(
    read: Callable[[tuple[slice, slice]], npt.NDArray[Any]], shape: tuple[int, ...]
) -> float:
    """Find the value of a frame without data, such as the white one of an orthophoto.

    Two images with the same frame would otherwise seem to be registered, whatever their shift.

    Parameters
    ----------
    read : callable
        Reads the pixels of a window of the image, given by its rows and columns.
    shape : tuple of int
        Rows and columns of the image.

    Returns
    -------
    float
        The most common value that fills a corner, but not the centre; zero without one.

    Examples
    --------
    >>> image = np.arange(10000, dtype=np.float32).reshape(100, 100)
    >>> image[:30] = 255
    >>> find_fill(image.__getitem__, image.shape)
    255.0
    """
    last = [max(side - CORNER, 0) for side in shape]
    starts = [*product(*((0, end) for end in last)), tuple(end // 2 for end in last)]
    *corners, centre = (
        read((slice(row, row + CORNER), slice(column, column + CORNER))) for row, column in starts
    )
    values = [float(corner[0, 0]) for corner in corners if (corner == corner[0, 0]).all()]
    fills = Counter(value for value in values if (centre != value).any())
    return fills.most_common(1)[0][0] if fills else 0.0


def exact_warp(file: DatasetReader, band: int = 1, void: float = 0) -> dict[str, Any]:
    """Make the options of a warp with exact positions and no-data handling.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        The open file.
    band : int, optional
        Number of the band, from 1.
    void : float, optional
        Value for no data if the file does not state one. It is not used for a single band with a
        mask.

    Returns
    -------
    dict
        Keyword arguments of `rasterio.vrt.WarpedVRT`. By default, GDAL interpolates positions, with
        errors of up to an eighth of a pixel, and only drops pixels without data in every band.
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
    return options | {"src_nodata": void if nodata is None else nodata}


@contextmanager
def open_raster(path: str | Path, any_format: bool = False) -> Iterator[DatasetReader]:
    """Open a GeoTIFF or JPEG 2000, or a local file with an ending of `OTHER_DRIVERS`.

    Parameters
    ----------
    path : str or Path
        File, member of an archive (``a.zip/b.tif``), variable of a netCDF file (``a.nc/B08``), URL,
        or GDAL's name of a URL with options.
    any_format : bool, optional
        True for a file that the user has named, which may have any format that GDAL reads.

    Yields
    ------
    rasterio.io.DatasetReader
        The open file.

    Raises
    ------
    rasterio.errors.RasterioIOError
        If the file cannot be opened, or has another format.
    """
    text = str(path)
    remote = text.startswith(("https://", "http://", "/vsicurl", "s3://"))
    # Settings of the caller, or those that another package or a local file left in the thread.
    settings = getenv() if hasenv() else {}
    # rasterio adds the user's keys to the settings, but refuses them as arguments.
    settings = {key: value for key, value in settings.items() if key not in AWS_KEYS}
    options = REMOTE_OPTIONS | settings | ALONE if remote else LOCAL_OPTIONS | FORMAT_OPTIONS
    drivers = DRIVERS
    if not remote:
        endings = (Path(text).suffix, stored_file(Path(text)).suffix)
        drivers = DRIVERS + [name for end in endings for name in OTHER_DRIVERS.get(end.lower(), [])]
        text = gdal_name(text)
    elif text.startswith("http") and not any_format:
        text = f"/vsicurl/{text}"
    with rasterio.Env(**({} if remote and any_format else options)):
        with _without_position_warning() if "netCDF" in drivers else nullcontext():
            file = rasterio.open(text) if any_format else DatasetReader(text, drivers, False)
        with file:
            yield file


@contextmanager
def _without_position_warning() -> Iterator[None]:
    """Ignore that a netCDF file has no position; only its images have one."""
    with _FILTERS, warnings.catch_warnings(action="ignore", category=NotGeoreferencedWarning):
        yield


class GuardedReader(AutoParallelRioReader):
    """Reader restricted to GeoTIFF and JPEG 2000, whose errors contain no secrets.

    Other formats, such as VRT, are text files that make GDAL read any file they name. The positions
    of resampled pixels are computed exactly.
    """

    url: str
    spec: RasterSpec
    gdal_env: LayeredEnv

    def _open(self) -> Any:
        """Open the file after checking its format."""
        if "://" not in self.url:
            self.gdal_env = self.gdal_env.updated(always=LOCAL_OPTIONS, open=LOCAL_OPTIONS)
        try:
            with self.gdal_env.open, open_raster(self.url) as opened:
                if self.resampling != Resampling.nearest:
                    spec: RasterSpec = replace(self.spec)
                    spec.vrt_params = spec.vrt_params | exact_warp(opened)
                    self.spec = spec
            return super()._open()
        except Exception as error:
            raise RuntimeError(f"Error opening its file: {redacted(str(error))}") from None


class SigningReader(GuardedReader):
    """Reader that signs a link when its file is opened.

    Graphs and stores therefore never contain signatures, and signatures do not expire before use.
    """

    def _open(self) -> Any:
        """Open the file with a signed link and restore the unsigned one."""
        with requires("study", "this source"):
            import planetary_computer

        unsigned = self.url
        self.url = planetary_computer.sign(unsigned)
        try:
            return super()._open()
        finally:
            self.url = unsigned
