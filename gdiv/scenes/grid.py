"""Grids and their projections: zones, the scale of the map, north, and the CRS of a dataset.

UTM has scale errors of up to 0.1 %, polar stereographic grids of 4 % at 60 degrees latitude. True
north deviates from grid north by a few degrees in UTM, and by any angle on polar grids.
"""

import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeAlias, cast

import dask.array as da
import numpy as np
import numpy.typing as npt
import odc.geo.xr  # noqa: F401  (registers .odc)
import rioxarray  # noqa: F401  (registers .rio)
import shapely
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from pyproj import Proj, Transformer

from gdiv.pixels.arrays import Image

#: Pixels up to which a layer beside the scenes is held in memory (16 MB), and else its chunks.
EAGER_PIXELS = 2**22
LAYER_CHUNK = 512
#: Attributes of the scale of a projection.
MAP_SCALE = {"units": "1", "long_name": "map distance per ground distance"}
#: West, south, east, north in degrees; west exceeds east if the box crosses 180 degrees.
Box: TypeAlias = tuple[float, float, float, float]
#: Name of the CF grid mapping, which rioxarray and odc-geo also find where the link to it was lost.
GRID_MAPPING = "spatial_ref"
#: The same in cubes of ITS_LIVE.
ITSLIVE_MAPPING = "mapping"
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
    """Add a CRS as a CF grid mapping; call this last, because arithmetic drops the link to it."""
    # rioxarray gets no pixels: it would copy them, and keep the copies in reference cycles.
    empty = dataset.isel({dimension: slice(0) for dimension in dataset.dims}).copy(deep=True)
    empty = empty.rio.write_crs(crs, grid_mapping_name=name).rio.write_grid_mapping(name)
    # CF-1.8 has no 64-bit integers.
    georeferenced = dataset.copy().assign_coords({name: empty[name].variable.astype("int32")})
    for key, variable in georeferenced.variables.items():
        variable.attrs, variable.encoding = empty[key].attrs, empty[key].encoding
    georeferenced.attrs, georeferenced.encoding = empty.attrs, empty.encoding
    return georeferenced


def require_crs(product: xr.Dataset) -> xr.Dataset:
    """Restore the CRS of a dataset that has lost the link to it.

    Arithmetic and `xarray.Dataset.where` drop the link, and a store opened without
    ``decode_coords`` has the CRS as a plain variable.
    """
    names = [name for name in (ITSLIVE_MAPPING, GRID_MAPPING) if name in product]
    stored = [product[name].attrs.get("crs_wkt") for name in names]
    crs = next(filter(None, [product.rio.crs, *stored]), None)
    if crs is None:
        raise ValueError(
            "the product has no CRS; open its store with decode_coords='all', or assign one: "
            "product.rio.write_crs(32632)"
        )
    return with_crs(product.drop_vars(names), crs, *names[:1])
