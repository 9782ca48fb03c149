"""Write the description of a folder: as STAC items for a study, and as text for the user."""

import json
import shutil
from collections import Counter, defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import shapely
from odc.geo.geobox import GeoBox

from gdiv.archives.stac_items import ALIGNED, LABEL, OWN_SCALE
from gdiv.base.errors import InputError, counted
from gdiv.base.files import read_record
from gdiv.base.safe_writing import free_name, write_json
from gdiv.geo.elevation import TERRAIN_FILE
from gdiv.geo.grid import box_polygon, crs_name, describe_difference, grid_crs
from gdiv.geo.outlines import COMPANION_NAMES, NOTE, find_companions
from gdiv.geo.sensors import CLASSES
from gdiv.local.folder import Folder
from gdiv.local.folder_bands import find_bands
from gdiv.local.footprints import leave_out_blank, trace_versions
from gdiv.local.listing import FIRST_BAND, GUESSED, Row
from gdiv.scenes.passes import find_passes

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
#: Maximum number of files of one subfolder with one status that are listed by name.
MAX_LISTED = 5
#: Use of the files beside the scenes, by their names without a suffix.
USES = {
    "outline": "read as the outline, unless --outline or the catalog names another file",
    "stable": "read as stable ground",
    "unstable": "read as moving terrain",
    "stakes": "stakes, which will be compared with the velocity",
    "rock": "read by the study as stable ground, unless there is a file named stable",
    "scenes": "read for the dates and orbits of the scenes",
    "NOTE": "read by the study for its limitations",
    "dem": "used for the hillshade, and to flag velocities that point uphill",
    "items": "written for the study",
    "catalog": "written for the study",
}
#: Printed if scenes have no orbit.
UNKNOWN_ORBITS = (
    "note: some orbits are unknown, so scenes from different orbits may be paired, which makes "
    "terrain appear to move. To prevent this, add an orbit column to scenes.csv"
)
#: Printed if only some scenes have a cloud mask.
PARTLY_MASKED = (
    "note: a study drops the scenes without a cloud mask of the kind {}, because others have one; "
    "to use all scenes, move the masks to another folder"
)


def describe_scenes(folder: Folder, bands: str = "") -> pd.DataFrame:
    """Make the rows of the first band, chosen as for `gdiv.open_stack`.

    Each has the row of its ``classes`` or None, and in ``further`` those of its other bands.
    """
    images, *others = find_bands(folder, bands)
    images = leave_out_blank(folder, images.assign(further=_match_bands(images, others)))
    scenes = folder.add_classes(images.assign(footprint=trace_versions(images)))
    folder.report_damage(scenes)
    return scenes


def _match_bands(images: pd.DataFrame, others: list[pd.DataFrame]) -> list[dict[str, Row]]:
    """Find the files of the other bands for each image, by the name of their asset."""
    assets = ["image", *(f"image{number}" for number in range(2, len(others) + 2))]
    named = zip(assets, [images, *others], strict=True)
    tables = [table.assign(asset=name) for name, table in named]
    files = pd.concat(tables, ignore_index=True)
    # The tiles of all bands are sorted alike, so the second tile of one band meets the second.
    files = files.assign(scene=find_passes(files), version=files.baseline.fillna(0))
    files["tile"] = files.groupby(["asset", "scene", "version"]).cumcount()

    further: dict[tuple[Any, ...], dict[str, Row]] = defaultdict(dict)
    keys = list(zip(files.scene, files.version, files.tile, strict=True))
    for key, row in zip(keys, files.to_dict("records"), strict=True):
        if row["asset"] != "image":
            further[key][row["asset"]] = row
    return [further[key] for key in keys[: len(images)]]


def write_items(folder: Path, scenes: pd.DataFrame, aligned: bool = False) -> Path:
    """Write ``items.json`` with relative links into a folder, but never over another program's.

    `aligned` marks co-registered scenes, so that pairs without stable ground can be used.
    """
    names = [Path(name).with_suffix("").as_posix().replace("/", "-") for name in _shorten(scenes)]
    counts = Counter(names)
    rows = [*scenes.to_dict("records"), *(row for own in scenes.further for row in own.values())]
    scales_differ = len({(row["scale"], row["offset"]) for row in rows}) > 1
    items = []
    for scene, name in zip(scenes.itertuples(), names, strict=True):
        # The times of one netCDF file share its name.
        item = _make_item(scene, f"{name}-{scene.time:%Y%m%dT%H%M%S}" if counts[name] > 1 else name)
        item["collection"] = folder.resolve().name
        if aligned:
            item["properties"][ALIGNED] = True
        for asset in item["assets"].values():
            if scales_differ and LABEL in asset:
                asset[OWN_SCALE] = True
        items.append(item)

    target = folder / "items.json"
    if target.exists() and read_record(target).get(GENERATOR_KEY) != GENERATOR:
        raise InputError(
            f"{target} was not written by gdiv and would be overwritten; use it with --source "
            f"{target}, or move it away"
        )
    collection = {"type": "FeatureCollection", GENERATOR_KEY: GENERATOR, "features": items}
    try:
        if target.exists() and read_record(target) != json.loads(json.dumps(collection)):
            # The user may have edited it.
            kept = shutil.copy2(target, free_name(folder / "items-replaced.json"))
            print(f"the earlier {target.name} is kept as {kept}")
        write_json(target, collection)
    except OSError as error:
        raise InputError(
            f"{target} cannot be written ({error.strerror or error}); put links to the scenes into "
            f"a folder that you can write to"
        ) from None
    return target


def _make_item(scene: Any, name: str) -> dict[str, Any]:
    crs = grid_crs(scene.metric)
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    bounds = to_degrees.transform_bounds(*scene.metric.boundingbox)  # across 180 degrees as well
    geometry = box_polygon(bounds)
    if scene.footprint != scene.metric.extent:  # it decides between the versions of a scene
        geometry = scene.footprint.to_crs(4326, wrapdateline=True).geom
    properties: dict[str, Any] = {"datetime": f"{scene.time.isoformat()}Z", "proj:epsg": crs.epsg}
    if crs.epsg is None:
        properties["proj:wkt2"] = crs.to_wkt()
    if scene.orbit:
        properties["sat:relative_orbit"] = scene.orbit
    if np.isfinite(scene.baseline):
        properties["s2:processing_baseline"] = f"{scene.baseline:05.2f}"

    bands = {"image": scene._asdict(), **scene.further}
    assets = {name: _describe_band(row) for name, row in bands.items()}
    if mask := scene.classes:
        asset = _asset(mask["id"], mask["grid"], mask["number"])
        assets[mask["band"]] = asset | {"roles": ["data", "cloud"]}
    return {
        "type": "Feature",
        "stac_version": STAC_VERSION,
        "stac_extensions": EXTENSIONS,
        "id": name,
        "geometry": shapely.geometry.mapping(geometry),
        "bbox": list(bounds),
        "properties": properties,
        "links": [],
        "assets": assets,
    }


def _describe_band(row: Row) -> dict[str, Any]:
    """Make the asset of one band of a file."""
    numbers = {"data_type": row["dtype"], "scale": row["scale"], "offset": row["offset"]}
    asset = _asset(row["id"], row["metric"], row["number"])
    asset |= {"roles": ["data"], "raster:bands": [numbers], LABEL: row["band"]}
    if np.isfinite(row["nodata"]):
        asset["gdiv:nodata"] = row["nodata"]  # that of a frame, which the file does not state
    return asset


def _asset(name: str, grid: GeoBox, number: int) -> dict[str, Any]:
    return {
        "href": f"./{name}",
        "type": MEDIA_TYPES.get(Path(name).suffix.lower(), "application/octet-stream"),
        "proj:shape": list(grid.shape),
        "proj:transform": list(grid.affine)[:6],
        **({"gdiv:band": number} if number > 1 else {}),
    }


def format_files(scenes: pd.DataFrame) -> str:
    """Format one row per scene, with notes on missing orbits, cloud masks and other grids."""
    rows = [
        {
            "file": name,
            "date (UTC)": f"{scene.time:%Y-%m-%d %H:%M}",
            "orbit": str(scene.orbit or "unknown"),
            "band": f"{scene.number} {scene.description}".strip(),
            "type": scene.dtype,
            "frame": "none" if pd.isna(scene.nodata) else f"{scene.nodata:g}",
            "reflectance": f"{scene.scale:g} * value {scene.offset:+g}".removesuffix(" +0"),
            "pixel (m)": f"{scene.resolution:g}",
            "projection": crs_name(scene.metric),
            "cloud mask": "yes" if scene.classes else "no",
        }
        for name, scene in zip(_shorten(scenes), scenes.itertuples(), strict=True)
    ]
    lines = [pd.DataFrame(rows).to_string(index=False)]
    if further := dict.fromkeys(row["band"] for own in scenes.further for row in own.values()):
        lines.append(f"further bands, for the stack: {', '.join(further)}")
    if not scenes.orbit.all():
        lines.append(UNKNOWN_ORBITS)
    kinds = {mask and mask["band"] for mask in scenes.classes}
    if len(kinds) > 1:
        lines.append(PARTLY_MASKED.format(next(kind for kind in CLASSES if kind in kinds)))
    if (scenes["rank"] == GUESSED).any():
        lines.append(f"note: {FIRST_BAND}")
    resampled = Counter(filter(None, map(describe_difference, scenes.grid, scenes.metric)))
    lines += [
        f"note: {counted(count, 'scene')} with {pixels} will be resampled once to square pixels in "
        f"metres, as in the table"
        for pixels, count in resampled.items()
    ]
    return "\n".join(lines)


def format_statuses(folder: Path, statuses: dict[str, str], uses: Mapping[str, str] = USES) -> str:
    """List the other files by their status; many in one subfolder are only counted."""
    groups: dict[str, dict[str, list[str]]] = {}
    used = _companions(folder, uses)
    for name, status in statuses.items():
        groups.setdefault(used.get(name, status), {}).setdefault(name.split("/")[0], []).append(
            name
        )
    lines = []
    for status, parts in groups.items():
        lines.append(f"{status}:")
        for part, names in parts.items():
            counts = [f"{len(names)} files in {part}, such as {Path(names[0]).name}"]
            lines += [f"  {line}" for line in (names if len(names) <= MAX_LISTED else counts)]
    return "\n".join(lines)


def _companions(folder: Path, uses: Mapping[str, str]) -> dict[str, str]:
    statuses = {
        name: uses[Path(name).stem] for name in (TERRAIN_FILE, "items.json", "catalog.yaml")
    }
    for name in (*COMPANION_NAMES, NOTE):
        found = [path.name for path in find_companions(folder, name)]
        statuses |= dict.fromkeys(
            found[1:], f"left out, because {found[0]} is read" if found else ""
        )
        statuses |= dict.fromkeys(found[:1], uses[Path(name).stem])
    return statuses


def _shorten(scenes: pd.DataFrame) -> list[str]:
    """Drop the folders from names that stay unique, since paths in Sentinel-2 products are long."""
    names = [Path(name).name for name in scenes.id]
    return names if len(set(names)) == len(names) else list(scenes.id)
