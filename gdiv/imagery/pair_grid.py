"""Choose the grid on which two images are matched."""

from collections.abc import Sequence

import geopandas as gpd
import numpy as np
import shapely
from odc.geo.geobox import GeoBox

from gdiv.imagery.grid import grid_crs
from gdiv.imagery.layers import cover
from gdiv.imagery.masks import SURROUNDINGS
from gdiv.imagery.pixel_checks import PairError, is_metric, metric_grid, utm_code

__all__ = ["common_grid"]

#: Maximum ratio of two pixel sizes that count as similar. Beyond it, the larger pixels are used,
#: since smaller ones would show details of one image only.
SIMILAR = 1.25


def common_grid(
    grids: Sequence[GeoBox], names: Sequence[str], ice: gpd.GeoDataFrame | None
) -> GeoBox:
    """Make a grid of square pixels in metres over the common area of images.

    Parameters
    ----------
    grids : sequence of odc.geo.geobox.GeoBox
        Grids of the reference and the secondary.
    names : sequence of str
        Their names, for messages.
    ice : geopandas.GeoDataFrame or None
        Polygons to whose surroundings the grid is cropped.

    Returns
    -------
    odc.geo.geobox.GeoBox
        Part of the first grid that needs no resampling, or else of the reference's metric grid.
        Much smaller pixels than those of the other image are not used.

    Raises
    ------
    PairError
        If the images do not overlap, or the polygons lie outside their common area.
    """
    if ice is not None:  # the projection of a large mosaic is judged at the ice
        grids = [
            grid if is_metric(grid, name) else _near(ice, grid)
            for grid, name in zip(grids, names, strict=True)
        ]
    candidates = sorted(zip(grids, names, strict=True), key=lambda each: not is_metric(*each))
    metric = [metric_grid(*each) for each in candidates]
    coarsest = max(grid.affine.a for grid in metric)
    common = next(grid for grid in metric if SIMILAR * grid.affine.a >= coarsest)
    for grid in grids:
        common = _crop(common, grid)
    if ice is None:
        return common
    left, bottom, right, top = _shown(ice, common).total_bounds
    first = ~common.affine @ (left - SURROUNDINGS, top + SURROUNDINGS)
    last = ~common.affine @ (right + SURROUNDINGS, bottom - SURROUNDINGS)
    # Pixels whose centre lies in the box.
    starts = np.maximum(np.ceil(np.subtract(first, 0.5)), 0).astype(int).tolist()
    stops = np.minimum(np.floor(np.add(last, 0.5)), common.shape.xy).astype(int).tolist()
    return common[starts[1] : stops[1], starts[0] : stops[0]]


def _crop(grid: GeoBox, other: GeoBox) -> GeoBox:
    """Part of a grid that another one covers; the other may be too large for its projection."""
    near = cover(other, grid, margin=1)
    window = cover(grid, other[near]) if all(part.stop > part.start for part in near) else near
    if min(part.stop - part.start for part in window) < 2:
        raise PairError("the images do not overlap; check their CRS and position")
    return grid[window]


def _shown(ice: gpd.GeoDataFrame, grid: GeoBox) -> gpd.GeoDataFrame:
    """Polygons that touch a grid, in its CRS."""
    polygons = ice.to_crs(grid_crs(grid).to_wkt())
    shown = polygons[polygons.intersects(shapely.box(*grid.boundingbox))]
    if shown.empty:
        raise PairError(
            "the outline has no polygon within the images; check its shapes, CRS and position"
        )
    return shown


def _near(ice: gpd.GeoDataFrame, grid: GeoBox) -> GeoBox:
    """Part of a grid in any projection that includes the surroundings of polygons."""
    shown = _shown(ice, grid)
    place = shown.iloc[:1].representative_point().to_crs(4326).iloc[0]
    zone = f"EPSG:{utm_code(place.x, place.y)}"
    box = shapely.box(*shown.to_crs(zone).total_bounds).buffer(2 * SURROUNDINGS)
    return grid[cover(grid, GeoBox.from_bbox(box.bounds, zone, resolution=1))]
