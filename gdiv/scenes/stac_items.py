"""Read the fields of STAC items from any archive.

Archives name fields differently, omit them, set them to null or write numbers as text.
"""

import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Annotated, Any

import numpy as np
import pandas as pd
import pyproj
import shapely
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from pydantic import AliasChoices, BaseModel, Field, FiniteFloat, StrictBool

from gdiv.scenes.grid import Box, box_polygon, utm_half

Item = dict[str, Any]

#: Properties that mark rendered items, co-registered ones, and those that fill a season.
SYNTHETIC = "gdiv:synthetic"
ALIGNED = "gdiv:aligned"
FILLED = "gdiv:filled_from"

#: Field of an asset whose scale and offset may differ from those of the other scenes.
OWN_SCALE = "gdiv:own_scale"

NOTICE = "Synthetic data: rendered by gdiv, not satellite imagery."

#: Attributes that mark datasets and products of synthetic scenes.
MARKS = {"synthetic": "true", "description": NOTICE}

#: Shape of a file whose item states only where it begins.
UNKNOWN_SHAPE = (2**15, 2**15)

#: Length of a degree of latitude, and half the false northing of southern UTM zones, m.
DEGREE, HALF_SOUTH = 111_000, 5e6


def _field(*names: str, default: Any = None) -> Any:
    return Field(default, validation_alias=AliasChoices(*names))


class Properties(BaseModel):
    """The properties that gdiv uses; second names are those of other archives and versions."""

    orbit: Annotated[int, Field(ge=0, lt=10_000)] = _field(
        "sat:relative_orbit", "landsat:wrs_path", default=0
    )
    product: str = _field("s2:product_uri", "sentinel:product_id", default="")
    tile: str = _field("s2:mgrs_tile", "grid:code", default="")
    platform: str = ""
    baseline: str | float = _field("s2:processing_baseline", default="")
    is_offset_removed: StrictBool = _field(
        "earthsearch:boa_offset_applied", "sentinel:boa_offset_applied", default=False
    )
    cloud_cover: float = _field("eo:cloud_cover", default=np.nan)
    sun_azimuth: float = _field("view:sun_azimuth", "s2:mean_solar_azimuth", default=np.nan)
    sun_elevation: float = _field("view:sun_elevation", default=np.nan)
    sun_zenith: float = _field("s2:mean_solar_zenith", default=np.nan)


class Position(BaseModel):
    """The fields of the extension for projections."""

    code: str | int | None = _field("proj:epsg", "proj:code")
    definition: str | dict[str, Any] | None = _field("proj:wkt2", "proj:projjson")
    transform: Annotated[list[FiniteFloat], Field(min_length=6)] | None = _field("proj:transform")
    shape: tuple[Annotated[int, Field(gt=0)], Annotated[int, Field(gt=0)]] | None = _field(
        "proj:shape"
    )
    bbox: list[FiniteFloat] = _field("proj:bbox", default=[])


def dictionary(content: Any) -> dict[str, Any]:
    """Return the fields of a JSON object that are not null; none for any other value."""
    fields = content.items() if isinstance(content, dict) else ()
    return {key: value for key, value in fields if value is not None}


def read_id(item: Item) -> str:
    """Read the identifier of an item; empty if there is none."""
    return str(dictionary(item).get("id", ""))


def read_asset(item: Item, name: str) -> dict[str, Any]:
    """Read the fields of an asset; empty unless it has a link."""
    asset = dictionary(dictionary(item.get("assets")).get(name))
    return asset if isinstance(asset.get("href"), str) else {}


def is_synthetic(items: Sequence[Item]) -> bool:
    """Check whether any item is marked as rendered instead of acquired."""
    return any(dictionary(item.get("properties")).get(SYNTHETIC) for item in items)


def read_time(item: Item) -> pd.Timestamp:
    """Read the time of acquisition, or the start of at most a day, in UTC; else a ValueError."""
    properties = dictionary(item.get("properties"))
    if properties.get("datetime"):
        return _parse_time(properties["datetime"])
    if not properties.get("start_datetime"):
        raise ValueError("it has no date")
    start = _parse_time(properties["start_datetime"])
    end = _parse_time(properties.get("end_datetime") or properties["start_datetime"])
    if end - start > timedelta(days=1):
        raise ValueError(f"it spans {start.date()} to {end.date()}; give it one datetime")
    return start


def _parse_time(text: Any) -> pd.Timestamp:
    try:
        # Some archives append a Z to times that already have an offset.
        time = datetime.fromisoformat(text.upper().removesuffix("Z"))
        time = time.astimezone(UTC).replace(tzinfo=None) if time.tzinfo else time
        return pd.Timestamp(time).as_unit("ns")
    except (AttributeError, ValueError, OverflowError):
        raise ValueError(f"its date {text!r} cannot be read") from None


def read_box(item: Item) -> Box | None:
    """Read the box of an item without heights, with longitudes within 180 degrees, if valid."""
    with suppress(TypeError, ValueError, OverflowError):
        corners = np.array(item.get("bbox"), float).reshape(2, -1)
        (west, south), (east, north) = corners[:, :2].tolist()
        if np.isfinite(corners).all() and corners.shape[1] <= 3:
            if east - west < 360:
                west, east = ((x + 180) % 360 - 180 if abs(x) > 180 else x for x in (west, east))
            return west, south, east, north
    return None


def read_footprint(item: Item) -> shapely.Geometry | None:
    """Read the area in which an item has data, in degrees."""
    with suppress(Exception):  # an archive may write anything as a geometry
        shape = shapely.make_valid(shapely.geometry.shape(item["geometry"]))
        if shape.area > 0:
            return shape
    return box_polygon(box) if (box := read_box(item)) else None


def read_grid(item: Item, name: str) -> GeoBox | None:
    """Read the grid that an item states for an asset; None if it has no valid one."""
    asset = read_asset(item, name)
    with suppress(ValueError, pyproj.exceptions.CRSError):
        position = Position(**dictionary(item.get("properties")) | asset)
        shape = position.shape or UNKNOWN_SHAPE
        transform = position.transform and Affine(*position.transform[:6])
        if not transform and position.shape:  # as in Copernicus Data Space
            left, bottom, right, top = position.bbox
            width, height = (right - left) / shape[1], (top - bottom) / shape[0]
            transform = Affine(width, 0, left, 0, -height, top)
        if asset and transform and not transform.is_degenerate:
            return GeoBox(shape, transform, _read_crs(position, transform, read_box(item)))
    return None


def _read_crs(position: Position, transform: Affine, box: Box | None) -> CRS:
    # pystac prepends the authority to every proj:epsg, so it may occur twice.
    if code := re.fullmatch(r"(?:EPSG:)*(\d+)(?:\.0)?", str(position.code), re.I):
        # Planetary Computer states the southern half of a zone for some scenes in the north.
        is_southern = box and transform.f - DEGREE * box[3] > HALF_SOUTH
        return CRS(utm_half(int(code[1]), bool(is_southern)) if box else int(code[1]))
    if isinstance(position.definition, str):
        return CRS(pyproj.CRS.from_wkt(position.definition))
    # pyproj takes a dictionary with these keys for parameters of PROJ, which can name a file.
    if position.definition and not {"init", "proj"} & position.definition.keys():
        return CRS(pyproj.CRS.from_json_dict(position.definition))
    raise ValueError("it has no projection")


def read_scaling(asset: dict[str, Any]) -> tuple[float | None, float | None]:
    """Read the scale and the offset of an asset in STAC 1.0 or 1.1; None where it has none."""
    bands = asset.get("raster:bands") or asset.get("bands")
    band = dictionary(bands[0]) if isinstance(bands, list) and bands else {}
    fields = {key.removeprefix("raster:"): value for key, value in (asset | band).items()}
    scale, offset = (pd.to_numeric(str(fields.get(key)), "coerce") for key in ("scale", "offset"))
    return float(scale) if scale > 0 else None, float(offset) if np.isfinite(offset) else None
