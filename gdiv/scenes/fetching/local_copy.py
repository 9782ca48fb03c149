"""Copy fetched scenes to small GeoTIFFs with STAC items, so that nothing is downloaded twice."""

from pathlib import Path
from typing import Any

import numpy as np
import rasterio
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.escaping import escape_file_name
from gdiv.base.files import hash_parts, replacing, write_json
from gdiv.catalog import Source
from gdiv.scenes.fetching.archive_stack import ArchiveStack
from gdiv.scenes.grid import grid_crs
from gdiv.scenes.stac.items import CROPPED, OWN_SCALE


def copy_scenes(scenes: ArchiveStack, path: Path) -> Source:
    """Write the used scenes beside a file of their items, and return it as a source."""
    path.parent.mkdir(exist_ok=True)
    items = [_copy_scene(scenes, name, path.parent) for name in scenes.used.id]
    write_json(path, {"type": "FeatureCollection", "features": items})
    local = {"kind": "file", "path": str(path), "url": None, "signing": "none"}
    return scenes.source.model_copy(update=local)


def _copy_scene(scenes: ArchiveStack, name: str, folder: Path) -> dict[str, Any]:
    grid, lattice, item = scenes.grid, scenes.lattice, scenes.items[name]
    assets = {}
    for role, key in scenes.assets.items():
        cached = scenes.asset(name, role)
        pixels = hash_parts(cached.key, repr(grid), repr(lattice.squares))[:8]
        file = folder / f"{escape_file_name(f'{name} {key}')}-{pixels}.tif"
        if not file.exists():
            numbers = np.full(grid.shape.yx, cached.void)
            for square in lattice.squares:
                numbers[lattice.window(square)] = cached.read(square)
            write_layer(numbers, grid, file)
        stated = item["assets"][key]
        kept = (
            ()
            if stated.get(OWN_SCALE)
            else ("raster:bands", "raster:scale", "raster:offset", "bands")
        )
        assets[key] = {"href": file.name} | {each: stated[each] for each in kept if each in stated}

    properties = {key: each for key, each in item["properties"].items() if key[:5] != "proj:"}
    properties |= {
        "proj:epsg": grid_crs(grid).epsg,
        "proj:transform": list(grid.affine)[:6],
        "proj:shape": list(grid.shape.yx),
        CROPPED: True,
    }
    footprint = grid.extent.to_crs(4326, wrapdateline=True).geom
    same = {key: item[key] for key in ("type", "stac_version", "id", "collection") if key in item}
    place = {"bbox": footprint.bounds, "geometry": shapely.geometry.mapping(footprint)}
    return same | place | {"properties": properties, "assets": assets, "links": []}


def write_layer(values: Any, grid: GeoBox, path: Path) -> None:
    """Write one band on a grid."""
    place = {"crs": grid_crs(grid).to_wkt(), "transform": grid.affine}
    storage = {"dtype": values.dtype, "compress": "deflate", "zlevel": 1, "tiled": True}
    storage["predictor"] = 2  # saves a fifth; some readers lack the predictor for floats, 3
    with (
        replacing(path) as partial,
        rasterio.open(
            partial, "w", "GTiff", grid.width, grid.height, 1, **place, **storage
        ) as file,
    ):
        file.write(values, 1)
