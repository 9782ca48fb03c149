"""Find where the files of a folder have data, if that decides their grid or their version.

The extent of a file says little, since all products of a Sentinel-2 tile have the same one.
"""

import threading
from datetime import datetime

import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio.features
import shapely
from odc.geo.geobox import GeoBox
from odc.geo.geom import Geometry

from gdiv.base.parallel import in_parallel
from gdiv.geo.common_grid import choose_pixels
from gdiv.geo.grid import cover, crop_to_box, grid_crs, spanning_grid
from gdiv.geo.outlines import Shapes, read_area
from gdiv.geo.rasters import DamageError, check_pixels, open_raster, reporting_damage
from gdiv.local.folder import Folder
from gdiv.local.listing import LeftOut, Row
from gdiv.pixels.arrays import whole_of
from gdiv.scenes.load import FILL_VALUES, hide_voids
from gdiv.scenes.passes import find_passes

#: Largest side of the thinned image on which a footprint is traced, pixels.
SIDE = 256
BLANK = LeftOut("it has no data on the ice")
#: rasterio changes the filters of warnings while it traces shapes, which threads would mix up.
_TRACING = threading.Lock()


def read_footprint(row: Row, grid: GeoBox | None = None) -> Geometry:
    """Trace the pixels with data, within a grid or in the whole file; else raise a DamageError."""
    stored = row["grid"]
    window = whole_of(stored.shape.yx) if grid is None else cover(stored, grid)
    parts = []
    if all(span.stop > span.start for span in window):
        thinned = stored[window].zoom_to(tuple(min(side, SIDE) for side in stored[window].shape))
        with reporting_damage(row["file"]):
            check_pixels(row["link"], [row["number"]], window)
            with open_raster(row["link"]) as file:
                options = {"window": window, "out_shape": thinned.shape.yx, "masked": True}
                numbers = file.read(row["number"], **options).filled(0)
        has_data = np.isfinite(hide_voids(numbers, [0, *FILL_VALUES, row["nodata"]]))
        shapes = rasterio.features.shapes(has_data.view(np.uint8), has_data, 4, thinned.affine)
        with _TRACING:
            parts = [shapely.geometry.shape(shape) for shape, _ in shapes]
    return Geometry(shapely.MultiPolygon(parts), grid_crs(stored))


def select_useful(
    folder: Folder, images: pd.DataFrame, outline: Shapes, when: datetime | None = None
) -> tuple[pd.DataFrame, gpd.GeoDataFrame]:
    """Read an outline, and apply `leave_out_blank` to its ice; return the images and that ice."""
    grids = list(images.metric)
    usual = spanning_grid(choose_pixels(grids, [None] * len(grids)), set(grids))
    ice = read_area(outline, "outline", usual, when)
    return leave_out_blank(folder, images, crop_to_box(usual, ice.total_bounds, 0), ice), ice


def leave_out_blank(
    folder: Folder,
    images: pd.DataFrame,
    grid: GeoBox | None = None,
    ice: gpd.GeoDataFrame | None = None,
) -> pd.DataFrame:
    """Among images of several pixel sizes, leave out the scenes that are damaged or show no ice.

    A single one could otherwise make the grid of all coarser. `ice` has polygons on the `grid`.
    """
    if images.resolution.nunique() == 1:
        return images

    def shows_ice(row: Row) -> bool:
        try:
            footprint = read_footprint(row, grid)
        except DamageError as error:
            folder.note_damage(row["file"], error)
            return False
        if footprint.is_empty or ice is None:
            return not footprint.is_empty
        return bool(ice.intersects(footprint.to_crs(ice.crs).geom).any())

    of_files = pd.Series(list(in_parallel(shows_ice, images.to_dict("records"))), images.index)
    is_kept = of_files.groupby(find_passes(images)).transform("any")
    if not is_kept.any():  # the caller reports that
        return images
    blank = set(images.file[~is_kept]) - set(images.file[is_kept]) - folder.damage.keys()
    folder.statuses |= dict.fromkeys(sorted(blank), BLANK)
    return images[is_kept]


def trace_versions(images: pd.DataFrame, grid: GeoBox | None = None) -> list[Geometry]:
    """Give the footprint of each image if its scene has several versions, and else its extent."""
    has_versions = images.baseline.groupby(find_passes(images)).transform("nunique") > 1

    def trace(row: Row) -> Geometry:
        try:
            return read_footprint(row, grid) if row["has_versions"] else row["metric"].extent
        except DamageError:
            return Geometry(shapely.MultiPolygon(), grid_crs(row["metric"]))

    return list(in_parallel(trace, images.assign(has_versions=has_versions).to_dict("records")))
