"""Load any band of files in any projection, with or without an EPSG code."""

from typing import Any

import dask.array as da
import numpy as np
import numpy.typing as npt
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling

from gdiv.imagery.grid import pixel_centres
from gdiv.imagery.layers import file_layer, warp_band
from gdiv.imagery.pixel_checks import is_metric
from gdiv.imagery.rasters import FILL_VALUES, open_raster

__all__ = ["CHUNK", "load_aligned"]

#: Side of a chunk, pixels.
CHUNK = 512


def load_aligned(
    files: list[str],
    bands: list[int],
    grid: GeoBox,
    dtype: npt.DTypeLike,
    nodata: float = np.nan,
    resampling: Resampling = Resampling.nearest,
    options: dict[str, str] | None = None,
    fills: list[float] | None = None,
) -> xr.DataArray:
    """Load one band of each file lazily on a grid.

    Parameters
    ----------
    files : list of str
        GeoTIFFs, one per scene.
    bands : list of int
        Number of the band of each file, from 1.
    grid : odc.geo.geobox.GeoBox
        Grid of the result.
    dtype : dtype
        Type of the result.
    nodata : float, optional
        Value for no data, also outside the files.
    resampling : Resampling, optional
        Kernel used to resample pixels. The default keeps the values of pixels that lie on the grid.
    options : dict, optional
        Settings of GDAL, such as the access to a bucket.
    fills : list of float, optional
        Further value for no data in each image, such as that of its frame.

    Returns
    -------
    xarray.DataArray
        Numbers ``(time, y, x)``.
    """
    layers = [
        da.map_blocks(
            _read_block,
            file=file,
            band=band,
            fill=fill,
            grid=grid,
            nodata=nodata,
            resampling=resampling,
            settings=options or {},
            dtype=np.float32,
            chunks=da.core.normalize_chunks(CHUNK, tuple(grid.shape)),
        )
        for file, band, fill in zip(files, bands, fills or [0] * len(files), strict=True)
    ]
    stack = da.stack(layers).astype(dtype)
    return xr.DataArray(stack, coords=pixel_centres(grid), dims=("time", "y", "x"))


def _read_block(
    file: str,
    band: int,
    fill: float,
    grid: GeoBox,
    nodata: float,
    resampling: Resampling,
    settings: dict[str, str],
    block_info: dict[None, Any],
) -> npt.NDArray[np.float32]:
    """Pixels of one band of a file on one block of the grid."""
    block = grid[tuple(slice(*ends) for ends in block_info[None]["array-location"])]
    with rasterio.Env(**settings), open_raster(file) as opened:
        # Files do not always state the value of pixels without data; in masks, zero may be a class.
        voids = (0, fill, np.inf, -np.inf, *FILL_VALUES) if np.isnan(nodata) else (nodata,)
        layer = file_layer(opened, band, file, voids)
        has_frame = fill not in (0, opened.nodata)
        is_plain = opened.driver != "netCDF" and not has_frame and is_metric(layer.grid)
        if is_plain and resampling != Resampling.nearest and not layer.lies_on(block):
            # Directly from the file, as the scenes that stackstac reads.
            pixels = warp_band(opened, band, layer.grid, block, resampling=resampling)
        else:
            pixels = layer.on_grid(block, resampling)
    return np.where(np.isnan(pixels), np.float32(nodata), pixels)
