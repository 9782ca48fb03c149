"""Grids and their projections: place any pixels north up in metres, with the scale of the map.

UTM has scale errors of up to 0.1 %, polar stereographic grids of 4 % at 60 degrees latitude. True
north deviates from grid north by a few degrees in UTM, and by any angle on polar grids.
"""

import math
import re
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, cast

import dask.array as da
import numpy as np
import numpy.typing as npt
import odc.geo.xr  # noqa: F401  (registers .odc)
import rasterio
import rioxarray  # noqa: F401  (registers .rio)
import shapely
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from odc.geo.geom import point
from pyproj import Proj, Transformer
from pyproj.exceptions import ProjError

from gdiv.base.errors import InputError
from gdiv.pixels.arrays import Image, Window

#: Pixels up to which a layer beside the scenes is held in memory (16 MB), and else its chunks.
EAGER_PIXELS = 2**22
LAYER_CHUNK = 512
#: Attributes of the scale of a projection.
MAP_SCALE = {"units": "1", "long_name": "map distance per ground distance"}
#: Values with named axes, but without coordinates.
type Variable = xr.Variable[Any, Any, Any]
#: West, south, east, north in degrees; west exceeds east if the box crosses 180 degrees.
type Box = tuple[float, float, float, float]
#: Name of the CF grid mapping, which rioxarray and odc-geo also find where the link to it was lost.
GRID_MAPPING = "spatial_ref"
#: The same in cubes of ITS_LIVE.
ITSLIVE_MAPPING = "mapping"
#: Attribute of a velocity component with the CRS along whose axes it lies. Unlike the grid mapping,
#: it stays unchanged when another tool resamples the map.
AXES_CRS = "axes_crs"
#: Name of such a component, perhaps of one year.
COMPONENT_NAME = re.compile(r"v[xy](_\d{4})?")
#: Projections of the polar regions, and the latitudes beyond which they are used.
ARCTIC, ANTARCTIC = 3413, 3031
NORTHERN, SOUTHERN = 80.0, -78.0
#: False northing of UTM zones in the south, m.
UTM_SOUTH = 1e7
#: Width and height are multiples of this many pixels, so that coarser versions of the grid and the
#: 20 m mask of Sentinel-2 cover the same extent.
MULTIPLE = 4
#: Maximum relative difference between the two sides of a pixel: 0.01 px over a Sentinel-2 tile. The
#: coordinates of a DataArray with pixels of 0.3 m are rounded by more than 1e-9 of a pixel.
SQUARE_TOLERANCE = 1e-6
#: Maximum offset between two grids that counts as rounding, in pixels.
GRID_TOLERANCE = 0.01
#: Spacing in pixels of the points at which the projection is computed, with interpolation between.
STEP = 64

#: Largest difference from the identity of a transform that gives positions in pixels.
PIXEL_POSITIONS = 0.51

#: Largest scale error of a projection. UTM and polar stereographic CRS stay below it in their area
#: of use; Web Mercator is 44 % too large in the Alps.
MAX_SCALE_ERROR = 0.05

#: Largest ratio of two pixel sizes that count as similar.
SIMILAR = 1.25

#: Stands for a projection that is missing or has no EPSG code, where two grids share it.
ANY_PLANE = 3857

#: Largest error of a resampled position, pixels. By default, GDAL errs by an eighth of a pixel.
MAX_POSITION_ERROR = 0.001

#: Margin of a window for the kernel of a resampling, pixels.
KERNEL = 4

#: Points along each side of a grid whose positions are compared with another grid.
EDGE_POINTS = 33


def study_grid(
    bbox: Box, crs: int | str, spacing: float = 10.0, origin: tuple[float, float] = (0.0, 0.0)
) -> GeoBox:
    """Make the smallest north-up grid that covers a box, with sides of multiples of four pixels.

    Pixel edges lie at `origin` plus multiples of `spacing` (m), so that scenes on such a grid are
    cropped and never resampled. The default is that of Sentinel-2's near infrared.
    """
    to_metres = Transformer.from_crs(4326, crs, always_xy=True)
    west, south, east, north = to_metres.transform_bounds(*bbox)
    step = MULTIPLE * spacing
    left = np.floor((west - origin[0]) / step) * step + origin[0]
    bottom = np.floor((south - origin[1]) / step) * step + origin[1]
    columns = MULTIPLE * int(np.ceil((east - left) / step))
    rows = MULTIPLE * int(np.ceil((north - bottom) / step))
    return GeoBox(
        (rows, columns),
        affine=Affine(spacing, 0, left, 0, -spacing, bottom + rows * spacing),
        crs=crs,
    )


def box_polygon(box: Box) -> shapely.Geometry:
    """Make the polygon of a box in degrees: one rectangle, or two on both sides of 180 degrees."""
    west, south, east, north = box
    if west <= east:
        return shapely.box(*box)
    parts = [shapely.box(west, south, 180, north), shapely.box(-180, south, east, north)]
    return shapely.MultiPolygon(parts)


def choose_projection(longitude: float, latitude: float) -> int:
    """Choose the EPSG code of the UTM zone of a position, or of its polar region.

    Zones are wider in southern Norway and Svalbard. The EPSG registry, and thus pyproj, ignores it.
    """
    if not SOUTHERN < latitude < NORTHERN:
        return ARCTIC if latitude > 0 else ANTARCTIC
    zone = int((longitude + 180) % 360 // 6) + 1
    if 56 <= latitude < 64 and 3 <= longitude < 12:
        zone = 32
    elif latitude >= 72 and 0 <= longitude < 42:
        zone = 31 + 2 * int((longitude + 3) // 12)  # only odd zones, with limits at 9, 21 and 33
    return (32600 if latitude >= 0 else 32700) + zone


def utm_half(epsg: int, is_southern: bool) -> int:
    """Return the code of one half of a UTM zone; that of another projection is unchanged."""
    if epsg // 100 not in (326, 327):
        return epsg
    return (32700 if is_southern else 32600) + epsg % 100


def same_zone(epsg: int | None, other: int | None) -> bool:
    """Check whether two codes denote one projection: equal, or both halves of one UTM zone."""
    if epsg is None or other is None:
        return False  # only definitions can be compared
    return utm_half(epsg, is_southern=False) == utm_half(other, is_southern=False)


def false_northing(epsg: int | None, target: int | None) -> float:
    """Return the metres to add to a northing to convert it to the other half of its UTM zone.

    Landsat uses northern UTM zones in the southern hemisphere as well.
    """
    if epsg is None or target is None or epsg == target or not same_zone(epsg, target):
        return 0.0
    return UTM_SOUTH if target // 100 == 327 else -UTM_SOUTH


def geobox_of(data: xr.Dataset) -> GeoBox:
    """Return the grid of a dataset that is known to have one."""
    return cast(GeoBox, data.odc.geobox)


def crs_of(data: xr.Dataset | xr.DataArray) -> Any:
    """Return the CRS, as rasterio has it, of data that are known to have one."""
    return data.rio.crs


def grid_crs(grid: GeoBox) -> CRS:
    """Return the CRS of a grid; all grids of gdiv have one, although `GeoBox` allows None."""
    return cast(CRS, grid.crs)


def crs_name(grid: GeoBox) -> str:
    """Return a short name of the CRS of a grid: its EPSG code, or the name in its definition."""
    crs = grid.crs
    if crs is None:
        return "no CRS"
    return f"EPSG:{crs.epsg}" if crs.epsg else str(crs.proj.name)


def pixel_centres(grid: GeoBox) -> dict[str, npt.NDArray[np.float64]]:
    """Return the northings ``y`` and eastings ``x`` of a grid, as coordinates for xarray."""
    return {axis: grid.coordinates[axis].values for axis in ("y", "x")}


def map_scale(grid: GeoBox) -> xr.DataArray:
    """Compute map distance per ground distance, float32 ``(y, x)``, in a conformal projection.

    It is the geometric mean of the scales along the meridian and along the parallel.
    """
    factors = _projection_factors(grid)
    values = np.sqrt(factors.meridional_scale * factors.parallel_scale)
    return _on_grid(grid, values).assign_attrs(MAP_SCALE)


def meridian_convergence(grid: GeoBox) -> xr.DataArray:
    """Compute the anticlockwise angle from grid north to true north, degrees ``(y, x)``."""
    factors = _projection_factors(grid)
    # Sine and cosine are interpolated, because the angle itself jumps from 180 to -180 degrees.
    angle = np.radians(factors.meridian_convergence)
    sine = _on_grid(grid, np.sin(angle))
    cosine = _on_grid(grid, np.cos(angle))
    angles = xr.DataArray(np.degrees(np.arctan2(sine, cosine)))
    return angles.assign_attrs(
        units="degree", long_name="angle from grid north to true north, anticlockwise"
    )


def lazy_if_large(compute: Callable[[GeoBox], Any], grid: GeoBox) -> Any:
    """Compute a float32 layer of a grid; that of a large one chunk by chunk, when it is read."""
    if grid.width * grid.height <= EAGER_PIXELS:
        return np.asarray(compute(grid))

    def compute_chunk(block_info: dict[None, Any]) -> Image:
        part = grid[tuple(slice(*ends) for ends in block_info[None]["array-location"])]
        return np.asarray(compute(part.pad(1)))[1:-1, 1:-1]  # a single row has no direction

    chunks = da.core.normalize_chunks(LAYER_CHUNK, grid.shape.yx)
    return da.map_blocks(compute_chunk, chunks=chunks, meta=np.empty((0, 0), np.float32))


def _projection_factors(grid: GeoBox) -> Any:
    """Factors of the projection, from pyproj, at points that span a grid evenly."""
    rows, columns = pixel_centres(grid).values()
    x = np.linspace(columns[0], columns[-1], max(len(columns) // STEP, 1) + 1)
    y = np.linspace(rows[0], rows[-1], max(len(rows) // STEP, 1) + 1)
    crs = grid_crs(grid).proj
    to_degrees = Transformer.from_crs(crs, crs.geodetic_crs, always_xy=True)
    return Proj(crs).get_factors(*to_degrees.transform(*np.meshgrid(x, y)))


def _on_grid(grid: GeoBox, values: Image) -> xr.DataArray:
    """Interpolate bilinearly between points that span a grid evenly, without importing SciPy."""
    for axis, pixels in enumerate(grid.shape.yx):
        last = values.shape[axis] - 1
        places = np.linspace(0, last, pixels)
        before = np.minimum(places.astype(int), last - 1)
        fraction = np.expand_dims(places - before, 1 - axis)
        values = values.take(before, axis) + fraction * np.diff(values, axis=axis).take(
            before, axis
        )
    return xr.DataArray(values, coords=pixel_centres(grid), dims=("y", "x")).astype(np.float32)


@contextmanager
def without_cf_notes() -> Iterator[None]:
    """Suppress warnings of parameters that the CF form of a CRS lacks, such as that of Switzerland.

    Nothing is lost, because the WKT is always stored beside it.
    """
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* lost in conversion to CF", UserWarning)
        yield


@without_cf_notes()
def with_crs(dataset: xr.Dataset, crs: int | str, name: str = GRID_MAPPING) -> xr.Dataset:
    """Add a CRS as a CF grid mapping; call this last, because arithmetic drops the link to it.

    Velocity components that do not state their axes yet get this CRS as `AXES_CRS`.
    """
    # rioxarray is slow for each variable, so one map stands for all with the same dimensions.
    maps = {key: dataset.variables[key].dims for key in dataset if dataset.variables[key].ndim > 1}
    examples = {dimensions: key for key, dimensions in reversed(maps.items())}
    empty = dataset.drop_vars(maps.keys() - set(examples.values()))
    # It gets no pixels: it would copy them, and keep the copies in reference cycles.
    empty = empty.isel({dimension: slice(0) for dimension in dataset.dims}).copy(deep=True)
    empty = empty.rio.write_crs(crs, grid_mapping_name=name).rio.write_grid_mapping(name)
    # CF-1.8 has no 64-bit integers.
    georeferenced = dataset.copy().assign_coords({name: empty[name].variable.astype("int32")})
    for key, variable in georeferenced.variables.items():
        if key in empty.variables:
            own = empty.variables[key]
            variable.attrs, variable.encoding = own.attrs, own.encoding
        elif empty.variables[examples[variable.dims]].encoding.get("grid_mapping") == name:
            variable.attrs.pop("grid_mapping", None)
            variable.encoding = variable.encoding | {"grid_mapping": name}
        if COMPONENT_NAME.fullmatch(str(key)) and AXES_CRS not in variable.attrs:
            variable.attrs[AXES_CRS] = _shorten_crs(empty.variables[name].attrs["crs_wkt"])
    georeferenced.attrs, georeferenced.encoding = empty.attrs, empty.encoding
    return georeferenced


@lru_cache
def _shorten_crs(wkt: str) -> str:
    """Return the code of a CRS, or its definition if it has no code."""
    return str(rasterio.CRS.from_wkt(wkt).to_string())


def find_crs(product: xr.Dataset) -> Any:
    """Find the CRS of a dataset, even if the link to it is lost; None if it has no CRS."""
    names = [name for name in (ITSLIVE_MAPPING, GRID_MAPPING) if name in product]
    stored = [product[name].attrs.get("crs_wkt") for name in names]
    return next(filter(None, [product.rio.crs, *stored]), None)


def require_crs(product: xr.Dataset) -> xr.Dataset:
    """Restore the CRS of a dataset that has lost the link to it.

    Arithmetic and `xarray.Dataset.where` drop the link, and a store opened without
    ``decode_coords`` has the CRS as a plain variable.
    """
    crs = find_crs(product)
    if crs is None:
        raise ValueError(
            "the product has no CRS; open its store with decode_coords='all', or assign one: "
            "product.rio.write_crs(32632)"
        )
    names = [name for name in (ITSLIVE_MAPPING, GRID_MAPPING) if name in product]
    return with_crs(product.drop_vars(names), crs, *names[:1])


def make_grid(
    shape: tuple[int, ...], crs: Any, transform: Affine | None, name: str, path: str = ""
) -> GeoBox:
    """Make the grid of an image, with a CRS without heights; `path` is its file, if it has one."""
    # Editing the file itself, as `rio edit-info` does, compresses a JPEG or a JPEG 2000 again.
    sidecar = f"save a text file {Path(path).name}.aux.xml beside it, with the line <PAMDataset>"
    system = "<SRS>EPSG:CODE</SRS>"
    if min(shape) < 2:
        raise InputError(f"{name} has only one row or column of pixels")
    if not crs:
        fix = f"{sidecar}{system}</PAMDataset>" if path else 'call image.rio.write_crs("EPSG:CODE")'
        raise InputError(f"{name} has no CRS; {fix}, where CODE is the number of its projection")
    if transform is None or transform.almost_equals(Affine.identity(), PIXEL_POSITIONS):
        position = "<GeoTransform>LEFT, SIDE, 0, TOP, 0, -SIDE</GeoTransform>"
        fix = f"{sidecar}{system}{position}</PAMDataset>" if path else "assign coordinates x and y"
        raise InputError(f"{name} has a CRS but no positions in metres; {fix}")
    return GeoBox((shape[0], shape[1]), transform, _horizontal(crs.to_wkt()))


@lru_cache
def _horizontal(definition: str) -> CRS:
    """One object for each CRS, since finding its EPSG code can take a tenth of a second."""
    crs = CRS(definition)
    return CRS(crs.proj.to_2d()) if len(crs.proj.axis_info) > 2 else crs


def upright(grid: GeoBox) -> GeoBox:
    """Order the pixels of a grid from west to east and from north to south."""
    if not grid.affine.a and not grid.affine.e:
        grid = GeoBox(grid.shape.xy, grid.affine @ Affine.permutation(), grid.crs)
    grid = grid.flipx() if grid.affine.a < 0 else grid
    return grid.flipy() if grid.affine.e > 0 else grid


def is_metric(grid: GeoBox, name: str = "the image") -> bool:
    """Check whether pixels are square in metres of true scale; axes may be reversed or swapped."""
    width, skew, _, turn, height, _ = upright(grid).affine[:6]
    is_square = not skew and not turn and math.isclose(width, -height, rel_tol=SQUARE_TOLERANCE)
    return _has_true_scale(grid_crs(grid), *_centre(grid, name)) and is_square


def metric_grid(grid: GeoBox, name: str = "the image") -> GeoBox:
    """Choose the grid on which an image is matched.

    Unsuitable pixels keep their projection if it has true scale, else they get the centre's zone.
    Their shorter side, or the north-south one for degrees, is rounded to two digits. Edges lie at
    multiples of it, so that similar images share one grid.
    """
    if is_metric(grid, name):
        return upright(grid)
    crs, centre = grid_crs(grid), _centre(grid, name)
    target = crs if _has_true_scale(crs, *centre) else CRS(choose_projection(*centre))
    row, column = grid.height // 2, grid.width // 2
    corners = grid[row : row + 1, column : column + 1].extent.to_crs(target).exterior.points
    sides = [math.dist(corners[n], corners[n + 1]) for n in (0, 1)]
    side = float(f"{sides[0] if crs.geographic else min(sides):.2g}")
    footprint = grid.extent.to_crs(target, resolution=grid.extent.boundary.length / 100)
    if not all(map(math.isfinite, footprint.boundingbox)):
        raise InputError(
            f"{name} covers too much of the Earth for one grid; crop it to the glacier"
        )
    return GeoBox.from_bbox(footprint.boundingbox, resolution=side)


def _centre(grid: GeoBox, name: str) -> tuple[float, float]:
    centre = point(*grid.affine @ (grid.width / 2, grid.height / 2), grid.crs)
    with suppress(ProjError, ValueError):  # it has a local CRS, or none
        longitude, latitude = centre.to_crs("EPSG:4326").coords[0]
        if abs(latitude) <= 90 and not grid.affine.is_degenerate:
            return longitude, latitude
    raise InputError(
        f"{name} is in {crs_name(grid)}, where it has no position on the Earth; georeference it "
        f"first, or correct its CRS"
    )


@lru_cache
def _has_true_scale(crs: CRS, longitude: float, latitude: float) -> bool:
    # Files name the metre in many ways, so its factor decides.
    is_metre = all(axis.unit_conversion_factor == 1 for axis in crs.proj.axis_info[:2])
    if not (crs.projected and is_metre):
        return False
    factors = Proj(crs.proj).get_factors(longitude, latitude)
    error = max(abs(factors.meridional_scale - 1), abs(factors.parallel_scale - 1))
    return not error > MAX_SCALE_ERROR


def define_crs(grid: GeoBox) -> str:
    """Define the CRS of a grid for a warp of GDAL; its longitudes may run beyond 180 degrees."""
    crs = grid_crs(grid)
    west, _, east, _ = grid.extent.boundingbox
    if crs.geographic and max(-west, east) > 180:
        return f"{rasterio.CRS.from_wkt(crs.to_wkt()).to_proj4()} +lon_wrap={(west + east) / 2:f}"
    return crs.to_wkt()


def kernel_scales(stored: GeoBox, grid: GeoBox) -> dict[str, float]:
    """Find GDAL's options for the width of a kernel: the size of stored pixels in those of a grid.

    GDAL would estimate it for each block, which leaves seams and blurs narrow blocks.
    """
    own, wanted = grid_crs(stored), grid_crs(grid)
    centre = wanted.transformer_to_crs(own)(*grid.affine @ (grid.width / 2, grid.height / 2))
    pixel = stored.affine
    x = centre[0] + np.array([0, pixel.a, pixel.b])
    y = centre[1] + np.array([0, pixel.d, pixel.e])
    columns, rows = ~grid.affine @ own.transformer_to_crs(wanted)(x, y)
    sizes = np.hypot(columns[1:] - columns[0], rows[1:] - rows[0])
    return dict(zip(("XSCALE", "YSCALE"), np.fmin(sizes, 1).tolist(), strict=True))


def in_projection(grid: GeoBox, target: GeoBox) -> GeoBox:
    """Give a grid the CRS of another, if they are halves of a UTM zone or two names of one CRS."""
    crs, wanted = grid_crs(grid), grid_crs(target)
    if crs == wanted or not (same_zone(crs.epsg, wanted.epsg) or crs.proj.equals(wanted.proj)):
        return grid
    northing = false_northing(crs.epsg, wanted.epsg)
    return GeoBox(grid.shape, Affine.translation(0, northing) @ grid.affine, wanted)


def map_pixels(stored: GeoBox, grid: GeoBox) -> Affine | None:
    """Find the transform from the pixels of a grid to stored ones; None in another projection.

    Its coefficients are whole numbers where the edges of the pixels coincide.
    """
    stored = in_projection(stored, grid)
    if stored.crs != grid.crs:
        return None
    exact = ~stored.affine @ grid.affine
    whole = Affine(*np.round(exact[:6]))
    corners = np.array([[0, grid.width, 0], [0, 0, grid.height]])
    error = np.abs(np.subtract(exact @ corners, whole @ corners)).max()
    return whole if error <= 2 * GRID_TOLERANCE else exact


def describe_difference(stored: GeoBox, grid: GeoBox) -> str:
    """Describe why pixels must be resampled to a grid; empty if they lie on it, in any order."""
    mapping = map_pixels(stored, grid)
    if mapping is None:
        return f"pixels of {crs_name(stored)}"
    if mapping.is_orthonormal and all(float(each).is_integer() for each in mapping[:6]):
        return ""
    sides = np.hypot(stored.affine[:2], stored.affine[3:5])
    if not np.allclose(sides, grid.affine.a, rtol=GRID_TOLERANCE / max(grid.shape)):
        return f"pixels of {' x '.join(dict.fromkeys(f'{side:g}' for side in sides))} m"
    if not mapping.is_rectilinear:
        return "rotated pixels"
    east, south = (round(shift) - shift for shift in (mapping.c, mapping.f))
    return f"pixels {east:.2f} px east and {south:.2f} px south of the grid"


def cover(grid: GeoBox, other: GeoBox, margin: int = 0) -> Window:
    """Find the window of a grid that covers another in any projection; empty without overlap.

    `margin` is added on all sides, in pixels of the coarser grid.
    """
    other = in_projection(other, grid)
    across = np.linspace(0, 1, EDGE_POINTS)
    points: Any = [
        each.ravel() for each in np.meshgrid(across * other.width, across * other.height)
    ]
    x, y = other.affine @ points
    if other.crs != grid.crs:
        x, y = grid_crs(other).transformer_to_crs(grid_crs(grid))(x, y)
    is_known = np.isfinite(x) & np.isfinite(y)
    if not is_known.any():
        return slice(0, 0), slice(0, 0)
    x, y = x[is_known], y[is_known]
    if grid_crs(grid).geographic:  # longitudes may run beyond 180 degrees
        middle = grid.extent.centroid.coords[0][0]
        x = (x - middle + 180) % 360 - 180 + middle

    columns, rows = ~grid.affine @ (x, y)
    rim = margin * max(max(np.ptp(rows), np.ptp(columns)) / max(other.shape), 1)
    ends = [
        np.clip(np.round([places.min() - rim, places.max() + rim]), 0, size).astype(int).tolist()
        for places, size in ((rows, grid.height), (columns, grid.width))
    ]
    return slice(*ends[0]), slice(*ends[1])


def crop_to_box(grid: GeoBox, box: Any, margin: float) -> GeoBox:
    """Crop a north-up grid to a box in its CRS, with a margin in metres."""
    widened = tuple(box + margin * np.array([-1, -1, 1, 1]))
    return grid[cover(grid, GeoBox.from_bbox(widened, grid.crs, shape=(8, 8), tight=True))]


def spanning_grid(grid: GeoBox, others: Iterable[GeoBox]) -> GeoBox:
    """Extend the pixels of a grid over others in any projection."""
    outlines = (each.extent.to_crs(grid_crs(grid)).exterior.points for each in others)
    corners = np.array([~grid.affine @ point for points in outlines for point in points]).round(3)
    left, top = np.floor(corners.min(0))
    right, bottom = np.ceil(corners.max(0))
    shape = (int(bottom - top), int(right - left))
    return GeoBox(shape, grid.translate_pix(left, top).affine, grid.crs)
