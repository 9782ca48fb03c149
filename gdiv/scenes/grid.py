"""Define the pixel grid of a study from the positions of STAC items, and describe its projection.

UTM has scale errors of up to 0.1 %, polar stereographic grids of 4 % at 60 degrees latitude. True
north deviates from grid north by a few degrees in UTM, and by any angle on polar grids.
"""

import math
import re
import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, TypeAlias, cast

import dask.array as da
import numpy as np
import numpy.typing as npt
import pyproj
import rioxarray  # noqa: F401  (registers .rio)
import shapely
import xarray as xr
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from pyproj import Proj, Transformer

from gdiv.base.errors import check_limit
from gdiv.catalog import Glacier
from gdiv.pixels.arrays import Image

#: Pixels up to which a layer beside the scenes is held in memory (16 MB), and else its chunks.
EAGER_PIXELS = 2**22
LAYER_CHUNK = 512
#: Attributes of the scale of a projection.
MAP_SCALE = {"units": "1", "long_name": "map distance per ground distance"}
#: West, south, east, north in degrees; west exceeds east if the box crosses 180 degrees.
Box: TypeAlias = tuple[float, float, float, float]
#: EPSG code as a number or with its authority. pystac always prepends the authority to
#: ``proj:epsg``, so it may occur twice.
EPSG_CODE = re.compile(r"(?:EPSG:)*(\d+)(?:\.0+)?", re.IGNORECASE)
#: Name of the CF grid mapping, which rioxarray and odc-geo also find where the link to it was lost.
GRID_MAPPING = "spatial_ref"
#: The same in cubes of ITS_LIVE.
ITSLIVE_MAPPING = "mapping"
#: False northing of UTM zones in the south, m.
UTM_SOUTH = 1e7
#: Length of a degree of latitude, m.
DEGREE = 111_000
#: Width and height are multiples of this many pixels, so that coarser versions of the grid and the
#: 20 m mask of Sentinel-2 cover the same extent.
MULTIPLE = 4
#: Maximum relative difference between the two sides of a pixel: 0.01 px over a Sentinel-2 tile. The
#: coordinates of a DataArray with pixels of 0.3 m are rounded by more than 1e-9 of a pixel.
SQUARE_TOLERANCE = 1e-6
#: Maximum offset between two grids that counts as rounding, in pixels.
GRID_TOLERANCE = 0.01
#: Maximum pixel size relative to the grid; coarser pixels do not resolve the grid.
COARSEST = 1.5
#: Spacing in pixels of the points at which the projection is computed, with interpolation between.
STEP = 64


def grid_of_items(items: list[dict[str, Any]], asset: str, glacier: Glacier) -> GeoBox:
    """Make the grid of the archive's pixels within the glacier's box and the scenes.

    Parameters
    ----------
    items : list of dict
        STAC items. The grid is defined by the first item in the projection of the study with the
        most common pixel size, or by the first item in any projection if none has a transform.
    asset : str
        Asset whose pixels define the grid.
    glacier : gdiv.catalog.Glacier
        Glacier with the box and the projection.

    Returns
    -------
    odc.geo.geobox.GeoBox
        Grid, as from `study_grid`.
    """
    steps = [(step, item) for item in items if (step := _usable_step(item, asset))]
    if not steps:
        names = sorted({name for item in items for name in dictionary(item.get("assets"))})
        if names and asset not in names:
            raise ValueError(
                f"no scene has an asset {asset!r}, only {', '.join(names)}; rename the one to "
                f"match, or state the source whose names the items follow: --source NAME@FILE"
            )
        raise ValueError(
            f"no scene defines a grid for asset {asset!r}: proj:transform is missing, or pixels "
            f"are not square and north up, in all {len(items)} items"
        )
    projected = [
        (step, item)
        for step, item in steps
        if read_epsg(item) is None or same_zone(read_epsg(item), glacier.epsg)
    ]
    chosen = projected or steps
    step = Counter(step for step, _ in chosen).most_common(1)[0][0]
    # Coarser scenes are dropped, unless this would lose a year or leave one scene.
    years = [_year(item) for side, item in chosen if side <= COARSEST * step]
    if len(years) < 2 or set(years) != {_year(item) for _, item in chosen}:
        step = max(side for side, _ in chosen)
    first = next(item for side, item in chosen if side == step)
    _, _, left, _, _, top = read_transform(first, asset) or []
    top += false_northing(read_epsg(first), glacier.epsg)
    bbox = _common_box(items, glacier.bbox)
    grid = study_grid(bbox, glacier.crs, step, (left, top))
    check_limit("pixels", grid.width * grid.height, f"the box of {glacier.label}")
    return grid


def _usable_step(item: dict[str, Any], asset: str) -> float | None:
    """Side of the pixels of an asset; None where they are unknown, or not square and north up."""
    transform = read_transform(item, asset)
    if transform is None:
        return None
    step, skew, _, turn, down, _ = transform
    square = abs(step + down) <= SQUARE_TOLERANCE * abs(step)
    return step if step > 0 and square and not skew and not turn else None


def _year(item: dict[str, Any]) -> str:
    return str(dictionary(item.get("properties")).get("datetime"))[:4]


def _common_box(items: list[dict[str, Any]], bbox: Box) -> Box:
    boxes = [box_polygon(box) for box in map(read_box, items) if box is not None]
    if not boxes or bbox[0] > bbox[2]:  # longitudes are not ordered across 180 degrees
        return bbox
    shared = shapely.union_all(boxes).intersection(box_polygon(bbox))
    return bbox if shared.is_empty else shared.bounds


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


def read_epsg(item: dict[str, Any]) -> int | None:
    """Read the EPSG code of an item or its assets, or derive it from WKT or PROJJSON.

    The half of a UTM zone follows from the northings, since Planetary Computer states the southern
    half for some scenes of HLS in the north.
    """
    properties = dictionary(item.get("properties"))
    code = _stated_code(properties)
    if code is None:  # a preview may have another projection than the bands
        codes = filter(None, map(_stated_code, dictionary(item.get("assets")).values()))
        code = next((code for code, _ in Counter(codes).most_common(1)), None)
    if code is not None:
        return _with_matching_half(code, item)
    wkt, projjson = properties.get("proj:wkt2"), dictionary(properties.get("proj:projjson"))
    with suppress(pyproj.exceptions.CRSError):
        if isinstance(wkt, str) and wkt:
            return pyproj.CRS.from_wkt(wkt).to_epsg()
        # pyproj takes a dictionary with these keys for parameters of PROJ, which can name a file.
        if projjson and not {"init", "proj"} & projjson.keys():
            return pyproj.CRS.from_json_dict(projjson).to_epsg()
    return None


def _stated_code(fields: Any) -> int | None:
    stated = (str(dictionary(fields).get(name)) for name in ("proj:epsg", "proj:code"))
    code = next(filter(None, map(EPSG_CODE.fullmatch, stated)), None)
    return int(code[1]) if code else None


def _with_matching_half(epsg: int, item: dict[str, Any]) -> int:
    """Code of the half of a UTM zone to which the northings of an item belong."""
    box = read_box(item)
    transforms = (read_transform(item, name) for name in dictionary(item.get("assets")))
    transform = next(filter(None, transforms), None)
    if box is None or transform is None:
        return epsg
    return utm_half(epsg, transform[5] - DEGREE * box[3] > UTM_SOUTH / 2)


def read_box(item: dict[str, Any]) -> Box | None:
    """Read the box of an item without heights, with longitudes within 180 degrees, if valid."""
    numbers = _numbers_of(item.get("bbox"))
    if numbers is None or len(numbers) not in (4, 6):
        return None
    half = len(numbers) // 2
    west, south = numbers[:2]
    east, north = numbers[half : half + 2]
    if east - west < 360:
        west, east = (
            (side + 180) % 360 - 180 if abs(side) > 180 else side for side in (west, east)
        )
    return west, south, east, north


def read_transform(item: dict[str, Any], asset: str) -> list[float] | None:
    """Read the six coefficients of an asset's affine transform, from the asset or the item."""
    assets = dictionary(item.get("assets"))
    if asset not in assets:
        return None
    for fields in (assets[asset], item.get("properties")):
        numbers = _numbers_of(dictionary(fields).get("proj:transform"))
        if numbers is not None and len(numbers) >= 6:
            return numbers[:6]
    # Copernicus Data Space may state only the extent and the shape.
    box, shape = (
        _numbers_of(dictionary(assets[asset]).get(f"proj:{key}")) for key in ("bbox", "shape")
    )
    if box and shape and len(box) == 4 and len(shape) == 2 and all(shape):
        left, bottom, right, top = box
        return [(right - left) / shape[1], 0, left, 0, (bottom - top) / shape[0], top]
    return None


def dictionary(content: Any) -> dict[str, Any]:
    """Return a JSON object unchanged, and an empty one for any other value."""
    return content if isinstance(content, dict) else {}


def _numbers_of(values: Any) -> list[float] | None:
    """Finite numbers of a list; None if `values` is anything else."""
    if not isinstance(values, list | tuple):
        return None
    try:
        numbers = [float(value) for value in values if not isinstance(value, bool)]
    except (TypeError, ValueError, OverflowError):
        return None
    finite = len(numbers) == len(values) and all(map(math.isfinite, numbers))
    return numbers if finite else None


def box_polygon(box: Box) -> shapely.Geometry:
    """Make the polygon of a box in degrees: one rectangle, or two on both sides of 180 degrees."""
    west, south, east, north = box
    if west <= east:
        return shapely.box(*box)
    parts = [shapely.box(west, south, 180, north), shapely.box(-180, south, east, north)]
    return shapely.MultiPolygon(parts)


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
