"""Compare the files of a folder that have one time: they are copies, tiles, or rivals.

Copies are dropped and tiles are joined. Rivals show different things, so the user must choose.
"""

import re
from itertools import combinations
from typing import Any

import numpy as np

from gdiv.base.errors import counted
from gdiv.scenes.bands import BY_NUMBER, Row, add_frames, group_by
from gdiv.scenes.listing import LEFT_OUT
from gdiv.scenes.load import FILL_VALUES, hide_voids
from gdiv.scenes.placing import SIMILAR
from gdiv.scenes.rasters import open_raster

#: Tile of Sentinel-2 or HLS, or path and row of Landsat, in a name.
TILE = re.compile(r"(?<![a-z0-9])(t?\d\d[c-x][a-z]{2}|\d{6})(?![a-z0-9])", re.I)

#: Part of an image that only one of two tiles shows; bands differ by a seam of a few pixels. It is
#: measured on an image with this side.
DIFFERENT, FOOTPRINT = 0.1, 64


def without_copies(rows: list[Row], fates: dict[str, str]) -> list[Row]:
    """Drop the coarser versions of a named band, and note the `fates` of worse forms of a tile."""
    if rows and rows[0]["rank"] < BY_NUMBER:
        finest = min(row["resolution"] for row in rows)
        rows = [row for row in rows if row["resolution"] <= SIMILAR * finest]
    kept = []
    for copies in group_by(rows, _extent):
        best = min(copies, key=lambda row: row["form"])
        for row in copies:
            if row["form"] == best["form"]:
                kept.append(row)
            else:
                fates[row["file"]] = f"{LEFT_OUT}it has the time and position of {best['id']}"
    return kept


def find_rivals(rows: list[Row]) -> list[list[Row]]:
    """Find the groups of files that cannot be tiles of one image."""
    is_unnamed = any(row["rank"] >= BY_NUMBER for row in rows)
    if is_unnamed and len({(row["dtype"], row["bands"]) for row in rows}) > 1:
        return [rows]
    return [own for own in group_by(rows, _extent) if len(own) > 1 and not _are_tiles(own)]


def _extent(row: Row) -> tuple[Any, ...]:
    return row["metric"].crs, *np.round(row["metric"].boundingbox, 3)


def _are_tiles(rows: list[Row]) -> bool:
    """Check that files of one extent differ only in the tile that they name, or in their gaps."""
    if len({TILE.sub("", row["id"]) for row in rows}) == 1:
        return True
    add_frames(rows)
    shown = []
    for row in rows:
        try:
            with open_raster(row["link"]) as file:
                numbers = file.read(row["number"], out_shape=(FOOTPRINT, FOOTPRINT), masked=True)
        except OSError:  # the check of all pixels leaves this file out
            continue
        voids = [0, *FILL_VALUES, row["nodata"]]
        shown.append(np.isfinite(hide_voids(numbers.filled(0), voids)))
    return all((one != other).mean() > DIFFERENT for one, other in combinations(shown, 2))


def describe_rivals(rivals: list[list[Row]]) -> list[str]:
    """State one fault for all groups of rivals, if there are any."""
    if not rivals:
        return []
    names = ", ".join(row["id"] for row in rivals[0])
    others = f", as do the files of {counted(len(rivals) - 1, 'other scene')}" if rivals[1:] else ""
    return [
        f"{names} have the same time and are no tiles of one image{others}; name a band that only "
        f"one of them has with --bands NAME, or move the others away"
    ]
