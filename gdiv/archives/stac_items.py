"""Describe STAC items of any archive as tables of scenes and files; a faulty one gets a reason.

Archives name fields differently, omit them, set them to null or write numbers as text.

A faulty item gets a reason and never ends a run.
"""

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Annotated, Any, NamedTuple
from urllib.parse import urlsplit

import numpy as np
import pandas as pd
import pyproj
import shapely
from affine import Affine
from odc.geo.crs import CRS
from odc.geo.geobox import GeoBox
from pydantic import AliasChoices, BaseModel, Field, FiniteFloat, StrictBool, ValidationError

from gdiv.base.conventions import SYNTHETIC
from gdiv.base.errors import InputError, redacted
from gdiv.catalog import LOOPBACK, Source, StudyArea
from gdiv.geo.buckets import BILLED, find_bucket, lacks_consent
from gdiv.geo.grid import Box, box_polygon, utm_half
from gdiv.geo.rasters import DamageError, Layer, find_netcdf, is_remote, list_layers
from gdiv.geo.sensors import OFFSET, OFFSET_BASELINE, orbit_in_name, parse_baseline

Item = dict[str, Any]

#: Properties that mark co-registered items, and those that fill a season.
ALIGNED = "gdiv:aligned"
FILLED = "gdiv:filled_from"

#: Field of an asset whose scale and offset may differ from those of the other scenes.
OWN_SCALE = "gdiv:own_scale"


#: Field of an asset of `gdiv items` with the name of its band in the cube. Each is used.
LABEL = "gdiv:label"

#: Causes of a dropped scene: it needs credentials unlike the others, or its file or item is bad.
PRIVATE, UNREADABLE, MALFORMED = "not public", "unreadable", "malformed item"

#: Shape of a file whose item states only where it begins.
UNKNOWN_SHAPE = (2**15, 2**15)

#: Length of a degree of latitude, and half the false northing of southern UTM zones, m.
DEGREE, HALF_SOUTH = 111_000, 5e6

#: Environment variable that allows a local ItemCollection to link to files outside its folder.
TRUST = "GDIV_TRUST_LINKS"

#: Tile of Sentinel-2 or HLS, in a field or in the name of a product.
TILE = re.compile(r"(?:^(?:MGRS-|T)?|[_.]T)(\d{1,2}[A-Z]{3})(?:[_.]|$)")

#: Date of the failure that left gaps in the scenes of Landsat 7.
LANDSAT_7_FAILURE = date(2003, 5, 31)

#: Columns of the table of files: those of `gdiv.scenes.load`, those that a request needs, the
#: reason why a local file cannot be read, and any `LABEL`.
FILE_COLUMNS = [
    *("id", "time", "band", "link", "number", "grid", "nodata", "scale", "offset"),
    *("is_signed", "bucket", "version", "fault", "label"),
]

#: Function that lists the bands of a local file.
ReadHeader = Callable[[str, str], list[Layer]]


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


class Drop(NamedTuple):
    """Why a scene is not used."""

    cause: str  # a short label, by which code decides and a timeline groups the scenes
    reason: str  # in words


def drop_scenes(scenes: pd.DataFrame, drops: Mapping[Any, Drop]) -> None:
    """Enter the verdict on some rows into a table of scenes."""
    if drops:
        verdicts = [["drop", *drop] for drop in drops.values()]
        scenes.loc[list(drops), ["verdict", *Drop._fields]] = verdicts


def describe_items(
    items: Sequence[Item], source: Source, glacier: StudyArea
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Make a table with one row for each item, and the table of files of `gdiv.scenes.load`.

    An item that cannot be used has a ``reason``, perhaps a ``cause``, and no files.
    """
    required = [source.image]
    # If some scenes have a mask, scenes without one would pass with undetected clouds.
    if source.mask and any(read_asset(item, source.mask) for item in items):
        required.append(source.mask)

    read_header = cache(list_layers)  # one file may hold many scenes
    scenes, files, names = [], [], set()
    for item in items:
        scene: dict[str, Any] = {"id": read_id(item)}
        own, cause = [], ""
        try:
            scene |= _describe_scene(item, source)
            scene["season_year"] = glacier.season.year_of(scene["date"].date())
            if missing := [name for name in required if not read_asset(item, name)]:
                cause, reason = "no image", f"asset {', '.join(missing)} is missing"
            elif not (reason := _find_fault(item, scene, source, glacier)):
                own = list(_describe_files(item, scene, source, read_header))
                reason = next((file["fault"] for file in own if file["fault"]), "")
                cause = UNREADABLE if any(file.get("is_unreadable") for file in own) else ""
        except ValidationError as error:
            fault = error.errors()[0]
            cause = MALFORMED
            reason = f"could not be parsed: its {fault['loc'][0]} is {fault['input']!r}"
        except (ValueError, TypeError) as error:
            cause, reason = MALFORMED, f"could not be parsed: {error}"
        if not reason and scene["id"] in names:
            reason = "has the id of an earlier scene"
        names.add(scene["id"])
        scenes.append(scene | {"cause": cause, "reason": reason})
        files += [] if reason else own
    return _drop_private(pd.DataFrame(scenes), pd.DataFrame(files, columns=FILE_COLUMNS))


def _drop_private(scenes: pd.DataFrame, files: pd.DataFrame) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Drop the items with a file in a bucket to which gdiv has no access, unless all have one.

    Earth Search has single items that link to ESA's originals instead of its own public copies. If
    all items do so, reading them states which credentials the source needs.
    """
    reasons = {}
    for name, link, bucket in zip(files.id, files.link, files.bucket, strict=True):
        if link.startswith("s3://") and (bucket is None or lacks_consent(bucket)):
            remedy = BILLED if bucket else "to read it, describe it under buckets in your catalog"
            reasons[name] = (
                "unlike other scenes, it has files in the bucket "
                f"s3://{urlsplit(link).netloc}; {remedy}"
            )
    is_private = files.id.isin(reasons)
    if is_private.all():
        return scenes, files
    is_dropped = scenes.id.isin(reasons) & (scenes.reason == "")
    scenes = scenes.assign(
        cause=scenes.cause.mask(is_dropped, PRIVATE),
        reason=scenes.reason.mask(is_dropped, scenes.id.map(reasons)),
    )
    return scenes, files[~is_private].reset_index(drop=True)


def tabulate_files(items: Sequence[Item], source: Source) -> pd.DataFrame:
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


def _find_fault(item: Item, scene: dict[str, Any], source: Source, glacier: StudyArea) -> str:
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
    """The image, the mask, the colours and the labelled bands of an item, by their names."""
    labelled = [name for name in dictionary(item.get("assets")) if LABEL in read_asset(item, name)]
    names = filter(None, [source.image, source.mask, *source.colour.values(), *labelled])
    return {name: asset for name in names if (asset := read_asset(item, name))}


def _describe_files(
    item: Item, scene: dict[str, Any], source: Source, read_header: ReadHeader
) -> Iterator[dict[str, Any]]:
    """One row for each asset; a colour that cannot be read is left out."""
    for name, asset in _read_assets(item, source).items():
        link, number = asset["href"], int(asset.get("gdiv:band", 1))
        scale, offset = read_scaling(asset) if asset.get(OWN_SCALE) else (None, None)
        nodata = float(asset.get("gdiv:nodata") or source.nodata or np.nan)
        version = asset.get("file:checksum") or item["properties"].get("updated")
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
            "version": str(version) if version else None,
            "fault": "",
            "label": str(asset.get(LABEL, "")),
        }
        if not is_remote(link):
            file |= _locate_band(link, number, read_header)
        if name in (source.image, source.mask) or not file["fault"]:
            yield file


def _locate_band(link: str, number: int, read_header: ReadHeader) -> dict[str, Any]:
    """Find a band in a local file; items may lack its position, or state that before a crop."""
    try:
        layers = read_header(str(find_netcdf(link) or link), "its file")
    except DamageError as error:
        return {"fault": f"could not be read ({error})", "is_unreadable": True}
    except InputError as error:
        return {"fault": str(error)}

    own = [layer for layer in layers if layer.link == link] or layers
    layer = next((layer for layer in own if layer.number == number), None)
    if layer is None:
        return {"fault": f"its file has no band {number}"}
    fault = f"its file {layer.fault}" if layer.fault else ""
    return {"link": layer.link, "grid": layer.grid, "fault": fault}
