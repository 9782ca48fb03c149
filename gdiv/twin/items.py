"""Files of the twin: scenes in the format of Earth Search, its outline and its stakes."""

from datetime import date
from pathlib import Path
from typing import Any, Literal

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import shapely
from odc.geo.geobox import GeoBox
from rasterio.io import MemoryFile

from gdiv.base.safe_writing import write_shapes
from gdiv.catalog import Glacier
from gdiv.scenes.stac_items import NOTICE, SYNTHETIC
from gdiv.twin.acquisitions import Acquisition, Offset, require_description, require_epsg
from gdiv.twin.ice import advect
from gdiv.twin.imaging import TwinImage
from gdiv.twin.surface import BANDS, SCL
from gdiv.twin.world import World

#: Tags of every GeoTIFF.
TAGS = {"TIFFTAG_IMAGEDESCRIPTION": NOTICE, "SYNTHETIC": "YES"}
SCALE = 0.0001  # reflectance per digital number, as in Sentinel-2's level 2A
NUMBERS_PER_REFLECTANCE = 10000  # its reciprocal
ADDED_NUMBER = 1000  # added by processing baselines since 04.00
OFFSET = -0.1  # reflectance that removes it
MAX_NUMBER = 65535  # of uint16; 0 is no data
BLOCK_SIZE = 256  # pixels, of the tiles of a GeoTIFF
PASS_TIME = "T10:25:59Z"  # of Sentinel-2 over the Alps
#: All share one elevation model, as the scenes of a twin do.
BASELINES: dict[Offset, str] = {"absent": "03.01", "removed": "05.09", "left-in": "04.00"}
DUPLICATE_BASELINE = "02.14"  # an earlier processing of the same acquisition
EXTENSIONS = (
    "eo/v1.1.0",
    "grid/v1.1.0",
    "projection/v1.1.0",
    "raster/v1.1.0",
    "sat/v1.0.0",
    "view/v1.0.0",
)
SURVEY_DAY = (9, 15)  # of the yearly survey of the stakes, month and day
SHRINKAGE = 2.0  # m/yr by which a margin retreats, about that of Alpine tongues since 2003
SPEED_DECIMALS = 2  # of a stake's speed in m/yr


def write_scene(
    folder: Path, glacier: Glacier, geobox: GeoBox, acquisition: Acquisition, image: TwinImage
) -> dict[str, Any]:
    """Write a scene's GeoTIFFs to a subfolder; return its item, with links relative to `folder`."""
    identifier = acquisition.identifier
    (folder / identifier).mkdir(exist_ok=True)
    # As in Earth Search, items state the offset even if it was removed from the numbers.
    offset = 0 if acquisition.offset == "absent" else OFFSET
    reflectance = {"data_type": "uint16", "scale": SCALE, "offset": offset}
    assets = {}
    numbers = _to_numbers(image.reflectance, acquisition.offset)
    for name, values in zip(BANDS, numbers, strict=True):
        if acquisition.kind == "missing-asset" and name == "nir":
            continue
        _write_cog(folder / identifier / f"{name}.tif", values, geobox, "AVERAGE")
        assets[name] = _asset(f"./{identifier}/{name}.tif", geobox, reflectance) | {
            "roles": ["data", "reflectance"],
            "eo:bands": [{"name": name, "common_name": name}],
        }
    coarse = geobox.zoom_out(2)
    _write_cog(folder / identifier / "scl.tif", image.classes, coarse, "MODE")
    assets["scl"] = _asset(f"./{identifier}/scl.tif", coarse, {"data_type": "uint8"})
    outline = gpd.GeoSeries([geobox.extent.geom], crs=require_epsg(geobox))
    footprint = outline.to_crs(4326).iloc[0]
    return {
        "type": "Feature",
        "stac_version": "1.0.0",
        "stac_extensions": [
            f"https://stac-extensions.github.io/{name}/schema.json" for name in EXTENSIONS
        ],
        "id": acquisition.identifier,
        "collection": "gdiv-synthetic-twin",
        "geometry": shapely.geometry.mapping(footprint),
        "bbox": list(footprint.bounds),
        "properties": _properties(glacier, geobox, acquisition, image),
        "links": [],
        "assets": assets,
    }


def _to_numbers(
    reflectance: npt.NDArray[np.floating[Any]], offset: Offset
) -> npt.NDArray[np.uint16]:
    """Convert reflectance to digital numbers; 0 is reserved for no data."""
    added = ADDED_NUMBER if offset == "left-in" else 0
    numbers = np.round(reflectance * NUMBERS_PER_REFLECTANCE + added)
    return np.where(reflectance > 0, numbers.clip(1, MAX_NUMBER), 0).astype(np.uint16)


def _properties(
    glacier: Glacier, geobox: GeoBox, acquisition: Acquisition, image: TwinImage
) -> dict[str, Any]:
    """Properties of a STAC item, in the order of Earth Search."""
    cloudy = float(np.isin(image.classes, [SCL["cloud"], SCL["cirrus"]]).mean())
    baseline = BASELINES[acquisition.offset]
    if acquisition.kind == "duplicate":
        baseline = DUPLICATE_BASELINE
    return {
        "datetime": f"{acquisition.day}{PASS_TIME}",
        "title": f"Synthetic scene of {glacier.label}, {acquisition.day}",
        "description": NOTICE,
        SYNTHETIC: True,
        "platform": "synthetic",
        "eo:cloud_cover": round(100 * cloudy, 2),
        "proj:epsg": require_epsg(geobox),
        **({"grid:code": f"MGRS-{glacier.tile}"} if glacier.tile else {}),
        "sat:relative_orbit": acquisition.orbit,
        "view:sun_azimuth": round(image.sun.azimuth, 2),
        "view:sun_elevation": round(image.sun.elevation, 2),
        "s2:processing_baseline": baseline,
        "earthsearch:boa_offset_applied": acquisition.offset == "removed",
    }


def _asset(href: str, geobox: GeoBox, numbers: dict[str, Any]) -> dict[str, Any]:
    resolution = int(abs(geobox.resolution.x))
    return {
        "href": href,
        "type": "image/tiff; application=geotiff; profile=cloud-optimized",
        "roles": ["data"],
        "gsd": resolution,
        "proj:shape": list(geobox.shape),
        "proj:transform": list(geobox.affine)[:6],
        "raster:bands": [{"nodata": 0, "spatial_resolution": resolution, **numbers}],
    }


def _write_cog(
    path: Path,
    values: npt.NDArray[np.unsignedinteger[Any]],
    geobox: GeoBox,
    resampling: Literal["AVERAGE", "MODE"],
) -> None:
    memory = MemoryFile()  # GDAL does not report every failed write
    with memory.open(
        driver="COG",
        crs=f"EPSG:{require_epsg(geobox)}",
        transform=geobox.affine,
        dtype=values.dtype,
        count=1,
        height=geobox.height,
        width=geobox.width,
        nodata=0,
        compress="deflate",
        level=1,
        predictor="yes",
        blocksize=BLOCK_SIZE,
        overview_resampling=resampling,
    ) as file:
        file.update_tags(**TAGS)
        file.write(values, 1)
    with memory:
        path.write_bytes(memory.getbuffer())


def write_outline(folder: Path, world: World) -> None:
    """Write the outline of the ice to `outline.geojson`, enlarged according to its age."""
    grown = world.ice.outline.buffer(SHRINKAGE * world.conditions.outline_age)
    outline = gpd.GeoDataFrame(
        {"name": [world.glacier.label], "synthetic": [True]},
        geometry=[grown],
        crs=require_epsg(world.geobox),
    )
    write_shapes(outline.to_crs(4326), folder / "outline.geojson", "GeoJSON")


def write_stakes(folder: Path, world: World) -> None:
    """Write the yearly motion of the glacier's stakes to `stakes.geojson`, if it has stakes."""
    stakes = world.glacier.stakes
    epsg = require_epsg(world.geobox)
    points = gpd.points_from_xy([stake.lon for stake in stakes], [stake.lat for stake in stakes])
    rows = []
    for stake, point in zip(stakes, gpd.GeoSeries(points, crs=4326).to_crs(epsg), strict=True):
        for year in require_description(world.glacier).years[1:]:
            speed = round(_yearly_speed(world, point, year), SPEED_DECIMALS)
            row = {"name": stake.name, "year": year, "speed": speed, "synthetic": True}
            rows.append(row | {"geometry": point})
    if rows:
        survey = gpd.GeoDataFrame(rows, crs=epsg)
        write_shapes(survey.to_crs(4326), folder / "stakes.geojson", "GeoJSON")


def _yearly_speed(world: World, point: shapely.Point, year: int) -> float:
    """Speed of the ice that starts at a point, between the surveys of two years, m/yr."""
    surveys = [date(season, *SURVEY_DAY).toordinal() for season in (year - 1, year)]
    ice_years = world.clock.ice_years(*surveys)
    vx, vy = world.cut(world.ice.vx), world.cut(world.ice.vy)
    column, row = ~world.geobox.affine * (point.x, point.y)
    # Affine coordinates refer to the corner of the first pixel, positions to its centre.
    start = np.array([column, row]) - 0.5
    end = advect(vx, vy, world.spacing, start, ice_years)
    return float(np.hypot(*(end - start))) * world.spacing
