"""Draw the masks of a user's polygons, for pairs, folders, archives and cubes alike."""

from datetime import datetime
from pathlib import Path

import geopandas as gpd
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.scenes.files.rasters import PairError
from gdiv.scenes.masks import make_masks
from gdiv.scenes.outlines import Shapes, VectorError, read_area, read_polygons

#: Optional file beside the images with polygons of other moving terrain.
UNSTABLE_FILE = "unstable.geojson"


def check_margin(margin: float | None, kind: type[Exception] = PairError) -> None:
    """Raise an error of some `kind` for a margin that no ground can have."""
    if margin is not None and not margin >= 0:
        raise kind(f"the margin must be at least 0 m, got {margin:g}")


def draw_masks(
    ice: gpd.GeoDataFrame | None,
    grid: GeoBox,
    when: datetime,
    margin: float | None = None,
    stable: Shapes | Path | None = None,
    unstable: Shapes | Path | None = None,
    neighbours: gpd.GeoDataFrame | None = None,
) -> xr.Dataset:
    """Make ``glacier``, if there is an outline, and ``stable``; `when` chooses among surveys."""
    ground = None if stable is None else read_within(stable, grid, "stable ground", when)
    moving = [] if unstable is None else [read_unstable(unstable, grid)]
    moving += [] if neighbours is None else [neighbours.to_crs(str(grid.crs))]
    others = pd.concat([each[["geometry"]] for each in moving]) if moving else None
    if ice is None:
        return make_masks(gpd.GeoDataFrame(geometry=[]), grid, margin, ground, others)[["stable"]]
    masks = make_masks(ice, grid, margin, ground, others)
    if not masks.glacier.any():
        raise PairError("the outline contains no pixel centre; check its size and CRS")
    return masks


def read_within(source: Shapes, grid: GeoBox, kind: str, when: datetime) -> gpd.GeoDataFrame:
    """Read polygons in the CRS of a grid, which may be rotated; one must lie within its box."""
    box = GeoBox.from_bbox(grid.extent.boundingbox, shape=grid.shape, tight=True)
    try:
        return read_area(source, kind, box, when)
    except VectorError as error:
        raise PairError(f"the {error}") from None


def read_unstable(source: Shapes, grid: GeoBox) -> gpd.GeoDataFrame:
    """Read polygons of other moving terrain as a study does; all may lie outside the grid."""
    try:
        return read_polygons(source, "unstable ground", grid)
    except VectorError as error:
        raise PairError(f"the {error}") from None
