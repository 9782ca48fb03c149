"""The data of an output folder: the store, the GeoTIFFs, their STAC item, and years for TICOI."""

import json
import shutil
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd
import shapely.geometry
import xarray as xr

from gdiv.base.files import hash_file
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import __version__
from gdiv.base.safe_writing import Content, temporary_name
from gdiv.maps.export import STORE, create_zarr, north_up
from gdiv.maps.geotiffs import DEFAULT_LAYERS, ITEM, plan_geotiffs, without_doubts
from gdiv.maps.periods import with_own_period
from gdiv.maps.products import MARKING_LAYERS, layer_attributes
from gdiv.maps.years import annual_velocity
from gdiv.scenes.grid import ITSLIVE_MAPPING, box_polygon, require_crs, with_crs
from gdiv.scenes.stac_items import SYNTHETIC

#: All files that `plan_product` may choose.
PRODUCT_FILES = (*(f"{layer}.tif" for layer in (*DEFAULT_LAYERS, *MARKING_LAYERS)), STORE, ITEM)
#: Schemas of the STAC extensions that an item uses.
EXTENSIONS = [
    f"https://stac-extensions.github.io/{extension}/schema.json"
    for extension in ("processing/v1.2.0", "projection/v2.0.0", "file/v2.1.0")
]
COG = "image/tiff; application=geotiff; profile=cloud-optimized"
#: Multihash prefix of a SHA-256 checksum: function 0x12, length 0x20.
SHA256_PREFIX = "1220"
#: TICOI's names of the maps and of the dates.
TICOI_MAPS = {"vx": "vx", "vy": "vy", "errorx": "vx_error", "errory": "vy_error", "flags": "flags"}
TICOI_DATES = {"date1": "start", "date2": "end"}
MID_DATE = {"standard_name": "time", "long_name": "middle of the year", "axis": "T"}


def plan_product(
    velocity: xr.Dataset, identifier: str, packed: bool = False, stored: Path | None = None
) -> dict[str, Content]:
    """Choose the files of a velocity for `write_results`; one that is `stored` is copied."""
    upright = with_own_period(require_crs(north_up(velocity)))
    geotiffs = plan_geotiffs(upright)
    item = _describe_item(upright, identifier)

    def write_item(path: Path) -> None:
        # The GeoTIFFs are complete by now, but still have their temporary names.
        files = {name: temporary_name(path.with_name(name)) for name in geotiffs}
        text = json.dumps(item | {"assets": _describe_assets(upright, files)}, indent=1)
        path.write_text(text, encoding="utf-8")

    if stored:
        return {STORE: partial(shutil.copytree, stored), **geotiffs, ITEM: write_item}
    return {STORE: partial(create_zarr, velocity, packed=packed), **geotiffs, ITEM: write_item}


def _describe_item(velocity: xr.Dataset, identifier: str) -> dict[str, Any]:
    """Make a STAC item without its assets."""
    stated = velocity.attrs
    if "date_start" not in stated:
        raise ValueError(
            "a STAC item needs the dates of the velocity; average years with "
            ".gdiv.mean_over_time(), which keeps them"
        )
    start, end = (pd.Timestamp(stated[name]) for name in ("date_start", "date_end"))
    dates = f"{stated['date_start']} {stated['date_end']}"
    scenes = stated.get("scenes", stated.get("scene_dates", dates))
    crs = velocity.rio.crs
    epsg = crs.to_epsg()
    optional = {
        "description": stated.get("description"),
        SYNTHETIC: stated.get("synthetic") == "true",
        "gdiv:verdict": stated.get("verdict"),
        "gdiv:still_below": stated.get("still_below"),
        "proj:wkt2": None if epsg else crs.to_wkt(version="WKT2_2019"),
    }
    box = velocity.rio.transform_bounds(4326)
    return {
        "type": "Feature",
        "stac_version": "1.1.0",
        "stac_extensions": EXTENSIONS,
        "id": identifier,
        "geometry": shapely.geometry.mapping(box_polygon(box)),
        "bbox": list(box),
        "properties": {
            "title": stated["title"],
            **{key: value for key, value in optional.items() if value},
            "datetime": None,
            "start_datetime": f"{start.isoformat()}Z",
            "end_datetime": f"{end.isoformat()}Z",
            "processing:software": {"gdiv": __version__},
            "processing:lineage": f"{stated.get('matcher', '')} of scenes {scenes}",
            FORMAT_KEY: FORMAT,
            "proj:code": f"EPSG:{epsg}" if epsg else None,
            "proj:shape": [velocity.sizes["y"], velocity.sizes["x"]],
            "proj:transform": list(velocity.rio.transform())[:6],
        },
        "links": [],
    }


def _describe_assets(velocity: xr.Dataset, files: Mapping[str, Path]) -> dict[str, Any]:
    """Describe GeoTIFFs by their final names; the links are relative, so a folder can be moved."""
    assets = {}
    for name, file in files.items():
        layer = velocity[Path(name).stem]
        assets[str(layer.name)] = {
            "href": f"./{name}",
            "type": COG,
            "title": layer.attrs.get("long_name", layer.attrs.get("standard_name", layer.name)),
            "data_type": layer.dtype.name,
            "unit": layer.attrs.get("units", ""),
            **({"nodata": "nan"} if layer.dtype.kind == "f" else {}),
            "file:checksum": SHA256_PREFIX + hash_file(file),
            "file:size": file.stat().st_size,
            "roles": ["data"],
        }
    return assets


def arrange_for_ticoi(stack: xr.Dataset) -> xr.Dataset:
    """Arrange each year like one pair of an ITS_LIVE cube, without doubts: TICOI ignores flags."""
    years = without_doubts(annual_velocity(stack)[list(TICOI_MAPS.values())])
    axes = {axis: (axis, stack[axis].values, layer_attributes(axis)) for axis in ("y", "x")}
    cube = xr.Dataset(coords={"mid_date": ("mid_date", years.time.values, MID_DATE), **axes})
    for name, own in TICOI_MAPS.items():
        layer = years[own].transpose("year", "y", "x")
        cube[name] = (("mid_date", "y", "x"), layer.data, layer.attrs)
    for name, own in TICOI_DATES.items():
        cube[name] = ("mid_date", years[own].values, {"long_name": f"{own} of the year"})
    crs = require_crs(stack).rio.crs
    cube.attrs = stack.attrs | {"author": "gdiv", "proj4": crs.to_string()}
    # TICOI takes any coordinate other than x and y for the time.
    return with_crs(cube, crs, ITSLIVE_MAPPING).reset_coords(ITSLIVE_MAPPING)
