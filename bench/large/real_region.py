"""Serve folders of real scenes as STAC archives on this machine, and describe them as a region."""

import json
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import rasterio
import yaml

from gdiv.imagery.local.folder_items import write_items
from gdiv.study.opening import resolve_study
from gdiv.study.region.plan import describe_glaciers
from gdiv.validation.real_data.sets import STACKS, fetch_set

sys.path.insert(0, str(Path(__file__).parents[2] / "tests"))
from stac_server import StacServer

#: Bands of the Swiss crops that a stack uses, by the name of their asset.
BANDS = {"image": 3, "blue": 1}
#: First and last season of these crops, and of the glaciers with sensors of their own.
SWISS = (2015, 2018)
OTHERS = {"real/perito-moreno-2020": (2020, 2020)}


def write_swiss(crops: list[Path], archive: Path) -> None:
    """Write one tiled file per band, as archives have, and one collection of all crops."""
    items = []
    for crop in crops:
        folder = shutil.copytree(crop, archive / crop.name)
        for item in json.loads(write_items(folder).read_text())["features"]:
            asset = item["assets"]["image"]
            del asset["gdiv:band"]
            item |= {"id": f"{crop.name}-{item['id']}", "collection": archive.name}
            with rasterio.open(folder / asset["href"]) as scene:
                layout = scene.meta | {"driver": "COG", "count": 1, "compress": "deflate"}
                for name, band in BANDS.items():
                    link = f"./{item['id']}-{name}.tif"
                    item["assets"][name] = asset | {"href": link}
                    with rasterio.open(archive / link, "w", **layout) as file:
                        file.write(scene.read(band), 1)
            items.append(item)
    collection = {"type": "FeatureCollection", "features": items}
    (archive / "items.json").write_text(json.dumps(collection))


def describe(crops: list[Path], years: tuple[int, int], archive: Path) -> dict[str, Any]:
    """Make the catalog entries of the glaciers of one archive."""
    outlines = (gpd.read_file(crop / "outline.geojson").to_crs(4326).dissolve() for crop in crops)
    ice = pd.concat(outlines)[["geometry"]].assign(name=[crop.name.title() for crop in crops])
    file = archive / "ice.gpkg"
    ice.to_file(file, index=False)
    first, last = years
    entries = describe_glaciers(file, (first, first + 1), archive / "outlines", 0, is_stack=True)
    own = {
        "source": archive.name,
        "pairing": {"rule": "interval", "days": [1, 365]},  # it admits a single season
        "years": {"train": [first], "validation": [last]},
    }
    return {key: entry | own for key, entry in entries.items()}


def serve_region(catalog: Path, running: ExitStack) -> list[StacServer]:
    """Start one archive per sensor, and write a catalog that names no other service."""
    crops = [fetch_set(name) for name in STACKS.values()]
    archives = [catalog.with_name("swiss")]
    write_swiss(sorted(crops), archives[0])
    glaciers = describe(sorted(crops), SWISS, archives[0])
    for name, years in OTHERS.items():
        archive = shutil.copytree(fetch_set(name), catalog.with_name(Path(name).name))
        if not (archive / "items.json").exists():
            write_items(archive)
        glaciers |= describe([archive], years, archive)
        archives.append(archive)
    servers = [running.enter_context(StacServer(archive, page=100)) for archive in archives]
    sources = {}
    for server in servers:
        _, _, source = resolve_study("rhone", "full", str(server.folder / "items.json"), "")
        place = {"kind": "stac", "url": server.url, "collection": server.items[0]["collection"]}
        sources[server.folder.name] = source.model_dump(mode="json", exclude={"path"}) | place
    catalog.write_text(yaml.safe_dump({"glaciers": glaciers, "sources": sources}, sort_keys=False))
    return servers
