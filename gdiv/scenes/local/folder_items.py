"""Write the description of a folder: as STAC items for a study, and as text for the user."""

import json
import math
import shutil
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pandas as pd
import pyproj
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.errors import counted
from gdiv.base.files import free_name, read_record, write_json
from gdiv.scenes.elevation import TERRAIN_FILE
from gdiv.scenes.files.bands import FIRST_BAND
from gdiv.scenes.files.locations import COMPANION_NAMES, find_companions
from gdiv.scenes.files.rasters import crs_name, open_raster
from gdiv.scenes.grid import box_polygon, grid_crs
from gdiv.scenes.local.folder import FolderError, SceneFile, describe_files
from gdiv.scenes.local.names import mask_kind
from gdiv.scenes.local.visibility import classification_band
from gdiv.scenes.stac.assets import MASK_VOID
from gdiv.scenes.stac.items import ALIGNED, BASELINE_IN_NAME, OWN_SCALE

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
GEOTIFF = "image/tiff; application=geotiff"
MEDIA_TYPES = {".tif": GEOTIFF, ".tiff": GEOTIFF, ".jp2": "image/jp2"}
#: Maximum number of files of one subfolder with one fate that are listed by name.
MAX_LISTED = 5
#: Use of the files beside the scenes that are not always read.
USES = {
    "outline": "read as the outline, unless --outline or the catalog names another file",
    "stable": "read as stable ground",
    "unstable": "read as ground that moves",
    "stakes": "compared with the velocity",
    "rock": "read by the study as stable ground, unless there is a file named stable",
}
#: Printed if scenes have no orbit.
UNKNOWN_ORBITS = (
    "note: some orbits are unknown; scenes of different orbits may be paired, and terrain then "
    "shows apparent motion. An orbit column in scenes.csv prevents this"
)
#: Printed if only some scenes have a cloud mask.
PARTLY_MASKED = (
    "note: a study drops the scenes without a cloud mask of the kind {}, because others have one; "
    "to use all scenes, move the masks to another folder"
)
#: Printed if files state no scale.
ASSUMED_SCALE = (
    "note: the reflectance scale is assumed from the data type, because the files state none. "
    "Matching uses local contrast, which does not depend on the scale"
)


def write_items(
    folder: Path, scenes: Sequence[SceneFile] | None = None, aligned: bool = False
) -> Path:
    """Write ``items.json`` with relative links into a folder, but never over another program's.

    `aligned` marks co-registered scenes, so that pairs without stable ground can be used.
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
    collection = {"type": "FeatureCollection", GENERATOR_KEY: GENERATOR, "features": items}
    try:
        if target.exists() and read_record(target) != json.loads(json.dumps(collection)):
            kept = shutil.copy2(
                target, free_name(folder / "items-replaced.json")
            )  # it may be edited
            print(f"the earlier {target.name} is kept as {kept}")
        write_json(target, collection)
    except OSError as error:
        raise FolderError(
            f"{target} cannot be written ({error.strerror or error}); put links to the scenes into "
            f"a folder that you can write to"
        ) from None
    return target


def _make_item(scene: SceneFile, name: str, folder: Path) -> dict[str, Any]:
    crs = grid_crs(scene.grid)
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    bounds = to_degrees.transform_bounds(*scene.grid.boundingbox)  # across 180 degrees as well
    properties: dict[str, Any] = {"datetime": f"{scene.moment.isoformat()}Z", "proj:epsg": crs.epsg}
    if crs.epsg is None:
        properties["proj:wkt2"] = crs.to_wkt()
    if scene.orbit is not None:
        properties["sat:relative_orbit"] = scene.orbit
    nodata = 0 if scene.nodata is None else scene.nodata
    band = {
        "data_type": scene.dtype,
        "scale": scene.scale,
        "offset": scene.offset,
        "nodata": nodata if math.isfinite(nodata) else str(nodata),  # as the raster extension asks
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
            mask_band = classification_band(file, scene.band)
        kind = mask_kind(scene.classification)
        assets[kind] = _asset(scene.classification, grid) | {"roles": ["data", "cloud"]}
        if mask_band:
            assets[kind]["gdiv:band"] = mask_band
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
    return {
        "href": f"./{name}",
        "type": MEDIA_TYPES.get(Path(name).suffix.lower(), "application/octet-stream"),
        "proj:shape": list(grid.shape),
        "proj:transform": list(grid.affine)[:6],
    }


def format_files(scenes: Sequence[SceneFile]) -> str:
    """Format one row per scene, with notes on missing orbits, cloud masks and scales."""
    rows = [
        {
            "file": name,
            "date (UTC)": f"{scene.moment:%Y-%m-%d %H:%M}",
            "orbit": "unknown" if scene.orbit is None else str(scene.orbit),
            "band": f"{scene.band} {scene.band_name}".strip(),
            "type": scene.dtype,
            "no data": f"{scene.nodata:g}, 0" if scene.nodata else "0",
            "reflectance": f"{scene.scale:g} * value"
            + (f" {scene.offset:+g}" if scene.offset else ""),
            "pixel (m)": f"{scene.grid.resolution.x:g}",
            "projection": crs_name(scene.grid),
            "cloud mask": "yes" if scene.classification else "no",
        }
        for name, scene in zip(short_names(scenes), scenes, strict=True)
    ]
    lines = [pd.DataFrame(rows).to_string(index=False)]
    if any(scene.orbit is None for scene in scenes):
        lines.append(UNKNOWN_ORBITS)
    kinds = {mask_kind(scene.classification) for scene in scenes}
    if len(kinds) > 1:
        lines.append(PARTLY_MASKED.format(next(kind for kind in MASK_VOID if kind in kinds)))
    if any(scene.is_near_infrared is False for scene in scenes):
        lines.append(f"note: {FIRST_BAND}")
    resampled = Counter(scene.resampled for scene in scenes if scene.resampled)
    lines += [
        f"note: {counted(count, 'scene')} with {pixels} will be resampled once to square pixels in "
        f"metres, as in the table"
        for pixels, count in resampled.items()
    ]
    if all(scene.scale_assumed for scene in scenes):
        lines.append(ASSUMED_SCALE)
    return "\n".join(lines)


def format_fates(folder: Path, fates: dict[str, str]) -> str:
    """List the files that are not scenes by their fate; many in one subfolder are only counted."""
    groups: dict[str, dict[str, list[str]]] = {}
    used = _companions(folder)
    for name, fate in fates.items():
        groups.setdefault(used.get(name, fate), {}).setdefault(name.split("/")[0], []).append(name)
    lines = []
    for fate, parts in groups.items():
        lines.append(f"{fate}:")
        for part, names in parts.items():
            counts = [f"{len(names)} files in {part}, such as {Path(names[0]).name}"]
            lines += [f"  {line}" for line in (names if len(names) <= MAX_LISTED else counts)]
    return "\n".join(lines)


def _companions(folder: Path) -> dict[str, str]:
    uses = {TERRAIN_FILE: "used for the hillshade, and to flag velocities that point uphill"}
    uses |= dict.fromkeys(("items.json", "catalog.yaml"), "written for the study")
    for name in (*COMPANION_NAMES, "NOTE.md"):
        found = [path.name for path in find_companions(folder, name)]
        uses |= dict.fromkeys(found[1:], f"left out, because {found[0]} is read" if found else "")
        uses |= dict.fromkeys(found[:1], USES.get(Path(name).stem, "read by the study"))
    return uses


def short_names(scenes: Sequence[SceneFile]) -> list[str]:
    """Drop the folders from names that stay unique, since paths in Sentinel-2 products are long."""
    names = [Path(scene.name).name for scene in scenes]
    return names if len(set(names)) == len(names) else [scene.name for scene in scenes]
