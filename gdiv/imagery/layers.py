"""Read one band of a file or an array on any grid: only the window needed, resampled at most once.

Pairs and studies share this code.
"""

import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import rasterio
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasterio.io import DatasetReader, MemoryFile
from rasterio.vrt import WarpedVRT

from gdiv.imagery.axes import place_netcdf
from gdiv.imagery.grid import GRID_TOLERANCE, false_northing, grid_crs, same_zone
from gdiv.imagery.pixel_checks import GridError, check_control
from gdiv.imagery.rasters import exact_warp

__all__ = [
    "Layer",
    "Window",
    "cover",
    "file_grid",
    "file_layer",
    "place_image",
    "same_projection",
    "warp_band",
]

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
