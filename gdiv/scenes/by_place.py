"""Choose the season and the grid of a glacier in an archive, from its place and the items."""

from collections import Counter
from datetime import date
from typing import NamedTuple

import geopandas as gpd
import numpy as np
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.errors import SceneError, check_limit
from gdiv.catalog import Glacier, Season
from gdiv.scenes.fetch import RIM
from gdiv.scenes.grid import (
    SQUARE_TOLERANCE,
    Box,
    box_polygon,
    false_northing,
    grid_crs,
    same_zone,
    study_grid,
)
from gdiv.scenes.stac_items import Item, dictionary, read_box, read_grid


class Climate(NamedTuple):
    """An area, and the part of its year with the least snow, cloud and darkness."""

    name: str
    box: Box
    start: str
    end: str


#: The first area that contains a glacier counts. These are rules of thumb, and wide, because the
#: stack gives little weight to snow. Only that of the Alps has been checked against GPS.
CLIMATES = (
    Climate("after the monsoon", (78, 26, 105, 32), "09-15", "12-31"),
    Climate("Arctic summer", (-180, 66, 180, 90), "06-15", "09-15"),
    Climate("northern summer", (-180, 52, 180, 66), "06-15", "09-30"),
    Climate("northern summer", (-180, 23.4, 180, 52), "06-15", "10-31"),
    Climate("dry season", (-180, 6, 180, 23.4), "12-01", "03-31"),
    Climate("all year, near the equator", (-180, -6, 180, 6), "01-01", "12-31"),
    Climate("dry season", (-180, -23.4, 180, -6), "05-01", "09-30"),
    Climate("southern summer", (-180, -60, 180, -23.4), "12-15", "04-15"),
    Climate("Antarctic summer", (-180, -90, 180, -60), "11-15", "02-28"),
)

#: Seasons by default: enough for a trend, and few enough for a steady pattern of flow.
DEFAULT_SEASONS = 5

#: Largest and smallest pixels of a scene relative to the grid. Coarser ones do not resolve it, and
#: cubic resampling would alias finer ones.
COARSEST, FINEST = 1.5, 1 / 8


def find_climate(longitude: float, latitude: float) -> Climate:
    """Look up the season of a position."""
    point = shapely.Point(longitude, latitude)
    return next(each for each in CLIMATES if shapely.box(*each.box).intersects(point))


def recent_years(season: Season, today: date) -> tuple[int, int]:
    """Choose the first and the last of the latest seasons that have ended."""
    last = today.year if season.dates(today.year)[1] < today else today.year - 1
    return last - DEFAULT_SEASONS + 1, last


def grid_around(
    outline: gpd.GeoDataFrame, items: list[Item], asset: str, preferred: int, factor: int = 1
) -> GeoBox:
    """Make a grid of the scenes' own pixels around an outline, if possible in a `preferred` CRS.

    With a `factor`, its pixels are those of an overview. It does not depend on which scene comes
    first, so that further years can use the same cache.
    """
    grids = [grid for _, grid in _list_grids(items, asset, preferred)]
    lattices = Counter(
        (grid.crs, (step := factor * grid.affine.a), grid.affine.c % step, grid.affine.f % step)
        for grid in grids
    )
    crs, step, *origin = lattices.most_common(1)[0][0]
    ice = shapely.box(*outline.to_crs(str(crs)).total_bounds)
    area = ice.buffer(RIM * step).envelope
    others = [grid for item in items if (grid := read_grid(item, asset))]
    if all(grid.crs == crs for grid in others):
        # Ground beyond all scenes is of no use, but ice there must remain as a gap.
        extents = [grid.extent.geom for grid in set(others)]
        area = area.intersection(shapely.union_all([ice, *extents]).envelope)
    corners = (np.reshape(area.bounds, (2, 2)) - origin) / step
    low = np.floor(corners[0].round(2)) * step + origin
    high = np.ceil(corners[1].round(2)) * step + origin
    grid = GeoBox.from_bbox((*low, *high), crs, resolution=step, tight=True)
    check_limit("pixels", grid.width * grid.height, "the outline with its surroundings")
    return grid


def grid_of_items(items: list[Item], asset: str, glacier: Glacier) -> GeoBox:
    """Make the grid of a study within its box and the scenes, with the pixels of an `asset`.

    The first item with the most common size of pixels defines it, if possible in the study's CRS.
    """
    placed = _list_grids(items, asset, glacier.epsg)
    sizes = np.array([grid.affine.a for _, grid in placed])
    times = (dictionary(item.get("properties")).get("datetime") for item, _ in placed)
    years = np.array([str(time)[:4] for time in times])
    step = Counter(sizes.tolist()).most_common(1)[0][0]
    # Coarser scenes are dropped, unless this would lose a year or leave one scene.
    kept = years[sizes <= COARSEST * step]
    if len(kept) < 2 or set(kept) != set(years):
        step = float(sizes.max())
    first = next(grid for _, grid in placed if grid.affine.a == step)
    top = first.affine.f + false_northing(grid_crs(first).epsg, glacier.epsg)

    bbox = glacier.bbox
    boxes = [box_polygon(box) for box in map(read_box, items) if box]
    shared = shapely.union_all(boxes).intersection(box_polygon(bbox))
    if bbox[0] <= bbox[2] and not shared.is_empty:  # longitudes are not ordered across 180 degrees
        bbox = shared.bounds
    grid = study_grid(bbox, glacier.crs, step, (first.affine.c, top))
    check_limit("pixels", grid.width * grid.height, f"the box of {glacier.label}")
    return grid


def find_corner(items: list[Item], asset: str, grid: GeoBox) -> tuple[float, float] | None:
    """Find the corner of the westernmost scene in the CRS of a grid, where its blocks begin."""
    stated = (read_grid(item, asset) for item in items)
    corners = [(each.affine.c, each.affine.f) for each in stated if each and each.crs == grid.crs]
    return min(corners, default=None)


def _list_grids(items: list[Item], asset: str, epsg: int | None) -> list[tuple[Item, GeoBox]]:
    """List the items with square, north-up pixels; only those in one projection, if any is."""
    grids = [(item, read_grid(item, asset)) for item in items]
    placed = [(item, grid) for item, grid in grids if grid and _is_upright(grid)]
    if not placed:
        names = sorted({name for item in items for name in dictionary(item.get("assets"))})
        fault = f"no scene states a projection and square, north-up pixels for its asset {asset!r}"
        if names and asset not in names:
            fault = f"no scene has an asset {asset!r}, only {', '.join(names)}"
        raise SceneError(
            f"{fault}; name the source whose assets the items follow: --source NAME@FILE or URL"
        )
    codes = [grid_crs(grid).epsg for _, grid in placed]
    is_native = [code is None or same_zone(code, epsg) for code in codes]
    return [each for each, native in zip(placed, is_native, strict=True) if native] or placed


def _is_upright(grid: GeoBox) -> bool:
    step, skew, _, turn, down, _ = grid.affine[:6]
    return step > 0 and abs(step + down) <= SQUARE_TOLERANCE * step and not skew and not turn
