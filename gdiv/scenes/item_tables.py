"""Describe STAC items as a table of scenes and a table of files.

A faulty item gets a reason and never ends a run.
"""

import os
import re
from collections.abc import Callable, Iterator, Sequence
from datetime import date
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import numpy as np
import pandas as pd
from pydantic import ValidationError

from gdiv.base.errors import InputError, redacted
from gdiv.catalog import LOOPBACK, Glacier, Source
from gdiv.scenes.access import find_bucket
from gdiv.scenes.rasters import DamageError, Layer, is_remote, list_layers, stored_file
from gdiv.scenes.sensors import OFFSET, OFFSET_BASELINE, orbit_in_name, parse_baseline
from gdiv.scenes.stac_items import (
    FILLED,
    OWN_SCALE,
    Item,
    Properties,
    dictionary,
    read_asset,
    read_footprint,
    read_grid,
    read_id,
    read_scaling,
    read_time,
)

#: Environment variable that allows a local ItemCollection to link to files outside its folder.
TRUST = "GDIV_TRUST_LINKS"

#: Tile of Sentinel-2 or HLS, in a field or in the name of a product.
TILE = re.compile(r"(?:^(?:MGRS-|T)?|[_.]T)(\d{1,2}[A-Z]{3})(?:[_.]|$)")

#: Date of the failure that left gaps in the scenes of Landsat 7.
LANDSAT_7_FAILURE = date(2003, 5, 31)

#: Columns of the table of files: those of `gdiv.scenes.load`, those that a request needs, and the
#: reason why a local file cannot be read.
FILE_COLUMNS = [
    *("id", "time", "band", "link", "number", "grid", "nodata", "scale", "offset"),
    *("is_signed", "bucket", "version", "fault"),
]

#: Function that lists the bands of a local file.
ReadHeader = Callable[[str, str], list[Layer]]


def describe_items(
    items: Sequence[Item], source: Source, glacier: Glacier
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Make a table with one row for each item, and the table of files of `gdiv.scenes.load`.

    An item that cannot be used has a ``reason``, and no files.
    """
    required = [source.image]
    # If some scenes have a mask, scenes without one would pass with undetected clouds.
    if source.mask and any(read_asset(item, source.mask) for item in items):
        required.append(source.mask)

    read_header = cache(list_layers)  # one file may hold many scenes
    scenes, files, names = [], [], set()
    for item in items:
        scene: dict[str, Any] = {"id": read_id(item)}
        own = []
        try:
            scene |= _describe_scene(item, source)
            scene["season_year"] = glacier.season.year_of(scene["date"].date())
            reason = _find_fault(item, scene, required, source, glacier)
            if not reason:
                own = list(_describe_files(item, scene, source, read_header))
                reason = next((file["fault"] for file in own if file["fault"]), "")
        except ValidationError as error:
            fault = error.errors()[0]
            reason = f"could not be parsed: its {fault['loc'][0]} is {fault['input']!r}"
        except (ValueError, TypeError) as error:
            reason = f"could not be parsed: {error}"
        if not reason and scene["id"] in names:
            reason = "has the id of an earlier scene"
        names.add(scene["id"])
        scenes.append(scene | {"reason": reason})
        files += [] if reason else own
    return pd.DataFrame(scenes), pd.DataFrame(files, columns=FILE_COLUMNS)


def list_files(items: Sequence[Item], source: Source) -> pd.DataFrame:
    """Make the table of files of items that have been judged; a lost file has a ``fault``."""
    read_header = cache(list_layers)
    files: list[dict[str, Any]] = []
    for item in items:
        files += _describe_files(item, _describe_scene(item, source), source, read_header)
    return pd.DataFrame(files, columns=FILE_COLUMNS)


def _describe_scene(item: Item, source: Source) -> dict[str, Any]:
    if not read_id(item):
        raise ValueError("it has no id")
    time = read_time(item)
    stated = dictionary(item.get("properties"))
    properties = Properties(**stated)
    product = properties.product or read_id(item)
    baseline = parse_baseline(properties.baseline or product)
    tile = TILE.search(properties.tile.upper()) or TILE.search(product)
    offset, offset_reason = _choose_offset(item, properties, baseline, source)
    return {
        "date": time,
        "orbit": properties.orbit or orbit_in_name(product, time) or None,
        "tile": tile[1].zfill(5) if tile else "",
        "platform": properties.platform,
        "baseline": "" if np.isnan(baseline) else f"{baseline:05.2f}",
        "cloud_cover": properties.cloud_cover,
        "sun_azimuth": properties.sun_azimuth,
        "sun_elevation": np.fmax(properties.sun_elevation, 90 - properties.sun_zenith),
        "stated_offset": offset,
        "offset_reason": offset_reason,
        "footprint": read_footprint(item),
        "filled_from": stated.get(FILLED, ""),
    }


def _choose_offset(
    item: Item, properties: Properties, baseline: float, source: Source
) -> tuple[float, str]:
    """Choose the reflectance to add after scaling by the rule of the source, with the reason."""
    asset = read_asset(item, source.image)
    _, stated = read_scaling(asset)
    if asset.get(OWN_SCALE) and stated is not None:
        return stated, "the asset's raster:bands"
    if not isinstance(source.offset, str):
        return source.offset, "fixed by the source"
    # Earth Search keeps the offset in raster:bands after removing it from the pixels.
    if source.offset != "baseline" and properties.is_offset_removed:
        return 0.0, "removed, according to earthsearch:boa_offset_applied"
    if source.offset == "raster" and stated is not None:
        return stated, "the asset's raster:bands"
    named = "unknown" if np.isnan(baseline) else f"{baseline:05.2f}"
    return OFFSET if baseline >= OFFSET_BASELINE else 0.0, f"baseline {named}"


def _find_fault(
    item: Item, scene: dict[str, Any], required: list[str], source: Source, glacier: Glacier
) -> str:
    if missing := [name for name in required if not read_asset(item, name)]:
        return f"asset {', '.join(missing)} is missing"
    if scene["footprint"] is None:
        return "has no location: neither geometry nor bbox"
    if glacier.tile and scene["tile"] not in ("", glacier.tile):
        return f"is tile {scene['tile']}, the study's is {glacier.tile}"
    is_landsat_7 = re.fullmatch(r"landsat.?7", scene["platform"], re.I)
    if is_landsat_7 and scene["date"].date() >= LANDSAT_7_FAILURE:
        return "is from Landsat 7, whose scenes have had gaps since 2003"
    for asset in _read_assets(item, source).values():
        if reason := refuse_link(asset["href"], source):
            return reason
    return "lies outside the season" if scene["season_year"] is None else ""


def refuse_link(link: str, source: Source) -> str:
    """Give the reason not to follow the link of an asset; empty if there is none."""
    if is_remote(link) and redacted(link) != link:
        return (
            "its link contains a query or a password, which may be a credential and is not stored; "
            "set the signing of the source instead"
        )
    if link.startswith("/vsi"):
        return "its link names a GDAL file system; use a file or a URL"
    if source.kind == "stac" or is_remote(link):
        address = urlsplit(link)
        if address.scheme not in ("http", "https", "s3"):
            return "its link is not one of http, https or s3; a service cannot name local files"
        is_here = address.scheme != "s3" and address.hostname in LOOPBACK
        return "its link points to this machine" if is_here and source.is_remote else ""
    if Path(link).exists() and not Path(link).is_file():
        return "its link does not name a regular file"

    # Symbolic links are not resolved; their target is the user's choice.
    folder = Path(os.path.abspath(str(source.path))).parent  # noqa: PTH100
    if Path(os.path.abspath(link)).is_relative_to(folder) or os.environ.get(TRUST):  # noqa: PTH100
        return ""
    return (
        f"its link points outside the folder of its ItemCollection; if you trust it, set {TRUST}=1"
    )


def _read_assets(item: Item, source: Source) -> dict[str, dict[str, Any]]:
    """The image, the mask and the colours that an item has, by their names."""
    names = filter(None, [source.image, source.mask, *source.colour.values()])
    return {name: asset for name in names if (asset := read_asset(item, name))}


def _describe_files(
    item: Item, scene: dict[str, Any], source: Source, read_header: ReadHeader
) -> Iterator[dict[str, Any]]:
    """One row for each asset; a colour that cannot be read is left out."""
    for name, asset in _read_assets(item, source).items():
        link, number = asset["href"], int(asset.get("gdiv:band", 1))
        scale, offset = read_scaling(asset) if asset.get(OWN_SCALE) else (None, None)
        nodata = float(asset.get("gdiv:nodata") or source.nodata or np.nan)
        file = {
            "id": read_id(item),
            "time": scene["date"],
            "band": source.mask_kind if name == source.mask else name,
            "link": link,
            "number": number,
            "grid": read_grid(item, name),
            "nodata": np.nan if name == source.mask else nodata,
            "scale": scale or source.scale,
            "offset": scene["stated_offset"] if offset is None else offset,
            "is_signed": source.signing != "none",
            "bucket": find_bucket(link),
            # Archives give a new link, or at least a new time, to a scene that they change.
            "version": str(asset.get("file:checksum") or item["properties"].get("updated")),
            "fault": "",
        }
        if not is_remote(link):
            file |= _locate_band(link, number, read_header)
        if name in (source.image, source.mask) or not file["fault"]:
            yield file


def _locate_band(link: str, number: int, read_header: ReadHeader) -> dict[str, Any]:
    """Find a band in a local file; items may lack its position, or state that before a crop."""
    stored = stored_file(Path(link))
    is_variable = stored.suffix.lower() in (".nc", ".nc4")
    try:
        layers = read_header(str(stored) if is_variable else link, "its file")
    except DamageError as error:
        return {"fault": f"could not be read ({error})"}
    except InputError as error:
        return {"fault": str(error)}

    own = [layer for layer in layers if layer.link == link] or layers
    layer = next((layer for layer in own if layer.number == number), None)
    if layer is None:
        return {"fault": f"its file has no band {number}"}
    fault = f"its file {layer.fault}" if layer.fault else ""
    return {"link": layer.link, "grid": layer.grid, "fault": fault}
