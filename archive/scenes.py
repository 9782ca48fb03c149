"""Write scenes as an archive holds them: cloud-optimised GeoTIFFs, items and zipped outlines."""

import math
import shutil
from datetime import UTC, datetime, time
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import rasterio
import shapely

from gdiv.catalog import Glacier

Item = dict[str, Any]
#: Assets of Earth Search by the name of their band in the files.
ASSETS = {"B02": "blue", "B08": "nir"}
#: Side of a block, as in Earth Search, pixels.
BLOCK = 1024
#: Approximate time of the pass over the Alps by relative orbit; the files state only the day.
PASS_TIMES = {108: time(10, 25, tzinfo=UTC), 65: time(10, 15, tzinfo=UTC)}
EXTENSIONS = ("eo/v1.1.0", "grid/v1.1.0", "projection/v1.1.0", "raster/v1.1.0", "view/v1.0.0")
#: Tilt of the Earth's axis, degrees.
OBLIQUITY = 23.44


def write_real_scenes(folder: Path, glacier: Glacier, www: Path, url: str) -> list[Item]:
    """Split the Level-1C scenes that `folder/scenes.csv` lists into one file per band."""
    scenes = pd.read_csv(folder / "scenes.csv", parse_dates=["date"])
    items = []
    for file, day, orbit in zip(scenes.file, scenes.date, scenes.orbit, strict=True):
        name = f"S2_{glacier.tile}_{day:%Y%m%d}_0_L1C"
        (www / name).mkdir()
        with rasterio.open(folder / file) as scene:
            assets = {
                asset: _write_band(scene, band, www / name) | {"href": f"{url}/{name}/{band}.tif"}
                for band, asset in ASSETS.items()
            }
            extent = gpd.GeoSeries([shapely.box(*scene.bounds)], crs=scene.crs)
        footprint = extent.to_crs(4326).iloc[0]
        moment = datetime.combine(day.date(), PASS_TIMES[orbit])
        stamp = f"{moment:%Y%m%dT%H%M%S}"
        azimuth, elevation = _sun_position(moment, *glacier.centre)
        properties = {
            "datetime": moment.isoformat(),
            "constellation": "sentinel-2",
            "instruments": ["msi"],
            "proj:epsg": extent.crs.to_epsg(),
            "grid:code": f"MGRS-{glacier.tile}",
            "view:sun_azimuth": azimuth,
            "view:sun_elevation": elevation,
            "s2:product_type": "S2MSI1C",
            # Earth Search states the orbit only in this name. Its other parts are placeholders.
            "s2:product_uri": f"S2A_MSIL1C_{stamp}_N0204_R{orbit:03}_T{glacier.tile}_{stamp}.SAFE",
            "s2:processing_baseline": "02.04",
        }
        schemas = [f"https://stac-extensions.github.io/{each}/schema.json" for each in EXTENSIONS]
        items.append(
            {
                "type": "Feature",
                "stac_version": "1.0.0",
                "stac_extensions": schemas,
                "id": name,
                "geometry": shapely.geometry.mapping(footprint),
                "bbox": list(footprint.bounds),
                "properties": properties,
                "links": [],
                "assets": assets,
            }
        )
    return items


def _write_band(scene: rasterio.DatasetReader, band: str, folder: Path) -> dict[str, Any]:
    """Write one band as a cloud-optimised GeoTIFF, and return its asset without a link."""
    kept = {name: scene.profile[name] for name in ("width", "height", "crs", "transform", "dtype")}
    options = {"compress": "deflate", "predictor": "yes", "blocksize": BLOCK, "nodata": 0}
    with rasterio.open(folder / f"{band}.tif", "w", "COG", count=1, **kept, **options) as file:
        file.write(scene.read(scene.descriptions.index(band) + 1), 1)
    return {
        "type": "image/tiff; application=geotiff; profile=cloud-optimized",
        "roles": ["data", "reflectance"],
        "gsd": 10,
        "eo:bands": [{"name": band, "common_name": ASSETS[band]}],
        "proj:shape": list(scene.shape),
        "proj:transform": list(scene.transform)[:6],
        "raster:bands": [{"nodata": 0, "data_type": "uint16", "scale": 0.0001, "offset": 0}],
    }


def _sun_position(moment: datetime, lon: float, lat: float) -> tuple[float, float]:
    """Azimuth and elevation of the sun in degrees, within a few degrees: the orbit is a circle."""
    since_solstice = 2 * math.pi * (moment.timetuple().tm_yday + 10) / 365.25
    declination = math.radians(-OBLIQUITY * math.cos(since_solstice))
    hour_angle = math.radians(15 * (moment.hour + moment.minute / 60 - 12) + lon)
    latitude = math.radians(lat)
    meridian = math.cos(declination) * math.cos(hour_angle)
    east = -math.cos(declination) * math.sin(hour_angle)
    north = math.sin(declination) * math.cos(latitude) - meridian * math.sin(latitude)
    up = math.sin(declination) * math.sin(latitude) + meridian * math.cos(latitude)
    return round(math.degrees(math.atan2(east, north)), 1), round(math.degrees(math.asin(up)), 1)


def write_outline(outline: Path, glacier: Glacier, folder: Path) -> None:
    """Write an outline as the zipped shapefile of the inventory that the catalog names."""
    stem = Path(str(glacier.outline)).stem
    shapes = folder / "shapefile"
    shapes.mkdir(parents=True)
    ice = gpd.read_file(outline)[["geometry"]].dissolve().to_crs(4326)
    ice.assign(RGIId=glacier.rgi).to_file(shapes / f"{stem}.shp")
    shutil.make_archive(str(folder / stem), "zip", shapes)


def describe_collection(name: str, glacier: Glacier) -> dict[str, Any]:
    """Make the STAC collection of the scenes of a glacier."""
    return {
        "type": "Collection",
        "stac_version": "1.0.0",
        "id": name,
        "description": f"Scenes of {glacier.label}, served for a test of gdiv",
        "license": "proprietary",
        "extent": {
            "spatial": {"bbox": [list(glacier.bbox)]},
            "temporal": {"interval": [["2015-06-27T00:00:00Z", None]]},
        },
        "links": [],
    }
