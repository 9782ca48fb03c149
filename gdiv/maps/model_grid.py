"""Read the grid of an ice-flow model, with its maps, from its netCDF file or a GeoTIFF."""

import warnings
from pathlib import Path
from typing import Any

import numpy as np
import rasterio
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox

from gdiv.base.errors import listed
from gdiv.maps.field import SQUARE, ProductError
from gdiv.scenes.grid import pixel_centres
from gdiv.scenes.regridding import open_map, read_band

#: Attribute in which OGGM and IGM state their projection.
PROJECTION = "pyproj_srs"
#: Prefix of global attributes among the tags of GDAL.
GLOBAL = "NC_GLOBAL#"


def read_model_file(path: Path, crs: int | str | None) -> tuple[GeoBox, xr.Dataset]:
    """Read a grid, north up, and the maps on it; `crs` is for a file that states none."""
    try:
        maps, stated = _read_netcdf(path) if path.suffix.lower() == ".nc" else _read_raster(path)
    except (rasterio.RasterioIOError, ValueError) as error:
        raise ProductError(
            f"the grid {path} could not be read ({error}); pass a GeoTIFF, or a netCDF file with "
            "the coordinates x and y"
        ) from None
    if not (stated or crs):
        raise ProductError(f"{path} states no projection; name it: --crs EPSG:2056, or crs=")
    maps = maps.sortby("x").sortby("y", ascending=False)
    x, y = (maps[axis].values.astype(float) for axis in "xy")
    steps = np.concatenate([np.diff(x), -np.diff(y)])
    if min(x.size, y.size) < 2 or np.ptp(steps) > SQUARE * steps.mean():
        raise ProductError(f"{path} has no regular grid of square cells; pass a resolution instead")
    width, height = np.diff(x).mean(), np.diff(y).mean()
    transform = Affine(width, 0, x[0] - width / 2, 0, height, y[0] - height / 2)
    return GeoBox((y.size, x.size), transform, stated or crs), maps


def _read_raster(path: Path) -> tuple[xr.Dataset, Any]:
    with open_map(path) as file:
        grid = GeoBox(file.shape, file.transform, file.crs)
        return xr.Dataset(coords=pixel_centres(grid)), file.crs


def _read_netcdf(path: Path) -> tuple[xr.Dataset, Any]:
    timed: list[str] = []
    dropped: list[str] = []
    # Rows must keep the order of the coordinate y, whatever GDAL takes that to be.
    with rasterio.Env(GDAL_NETCDF_BOTTOMUP="NO"):
        with open_map(path) as file:
            names = [each.rpartition(":")[2] for each in file.subdatasets]
            names = names or [file.tags(band)["NETCDF_VARNAME"] for band in file.indexes[:1]]
            tags = {key: text for key, text in file.tags().items() if key.startswith(GLOBAL)}
        maps = xr.Dataset(attrs={key.removeprefix(GLOBAL): text for key, text in tags.items()})
        for axis in "xy":
            with open_map(path / axis) as file:
                maps.coords[axis] = file.read(1).ravel()
        crs = maps.attrs.get(PROJECTION)
        for name in names:
            with open_map(path / name) as file:
                crs = crs or file.crs
                if file.shape != (maps.y.size, maps.x.size):
                    dropped += [] if name.endswith(("bounds", "bnds")) else [name]
                    continue
                timed += [name] if file.count > 1 else []
                labels = {
                    k: text for k, text in file.tags(1).items() if k in ("units", "long_name")
                }
                maps[name] = (("y", "x"), read_band(file, file.count), labels)
    if timed:
        message = f"{listed(timed)} of {path.name} have several times or levels; the last is used"
        warnings.warn(message, stacklevel=2)
    if dropped:
        message = f"{listed(dropped)} of {path.name} are no maps (y, x), and are not copied"
        warnings.warn(message, stacklevel=2)
    return maps, crs
