"""Copy fetched scenes to small GeoTIFFs with STAC items, so that a study needs no archive."""

from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import rasterio
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.escaping import escape_file_name
from gdiv.base.files import hash_parts
from gdiv.base.safe_writing import replacing, write_json
from gdiv.catalog import Source
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.cube import read_tiles
from gdiv.scenes.grid import grid_crs
from gdiv.scenes.sensors import CLASSES
from gdiv.scenes.stac_items import OWN_SCALE, Item, read_id

#: Fields of an asset that state the meaning of its numbers.
SCALING = ("raster:bands", "raster:scale", "raster:offset", "bands", OWN_SCALE)


def copy_scenes(scenes: ArchiveStack, path: Path) -> Source:
    """Write the used scenes beside a file of their items, and return it as a source."""
    path.parent.mkdir(exist_ok=True)
    by_scene = scenes.files.assign(scale=1, offset=0).groupby("scene", sort=False)
    by_id = {read_id(item): item for item in scenes.items}
    items = [_copy_scene(scenes, by_id[str(name)], files, path.parent) for name, files in by_scene]
    write_json(path, {"type": "FeatureCollection", "features": items})
    local = {"kind": "file", "path": str(path), "url": None, "signing": "none"}
    return scenes.source.model_copy(update=local)


def _copy_scene(scenes: ArchiveStack, item: Item, files: pd.DataFrame, folder: Path) -> Item:
    grid, lattice, name = scenes.grid, scenes.lattice, read_id(item)
    keys = {band: band for band in scenes.bands}
    if scenes.is_classified:
        keys[scenes.source.mask_kind] = str(scenes.source.mask)
    assets = {}
    for band, key in keys.items():
        tiles = files[files.band == band].to_dict("records")
        pixels = hash_parts(*(tile["link"] for tile in tiles), repr(grid), repr(lattice.squares))
        file = folder / f"{escape_file_name(f'{name} {key}')}-{pixels[:8]}.tif"
        numbers = np.full(grid.shape.yx, np.nan, np.float32)
        for square in lattice.squares:
            numbers[lattice.window(square)] = read_tiles(tiles, lattice, square)
        write_layer(_as_stored(numbers, band), grid, file)
        stated = item["assets"][key]
        scaling = {each: stated[each] for each in SCALING if each in stated}
        assets[key] = {"href": file.name} | scaling

    properties = {key: each for key, each in item["properties"].items() if key[:5] != "proj:"}
    properties |= {
        "proj:epsg": grid_crs(grid).epsg,
        "proj:transform": list(grid.affine)[:6],
        "proj:shape": list(grid.shape.yx),
    }
    footprint = grid.extent.to_crs(4326, wrapdateline=True).geom
    same = {key: item[key] for key in ("type", "stac_version", "id", "collection") if key in item}
    place = {"bbox": footprint.bounds, "geometry": shapely.geometry.mapping(footprint)}
    return same | place | {"properties": properties, "assets": assets, "links": []}


def _as_stored(numbers: Any, band: str) -> Any:
    """Give a classification the form of its product: whole numbers, or Planet's bands."""
    if band == "udm2":
        return np.array([numbers == each for each in CLASSES[band].ground], np.uint8)
    if band in CLASSES:
        return np.nan_to_num(numbers, nan=CLASSES[band].void).astype(np.uint16)
    return numbers


def write_layer(values: Any, grid: GeoBox, path: Path) -> None:
    """Write one band, or several, on a grid."""
    bands = values.reshape(-1, *grid.shape.yx)
    place = {"crs": grid_crs(grid).to_wkt(), "transform": grid.affine}
    storage = {"dtype": values.dtype, "compress": "deflate", "zlevel": 1, "tiled": True}
    storage["predictor"] = 2  # saves a fifth; some readers lack the predictor for floats, 3
    with (
        replacing(path) as partial,
        rasterio.open(
            partial, "w", "GTiff", *grid.shape.xy, len(bands), **place, **storage
        ) as file,
    ):
        file.write(bands)
