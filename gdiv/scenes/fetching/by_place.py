"""Choose the season, the years and the grid of a stack from the place of its glacier."""

from collections import Counter
from datetime import date
from typing import Any, NamedTuple

import geopandas as gpd
import numpy as np
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.errors import check_limit
from gdiv.catalog import Season
from gdiv.scenes.files.rasters import utm_code
from gdiv.scenes.grid import Box, dictionary, grid_crs, read_epsg, read_transform, same_zone
from gdiv.scenes.stac.archive import SceneError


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
#: Projections of the polar regions, and the latitudes beyond which they are used.
ARCTIC, ANTARCTIC = 3413, 3031
NORTHERN, SOUTHERN = 80.0, -78.0
#: Ground that is read around the ice, pixels. The stack uses 40; the rest frames its maps.
RIM = 60


def find_climate(longitude: float, latitude: float) -> Climate:
    """Look up the season of a position."""
    point = shapely.Point(longitude, latitude)
    return next(each for each in CLIMATES if shapely.box(*each.box).intersects(point))


def recent_years(season: Season, today: date) -> tuple[int, int]:
    """Choose the first and the last of the latest seasons that have ended."""
    last = today.year if season.dates(today.year)[1] < today else today.year - 1
    return last - DEFAULT_SEASONS + 1, last


def choose_projection(longitude: float, latitude: float) -> int:
    """Choose the EPSG code of the UTM zone of a position, or of its polar region."""
    if latitude >= NORTHERN:
        return ARCTIC
    if latitude <= SOUTHERN:
        return ANTARCTIC
    return utm_code(longitude, latitude)


def grid_around(
    outline: gpd.GeoDataFrame,
    items: list[dict[str, Any]],
    asset: str,
    preferred: int,
    factor: int = 1,
) -> GeoBox:
    """Make a grid of the scenes' own pixels around an outline, if possible in a `preferred` CRS.

    With a `factor`, its pixels are those of an overview. It does not depend on which scene comes
    first, so that further years can use the same cache.
    """
    placed = [
        (epsg, transform, item)
        for item in items
        if (epsg := read_epsg(item)) and (transform := read_transform(item, asset))
    ]
    if not placed:
        raise SceneError(
            f"no scene states proj:epsg and proj:transform for its asset {asset!r}; name the "
            f"source whose assets the items follow: --source NAME@URL"
        )
    native = [each for each in placed if same_zone(each[0], preferred)]
    lattices = Counter(
        (epsg, factor * step, left % (factor * step), top % (factor * step))
        for epsg, (step, _, left, _, _, top), _ in native or placed
    )
    epsg, step, *origin = lattices.most_common(1)[0][0]
    ice = shapely.box(*outline.to_crs(epsg).total_bounds)
    area = ice.buffer(RIM * step).envelope
    extents = [_extent(item, asset, each) if code == epsg else None for code, each, item in placed]
    if all(extents):  # ground beyond all scenes is of no use, but ice there must remain as a gap
        area = area.intersection(shapely.union_all([ice, *extents]).envelope)
    corners = (np.reshape(area.bounds, (2, 2)) - origin) / step
    low = np.floor(corners[0].round(2)) * step + origin
    high = np.ceil(corners[1].round(2)) * step + origin
    grid = GeoBox.from_bbox((*low, *high), epsg, resolution=step, tight=True)
    check_limit("pixels", grid.width * grid.height, "the outline with its surroundings")
    return grid


def find_corner(items: list[dict[str, Any]], asset: str, grid: GeoBox) -> tuple[float, float]:
    """Find the corner of the westernmost scene in the CRS of a grid, or else the grid's."""
    epsg = grid_crs(grid).epsg
    transforms = (read_transform(item, asset) for item in items if read_epsg(item) == epsg)
    return min(
        ((each[2], each[5]) for each in transforms if each), default=(grid.affine.c, grid.affine.f)
    )


def _extent(item: dict[str, Any], asset: str, transform: list[float]) -> shapely.Geometry | None:
    fields = dictionary(item.get("properties")) | dictionary(item["assets"][asset])
    step, _, left, _, _, top = transform
    match fields.get("proj:shape"):
        case [int(rows), int(columns)]:
            return shapely.box(left, top - rows * step, left + columns * step, top)
    return None
