"""Read the elevation of the ground from a file or from a collection of a STAC service."""

from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, redacted
from gdiv.catalog import Glacier
from gdiv.pixels.arrays import Image
from gdiv.scenes.access import sign_link
from gdiv.scenes.archive import open_service
from gdiv.scenes.axes import metres_per
from gdiv.scenes.downloads import is_url, refuse_password
from gdiv.scenes.grid import EAGER_PIXELS, LAYER_CHUNK, lazy_if_large
from gdiv.scenes.regridding import Map, interpolate, read_part

#: Optional file beside the scenes with the elevation of the ground, m.
TERRAIN_FILE = "dem.tif"
#: Pattern of the variables or bands that hold an elevation, and its range on Earth, m.
NAMES = "usurf|topo|surface|elevation|dem|z"
POSSIBLE = (-500, 9000)
#: Part of the URL of a collection of a STAC service.
COLLECTIONS = "/collections/"
#: Maximum number of tiles of an elevation model over one glacier. The largest box covers about 110
#: tiles of one degree at 80 degrees north.
MAX_TILES = 200
AFTER_FAILED_REQUEST = (
    "repeat the command later, give a GeoTIFF with --dem, or switch the model off in your catalog: "
    "services: {elevation: null}"
)


class NoElevationError(InputError):
    """An elevation model was read, but does not cover the place."""


def read_elevation(location: str | Path, glacier: Glacier | None, grid: GeoBox) -> Image:
    """Read elevation (m, NaN without data) from a GeoTIFF or the URL of a STAC collection.

    A collection is searched in the box of `glacier`, which may be None for a file.
    """
    address = str(location)
    name = f"elevation model {redacted(address)}"
    try:
        is_collection = is_url(address) and COLLECTIONS in address
        files = _search_tiles(address, glacier) if glacier and is_collection else [address]
        elevation = np.full(grid.shape.yx, np.nan, np.float32)
        for file in files:
            np.copyto(elevation, _read_file(file, grid), where=np.isnan(elevation))
    except Exception as error:  # the service, its client or any file may fail
        remedy = f"; {AFTER_FAILED_REQUEST}" if "://" in address else ""
        raise InputError(f"{name} could not be read ({redacted(str(error))}){remedy}") from None
    if np.isnan(elevation).all():
        place = glacier.label if glacier else "the outline"
        raise NoElevationError(f"{name} has no data over {place}; use a GeoTIFF of that area")
    return elevation


def open_elevation(file: str | Path, grid: GeoBox) -> Any:
    """Read the elevation of a file; on a large grid, only check it and read it lazily."""
    if grid.width * grid.height <= EAGER_PIXELS:
        return read_elevation(file, None, grid)
    read_elevation(file, None, grid.zoom_to(LAYER_CHUNK))
    return lazy_if_large(partial(_read_file, file), grid)


def to_elevation(heights: Map, grid: GeoBox) -> Image:
    """Convert a map to metres on a grid."""
    return interpolate(heights, metres_per(heights.unit), POSSIBLE, grid)


def _read_file(location: str | Path, grid: GeoBox) -> Image:
    return to_elevation(read_part(location, NAMES, grid), grid)


def _search_tiles(url: str, glacier: Glacier) -> list[str]:
    """Links to the tiles of a collection over a glacier."""
    refuse_password(url)
    service, _, collection = url.partition(COLLECTIONS)
    search = open_service(service).search(
        collections=[collection.strip("/")], bbox=glacier.bbox, max_items=MAX_TILES + 1
    )
    tiles = [tile["assets"] for tile in search.items_as_dicts()]
    if len(tiles) > MAX_TILES:
        raise ValueError(f"it has more than {MAX_TILES} tiles over {glacier.label}")
    links = [(assets.get("data") or next(iter(assets.values())))["href"] for assets in tiles]
    if not all(is_url(link) or link.startswith("s3://") for link in links):
        raise ValueError("a link of its tiles is not http, https or s3")
    return [sign_link(link) for link in links]
