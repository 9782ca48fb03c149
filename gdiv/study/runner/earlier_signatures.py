"""The signatures of releases up to 0.6.0, which also covered times, paths and neighbouring files.

They only recognise the inputs of stored work, and must not change.
"""

import os
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

from gdiv.imagery.elevation import TERRAIN_FILE
from gdiv.imagery.files.locations import stored_file
from gdiv.imagery.grid import dictionary
from gdiv.imagery.outlines import outline_addresses
from gdiv.imagery.stac.collections import local_path, read_collection
from gdiv.study.bases.inputs import COMPANIONS
from gdiv.study.runner.freshness import RHONE, hash_content, recipe_hash
from gdiv.study.study import Study
from gdiv.validation.real_data.sets import find_set


def hash_with_companions(path: Path) -> str:
    """Hash a file with those that GDAL reads beside it; empty if there is no such file."""
    is_file = path.suffix and path.exists()
    return recipe_hash([hash_content(part) for part in _with_companions(path)]) if is_file else ""


def signatures(study: Study) -> dict[str, str]:
    """Sign each external input of a study; images by their size and time."""
    signed = {name: hash_content(study.companion(name)) for name in COMPANIONS}
    for name in COMPANIONS:
        if (file := study.companion(name)).suffix.lower() == ".shp":  # with its .dbf and .prj
            signed[name] = hash_with_companions(file)
    outlines = outline_addresses(study.glacier.outline or [], study.services)
    elevation = study.glacier.dem or study.services.elevation
    for name, locations in (("outline.geojson", outlines), (TERRAIN_FILE, [elevation])):
        local = [Path(each) for each in locations if each and "://" not in each]
        files = [file for path in local for file in _with_companions(path)]
        signed[name] += recipe_hash(locations, [[file.name, hash_content(file)] for file in files])
    signed["outline.geojson"] += study.glacier.outline_sha256 or ""
    signed["stakes.geojson"] += recipe_hash(
        hash_content(study.companion("stakes.csv")),
        study.glacier.model_dump(mode="json")["stakes"],
    )
    signed[RHONE] = str(find_set("swiss/rhone") is not None)
    signed["itslive"] = recipe_hash(study.services.itslive)
    is_twin = study.source.kind == "twin"
    items = study.companions / "items.json" if is_twin else Path(study.source.path or "")
    signed["scenes"] = ""
    if items.is_file():
        # A twin follows from its recipe, also if it was copied or rendered again.
        images = hash_content(items.with_name("recipe.json")) if is_twin else _image_states(items)
        signed["scenes"] = recipe_hash(hash_content(items), images)
    return signed


def _image_states(items: Path) -> list[list[Any]]:
    """Link, name, size and modification time of the local files of an ItemCollection."""
    try:
        features = read_collection(items)["features"]
        listed = [dictionary(dictionary(item).get("assets")) for item in features]
    except (OSError, ValueError, TypeError, KeyError, RecursionError):
        return []  # not a collection; the notebook that reads it raises the error
    assets = [dictionary(asset) for each in listed for asset in each.values()]
    links = {str(asset["href"]) for asset in assets if "href" in asset}
    states = []
    list_names = cache(_list_names)  # a folder may hold thousands of scenes
    for link in sorted(links):
        if "://" in link and not link.startswith("file://"):
            continue
        path = stored_file(local_path(link, items.parent))
        for file in _with_companions(path, list_names):
            state = file.stat()
            states.append([link, file.name, state.st_size, state.st_mtime_ns])
    return states


def _list_names(folder: Path) -> list[str]:
    return [file.name for file in folder.glob("*")]


def _with_companions(
    path: Path, list_names: Callable[[Path], list[str]] = _list_names
) -> list[Path]:
    """A file and the sidecar files that GDAL reads with it: masks, world files, tables."""
    if path.is_dir():  # a geodatabase
        found = list(path.rglob("*"))
    else:
        start = os.path.normcase(f"{path.stem}.")
        names = (
            each for each in list_names(path.parent) if os.path.normcase(each).startswith(start)
        )
        found = [path.parent / name for name in names]
    return sorted(file for file in found if file.is_file())
