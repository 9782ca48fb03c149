"""Write the STAC items of a folder of GeoTIFFs, from which a study reads them."""

import math
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pyproj
import shapely
from odc.geo.geobox import GeoBox

from gdiv.files import read_record, write_json
from gdiv.imagery.folder import FolderError, SceneFile, describe_files
from gdiv.imagery.folder_table import short_names
from gdiv.imagery.grid import grid_crs
from gdiv.imagery.image_files import mask_kind
from gdiv.imagery.items import ALIGNED, BASELINE_IN_NAME, OWN_SCALE
from gdiv.imagery.placement import box_polygon
from gdiv.imagery.rasters import open_raster

__all__ = ["write_items"]

#: Member of an ItemCollection that names the program that wrote it.
GENERATOR_KEY = "gdiv:generator"
GENERATOR = "gdiv items"
#: Version of STAC and of the extensions that the items follow.
STAC_VERSION = "1.1.0"
EXTENSIONS = [
    "https://stac-extensions.github.io/projection/v1.1.0/schema.json",
    "https://stac-extensions.github.io/raster/v1.1.0/schema.json",
]
#: Media type of a file by its ending.
MEDIA_TYPES = dict.fromkeys((".tif", ".tiff"), "image/tiff; application=geotiff")
MEDIA_TYPES[".jp2"] = "image/jp2"


def write_items(
    folder: Path, scenes: Sequence[SceneFile] | None = None, aligned: bool = False
) -> Path:
    """Write ``items.json`` into a folder, with one item per scene.

    Parameters
    ----------
    folder : Path
        Folder.
    scenes : sequence of SceneFile, optional
        Scenes from `gdiv.imagery.folder.describe_files`, which is called by default.
    aligned : bool, optional
        True if the scenes are co-registered, so that pairs without stable ground can be used.

    Returns
    -------
    Path
        The file written. Its links are relative to the folder.

    Raises
    ------
    FolderError
        As `gdiv.imagery.folder.describe_files`, or if the folder cannot be written to or has an
        ``items.json`` of another program.
    """
    folder = Path(folder)
    scenes = describe_files(folder) if scenes is None else scenes
    names = short_names(scenes)
    items = [_make_item(scene, name, folder) for scene, name in zip(scenes, names, strict=True)]
    counts = Counter(item["id"] for item in items)
    scales_differ = len({(scene.scale, scene.offset) for scene in scenes}) > 1
    for item, scene in zip(items, scenes, strict=True):
        if counts[item["id"]] > 1:  # the times of one netCDF file
            item["id"] += f"-{scene.moment:%Y%m%dT%H%M%S}"
        if aligned:
            item["properties"][ALIGNED] = True
        if scales_differ:
            item["assets"]["image"][OWN_SCALE] = True
    target = folder / "items.json"
    if target.exists() and read_record(target).get(GENERATOR_KEY) != GENERATOR:
        raise FolderError(
            f"{target} was not written by gdiv and would be overwritten; use it with --source "
            f"{target}, or move it away"
        )
    try:
        write_json(
            target, {"type": "FeatureCollection", GENERATOR_KEY: GENERATOR, "features": items}
        )
    except OSError as error:
        raise FolderError(
            f"{target} cannot be written ({error.strerror or error}); put links to the scenes into "
            f"a folder that you can write to"
        ) from None
    return target


def _make_item(scene: SceneFile, name: str, folder: Path) -> dict[str, Any]:
    """STAC item of one scene."""
    crs = grid_crs(scene.grid)
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    bounds = to_degrees.transform_bounds(*scene.grid.boundingbox)  # across 180 degrees as well
    properties: dict[str, Any] = {"datetime": f"{scene.moment.isoformat()}Z", "proj:epsg": crs.epsg}
    if crs.epsg is None:
        properties["proj:wkt2"] = crs.to_wkt()
    if scene.orbit is not None:
        properties["sat:relative_orbit"] = scene.orbit
    band = {
        "data_type": scene.dtype,
        "scale": scene.scale,
        "offset": scene.offset,
        "nodata": 0 if scene.nodata is None else _json_number(scene.nodata),
    }
    if baseline := BASELINE_IN_NAME.search(scene.name):
        properties["s2:processing_baseline"] = ".".join(baseline.groups())
        del band["offset"]  # it follows from the baseline and the pixels
    image = _asset(scene.name, scene.grid) | {
        "roles": ["data"],
        "raster:bands": [band],
    }
    if isinstance(band["nodata"], int | float):
        image["gdiv:nodata"] = band["nodata"]  # files may not state it
    if scene.band_count > 1:
        image["gdiv:band"] = scene.band
    assets = {"image": image}
    if scene.classification:
        with open_raster(folder / scene.classification) as file:
            grid = GeoBox(file.shape, file.transform, file.crs)
            count = file.count if file.driver == "netCDF" else 0
        kind = mask_kind(scene.classification)
        assets[kind] = _asset(scene.classification, grid) | {"roles": ["data", "cloud"]}
        if count > 1:  # a time axis, as that of the image
            assets[kind]["gdiv:band"] = scene.band
    return {
        "type": "Feature",
        "stac_version": STAC_VERSION,
        "stac_extensions": EXTENSIONS,
        "id": Path(name).with_suffix("").as_posix().replace("/", "-"),
        "collection": folder.resolve().name,
        "geometry": shapely.geometry.mapping(box_polygon(bounds)),
        "bbox": list(bounds),
        "properties": properties,
        "links": [],
        "assets": assets,
    }


def _asset(name: str, grid: GeoBox) -> dict[str, Any]:
    """Link, format and grid of a file inside the folder."""
    return {
        "href": f"./{name}",
        "type": MEDIA_TYPES.get(Path(name).suffix.lower(), "application/octet-stream"),
        "proj:shape": list(grid.shape),
        "proj:transform": list(grid.affine)[:6],
    }


def _json_number(value: float) -> float | str:
    """Convert a number to JSON for the raster extension, with NaN and infinity as strings."""
    return value if math.isfinite(value) else str(value)
