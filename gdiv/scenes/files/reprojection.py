"""Read one band of a file or an array on any grid, for pairs and studies alike.

Only the window that is needed is read. Pixels on the grid are cropped and never resampled; others
are resampled once. Projections need no EPSG code, and bands are numbered from 1.
"""

import shlex
from collections.abc import Callable, Iterable, Sequence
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
from rasterio.enums import MaskFlags, Resampling
from rasterio.io import DatasetReader, MemoryFile
from rasterio.vrt import WarpedVRT

from gdiv.scenes.files.bands import place_netcdf
from gdiv.scenes.files.rasters import (
    FILL_VALUES,
    GridError,
    check_control,
    crs_name,
    exact_warp,
    forgetting_damage,
    is_metric,
    metric_grid,
    open_raster,
)
from gdiv.scenes.grid import (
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
#: Part of a pixel by which a centre on an edge counts as beyond it, as in GDAL.
TIE = 1e-10
#: Types whose numbers, and values for no data, stay the same as float32.
EXACT = ("uint8", "int8", "uint16", "int16")
#: Side of a chunk, pixels.
CHUNK = 512
#: Minimum pixel size relative to the grid; cubic resampling would alias finer pixels.
FINEST = 1 / 8


class PixelError(ValueError):
    """The pixels of a scene cannot be resampled to a grid; the message is a short reason."""


@dataclass(frozen=True)
class Layer:
    """One band whose pixels are read on demand."""

    grid: GeoBox
    #: Reads a window of the stored pixels, with NaN for no data.
    read: Callable[[Window], npt.NDArray[np.float32]]

    def lies_on(self, grid: GeoBox) -> bool:
        """Check whether the pixels coincide with those of a grid, in any order."""
        return self._steps(grid) is not None

    def on_grid(
        self, grid: GeoBox, resampling: Resampling = Resampling.cubic
    ) -> npt.NDArray[np.float32]:
        """Read the pixels on a grid, NaN without data; only those not on it are resampled."""
        steps, mapping = self._steps(grid), self._parallel(grid)
        is_picked = steps or resampling == Resampling.nearest
        if (
            is_picked
            and mapping
            and abs(mapping.determinant) * np.prod(grid.shape.yx) <= MAX_WINDOW
        ):
            return self._pick(mapping, grid)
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

    def _parallel(self, grid: GeoBox) -> Affine | None:
        """Transform from the pixels of a grid to the stored ones, if their axes are parallel."""
        stored = _in_projection(self.grid, grid)
        mapping = ~stored.affine @ grid.affine
        return mapping if stored.crs == grid.crs and mapping.b == mapping.d == 0 else None

    def _pick(self, mapping: Affine, grid: GeoBox) -> npt.NDArray[np.float32]:
        """Read the nearest pixels by their indices, which takes a tenth of the time of GDAL."""
        centres = (np.arange(side) + 0.5 for side in grid.shape.yx)
        axes = zip((mapping.f, mapping.c), (mapping.e, mapping.a), centres, strict=True)
        rows, columns = (np.floor(first + step * at + TIE).astype(int) for first, step, at in axes)
        has_row = (rows >= 0) & (rows < self.grid.height)
        has_column = (columns >= 0) & (columns < self.grid.width)
        values = np.full(grid.shape.yx, np.nan, np.float32)
        if has_row.any() and has_column.any():
            rows, columns = rows[has_row], columns[has_column]
            top, left = int(rows.min()), int(columns.min())
            part = self.read((slice(top, rows.max() + 1), slice(left, columns.max() + 1)))
            values[_span(has_row), _span(has_column)] = part[rows - top].take(columns - left, 1)
        return values

    def _steps(self, grid: GeoBox) -> Affine | None:
        """Transform from the pixels of a grid to the stored ones; None unless they coincide."""
        stored = _in_projection(self.grid, grid)
        exact = ~stored.affine @ grid.affine
        whole = Affine(*np.round(exact[:6]))
        corners = np.array([[0, grid.width, 0], [0, 0, grid.height]])
        error = np.abs(np.subtract(exact @ corners, whole @ corners)).max()
        coincide = whole.is_orthonormal and error <= 2 * GRID_TOLERANCE
        return whole if stored.crs == grid.crs and coincide else None


def _span(chosen: npt.NDArray[np.bool_]) -> slice:
    first = int(chosen.argmax())
    return slice(first, first + int(chosen.sum()))


def first_with_data(parts: Iterable[npt.NDArray[Any]], void: float = np.nan) -> npt.NDArray[Any]:
    """Join the tiles of one acquisition on one grid; later ones are only read for the gaps."""
    parts = iter(parts)
    joined = next(parts)
    while (gaps := (joined == void) | np.isnan(joined)).any():
        if (part := next(parts, None)) is None:
            break
        joined = np.where(gaps, part, joined)
    return joined


def spanning_grid(grid: GeoBox, others: Iterable[GeoBox]) -> GeoBox:
    """Extend the pixels of a grid over others in any projection."""
    outlines = (each.extent.to_crs(grid_crs(grid)).exterior.points for each in others)
    corners = np.array([~grid.affine @ point for points in outlines for point in points]).round(3)
    (left, top), (right, bottom) = np.floor(corners.min(0)), np.ceil(corners.max(0))
    shape = (int(bottom - top), int(right - left))
    return GeoBox(shape, grid.translate_pix(left, top).affine, grid.crs)


def join_layers(tiles: Sequence[Layer]) -> Layer:
    """Join the tiles of one acquisition on the pixels of the first."""
    if len(tiles) == 1:
        return tiles[0]
    grid = spanning_grid(tiles[0].grid, [tile.grid for tile in tiles])
    return Layer(grid, lambda window: first_with_data(tile.on_grid(grid[window]) for tile in tiles))


def file_layer(
    file: DatasetReader, band: int, name: str, voids: Sequence[float], masked: bool = True
) -> Layer:
    """Make a layer of one band, which can be read while the file is open.

    `voids` are values for no data; `masked` also applies the mask and the value of the file.
    """
    # GDAL would read the band again to compare it with its value for no data.
    is_whole = file.dtypes[band - 1] in EXACT
    if masked and is_whole and file.mask_flag_enums[band - 1] == [MaskFlags.nodata]:
        voids, masked = [*voids, file.nodatavals[band - 1]], False

    def read(window: Window) -> npt.NDArray[np.float32]:
        stored = file.read(band, window=window, masked=masked)
        with np.errstate(over="ignore"):  # the fill value of a float64 file
            values: npt.NDArray[np.float32] = np.ma.getdata(stored).astype(np.float32)
        values[np.ma.getmask(stored) | np.isin(values, np.array(voids, np.float32))] = np.nan
        return values

    return Layer(file_grid(file, name), read)


def file_grid(file: DatasetReader, name: str) -> GeoBox:
    """Read the grid of an open file, which is called `name` in messages."""
    check_control(file, name)
    if file.driver == "netCDF":
        return place_image(file.shape, *place_netcdf(file, name), name)
    return place_image(file.shape, file.crs, file.transform, name, file.name)


def place_image(
    shape: tuple[int, ...], crs: Any, transform: Affine | None, name: str, path: str = ""
) -> GeoBox:
    """Make the grid of an image, with a CRS without heights, or raise a GridError.

    `path` is its file in the command that corrects it; empty for a DataArray or a netCDF file.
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
    """Compare projections; halves of a UTM zone, or a CRS without its datum, count as equal."""
    return one == other or same_zone(one.epsg, other.epsg) or one.proj.equals(other.proj)


def cover(grid: GeoBox, other: GeoBox, margin: int = 0) -> Window:
    """Find the window of a grid that covers another in any projection; empty without overlap.

    `margin` is added on all sides, in pixels of the coarser grid.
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
    """Resample a band with exact positions, which `rasterio.warp.reproject` does not offer."""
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
    overview: bool = False,
) -> xr.DataArray:
    """Load one band of each file lazily as ``(time, y, x)``, with `nodata` outside the files.

    `options` are settings of GDAL, such as the access to a bucket. `fills` has one further value
    for no data per file, such as that of its frame.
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
            overview=overview,
            dtype=np.float32,
            chunks=da.core.normalize_chunks(CHUNK, tuple(grid.shape)),
        )
        for file, band, fill in zip(files, bands, fills or [0] * len(files), strict=True)
    ]
    stack = da.stack(layers).astype(dtype)
    return xr.DataArray(stack, coords=pixel_centres(grid), dims=("time", "y", "x"))


def _read_block(grid: GeoBox, block_info: dict[None, Any], **band: Any) -> npt.NDArray[np.float32]:
    block = grid[tuple(slice(*ends) for ends in block_info[None]["array-location"])]
    return read_aligned(grids=[block], **band)[0]


def read_aligned(
    file: str,
    band: int,
    grids: Sequence[GeoBox],
    nodata: float = np.nan,
    resampling: Resampling = Resampling.nearest,
    settings: dict[str, str] | None = None,
    fill: float = 0,
    overview: bool = False,
) -> list[npt.NDArray[np.float32]]:
    """Open a file once, and read one band on some grids; the arguments are `load_aligned`'s."""
    with (
        rasterio.Env(**settings or {}),
        forgetting_damage(file),
        open_raster(file, overview=overview, pixels=True) as opened,
    ):
        # Files do not always state the value of pixels without data; in masks, zero may be a class.
        voids = (0, fill, np.inf, -np.inf, *FILL_VALUES) if np.isnan(nodata) else (nodata,)
        layer = file_layer(opened, band, file, voids)
        # In one read, GDAL requests a row of blocks at once. Block by block, it would read ahead
        # and download up to twice as much. Classes take so few bytes that gaps do not matter.
        for group in _side_by_side(grids) if np.isnan(nodata) else [grids]:
            if len(group) > 1:
                _cache_blocks(opened, band, [cover(layer.grid, grid) for grid in group])
        is_plain = opened.driver != "netCDF" and fill in (0, opened.nodata)

        def read(grid: GeoBox) -> npt.NDArray[np.float32]:
            is_warped = resampling != Resampling.nearest and not layer.lies_on(grid)
            if is_warped and is_plain and is_metric(layer.grid):
                # Directly from the file, as the scenes that stackstac reads.
                return warp_band(opened, band, layer.grid, grid, resampling=resampling)
            return layer.on_grid(grid, resampling)

        parts = list(map(read, grids))
    if np.isnan(nodata):
        return parts
    return [np.where(np.isnan(each), np.float32(nodata), each) for each in parts]


def _side_by_side(grids: Sequence[GeoBox]) -> list[list[GeoBox]]:
    """Group the grids that follow each other in a row without a gap."""
    groups: list[list[GeoBox]] = []
    for grid in grids:
        if groups and groups[-1][-1].right == grid:
            groups[-1].append(grid)
        else:
            groups.append([grid])
    return groups


def _cache_blocks(file: DatasetReader, band: int, windows: list[Window]) -> None:
    ends = np.array([[(part.start, part.stop) for part in window] for window in windows])
    first, last = ends[..., 0].min(0), ends[..., 1].max(0)
    if 0 < np.prod(last - first) <= MAX_WINDOW:
        file.read(band, window=tuple(zip(first.tolist(), last.tolist(), strict=True)))


def locate_pixels(item: dict[str, Any], asset: str) -> tuple[CRS | None, Affine | None]:
    """Locate the pixels of an asset, from its file if it is local, otherwise from the item."""
    link = str(item["assets"][asset]["href"])
    if "://" not in link:
        grid = read_grid(link)
        return grid.crs, grid.affine
    numbers = read_transform(item, asset)
    epsg = read_epsg(item)
    definition = epsg or item["properties"].get("proj:wkt2")
    return CRS(definition) if definition else None, Affine(*numbers) if numbers else None


def read_grid(path: str) -> GeoBox:
    """Read the grid of a local file, or raise a PixelError if it cannot be matched."""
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
    """Describe how pixels differ from those of a grid; empty if they lie on it or are not placed.

    Without `any_size`, much coarser or finer pixels raise a PixelError.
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
    if not FINEST <= size / step <= COARSEST:
        kind = "coarse" if size > step else "fine"
        raise PixelError(f"its pixels of {size:g} m are too {kind} for the study's of {step:g} m")
