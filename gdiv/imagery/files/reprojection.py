"""Read one band of a file or an array on any grid: only the window needed, resampled at most once.

Pairs and studies share this code.

Load any band of files in any projection, with or without an EPSG code.

Find scenes whose pixels do not lie on the grid of the study, and describe the difference.

Pixels on the grid are cropped and never resampled. Others are resampled once, when they are read.
"""

import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

import dask.array as da
import numpy as np
import numpy.typing as npt
import rasterio
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasterio.io import DatasetReader, MemoryFile
from rasterio.vrt import WarpedVRT

from gdiv.imagery.files.bands import place_netcdf
from gdiv.imagery.files.rasters import (
    FILL_VALUES,
    GridError,
    check_control,
    crs_name,
    exact_warp,
    is_metric,
    metric_grid,
    open_raster,
)
from gdiv.imagery.grid import (
    COARSEST,
    GRID_TOLERANCE,
    false_northing,
    grid_crs,
    pixel_centres,
    read_epsg,
    read_transform,
    same_zone,
)

#: Rows and columns of a part of an image.
Window: TypeAlias = tuple[slice, slice]
#: Maximum number of pixels that are resampled at once.
MAX_WINDOW = 4096**2
#: Margin of a window for the kernel, in pixels of the coarser grid.
KERNEL = 4
#: Points along each side of a grid whose positions are compared with another grid.
EDGE_POINTS = 33
#: Maximum difference from the identity of a transform that gives positions in pixels.
PIXEL_POSITIONS = 0.51
#: Side of a chunk, pixels.
CHUNK = 512
#: Minimum pixel size relative to the grid; cubic resampling would alias finer pixels.
FINEST = 1 / 8


@dataclass(frozen=True)
class Layer:
    """One band whose pixels are read on demand.

    Attributes
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid of the stored pixels.
    read : callable
        Reads a window, given by its rows and columns, as float32 with NaN for no data.
    """

    grid: GeoBox
    read: Callable[[Window], npt.NDArray[np.float32]]

    def lies_on(self, grid: GeoBox) -> bool:
        """Check whether the pixels coincide with those of a grid, in any order.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox
            Grid.

        Returns
        -------
        bool
            True if no interpolation is needed.
        """
        return self._steps(grid) is not None

    def on_grid(
        self, grid: GeoBox, resampling: Resampling = Resampling.cubic
    ) -> npt.NDArray[np.float32]:
        """Read the pixels on a grid.

        Parameters
        ----------
        grid : odc.geo.geobox.GeoBox
            Grid.
        resampling : Resampling, optional
            Kernel for pixels that do not lie on the grid.

        Returns
        -------
        ndarray, shape (H, W)
            Values; NaN without data.
        """
        steps = self._steps(grid)
        window = cover(self.grid, grid, 0 if steps else KERNEL)
        shape = tuple(part.stop - part.start for part in window)
        if not all(shape):
            return np.full(grid.shape.yx, np.nan, np.float32)
        if steps and steps.a == steps.e == 1 and shape == grid.shape.yx:
            return self.read(window)
        if shape[0] * shape[1] > MAX_WINDOW and max(grid.shape) > 1:
            axis = int(grid.width > grid.height)
            half = grid.shape.yx[axis] // 2
            halves = (grid[:, :half], grid[:, half:]) if axis else (grid[:half, :], grid[half:, :])
            return np.concatenate([self.on_grid(each, resampling) for each in halves], axis)
        stored = self.grid[window]
        # GDAL would estimate the width of the kernel for each block, and blur narrow ones.
        columns, rows = _locate(stored, grid, [0, 1, 0], [0, 0, 1])
        scales = {
            name: min(1 / np.hypot(*(places[1:] - places[0])), 1)
            for name, places in (("XSCALE", columns), ("YSCALE", rows))
        }
        profile = {"count": 1, "dtype": "float32", "nodata": np.nan, "transform": stored.affine}
        with MemoryFile() as memory:
            with memory.open("GTiff", stored.width, stored.height, **profile) as file:
                file.write(self.read(window), 1)
            with memory.open() as file:
                kernel = Resampling.nearest if steps else resampling
                return warp_band(file, 1, stored, grid, resampling=kernel, **scales)

    def _steps(self, grid: GeoBox) -> Affine | None:
        """Transform from the pixels of a grid to the stored ones; None unless they coincide."""
        stored = _in_projection(self.grid, grid)
        exact = ~stored.affine @ grid.affine
        whole = Affine(*np.round(exact[:6]))
        corners = np.array([[0, grid.width, 0], [0, 0, grid.height]])
        error = np.abs(np.subtract(exact @ corners, whole @ corners)).max()
        coincide = whole.is_orthonormal and error <= 2 * GRID_TOLERANCE
        return whole if stored.crs == grid.crs and coincide else None


def file_layer(
    file: DatasetReader, band: int, name: str, voids: Sequence[float], masked: bool = True
) -> Layer:
    """Make a layer of one band of an open file.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.
    band : int
        Number of the band, from 1.
    name : str
        Name of the image, for messages.
    voids : sequence of float
        Values for no data.
    masked : bool, optional
        Apply the mask and the value for no data that the file states, too.

    Returns
    -------
    Layer
        It can be read while the file is open.
    """

    def read(window: Window) -> npt.NDArray[np.float32]:
        stored = file.read(band, window=window, masked=masked)
        with np.errstate(over="ignore"):  # the fill value of a float64 file
            values: npt.NDArray[np.float32] = np.ma.getdata(stored).astype(np.float32)
        values[np.ma.getmask(stored) | np.isin(values, np.array(voids, np.float32))] = np.nan
        return values

    return Layer(file_grid(file, name), read)


def file_grid(file: DatasetReader, name: str) -> GeoBox:
    """Read the grid of an open file.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.
    name : str
        Name of the image, for messages.

    Returns
    -------
    odc.geo.geobox.GeoBox
        Grid, as from `place_image`.
    """
    check_control(file, name)
    if file.driver == "netCDF":
        return place_image(file.shape, *place_netcdf(file, name), name)
    return place_image(file.shape, file.crs, file.transform, name, file.name)


def place_image(
    shape: tuple[int, ...], crs: Any, transform: Affine | None, name: str, path: str = ""
) -> GeoBox:
    """Make the grid of an image.

    Parameters
    ----------
    shape : tuple of int
        Rows and columns.
    crs, transform : CRS and Affine, or None
        Position that the image states.
    name : str
        Name of the image, for messages.
    path : str, optional
        Its file, for the command that corrects it; empty for a DataArray or a netCDF file.

    Returns
    -------
    odc.geo.geobox.GeoBox
        Grid whose CRS has no heights.

    Raises
    ------
    GridError
        If the image has no position, or only one row or column.
    """
    edit = f"rio edit-info {shlex.quote(path)}"
    if min(shape) < 2:
        raise GridError(f"{name} has only one row or column of pixels")
    if not crs:
        fix = f"{edit} --crs EPSG:32632" if path else "image.rio.write_crs(32632)"
        raise GridError(f"{name} has no CRS; assign one, here UTM zone 32 north: {fix}")
    if transform is None or transform.almost_equals(Affine.identity(), PIXEL_POSITIONS):
        fix = f'{edit} --transform "[SIDE, 0, LEFT, 0, -SIDE, TOP]"' if path else "coordinates x, y"
        raise GridError(f"{name} has a CRS but no positions in metres; assign them: {fix}")
    crs = CRS(crs)
    horizontal = crs.proj.to_2d() if len(crs.proj.axis_info) > 2 else crs
    return GeoBox((shape[0], shape[1]), transform, horizontal)


def same_projection(one: CRS, other: CRS) -> bool:
    """Check whether two projections are equal, by their codes or definitions.

    Parameters
    ----------
    one, other : odc.geo.crs.CRS
        Projections.

    Returns
    -------
    bool
        True also for both halves of a UTM zone, and for a CRS that was written without its datum.
    """
    return one == other or same_zone(one.epsg, other.epsg) or one.proj.equals(other.proj)


def cover(grid: GeoBox, other: GeoBox, margin: int = 0) -> Window:
    """Find the part of a grid that covers another grid.

    Parameters
    ----------
    grid, other : odc.geo.geobox.GeoBox
        Grids in any projections.
    margin : int, optional
        Width that is added on all sides, in pixels of the coarser grid.

    Returns
    -------
    tuple of slice
        Rows and columns of `grid`; empty if the grids do not overlap.
    """
    across = np.linspace(0, 1, EDGE_POINTS)
    columns, rows = _locate(grid, other, *np.meshgrid(across * other.width, across * other.height))
    if not rows.size:
        return slice(0, 0), slice(0, 0)
    rim = margin * max(max(np.ptp(rows), np.ptp(columns)) / max(other.shape), 1)
    ends = [
        np.clip(np.round([places.min() - rim, places.max() + rim]), 0, size).astype(int).tolist()
        for places, size in ((rows, grid.height), (columns, grid.width))
    ]
    return slice(*ends[0]), slice(*ends[1])


def warp_band(
    file: DatasetReader, band: int, stored: GeoBox, grid: GeoBox, **options: Any
) -> npt.NDArray[np.float32]:
    """Resample a band with exact positions, which `rasterio.warp.reproject` does not offer.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.
    band : int
        Number of the band, from 1.
    stored, grid : odc.geo.geobox.GeoBox
        Grids of the file and of the result.
    **options
        Passed to `rasterio.vrt.WarpedVRT`.

    Returns
    -------
    ndarray, shape (H, W)
        Values; NaN without data.
    """
    stored = _in_projection(stored, grid)
    crs = grid_crs(stored).to_wkt()
    west, _, east, _ = stored.extent.boundingbox
    if grid_crs(stored).geographic and max(-west, east) > 180:
        crs = f"{rasterio.CRS.from_wkt(crs).to_proj4()} +lon_wrap={(west + east) / 2:f}"
    options |= {"src_crs": crs, "src_transform": stored.affine, "crs": grid_crs(grid).to_wkt()}
    options |= {"transform": grid.affine, "height": grid.height, "width": grid.width}
    with WarpedVRT(file, **options, **exact_warp(file, band)) as warped:
        values: npt.NDArray[np.float32] = warped.read(band)
    return values


def _locate(grid: GeoBox, other: GeoBox, columns: Any, rows: Any) -> tuple[Any, Any]:
    """Columns and rows in a grid of points of another, without those outside its projection."""
    other = _in_projection(other, grid)
    points: Any = np.ravel(columns), np.ravel(rows)
    x, y = other.affine @ points
    if other.crs != grid.crs:
        x, y = grid_crs(other).transformer_to_crs(grid_crs(grid))(x, y)
    known = np.isfinite(x) & np.isfinite(y)
    x, y = x[known], y[known]
    if grid_crs(grid).geographic:  # longitudes may run beyond 180 degrees
        middle = grid.extent.centroid.coords[0][0]
        x = (x - middle + 180) % 360 - 180 + middle
    places: tuple[Any, Any] = ~grid.affine @ (x, y)
    return places


def _in_projection(grid: GeoBox, target: GeoBox) -> GeoBox:
    """Grid with the CRS of another one, if both have the same projection; otherwise unchanged."""
    crs, wanted = grid_crs(grid), grid_crs(target)
    if crs == wanted or not same_projection(crs, wanted):
        return grid
    northing = false_northing(crs.epsg, wanted.epsg)
    return GeoBox(grid.shape, Affine.translation(0, northing) @ grid.affine, wanted)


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


class PixelError(ValueError):
    """The pixels of a scene cannot be resampled to a grid; the message is a short reason."""


def locate_pixels(item: dict[str, Any], asset: str) -> tuple[CRS | None, Affine | None]:
    """Locate the pixels of an asset, from its file if it is local, otherwise from the item.

    Parameters
    ----------
    item : dict
        STAC item.
    asset : str
        Name of the asset.

    Returns
    -------
    crs, transform : CRS and Affine, or None
        Position of the pixels; None where the item does not state it.

    Raises
    ------
    PixelError
        If a local file cannot be read, has no CRS or contains complex numbers.
    """
    link = str(item["assets"][asset]["href"])
    if "://" not in link:
        grid = read_grid(link)
        return grid.crs, grid.affine
    numbers = read_transform(item, asset)
    epsg = read_epsg(item)
    definition = epsg or item["properties"].get("proj:wkt2")
    return CRS(definition) if definition else None, Affine(*numbers) if numbers else None


def read_grid(path: str) -> GeoBox:
    """Read the grid of a local file that can be matched.

    Parameters
    ----------
    path : str
        File, as for `gdiv.imagery.files.rasters.open_raster`.

    Returns
    -------
    odc.geo.geobox.GeoBox
        Its grid.

    Raises
    ------
    PixelError
        If the file cannot be read, has no position or contains complex numbers.
    """
    try:
        with open_raster(path) as file:
            if file.crs is None and file.driver != "netCDF":
                raise PixelError("its file has no CRS")
            if file.count and file.dtypes[0].startswith("complex"):
                raise PixelError("its file contains complex numbers")
            return file_grid(file, "its file")
    except GridError as error:
        raise PixelError(str(error)) from None
    except rasterio.errors.RasterioIOError:
        raise PixelError(
            "could not be read: the file is missing, or is neither GeoTIFF nor JPEG 2000"
        ) from None


def describe_difference(
    crs: CRS | None, transform: Affine | None, grid: GeoBox, any_size: bool = False
) -> str:
    """Describe how pixels differ from those of a grid.

    Parameters
    ----------
    crs : CRS or None
        Projection of the pixels.
    transform : Affine or None
        Their transform.
    grid : odc.geo.geobox.GeoBox
        Grid with a CRS.
    any_size : bool, optional
        True to accept pixels of any size.

    Returns
    -------
    str
        Description, such as "pixels of 12.5 m"; empty if the pixels lie on the grid or their
        position is unknown.

    Raises
    ------
    PixelError
        If the pixels are much coarser or finer than the grid.

    Examples
    --------
    >>> grid = GeoBox((10, 10), Affine(10, 0, 500000, 0, -10, 5000000), "EPSG:32632")
    >>> describe_difference(grid.crs, Affine(10, 0, 499980, 0, -10, 5000100), grid)
    ''
    >>> describe_difference(CRS(32633), Affine(10, 0, 0, 0, -10, 5000000), grid)
    'pixels of EPSG:32633'
    >>> describe_difference(grid.crs, Affine(10, 0, 499983, 0, -10, 5000100), grid)
    'pixels 0.30 px east and 0.00 px south of the grid'
    """
    here = grid_crs(grid)
    step = grid.affine.a
    if crs is None:
        return ""
    if transform is not None and crs.projected and not any_size:
        _check_size(metric_grid(GeoBox((1, 1), transform, crs)).affine.a, step)
    if not same_projection(crs, here):
        return f"pixels of {crs_name(GeoBox((1, 1), Affine.identity(), crs))}"
    if transform is None:
        return ""
    shape = (transform.a, transform.b, transform.d, transform.e)
    if not np.allclose(
        shape, (step, 0.0, 0.0, -step), rtol=0, atol=GRID_TOLERANCE * step / max(grid.shape)
    ):
        sides = np.hypot(shape[:2], shape[2:])
        drift = GRID_TOLERANCE / (1 if transform.b or transform.d else max(grid.shape))
        if np.allclose(sides, step, rtol=drift):
            return "rotated pixels"
        return f"pixels of {' x '.join(dict.fromkeys(f'{side:g}' for side in sides))} m"
    top = transform.f + false_northing(crs.epsg, here.epsg)
    right, below = ((transform.c - grid.affine.c) / step, (grid.affine.f - top) / step)
    east, south = (shift - round(shift) for shift in (right, below))
    if max(abs(east), abs(south)) > GRID_TOLERANCE:
        return f"pixels {east:.2f} px east and {south:.2f} px south of the grid"
    return ""


def _check_size(size: float, step: float) -> None:
    """Raise an error if pixels are much coarser or finer than those of a grid."""
    if not FINEST <= size / step <= COARSEST:
        kind = "coarse" if size > step else "fine"
        raise PixelError(f"its pixels of {size:g} m are too {kind} for the study's of {step:g} m")
