"""Read the position of a STAC item: its box, its projection and the transform of its pixels.

Define the pixel grid of a study.

Scale of a map projection, and the direction of true north on it.

UTM has scale errors of up to 0.1 %, polar stereographic grids of 4 % at 60 degrees latitude. True
north deviates from grid north by a few degrees in UTM, and by any angle on polar grids.
"""

import math
import re
import warnings
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TypeAlias, cast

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
from gdiv.images.arrays import Image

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


def read_epsg(item: dict[str, Any]) -> int | None:
    """Read the EPSG code of an item.

    It is in ``proj:epsg`` or ``proj:code``, of the item or of any asset, or follows from the
    definition in ``proj:wkt2`` or ``proj:projjson``.

    Parameters
    ----------
    item : dict
        STAC item.

    Returns
    -------
    int or None
        The code; None if there is none. The half of a UTM zone follows from the northings, since
        Planetary Computer states the southern half for some scenes of HLS in the north.
    """
    properties = dictionary(item.get("properties"))
    code = _stated_code(properties)
    if code is None:  # a preview may have another projection than the bands
        codes = filter(None, map(_stated_code, dictionary(item.get("assets")).values()))
        code = next((code for code, _ in Counter(codes).most_common(1)), None)
    if code is not None:
        return _with_matching_half(code, item)
    wkt, projjson = properties.get("proj:wkt2"), dictionary(properties.get("proj:projjson"))
    try:
        if isinstance(wkt, str) and wkt:
            return pyproj.CRS.from_wkt(wkt).to_epsg()
        # pyproj takes a dictionary with these keys for parameters of PROJ, which can name a file.
        if projjson and not {"init", "proj"} & projjson.keys():
            return pyproj.CRS.from_json_dict(projjson).to_epsg()
        return None
    except pyproj.exceptions.CRSError:
        return None


def _stated_code(fields: Any) -> int | None:
    """EPSG code among the fields of an item or asset."""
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


def utm_half(epsg: int, is_southern: bool) -> int:
    """Return the code of one half of a UTM zone.

    Parameters
    ----------
    epsg : int
        Code of either half, or of another projection.
    is_southern : bool
        Whether the half is that in the southern hemisphere.

    Returns
    -------
    int
        Code of the half; that of another projection is returned unchanged.

    Examples
    --------
    >>> utm_half(32618, is_southern=True), utm_half(3031, is_southern=True)
    (32718, 3031)
    """
    if epsg // 100 not in (326, 327):
        return epsg
    return (32700 if is_southern else 32600) + epsg % 100


def read_box(item: dict[str, Any]) -> Box | None:
    """Read the bounding box of an item, without heights.

    Parameters
    ----------
    item : dict
        STAC item.

    Returns
    -------
    tuple of float or None
        West, south, east, north in degrees; None if there is no valid box. Longitudes beyond 180
        degrees, which some archives use, are converted.
    """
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


def box_polygon(box: Box) -> shapely.Geometry:
    """Make the polygon of a box in degrees.

    Parameters
    ----------
    box : tuple of float
        West, south, east, north; west exceeds east if the box crosses 180 degrees.

    Returns
    -------
    shapely.Geometry
        One rectangle, or two on both sides of 180 degrees.

    Examples
    --------
    >>> box_polygon((179, -78, -179, -77)).area
    2.0
    """
    west, south, east, north = box
    if west <= east:
        return shapely.box(*box)
    parts = [shapely.box(west, south, 180, north), shapely.box(-180, south, east, north)]
    return shapely.MultiPolygon(parts)


def read_transform(item: dict[str, Any], asset: str) -> list[float] | None:
    """Read the affine transform of an asset, from the asset or from the item.

    Parameters
    ----------
    item : dict
        STAC item.
    asset : str
        Name of the asset.

    Returns
    -------
    list of float or None
        Its six coefficients; None if there are none.
    """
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
    """Return a JSON object unchanged, and an empty one for any other value.

    Parameters
    ----------
    content : Any
        Value from an archive.

    Returns
    -------
    dict
        Fields.
    """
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


def study_grid(
    bbox: Box, crs: int | str, spacing: float = 10.0, origin: tuple[float, float] = (0.0, 0.0)
) -> GeoBox:
    """Make the smallest grid of whole pixels that covers a box.

    Parameters
    ----------
    bbox : tuple of float
        West, south, east, north in degrees.
    crs : int or str
        Projection in metres, such as a UTM zone: its EPSG code, or WKT.
    spacing : float, optional
        Side of a pixel in metres. The default is that of Sentinel-2's near infrared.
    origin : tuple of float, optional
        Pixel edges lie at this easting and northing plus multiples of `spacing`, so that scenes on
        such a grid are cropped and never resampled.

    Returns
    -------
    odc.geo.geobox.GeoBox
        North up; width and height are multiples of four pixels.

    Examples
    --------
    >>> grid = study_grid((6.93, 45.88, 6.94, 45.89), 32632)
    >>> grid.width, grid.height
    (84, 116)
    >>> grid.affine.c % 10, grid.affine.f % 10
    (0.0, 0.0)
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

    Raises
    ------
    ValueError
        If no item has `asset`, or a transform of it with square, north-up pixels.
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


def _year(item: dict[str, Any]) -> str:
    """Year of an item, as written."""
    return str(dictionary(item.get("properties")).get("datetime"))[:4]


def same_zone(epsg: int | None, other: int | None) -> bool:
    """Check whether two codes denote one projection: equal, or both halves of one UTM zone.

    Parameters
    ----------
    epsg, other : int or None
        EPSG codes.

    Returns
    -------
    bool
        True if they denote one projection.

    Examples
    --------
    >>> same_zone(32618, 32718), same_zone(32618, 32619)
    (True, False)
    """
    if epsg is None or other is None:
        return False  # only definitions can be compared
    if epsg == other:
        return True
    return {epsg // 100, other // 100} == {326, 327} and epsg % 100 == other % 100


def false_northing(epsg: int | None, target: int | None) -> float:
    """Return the offset to add to a northing to convert it to the other hemisphere.

    Landsat uses northern UTM zones in the southern hemisphere as well.

    Parameters
    ----------
    epsg, target : int or None
        EPSG codes of one projection, as defined by `same_zone`.

    Returns
    -------
    float
        Offset in metres: 0, or plus or minus ten million.

    Examples
    --------
    >>> false_northing(32618, 32718), false_northing(32718, 32618)
    (10000000.0, -10000000.0)
    """
    if epsg is None or target is None or epsg == target or not same_zone(epsg, target):
        return 0.0
    return UTM_SOUTH if target // 100 == 327 else -UTM_SOUTH


def _usable_step(item: dict[str, Any], asset: str) -> float | None:
    """Side of the pixels of an asset; None where they are unknown, or not square and north up."""
    transform = read_transform(item, asset)
    if transform is None:
        return None
    step, skew, _, turn, down, _ = transform
    square = abs(step + down) <= SQUARE_TOLERANCE * abs(step)
    return step if step > 0 and square and not skew and not turn else None


def grid_crs(grid: GeoBox) -> CRS:
    """Return the CRS of a grid.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid with a CRS. All grids of gdiv have one, although the type of `GeoBox` allows None.

    Returns
    -------
    odc.geo.crs.CRS
        Its coordinate reference system.
    """
    return cast(CRS, grid.crs)


def pixel_centres(grid: GeoBox) -> dict[str, npt.NDArray[np.float64]]:
    """Return the coordinates of the pixels of a grid.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid.

    Returns
    -------
    dict of str to ndarray
        Northings ``y`` of the rows and eastings ``x`` of the columns, as coordinates for xarray.
    """
    return {axis: grid.coordinates[axis].values for axis in ("y", "x")}


def _common_box(items: list[dict[str, Any]], bbox: Box) -> Box:
    """Part of a box within the extent of all items."""
    boxes = [box_polygon(box) for box in map(read_box, items) if box is not None]
    if not boxes or bbox[0] > bbox[2]:  # longitudes are not ordered across 180 degrees
        return bbox
    shared = shapely.union_all(boxes).intersection(box_polygon(bbox))
    return bbox if shared.is_empty else shared.bounds


def map_scale(grid: GeoBox) -> xr.DataArray:
    """Compute the scale of the projection at each pixel of a grid.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid in a conformal projection, such as UTM or polar stereographic.

    Returns
    -------
    xarray.DataArray
        Map distance per ground distance, ``(y, x)``, float32: the geometric mean of the scales
        along the meridian and along the parallel.

    Examples
    --------
    >>> from affine import Affine
    >>> utm = GeoBox((8, 8), Affine(10, 0, 500000, 0, -10, 5000000), "EPSG:32632")
    >>> round(float(map_scale(utm).mean()), 4)
    0.9996
    """
    x, y, factors = _projection_factors(grid)
    values = np.sqrt(factors.meridional_scale * factors.parallel_scale)
    return _on_grid(grid, x, y, values).assign_attrs(
        units="1", long_name="map distance per ground distance"
    )


def meridian_convergence(grid: GeoBox) -> xr.DataArray:
    """Compute the direction of true north at each pixel of a grid.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid in a conformal projection.

    Returns
    -------
    xarray.DataArray
        Angle from grid north to true north in degrees, positive anticlockwise, ``(y, x)``,
        float32.

    Examples
    --------
    On Greenland's polar grid, whose north is along 45° W, true north at 39.3° W is to the left:

    >>> from affine import Affine
    >>> polar = GeoBox((8, 8), Affine(100, 0, 200000, 0, -100, -2000000), "EPSG:3413")
    >>> round(float(meridian_convergence(polar).mean()), 1)
    5.7
    """
    x, y, factors = _projection_factors(grid)
    # Sine and cosine are interpolated, because the angle itself jumps from 180 to -180 degrees.
    angle = np.radians(factors.meridian_convergence)
    sine = _on_grid(grid, x, y, np.sin(angle))
    cosine = _on_grid(grid, x, y, np.cos(angle))
    angles = xr.DataArray(np.degrees(np.arctan2(sine, cosine)))
    return angles.assign_attrs(
        units="degree", long_name="angle from grid north to true north, anticlockwise"
    )


@contextmanager
def without_cf_notes() -> Iterator[None]:
    """Suppress warnings of parameters that the CF form of a CRS lacks, such as that of Switzerland.

    Nothing is lost, because the WKT is always stored beside it.
    """
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* lost in conversion to CF", UserWarning)
        yield


def _projection_factors(grid: GeoBox) -> tuple[Image, Image, Any]:
    """Coordinates of points over a grid, and pyproj's factors of the projection there."""
    centres = pixel_centres(grid)
    columns = centres["x"]
    rows = centres["y"]
    x = np.linspace(columns[0], columns[-1], max(len(columns) // STEP, 1) + 1)
    y = np.linspace(rows[0], rows[-1], max(len(rows) // STEP, 1) + 1)
    crs = grid_crs(grid).proj
    to_degrees = Transformer.from_crs(crs, crs.geodetic_crs, always_xy=True)
    return x, y, Proj(crs).get_factors(*to_degrees.transform(*np.meshgrid(x, y)))


def _on_grid(grid: GeoBox, x: Image, y: Image, values: Image) -> xr.DataArray:
    """Interpolate values at points to the pixels of a grid."""
    points = xr.DataArray(values, coords={"y": y, "x": x}, dims=("y", "x"))
    return points.interp(pixel_centres(grid)).astype(np.float32)


@without_cf_notes()
def with_crs(dataset: xr.Dataset, crs: int | str, name: str = GRID_MAPPING) -> xr.Dataset:
    """Add a CRS as a CF grid mapping.

    Call this last, because arithmetic drops the link to the grid mapping.

    Parameters
    ----------
    dataset : xarray.Dataset
        Dataset with dimensions ``y`` and ``x``.
    crs : int or str
        EPSG code or WKT.
    name : str, optional
        Name of the grid mapping.

    Returns
    -------
    xarray.Dataset
        The dataset with its grid mapping.
    """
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

    Parameters
    ----------
    product : xarray.Dataset
        With a CRS, or with a grid mapping as a variable.

    Returns
    -------
    xarray.Dataset
        The dataset with its CRS as a coordinate.

    Raises
    ------
    ValueError
        If the dataset has no CRS.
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
