"""Parse STAC items from any archive into typed records.

Items remain dictionaries in files and between functions. Archives name fields differently, omit
them, set them to null or write numbers as text. `parse_item` converts an item to a `SceneItem`
once, so that later code need not check it again.

Since processing baseline 04.00, ESA adds 1000 to every digital number of Sentinel-2. Some archives
remove this offset and set a flag, but flags have been wrong in both directions. Dark pixels
override the metadata, because with an added 1000 there are no values below that. The absence of
dark pixels proves nothing: vegetation, snow and ice can be as bright.
"""

import math
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any, Literal

from gdiv.scenes.grid import dictionary, read_epsg

#: First processing baseline whose digital numbers include the offset.
OFFSET_BASELINE = "04.00"
#: Reflectance to add to remove the offset: 1000 digital numbers of 0.0001 each.
OFFSET = -0.1
#: Dark pixels below this digital number rule out an offset of 1000, with a margin of 100 for noise.
DARK_WITHOUT_OFFSET = 900
#: Dark pixels in this range cast doubt on a removal of the offset. Without it, they are 250 to 950
#: in real scenes of the Alps, but 1389 to 1863 in green lowlands.
DARK_WITH_OFFSET = (1000, 2000)
#: Relative orbit in the name of a Sentinel-2 product, such as ``_R108_``, or path in that of a
#: Landsat product, such as ``LC08_L2SP_195028_``.
ORBIT_IN_NAME = re.compile(r"_R(\d{3})(?![^\W_])|L[A-Z]\d\d_(?:L\w{3}_)?(\d{3})\d{3}_")
#: Tile in the name of a Sentinel-2 product.
TILE_IN_NAME = re.compile(r"_T(\d{2}[A-Z]{3})(?:_|$)")
#: Names of Harmonized Landsat Sentinel-2, such as ``HLS.S30.T32TLR.2020216T102559.v2.0``, with
#: sensor and tile but no orbit; and the number of days after which a ground track repeats.
HLS_NAME = re.compile(r"HLS\.(S30|L30)\.T(\d{2}[A-Z]{3})\.")
HLS_REPEAT = {"S30": 5, "L30": 8}
#: Duration of one orbit in minutes. Near the poles, a site is passed several times a day.
ORBIT_MINUTES = 98
#: Local solar time at which Sentinel-2 and Landsat pass most sites, in minutes after midnight.
PASS_MINUTE = 630
#: Upper limit of relative orbit and path numbers, exclusive.
MAX_ORBIT = 10_000
#: Property that marks rendered items; it does not occur in archives.
SYNTHETIC = "gdiv:synthetic"
#: Property that marks items of co-registered scenes.
ALIGNED = "gdiv:aligned"
#: Property that marks an item of another collection, which fills a season; it names the collection.
FILLED = "gdiv:filled_from"
#: Field of an asset whose scale and offset may differ from those of the other scenes.
OWN_SCALE = "gdiv:own_scale"
#: Property of an item whose files gdiv has cut to one glacier.
CROPPED = "gdiv:cropped"
#: Fields added to items in memory: further tiles, and a mark for resampled pixels.
PARTS = "gdiv:parts"
RESAMPLED = "gdiv:resampled"
#: Mark of an item that is read from the first overviews of its files.
OVERVIEW = "gdiv:overview"
NOTICE = "Synthetic data: rendered by gdiv, not satellite imagery."
#: Attributes that mark datasets and products of synthetic scenes.
MARKS = {"synthetic": "true", "description": NOTICE}
#: Processing baseline of Sentinel-2, "05.09" or "N0509", and in the name of a product.
BASELINE = re.compile(r"N?(\d{1,2})\.?(\d\d)")
BASELINE_IN_NAME = re.compile(r"_N(\d\d)(\d\d)_")


class ItemError(ValueError):
    """An item cannot be parsed; the message is a short reason."""


@dataclass(frozen=True)
class OffsetMetadata:
    """Fields of an item from which its offset can be derived."""

    #: ``earthsearch:boa_offset_applied``: True if the archive has removed the offset.
    flag: bool | None = None
    #: ``s2:processing_baseline``, such as "05.09".
    baseline: str | None = None
    #: Offset of the image asset in ``raster:bands``, in reflectance.
    raster: float | None = None


@dataclass(frozen=True)
class SceneItem:
    """Fields of a STAC item that gdiv uses, checked and in one form."""

    id: str
    #: Time of acquisition, or the start of an interval, in UTC.
    moment: datetime
    #: Relative orbit of Sentinel-2, path of Landsat, or a number of the ground track of HLS.
    orbit: int | None
    epsg: int | None
    wkt: str
    #: MGRS tile, such as "32TLR"; empty for sensors without tiles.
    tile: str
    platform: str
    #: Degrees clockwise from north; the elevation is in degrees too.
    sun_azimuth: float | None
    sun_elevation: float | None
    #: Percentage of the whole scene.
    cloud_cover: float | None
    offset: OffsetMetadata
    #: Link of each asset by name.
    assets: dict[str, str]
    #: True if the item has a bbox or a geometry.
    located: bool

    @property
    def day(self) -> date:
        """Date of acquisition in UTC."""
        return self.moment.date()


def parse_item(item: dict[str, Any], image_asset: str) -> SceneItem:
    """Parse an item, or raise an ItemError; the bands of `image_asset` may state an offset."""
    name = read_id(item)
    if not name:
        raise ItemError("it has no id")
    properties = read_mapping(item, "properties")
    assets = read_mapping(item, "assets")
    links = {
        key: asset["href"]
        for key, asset in assets.items()
        if isinstance(asset, dict) and isinstance(asset.get("href"), str)
    }
    moment = read_moment(item)
    orbit = read_orbit(name, properties)
    zenith = read_number(properties, "s2:mean_solar_zenith")
    elevation = read_number(properties, "view:sun_elevation")
    if elevation is None and zenith is not None:
        elevation = 90 - zenith
    return SceneItem(
        id=name,
        moment=moment,
        orbit=read_track(name, moment) if orbit is None else orbit,
        epsg=read_epsg(item),
        wkt=read_text(properties, "proj:wkt2"),
        tile=read_tile(name, properties),
        platform=read_text(properties, "platform"),
        sun_azimuth=read_number(properties, "view:sun_azimuth", "s2:mean_solar_azimuth"),
        sun_elevation=elevation,
        cloud_cover=read_number(properties, "eo:cloud_cover"),
        offset=_offset_metadata(name, properties, assets.get(image_asset)),
        assets=links,
        located=bool(item.get("bbox") or item.get("geometry")),
    )


def read_id(item: dict[str, Any]) -> str:
    """Read the identifier of an item; empty if there is none."""
    name = item.get("id")
    return "" if name is None else str(name)


def read_moment(item: dict[str, Any]) -> datetime:
    """Read the time of acquisition, or the start of an interval of at most a day, in UTC.

    A time without an offset counts as UTC.
    """
    properties = read_mapping(item, "properties")
    if properties.get("datetime"):
        return _parse_moment(properties["datetime"])
    if not properties.get("start_datetime"):
        raise ItemError("it has no date")
    start = _parse_moment(properties["start_datetime"])
    end = _parse_moment(properties.get("end_datetime") or properties["start_datetime"])
    if end - start > timedelta(days=1):
        raise ItemError(f"it spans {start.date()} to {end.date()}; give it one datetime")
    return start


def _parse_moment(text: Any) -> datetime:
    try:
        # Some archives append a Z to times that already have an offset.
        moment = datetime.fromisoformat(text.upper().removesuffix("Z"))
        return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)
    except (AttributeError, ValueError, OverflowError):
        raise ItemError(f"its date {text!r} cannot be read") from None


def read_orbit(name: str, properties: dict[str, Any]) -> int | None:
    """Read the relative orbit of Sentinel-2 or the path of Landsat, from fields or else names."""
    orbit = read_number(properties, "sat:relative_orbit", "landsat:wrs_path")
    if orbit is not None:
        if not 0 <= orbit < MAX_ORBIT:
            raise ItemError(f"its orbit {orbit:g} is not valid")
        return int(orbit)
    match = ORBIT_IN_NAME.search(read_product(name, properties))
    return int(match[1] or match[2]) if match else None


def orbit_in_path(path: Path) -> int | None:
    """Find the orbit in the name of a file, or of the product that contains it."""
    return next(filter(None, (read_orbit(name, {}) for name in reversed(path.parts))), None)


def read_track(name: str, moment: datetime) -> int | None:
    """Number the ground track of an HLS scene by its day in the cycle and time; None for others."""
    match = HLS_NAME.match(name)
    if not match:
        return None
    sensor = list(HLS_REPEAT).index(match[1])
    # Solar time at the centre of the UTM zone, since a track may be passed around midnight UTC.
    longitude = 6 * int(match[2][:2]) - 183
    solar = moment + timedelta(minutes=4 * longitude)
    day = solar.toordinal() % HLS_REPEAT[match[1]]
    passed = round((60 * solar.hour + solar.minute - PASS_MINUTE) / ORBIT_MINUTES)
    return 1000 * sensor + 100 * (day + 1) + passed


def read_tile(name: str, properties: dict[str, Any]) -> str:
    """Read the MGRS tile, with a two-digit zone; empty if there is none, as for Landsat."""
    match = HLS_NAME.match(name)
    if match:
        return match[2]
    code = read_text(properties, "grid:code").upper()
    tile = code.removeprefix("MGRS-") if code.startswith("MGRS-") else ""
    tile = tile or read_text(properties, "s2:mgrs_tile").upper().removeprefix("T")
    if tile:
        return tile.zfill(5)
    match = TILE_IN_NAME.search(read_product(name, properties))
    return match[1] if match else ""


def read_product(name: str, properties: dict[str, Any]) -> str:
    """Read the agency's product name; the identifier `name` if the item states none."""
    # The second field is that of the first version of Earth Search.
    named = (read_text(properties, field) for field in ("s2:product_uri", "sentinel:product_id"))
    return next(filter(None, named), name)


def _offset_metadata(name: str, properties: dict[str, Any], asset: Any) -> OffsetMetadata:
    # The second field is that of the first version of Earth Search.
    fields = ("earthsearch:boa_offset_applied", "sentinel:boa_offset_applied")
    flag = next((properties[field] for field in fields if properties.get(field) is not None), None)
    if flag is not None and not isinstance(flag, bool):
        raise ItemError(f"its {fields[0]} is {flag!r}, not true or false")
    baseline = properties.get("s2:processing_baseline")
    if isinstance(baseline, int | float) and not isinstance(baseline, bool):
        text = f"{baseline:05.2f}"  # 5.09 stands for "05.09"
    else:
        in_name = BASELINE_IN_NAME.search(read_product(name, properties))
        stated = read_text(properties, "s2:processing_baseline")
        text = stated or (".".join(in_name.groups()) if in_name else "")
    number = BASELINE.fullmatch(text)
    if number:  # "3.01" and "N0301" stand for "03.01"
        text = f"{int(number[1]):02d}.{number[2]}"
    return OffsetMetadata(flag, text or None, read_scaling(asset)[1])


def read_scaling(asset: Any) -> tuple[float | None, float | None]:
    """Read scale and offset of an asset's first band; None if missing, or a scale not above 0."""
    fields = dictionary(asset)
    found: list[float | None] = []
    for name in ("scale", "offset"):
        values = []
        # STAC 1.0 has a list raster:bands, STAC 1.1 a list bands, or the fields of the asset.
        for key, field in (("raster:bands", name), ("bands", f"raster:{name}")):
            bands = fields.get(key)
            first = bands[0] if isinstance(bands, list) and bands else None
            values.append(read_number(dictionary(first), field))
        values.append(read_number(fields, f"raster:{name}"))
        found.append(next((value for value in values if value is not None), None))
    scale, offset = found
    return scale if scale is None or scale > 0 else None, offset


def choose_offset(
    metadata: OffsetMetadata,
    rule: Literal["flag", "baseline", "raster"] | float,
    dark: float,
) -> tuple[float, str]:
    """Choose the reflectance to add after scaling, with the reason.

    `rule` is that of the source; `dark` is the first percentile of the valid digital numbers.
    Some archives remove ESA's offset without saying so. Dark pixels prove that, but bright ones
    prove nothing, since snow and vegetation are bright without an offset.
    """
    if not isinstance(rule, str):
        return rule, "fixed by the source"
    added = (metadata.baseline or "") >= OFFSET_BASELINE
    # Earth Search keeps the offset in raster:bands after removing it from the pixels.
    if rule == "raster" and metadata.raster is not None and not metadata.flag:
        offset = float(metadata.raster)
        reason = "the asset's raster:bands"
    elif rule != "baseline" and metadata.flag:
        offset = 0.0
        reason = "removed, according to earthsearch:boa_offset_applied"
    elif added:
        offset = OFFSET
        reason = f"baseline {metadata.baseline}"
    else:
        offset = 0.0
        reason = f"baseline {metadata.baseline or 'unknown'}, before {OFFSET_BASELINE}"
    if offset < 0 and dark < DARK_WITHOUT_OFFSET:
        return 0.0, f"{reason} gives {offset}, but dark pixels near {dark:.0f}: already removed"
    if offset == 0 and added and DARK_WITH_OFFSET[0] <= dark < DARK_WITH_OFFSET[1]:
        return offset, f"{reason}; unconfirmed, since no dark pixel is below {dark:.0f}"
    return offset, reason


def is_synthetic(items: list[dict[str, Any]]) -> bool:
    """Check whether any item is marked as rendered instead of acquired."""
    return any(bool(dictionary(item.get("properties")).get(SYNTHETIC)) for item in items)


def parts_of(item: dict[str, Any]) -> list[dict[str, Any]]:
    """List the items that make up a scene: the item itself and its further tiles."""
    return [{key: item[key] for key in item if key != PARTS}, *item.get(PARTS, [])]


def read_mapping(item: dict[str, Any], name: str) -> dict[str, Any]:
    """Read a part of an item that must be a JSON object."""
    content = item.get(name)
    if not isinstance(content, dict):
        raise ItemError(f"it has no {name}")
    return content


def read_number(fields: dict[str, Any], *names: str) -> float | None:
    """Read the first finite number among fields; an ItemError if a field is not a number."""
    for name in names:
        value = fields.get(name)
        if value is None:
            continue
        try:
            # Python converts True to 1, which archives do not intend.
            number = float("" if isinstance(value, bool) else value)
        except (TypeError, ValueError, OverflowError):
            raise ItemError(f"its {name} is {value!r}, not a number") from None
        if math.isfinite(number):
            return number
    return None


def read_text(fields: dict[str, Any], name: str) -> str:
    """Read the text of a field; empty where it is missing or null."""
    value = fields.get(name)
    if value is None:
        return ""
    if not isinstance(value, str):
        raise ItemError(f"its {name} is {value!r}, not text")
    return value
