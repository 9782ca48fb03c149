"""Read the elevation of the ground from a file or from a collection of a STAC service."""

from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from odc.geo.geobox import GeoBox

from gdiv.base.errors import FixableError
from gdiv.base.files import redacted
from gdiv.catalog import Glacier, Source
from gdiv.pixels.arrays import Image
from gdiv.scenes.files.quantities import ELEVATION, read_map
from gdiv.scenes.grid import EAGER_PIXELS, LAYER_CHUNK, lazy_if_large
from gdiv.scenes.stac.archive import open_service
from gdiv.scenes.stac.assets import load_asset
from gdiv.scenes.stac.items import PARTS, RESAMPLED

#: Optional file beside the scenes with the elevation of the ground, m.
TERRAIN_FILE = "dem.tif"
#: Part of the URL of a collection of a STAC service.
COLLECTIONS = "/collections/"
#: Value for no data in elevation models whose file does not define one.
NO_ELEVATION = -32768
#: Maximum number of tiles of an elevation model over one glacier. The largest box covers about 110
#: tiles of one degree at 80 degrees north.
MAX_TILES = 200


class ElevationError(FixableError, ValueError):
    """An elevation model cannot be read; the message names it."""


def read_elevation(location: str | Path, glacier: Glacier | None, grid: GeoBox) -> Image:
    """Read elevation (m, NaN without data) from a GeoTIFF or the URL of a STAC collection.

    A collection is searched in the box of `glacier`, which may be None for a file.
    """
    name = redacted(str(location))
    try:
        if glacier and COLLECTIONS in str(location) and str(location).startswith("http"):
            elevation = _read_collection(str(location), glacier, grid)
        else:
            elevation = read_map(location, ELEVATION, grid)
    except ElevationError:
        raise
    except Exception as error:  # the service, its client or any file may fail
        raise ElevationError(
            f"elevation model {name} could not be read ({redacted(str(error))})"
        ) from None
    if np.isnan(elevation).all():
        place = glacier.label if glacier else "the outline"
        raise ElevationError(f"elevation model {name} has no data over {place}")
    return elevation


def open_elevation(file: str | Path, grid: GeoBox) -> Any:
    """Read the elevation of a file; on a large grid, only check it and read it lazily."""
    if grid.width * grid.height <= EAGER_PIXELS:
        return read_elevation(file, None, grid)
    read_elevation(file, None, grid.zoom_to(LAYER_CHUNK))
    return lazy_if_large(partial(read_map, file, ELEVATION), grid)


def _read_collection(location: str, glacier: Glacier, grid: GeoBox) -> Image:
    service, _, collection = location.partition(COLLECTIONS)
    search = open_service(service).search(
        collections=[collection.strip("/")], bbox=glacier.bbox, max_items=MAX_TILES + 1
    )
    tiles = list(search.items_as_dicts())
    if not 0 < len(tiles) <= MAX_TILES:
        found = f"more than {MAX_TILES} tiles" if tiles else "no elevation model"
        raise ElevationError(
            f"{redacted(location)} has {found} over {glacier.label}; use a GeoTIFF of the "
            "whole area"
        )
    assets = tiles[0]["assets"]
    source = Source(
        label="elevation model",
        kind="stac",
        url=service,
        collection=collection.strip("/"),
        image="data" if "data" in assets else next(iter(assets)),
        nodata=NO_ELEVATION,
        signing="planetary-computer" if "planetarycomputer" in service else "none",
        licence="",
    )
    first, *others = [tile | {RESAMPLED: True} for tile in tiles]
    joined = load_asset([first | {PARTS: others}], source, "image", grid)
    elevation: Image = joined[0].compute().values
    return elevation
