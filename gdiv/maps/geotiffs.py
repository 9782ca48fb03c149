"""Write the maps of a velocity as cloud-optimised GeoTIFFs."""

import warnings
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import rasterio
import rasterio.shutil
import xarray as xr
from rasterio.io import DatasetWriter, MemoryFile

from gdiv.base.files import read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.safe_writing import Content, has_mark, write_results
from gdiv.maps.export import TILE
from gdiv.maps.flags import DOUBT_BITS, is_trusted
from gdiv.maps.periods import format_period, own_periods, period_attributes, with_own_period
from gdiv.maps.products import CHANGE_LAYERS, MARKING_LAYERS
from gdiv.scenes.grid import require_crs

#: Maps in m/yr that become GeoTIFFs, and all that do by default.
VELOCITY_LAYERS = (
    "v", "vx", "vy", "v_east", "v_north",
    "v_error", "vx_error", "vy_error", "v_east_error", "v_north_error",
    *CHANGE_LAYERS,
)  # fmt: skip
DEFAULT_LAYERS = (*VELOCITY_LAYERS, "flags")
#: Attributes repeated in every file.
REPEATED_ATTRIBUTES = (
    "title", "description", "synthetic", "source", "licence", "date_start", "date_end", "matcher",
    "resampled", "preview", "part_of_year", "verdict", "still_below",
)  # fmt: skip
#: TIFF tags of attributes; other attributes become tags of the same name.
TIFF_TAGS = {
    "title": "TIFFTAG_DOCUMENTNAME",
    "description": "TIFFTAG_IMAGEDESCRIPTION",
    "source": "TIFFTAG_SOFTWARE",
}
#: Attributes of a map that describe the file from which it was read.
ENCODING_ATTRIBUTES = {"_FillValue", "scale_factor", "add_offset", "grid_mapping", "coordinates"}
#: The tag of the format, or before format 2 that of the software, in the head of a TIFF file.
TIFF_MARK = rb'(?s)^(II|MM).*(name="GDIV_FORMAT"|gdiv \d+\.\d+)'
#: STAC item beside the GeoTIFFs of an output folder.
ITEM = "item.json"
#: Cache of GDAL, bytes; by default it takes a twentieth of the machine's memory.
GDAL_CACHE = 64 * 2**20
#: Options of the copy in memory. The final file has all its tiles, since libtiff needs them.
SPARSE = {"tiled": True, "interleave": "band", "sparse_ok": True, "bigtiff": "if_safer"}
#: Overviews are subsampled, because a mean of speeds is not the speed of the mean.
CLOUD_OPTIMISED = {"compress": "deflate", "overview_resampling": "nearest", "bigtiff": "if_safer"}


def without_doubts(velocity: xr.Dataset) -> xr.Dataset:
    """Remove the vectors in doubt with their errors, or all if there is no result; lazily.

    A GIS opens a file without its flags. The ground beside the ice has passed the same checks, and
    stays as a test of the map.
    """
    is_kept = xr.Variable((), not velocity.attrs.get("verdict"))
    if "flags" in velocity:
        flags = velocity["flags"].variable.fillna(0).astype(np.int16)
        is_kept = is_kept & (flags & DOUBT_BITS == 0)
    names = [name for name in VELOCITY_LAYERS if name in velocity]
    return velocity.assign({name: velocity[name].variable.where(is_kept) for name in names})


def warn_if_none_is_trusted(velocity: xr.Dataset) -> None:
    """State why the maps of the ice are empty."""
    reason = velocity.attrs.get("verdict")
    if not reason and "flags" in velocity and not is_trusted(velocity["flags"]).any():
        reason = "every vector is in doubt; see the flags"
    if reason:
        warnings.warn(
            f"the GeoTIFFs have no speed on the ice: {reason}. To keep the vectors in doubt, pass "
            "keep_flagged=True or --keep-flagged",
            stacklevel=2,
        )


def write_geotiffs(velocity: xr.Dataset, folder: Path, keep_flagged: bool = False) -> list[Path]:
    """Write a file ``NAME.tif`` for each map of a velocity that is north up; all or none."""
    if folder.suffix.lower() in (".tif", ".tiff"):
        raise ValueError(f"each variable becomes a file; pass a folder, not {folder.name}")
    paths = write_results(folder, plan_geotiffs(velocity, keep_flagged), is_own_geotiff)
    if not keep_flagged:
        warn_if_none_is_trusted(velocity)
    return paths


def is_own_geotiff(path: Path) -> bool:
    """Recognise a GeoTIFF of gdiv by its tags; that of release 0.1.0 has only its STAC item."""
    if has_mark(TIFF_MARK)(path):
        return True
    item = read_record(path.with_name(ITEM))
    is_first_release = item.get("properties", {}).get("processing:software") == {"gdiv": "0.1.0"}
    return is_first_release and path.stem in item.get("assets", {})


def plan_geotiffs(velocity: xr.Dataset, keep_flagged: bool = False) -> dict[str, Content]:
    """Choose the files of a velocity that is north up, each with the function that writes it."""
    velocity = with_own_period(require_crs(velocity))
    is_year = "year" in velocity.coords and own_periods(velocity) is not None
    usual = (*DEFAULT_LAYERS, "count") if is_year else DEFAULT_LAYERS
    names = [name for name in usual if name in velocity]
    names += [name for name in MARKING_LAYERS if name in velocity and (velocity[name] == 1).any()]
    return {
        f"{name}.tif": partial(create_geotiff, velocity, name, keep_flagged=keep_flagged)
        for name in names
    }


def create_geotiff(velocity: xr.Dataset, name: str, path: Path, keep_flagged: bool) -> None:
    """Write one variable tile by tile, so that a large map on disk takes the memory of its ice.

    GDAL makes a cloud-optimised file only as a copy of another. Both are made in memory, because
    GDAL reports no error if a file cannot be written to its end, as on a full disk.
    """
    is_screened = name in VELOCITY_LAYERS and not keep_flagged
    maps = velocity[[name, "flags"] if is_screened and "flags" in velocity else [name]]
    if any(layer.chunks for layer in maps.variables.values()):
        maps = maps.compute()  # each tile would compute its chunks again
    with rasterio.Env(GDAL_CACHEMAX=GDAL_CACHE), MemoryFile() as plain, MemoryFile() as final:
        with plain.open(**_describe_raster(maps[name]), **SPARSE) as file:
            _write_tags(file, maps, name)
            for _, window in file.block_windows():
                rows, columns = window.toslices()
                tile = maps.isel(y=rows, x=columns)
                values = (without_doubts(tile) if is_screened else tile)[name].values
                file.write(values.reshape(-1, window.height, window.width), window=window)
        rasterio.shutil.copy(plain.name, final.name, driver="COG", **CLOUD_OPTIMISED)
        path.write_bytes(final.getbuffer())


def _describe_raster(layer: xr.DataArray) -> dict[str, Any]:
    *bands, height, width = layer.shape
    if len(bands) > 1:
        raise ValueError(f"a GeoTIFF has one dimension of bands; select along {layer.dims[0]}")
    is_float = layer.dtype.kind == "f"
    return {
        "driver": "GTiff",
        "count": bands[0] if bands else 1,
        "height": height,
        "width": width,
        "crs": layer.rio.crs,
        "transform": layer.rio.transform(recalc=True),
        "dtype": layer.dtype.name,
        "nodata": np.nan if is_float else layer.attrs.get("_FillValue"),
        "compress": "none" if is_float else "zstd",  # flags have no empty tiles
        "blockxsize": TILE,
        "blockysize": TILE,
    }


def _write_tags(file: DatasetWriter, maps: xr.Dataset, name: str) -> None:
    """Describe the file and its bands; several years are bands, each with its dates."""
    stated = [key for key in (*REPEATED_ATTRIBUTES, "travel_years") if key in maps.attrs]
    tags = {TIFF_TAGS.get(key, key.upper()): maps.attrs[key] for key in stated}
    tags |= {key: text for key, text in maps[name].attrs.items() if key not in ENCODING_ATTRIBUTES}
    file.update_tags(**tags | {FORMAT_KEY.upper(): FORMAT})
    title = str(tags.get("long_name", name))
    file.descriptions = [title] * file.count
    if maps[name].ndim > 2 and (periods := own_periods(maps)):
        for band, period in enumerate(zip(*periods, strict=True), 1):
            file.set_band_description(band, f"{title}, {format_period(*period)}")
            dates = period_attributes(*period)
            file.update_tags(band, **{key.upper(): date for key, date in dates.items()})
