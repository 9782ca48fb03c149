"""Check that an image can be matched, and choose a grid of square pixels in metres for it."""

import math
import shlex
from contextlib import suppress

from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from odc.geo.geom import point
from pyproj import Proj
from pyproj.exceptions import ProjError
from rasterio.enums import ColorInterp
from rasterio.io import DatasetReader

from gdiv.errors import FixableError
from gdiv.imagery.grid import SQUARE_TOLERANCE, grid_crs

__all__ = [
    "GridError",
    "PairError",
    "check_control",
    "check_pixels",
    "check_values",
    "crs_name",
    "is_metric",
    "metric_grid",
    "utm_code",
]

#: Maximum scale error of a projection. UTM and polar stereographic CRS stay below it in their area
#: of use; Web Mercator is 44 % too large in the Alps.
MAX_SCALE_ERROR = 0.05
#: Latitudes between which UTM is defined; polar stereographic grids are used beyond them.
UTM_LATITUDES = (-80, 84)


class PairError(FixableError, ValueError):
    """Two images cannot be compared; the message names the difference and the fix."""


class GridError(PairError):
    """The pixels of an image cannot be matched; the message names it and the fix."""


def check_pixels(grid: GeoBox, name: str) -> None:
    """Raise an error unless pixels are square and north up in metres of true scale.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid with a CRS.
    name : str
        Name of the image, for the message.

    Raises
    ------
    GridError
        If the pixels are unsuitable; `metric_grid` gives the grid to resample them to.

    Examples
    --------
    >>> from affine import Affine
    >>> degrees = GeoBox((10, 10), Affine(1e-4, 0, 7.0, 0, -1e-4, 46.0), "EPSG:4326")
    >>> check_pixels(degrees, "a.tif")
    Traceback (most recent call last):
    gdiv.imagery.pixel_checks.GridError: a.tif is in EPSG:4326, which is not projected; ...
    """
    fault = _projection_fault(grid, *_centre(grid, name))
    if not fault and not (_is_square(grid) and grid.affine.a > 0 > grid.affine.e):
        fault = "has pixels that are not square and north up"
    if fault:
        raise GridError(f"{name} {fault}; gdiv.open_pair resamples such images")


def is_metric(grid: GeoBox, name: str = "the image") -> bool:
    """Check whether pixels are square in metres of true scale, so that they need no resampling.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid with a CRS; its axes may be reversed or swapped.
    name : str, optional
        Name of the image, for the message if it has no position on the Earth.

    Returns
    -------
    bool
        True if they are.
    """
    return not _projection_fault(grid, *_centre(grid, name)) and _is_square(_upright(grid))


def metric_grid(grid: GeoBox, name: str = "the image") -> GeoBox:
    """Choose the grid of square, north-up pixels in metres on which an image is matched.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid of the image, with a CRS.
    name : str, optional
        Name of the image, for the message.

    Returns
    -------
    odc.geo.geobox.GeoBox
        The same pixels if they are suitable, north up. Otherwise a grid over the image in its own
        projection or, if that is not in metres of true scale, in the UTM zone of its centre. The
        side of its pixels is the shorter one of the image, or the north-south one for degrees,
        rounded to two digits. Edges lie at multiples of it, so that similar images share one grid.

    Raises
    ------
    GridError
        If the grid has no position on the Earth.

    Examples
    --------
    >>> from affine import Affine
    >>> grid = metric_grid(GeoBox((10, 10), Affine(9e-5, 0, 7.0, 0, -9e-5, 46.0), "EPSG:4326"))
    >>> crs_name(grid), grid.resolution.x
    ('EPSG:32632', 10.0)
    """
    if is_metric(grid, name):
        return _upright(grid)
    longitude, latitude = _centre(grid, name)
    crs = target = grid_crs(grid)
    if _projection_fault(grid, longitude, latitude):
        is_polar = not UTM_LATITUDES[0] <= latitude <= UTM_LATITUDES[1]
        polar = 3413 if latitude > 0 else 3031
        target = CRS(polar if is_polar else utm_code(longitude, latitude))
    row, column = grid.height // 2, grid.width // 2
    corners = grid[row : row + 1, column : column + 1].extent.to_crs(target).exterior.points
    sides = [math.dist(corners[n], corners[n + 1]) for n in (0, 1)]
    side = float(f"{sides[0] if crs.geographic else min(sides):.2g}")
    footprint = grid.extent.to_crs(target, resolution=grid.extent.boundary.length / 100)
    if not all(map(math.isfinite, footprint.boundingbox)):
        raise GridError(f"{name} covers too much of the Earth for one grid; crop it to the glacier")
    return GeoBox.from_bbox(footprint.boundingbox, resolution=side)


def _centre(grid: GeoBox, name: str) -> tuple[float, float]:
    """Longitude and latitude of the centre of a grid."""
    centre = point(*grid.affine @ (grid.width / 2, grid.height / 2), grid.crs)
    with suppress(ProjError):
        longitude, latitude = centre.to_crs("EPSG:4326").coords[0]
        if abs(latitude) <= 90 and not grid.affine.is_degenerate:
            return longitude, latitude
    raise GridError(
        f"{name} is in {crs_name(grid)}, where it has no position on the Earth; georeference it "
        f"first, or correct its CRS"
    )


def _projection_fault(grid: GeoBox, longitude: float, latitude: float) -> str:
    """Reason why the CRS of a grid is not in metres of true scale at a place; may be empty."""
    crs = grid_crs(grid)
    if not crs.projected:
        return f"is in {crs_name(grid)}, which is not projected"
    units = {axis.unit_name for axis in crs.proj.axis_info[:2] if axis.unit_conversion_factor != 1}
    if units:  # files name the metre in many ways
        return f"is in {crs_name(grid)}, whose unit is {', '.join(units)}"
    factors = Proj(crs.proj).get_factors(longitude, latitude)
    scale = max((factors.meridional_scale, factors.parallel_scale), key=lambda part: abs(part - 1))
    if abs(scale - 1) > MAX_SCALE_ERROR:
        return f"is in {crs_name(grid)}, where a metre on the ground is {scale:.2f} m on the map"
    return ""


def _upright(grid: GeoBox) -> GeoBox:
    """The same pixels with x increasing along rows and y decreasing along columns."""
    if not grid.affine.a and not grid.affine.e:
        grid = GeoBox(grid.shape.xy, grid.affine @ Affine.permutation(), grid.crs)
    grid = grid.flipx() if grid.affine.a < 0 else grid
    return grid.flipy() if grid.affine.e > 0 else grid


def _is_square(grid: GeoBox) -> bool:
    """Check whether pixels are square, with rows along x and columns along y."""
    width, skew, _, turn, height, _ = grid.affine[:6]
    return not skew and not turn and math.isclose(abs(width), abs(height), rel_tol=SQUARE_TOLERANCE)


def check_control(file: DatasetReader, name: str) -> None:
    """Raise an error if a file has only ground control points, like radar images as downloaded.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.
    name : str
        Name of the image, for the message.

    Raises
    ------
    GridError
        If it has; the message contains the command that gives it a grid.
    """
    points, crs = file.gcps
    if file.crs is None and points:
        epsg = utm_code(*point(points[0].x, points[0].y, crs or 4326).to_crs(4326).coords[0])
        raise GridError(
            f"{name} has only ground control points; use a terrain-corrected product, or warp it: "
            f"rio warp --resampling cubic --dst-crs EPSG:{epsg} {shlex.quote(file.name)} out.tif"
        )


def check_values(file: DatasetReader, band: int, name: str) -> None:
    """Raise an error unless the values of a band are brightnesses.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.
    band : int
        Number of the band, from 1.
    name : str
        Name of the image, for the message.

    Raises
    ------
    GridError
        If the values are complex, or indices into a colour palette.
    """
    if file.colorinterp[band - 1] == ColorInterp.palette:
        raise GridError(f"{name} has a colour palette; export it with grey values or as RGB")
    if file.dtypes[band - 1].startswith("complex"):
        raise GridError(f"{name} has complex numbers; convert it to magnitude")


def utm_code(longitude: float, latitude: float) -> int:
    """Return the EPSG code of the UTM zone at a position.

    Zones are wider in southern Norway and Svalbard. The EPSG registry, and thus pyproj, ignores it.

    Parameters
    ----------
    longitude, latitude : float
        Degrees.

    Returns
    -------
    int
        326 or 327 for north or south, followed by the zone.

    Examples
    --------
    >>> utm_code(6.9, 45.9), utm_code(-73.2, -50.5)
    (32632, 32718)
    """
    zone = int((longitude + 180) % 360 // 6) + 1
    if 56 <= latitude < 64 and 3 <= longitude < 12:
        zone = 32
    elif 72 <= latitude < 84 and 0 <= longitude < 42:
        zone = 31 + 2 * int((longitude + 3) // 12)  # only odd zones, with limits at 9, 21 and 33
    return (32600 if latitude >= 0 else 32700) + zone


def crs_name(grid: GeoBox) -> str:
    """Return a short name of the CRS of a grid: its EPSG code, or the name in its definition.

    Parameters
    ----------
    grid : odc.geo.geobox.GeoBox
        Grid.

    Returns
    -------
    str
        Name, such as ``"EPSG:32632"``.
    """
    crs = grid_crs(grid)
    return f"EPSG:{crs.epsg}" if crs.epsg else str(crs.proj.name)
