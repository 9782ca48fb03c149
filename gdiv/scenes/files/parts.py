"""Tell the tiles of one acquisition from its bands, which have the same time."""

import re
from collections.abc import Sequence
from itertools import combinations
from pathlib import Path

import numpy as np
from shapely import Polygon, box

from gdiv.pixels.arrays import Mask
from gdiv.scenes.files.rasters import is_void, open_raster

#: Tile of Sentinel-2 or HLS, or path and row of Landsat, in a name.
TILE = re.compile(r"(?<![a-z0-9])(t?\d\d[c-x][a-z]{2}|\d{6})(?![a-z0-9])", re.I)
#: Side of the image on which footprints are compared, pixels.
SIDE = 64
#: Part of an image that only one of two tiles shows. Bands differ by a seam of a few pixels.
DIFFERENT = 0.1


def are_tiles(paths: Sequence[Path]) -> bool:
    """Check that files differ only in the tile that they name, or show different ground."""
    names = [path.as_posix() for path in paths]
    if len(set(names)) == len(names) and len({TILE.sub("", name) for name in names}) == 1:
        return True
    return all(_differ(*two) for two in combinations(map(_footprint, paths), 2))


def _footprint(path: Path) -> tuple[Polygon, Mask]:
    """The extent of a file, and where it has data."""
    with open_raster(path) as file:
        values = file.read(1, out_shape=(SIDE, SIDE))
        return box(*file.bounds), ~is_void(values, file.nodata or 0) & np.isfinite(values)


def _differ(one: tuple[Polygon, Mask], other: tuple[Polygon, Mask]) -> bool:
    shared = one[0].intersection(other[0]).area / one[0].union(other[0]).area
    return bool(shared < 1 - DIFFERENT or (one[1] != other[1]).mean() > DIFFERENT)
