"""Join the tiles of one acquisition into one scene if no tile covers the whole study.

Tiles of Sentinel-2 in one UTM zone are cut from one image on one grid, so their seam is exact. Rows
of Landsat are rectified separately, and tiles of other zones are resampled: `measure_seam` measures
the shift between them where they overlap.
"""

from contextlib import suppress
from typing import Any

import numpy as np
import shapely
from odc.geo.geobox import GeoBox
from scipy.ndimage import binary_erosion

from gdiv.catalog import Glacier, Source
from gdiv.scenes.grid import box_polygon, read_box, same_zone
from gdiv.scenes.judging.metadata import Candidate, group_acquisitions
from gdiv.scenes.shifts import MIN_BLOCKS, measure_shift
from gdiv.scenes.stac.assets import load_asset
from gdiv.scenes.stac.items import parts_of

#: Minimum fraction of the study's box that a further tile must add.
MIN_GAIN = 0.005
#: Side of the compared window of an overlap, pixels.
WINDOW = 512
#: Width of the excluded rim of an overlap, where the local contrast includes only one tile, pixels.
RIM = 8
#: Pixels of the grid per pixel of the coarse grid on which overlaps are searched.
COARSENING = 16


def join_tiles(candidates: list[Candidate], glacier: Glacier) -> None:
    """Join the tiles of each acquisition as `parts` of its main tile, and drop them with a reason.

    A tile must add `MIN_GAIN` of the box, or be a part of the same tile. Tiles of another
    processing baseline or brightness offset are not joined.
    """
    box = box_polygon(glacier.bbox)
    for group in group_acquisitions([each for each in candidates if not each.reason]):
        rest = sorted(group, key=lambda each: _preference(each, box, glacier), reverse=True)
        while rest:  # `drop_duplicates` chooses among the remaining tiles
            main, *rest = rest
            covered = _footprint(main.item, box)
            for other in list(rest):
                # Sentinel-2 may send a tile in two parts, both with the footprint of the whole.
                is_part = main.baseline and main.scene.tile and main.scene.tile == other.scene.tile
                added = _footprint(other.item, box).difference(covered)
                gains = is_part or added.area > MIN_GAIN * box.area
                if other.scene.offset == main.scene.offset and gains:
                    main.parts.append(other)
                    other.reason = f"joined to {main.scene.id}"
                    covered = covered.union(added)
                    rest.remove(other)


def covered_fraction(candidate: Candidate, glacier: Glacier) -> float:
    """Measure the fraction of a glacier's box inside the footprints of a scene and its parts."""
    box = box_polygon(glacier.bbox)
    footprints = [_footprint(tile.item, box) for tile in (candidate, *candidate.parts)]
    return shapely.union_all(footprints).area / box.area


def _preference(
    candidate: Candidate, box: shapely.Geometry, glacier: Glacier
) -> tuple[bool, float, str, str]:
    """Order of preference: the study's projection, largest coverage, newest processing."""
    share = _footprint(candidate.item, box).area / box.area
    native = same_zone(candidate.scene.epsg, glacier.epsg)
    return native, round(share, 3), candidate.baseline, candidate.processed


def _footprint(item: dict[str, Any], box: shapely.Geometry) -> shapely.Geometry:
    """Part of a box inside the footprint of an item, in degrees."""
    with suppress(Exception):  # an archive may write anything as a geometry
        shape = shapely.make_valid(shapely.geometry.shape(item["geometry"])).intersection(box)
        if not shape.is_empty:
            return shape
    extent = read_box(item)
    return box if extent is None else box_polygon(extent).intersection(box)


def measure_seam(item: dict[str, Any], source: Source, grid: GeoBox) -> float:
    """Measure the largest shift between the tiles of a scene, pixels; NaN without a wide overlap.

    The tiles were acquired together, so any apparent motion in the overlap is an error.
    """
    first, *others = parts_of(item)
    shifts = [_shift_between(first, other, source, grid) for other in others]
    return max((shift for shift in shifts if np.isfinite(shift)), default=float("nan"))


def _shift_between(
    one: dict[str, Any], other: dict[str, Any], source: Source, grid: GeoBox
) -> float:
    """Shift between two tiles in the middle of their overlap, pixels."""

    def read(part: GeoBox) -> list[np.ndarray]:
        return [load_asset([tile], source, "image", part)[0].values for tile in (one, other)]

    both = read(grid.zoom_out(COARSENING))
    rows, columns = np.nonzero(np.isfinite(both).all(0))
    if not rows.size:
        return float("nan")
    window = grid[_window_around(rows, grid.height), _window_around(columns, grid.width)]
    first, second = read(window)
    overlap = binary_erosion(np.isfinite(first) & np.isfinite(second), iterations=RIM)
    shift = measure_shift(first, second, overlap)
    if shift["blocks"] < MIN_BLOCKS:
        return float("nan")
    return float(np.hypot(shift["shift_x"], shift["shift_y"]))


def _window_around(coarse: np.ndarray, size: int) -> slice:
    """Window of a grid around the median of coarse indices."""
    middle = int(np.median(coarse)) * COARSENING
    start = min(max(middle - WINDOW // 2, 0), max(size - WINDOW, 0))
    return slice(start, min(start + WINDOW, size))
