"""Check that an image can be matched: grey values, on square, north-up pixels of true scale."""

import math
from pathlib import Path

from odc.geo.geobox import GeoBox
from pyproj import Proj
from pyproj.exceptions import ProjError
from rasterio.enums import ColorInterp
from rasterio.io import DatasetReader
from rasterio.transform import from_gcps

from gdiv.errors import FixableError
from gdiv.imagery.grid import SQUARE_TOLERANCE, grid_crs

__all__ = [
    "GridError",
    "PairError",
    "check_control",
    "check_pixels",
    "check_values",
    "crs_name",
    "utm_code",
]

#: Maximum scale error of a projection. UTM and polar stereographic CRS stay below it in their area
#: of use; Web Mercator is 44 % too large in the Alps.
MAX_SCALE_ERROR = 0.05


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
        If the pixels are unsuitable; the message contains the command that fixes the image.

    Examples
    --------
    >>> from affine import Affine
    >>> degrees = GeoBox((10, 10), Affine(1e-4, 0, 7.0, 0, -1e-4, 46.0), "EPSG:4326")
    >>> check_pixels(degrees, "a.tif")
    Traceback (most recent call last):
    gdiv.imagery.pixel_checks.GridError: a.tif is in EPSG:4326, which is not projected; ...
    """
    crs = grid_crs(grid)
    try:
        longitude, latitude = grid.geographic_extent.centroid.coords[0]
    except ProjError:
        raise GridError(
            f"{name} is in {crs_name(grid)}, which has no position on the Earth; "
            f"georeference it first"
        ) from None
    file = name if Path(name).suffix else "in.tif"  # a DataArray has no file
    utm = utm_code(longitude, latitude)
    if not crs.projected:
        raise GridError(
            f"{name} is in {crs_name(grid)}, which is not projected; "
            f"reproject all images: {_warp(grid, file, utm)}"
        )
    units = {axis.unit_name for axis in crs.proj.axis_info if axis.unit_conversion_factor != 1}
    if units:  # files name the metre in many ways
        raise GridError(
            f"{name} is in {crs_name(grid)}, whose unit is {', '.join(units)}; a CRS that uses "
            f"metres is needed; reproject all images: {_warp(grid, file, utm)}"
        )
    transform = grid.affine
    side = abs(transform.a)
    square = abs(side - abs(transform.e)) <= SQUARE_TOLERANCE * side
    if transform.b or transform.d or transform.a < 0 or transform.e > 0 or not square:
        raise GridError(
            f"the pixels of {name} are not square and north up: its transform is "
            f"{tuple(transform)[:6]}; resample all images: {_warp(grid, file)}"
        )
    factors = Proj(crs.proj).get_factors(longitude, latitude)
    scale = max((factors.meridional_scale, factors.parallel_scale), key=lambda part: abs(part - 1))
    if abs(scale - 1) > MAX_SCALE_ERROR:
        raise GridError(
            f"{name} is in {crs_name(grid)}, where a metre on the ground is {scale:.2f} m on the "
            f"map; velocities would be wrong by that factor; "
            f"reproject all images: {_warp(grid, file, utm)}"
        )


def _warp(grid: GeoBox, file: str, epsg: int | None = None) -> str:
    """Command that gives an image square pixels, by default in its own projection.

    Their edges are multiples of their side, so that all images are on one grid afterwards.
    """
    target = grid if epsg is None else grid.to_crs(f"EPSG:{epsg}", resolution="fit")
    transform = target.affine
    width = math.hypot(transform.a, transform.d)
    height = math.hypot(transform.b, transform.e)
    side = f"{min(width, height):.3g}"
    projection = "" if epsg is None else f"-t_srs EPSG:{epsg} "
    return f"gdalwarp -r cubic {projection}-tr {side} {side} -tap {file} out.tif"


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
        grid = GeoBox(file.shape, from_gcps(points), crs)
        longitude, latitude = grid.geographic_extent.centroid.coords[0]
        command = _warp(grid, name, utm_code(longitude, latitude))
        raise GridError(f"{name} has only ground control points; warp all images: {command}")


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
        raise GridError(f"{name} has a colour palette; run gdal_translate -expand gray on it")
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
