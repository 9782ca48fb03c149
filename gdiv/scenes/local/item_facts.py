"""Read the viewing geometry of a folder's scenes from the STAC items that lie beside them."""

import json
import warnings
from pathlib import Path
from typing import NamedTuple

from gdiv.base.files import short_message
from gdiv.scenes.stac.items import BASELINE_IN_NAME, read_orbit


class Geometry(NamedTuple):
    """Relative orbit of a scene, and Sentinel-2's processing baseline, such as 5.09."""

    orbit: int | None = None
    baseline: float = float("nan")


def read_geometries(folder: Path, names: list[str]) -> dict[str, Geometry]:
    """Describe some files by ``items.json``; a baseline in a file's name comes first."""
    path = folder / "items.json"
    try:
        stated = _read_items(path) if path.is_file() else {}
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        warnings.warn(
            f"the orbits in {path} are not used ({short_message(error)}); write it again with "
            "gdiv items, or remove it",
            stacklevel=3,
        )
        stated = {}
    geometries = {name: stated.get(folder / name, Geometry()) for name in names}
    for name in names:
        if baseline := BASELINE_IN_NAME.search(name):
            geometries[name] = Geometry(geometries[name].orbit, float(".".join(baseline.groups())))
    return geometries


def _read_items(path: Path) -> dict[Path, Geometry]:
    geometries = {}
    for item in json.loads(path.read_bytes())["features"]:
        properties = item["properties"]
        baseline = float(properties.get("s2:processing_baseline") or "nan")
        for asset in item["assets"].values():
            geometries[path.parent / asset["href"]] = Geometry(
                read_orbit(item["id"], properties), baseline
            )
    return geometries
