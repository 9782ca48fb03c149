"""Find scenes whose pixels do not lie on the grid of the study, and describe the difference.

Pixels on the grid are cropped and never resampled. Others are resampled once, when they are read.
"""

from typing import Any

import numpy as np
import rasterio
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox

from gdiv.imagery.grid import COARSEST, GRID_TOLERANCE, false_northing, grid_crs
from gdiv.imagery.layers import file_grid, same_projection
from gdiv.imagery.pixel_checks import GridError, crs_name, metric_grid
from gdiv.imagery.placement import read_epsg, read_transform
from gdiv.imagery.rasters import open_raster

__all__ = ["PixelError", "describe_difference", "locate_pixels", "read_grid"]

#: Minimum pixel size relative to the grid; cubic resampling would alias finer pixels.
FINEST = 1 / 8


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
        File, as for `gdiv.imagery.rasters.open_raster`.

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
