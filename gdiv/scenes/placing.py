"""Place the pixels of images on one north-up grid of square pixels in metres."""

import math
import shlex
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from typing import Any

import numpy as np
import rasterio
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from odc.geo.geom import point
from pyproj import Proj
from pyproj.exceptions import ProjError

from gdiv.base.errors import InputError
from gdiv.pixels.windows import Window
from gdiv.scenes.grid import (
    GRID_TOLERANCE,
    SQUARE_TOLERANCE,
    choose_projection,
    crs_name,
    false_northing,
    grid_crs,
    same_zone,
)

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


def make_grid(
    shape: tuple[int, ...], crs: Any, transform: Affine | None, name: str, path: str = ""
) -> GeoBox:
    """Make the grid of an image, with a CRS without heights; `path` is its file, if it has one."""
    edit = f"rio edit-info {shlex.quote(path)}"
    if min(shape) < 2:
        raise InputError(f"{name} has only one row or column of pixels")
    if not crs:
        fix = f"{edit} --crs EPSG:32632" if path else "image.rio.write_crs(32632)"
        raise InputError(f"{name} has no CRS; assign one, here UTM zone 32 north: {fix}")
    if transform is None or transform.almost_equals(Affine.identity(), PIXEL_POSITIONS):
        fix = f'{edit} --transform "[SIDE, 0, LEFT, 0, -SIDE, TOP]"' if path else "coordinates x, y"
        raise InputError(f"{name} has a CRS but no positions in metres; assign them: {fix}")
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
