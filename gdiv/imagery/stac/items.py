"""Read fields of STAC items, which archives omit, set to null or write as text.

Choose the offset for the digital numbers of a scene.

Since processing baseline 04.00, ESA adds 1000 to every digital number of Sentinel-2. Some archives
remove this offset and set a flag, but flags have been wrong in both directions. Dark pixels
override the metadata, because with an added 1000 there are no values below that. The absence of
dark pixels proves nothing: vegetation, snow and ice can be as bright.

Read the orbit, the ground track and the tile of a scene.

Parse STAC items from any archive into typed records.

Items remain dictionaries in files and between functions. Archives name fields differently, omit
them, set them to null or write numbers as text. `parse_item` converts an item to a `SceneItem`
once, so that later code need not check it again.
"""

import math
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any, Literal

from gdiv.imagery.grid import dictionary, read_epsg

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
ORBIT_IN_NAME = re.compile(r"_R(\d{3})(?:_|$)|L[A-Z]\d\d_L\w{3}_(\d{3})\d{3}_")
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
#: Fields added to items in memory: further tiles, and a mark for resampled pixels.
PARTS = "gdiv:parts"
RESAMPLED = "gdiv:resampled"
NOTICE = "Synthetic data: rendered by gdiv, not satellite imagery."
#: Attributes that mark datasets and products of synthetic scenes.
MARKS = {"synthetic": "true", "description": NOTICE}
#: Processing baseline of Sentinel-2, "05.09" or "N0509", and in the name of a product.
BASELINE = re.compile(r"N?(\d{1,2})\.?(\d\d)")
BASELINE_IN_NAME = re.compile(r"_N(\d\d)(\d\d)_")


class ItemError(ValueError):
    """An item cannot be parsed; the message is a short reason."""


def read_mapping(item: dict[str, Any], name: str) -> dict[str, Any]:
    """Read a part of an item that must be a JSON object.

    Parameters
    ----------
    item : dict
        STAC item.
    name : str
        Name of the part.

    Returns
    -------
    dict
        The part.

    Raises
    ------
    ItemError
        If it is missing or not an object.
    """
    content = item.get(name)
    if not isinstance(content, dict):
        raise ItemError(f"it has no {name}")
    return content


def read_number(fields: dict[str, Any], *names: str) -> float | None:
    """Read the first number among fields.

    Parameters
    ----------
    fields : dict
        Fields of an item.
    *names : str
        Names of the fields, in order of preference.

    Returns
    -------
    float or None
        The number; None where all are missing, null or not finite.

    Raises
    ------
    ItemError
        If a field is not a number.

    Examples
    --------
    >>> read_number({"eo:cloud_cover": None, "cloud": "12.5"}, "eo:cloud_cover", "cloud")
    12.5
    """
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
    """Read the text of a field.

    Parameters
    ----------
    fields : dict
        Fields of an item.
    name : str
        Name of the field.

    Returns
    -------
    str
        The text; empty where it is missing or null.

    Raises
    ------
    ItemError
        If the field is not text.
    """
    value = fields.get(name)
    if value is None:
        return ""
    if not isinstance(value, str):
        raise ItemError(f"its {name} is {value!r}, not text")
    return value


@dataclass(frozen=True)
class OffsetMetadata:
    """Fields of an item from which its offset can be derived.

    Attributes
    ----------
    flag : bool or None
        ``earthsearch:boa_offset_applied``: True if the archive has removed the offset. None if the
        item lacks the field.
    baseline : str or None
        ``s2:processing_baseline``, such as "05.09".
    raster : float or None
        Offset of the image asset in ``raster:bands``, in reflectance.
    """

    flag: bool | None = None
    baseline: str | None = None
    raster: float | None = None


def choose_offset(
    metadata: OffsetMetadata,
    rule: Literal["flag", "baseline", "raster"] | float,
    dark: float,
) -> tuple[float, str]:
    """Choose the reflectance to add after scaling.

    Parameters
    ----------
    metadata : OffsetMetadata
        Fields of the item.
    rule : {"flag", "baseline", "raster"} or float
        Rule of the source, from its entry in the catalog. A number is used unchanged.
    dark : float
        First percentile of the scene's valid digital numbers.

    Returns
    -------
    offset : float
        Offset in reflectance.
    reason : str
        Reason for the choice.

    Examples
    --------
    >>> choose_offset(OffsetMetadata(baseline="05.09"), "baseline", dark=1200)
    (-0.1, 'baseline 05.09')
    >>> choose_offset(OffsetMetadata(baseline="05.09"), "baseline", dark=150)[0]
    0.0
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


def read_orbit(name: str, properties: dict[str, Any]) -> int | None:
    """Read the relative orbit of Sentinel-2, or the path of Landsat.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    int or None
        The orbit, from the name of the product if the fields are missing; None if it has none.

    Raises
    ------
    ItemError
        If the orbit is not valid.

    Examples
    --------
    >>> read_orbit("S2B_MSIL2A_20200803T102559_N0500_R108_T32TLR", {})
    108
    >>> read_orbit("LC08_L2SP_195028_20200803_20210331_02_T1", {})
    195
    """
    orbit = read_number(properties, "sat:relative_orbit", "landsat:wrs_path")
    if orbit is not None:
        if not 0 <= orbit < MAX_ORBIT:
            raise ItemError(f"its orbit {orbit:g} is not valid")
        return int(orbit)
    match = ORBIT_IN_NAME.search(read_product(name, properties))
    return int(match[1] or match[2]) if match else None


def orbit_in_path(path: Path) -> int | None:
    """Find the orbit in the name of a file, or of the product that contains it.

    Parameters
    ----------
    path : Path
        Path of an image.

    Returns
    -------
    int or None
        Relative orbit or path, as from `read_orbit`.
    """
    return next(filter(None, (read_orbit(name, {}) for name in reversed(path.parts))), None)


def read_track(name: str, moment: datetime) -> int | None:
    """Number the ground track of an HLS scene, from its day in the cycle and its time of day.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    moment : datetime
        Time of acquisition, UTC.

    Returns
    -------
    int or None
        Number, equal for scenes of one track; None for other products.
    """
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
    """Read the MGRS tile.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    str
        Tile with a two-digit zone; empty if there is none, as for Landsat.

    Examples
    --------
    >>> read_tile("scene", {"grid:code": "MGRS-7VCG"})
    '07VCG'
    """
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
    """Read the agency's product name.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    str
        Name, such as ``S2B_MSIL2A_20200803T102559_N0500_R108_T32TLR_20230315T000000``; the
        identifier if the item does not state one.
    """
    # The second field is that of the first version of Earth Search.
    named = (read_text(properties, field) for field in ("s2:product_uri", "sentinel:product_id"))
    return next(filter(None, named), name)


@dataclass(frozen=True)
class SceneItem:
    """Fields of a STAC item that gdiv uses, checked and in one form.

    Attributes
    ----------
    id : str
        Identifier of the scene.
    moment : datetime
        Time of acquisition, or the start of an interval, in UTC.
    orbit : int or None
        Relative orbit of Sentinel-2 or path of Landsat. For HLS, which states neither, a number of
        the ground track; None for other sensors.
    epsg : int or None
        EPSG code of the pixels.
    wkt : str
        Projection of the pixels as WKT, if the item gives it; may be empty.
    tile : str
        MGRS tile, such as "32TLR"; empty for sensors without tiles, such as Landsat.
    platform : str
        Satellite, as the archive writes it; may be empty.
    sun_azimuth : float or None
        Azimuth of the sun in degrees, clockwise from north.
    sun_elevation : float or None
        Elevation of the sun in degrees.
    cloud_cover : float or None
        Percentage of the whole scene.
    offset : OffsetMetadata
        Metadata of the item about an offset of the digital numbers.
    assets : dict of str to str
        Link of each asset by name.
    located : bool
        True if the item has a bbox or a geometry.
    """

    id: str
    moment: datetime
    orbit: int | None
    epsg: int | None
    wkt: str
    tile: str
    platform: str
    sun_azimuth: float | None
    sun_elevation: float | None
    cloud_cover: float | None
    offset: OffsetMetadata
    assets: dict[str, str]
    located: bool

    @property
    def day(self) -> date:
        """Date of acquisition in UTC."""
        return self.moment.date()


def parse_item(item: dict[str, Any], image_asset: str) -> SceneItem:
    """Parse an item into a typed record.

    Parameters
    ----------
    item : dict
        Item in the form of an archive.
    image_asset : str
        Name of the asset that is matched; its ``raster:bands`` may state an offset.

    Returns
    -------
    SceneItem
        Fields that are missing or null are None or empty. Numbers written as text are converted.

    Raises
    ------
    ItemError
        If the item has no identifier, date, properties or assets, or a field of the wrong type.

    Examples
    --------
    >>> properties = {"datetime": "2020-08-03T10:26:00Z", "grid:code": "MGRS-32TLR"}
    >>> assets = {"nir": {"href": "nir.tif"}}
    >>> scene = parse_item({"id": "a", "properties": properties, "assets": assets}, "nir")
    >>> str(scene.day), scene.tile, scene.orbit, scene.assets
    ('2020-08-03', '32TLR', None, {'nir': 'nir.tif'})
    >>> parse_item({"id": "a", "properties": {}, "assets": assets}, "nir")
    Traceback (most recent call last):
    gdiv.imagery.stac.items.ItemError: it has no date
    """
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


def is_synthetic(items: list[dict[str, Any]]) -> bool:
    """Check whether any item is marked as rendered instead of acquired.

    Parameters
    ----------
    items : list of dict
        STAC items.

    Returns
    -------
    bool
        True if any is.
    """
    return any(bool(dictionary(item.get("properties")).get(SYNTHETIC)) for item in items)


def read_id(item: dict[str, Any]) -> str:
    """Read the identifier of an item.

    Parameters
    ----------
    item : dict
        STAC item.

    Returns
    -------
    str
        The identifier; empty if there is none.
    """
    name = item.get("id")
    return "" if name is None else str(name)


def read_moment(item: dict[str, Any]) -> datetime:
    """Read the time of acquisition, or the start of an interval of at most a day, in UTC.

    A time without an offset counts as UTC.

    Parameters
    ----------
    item : dict
        STAC item.

    Returns
    -------
    datetime.datetime
        Time in UTC.

    Raises
    ------
    ItemError
        If the item has no date, one that cannot be read, or only a longer interval.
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
    """Time in UTC of a property of an item."""
    try:
        # Some archives append a Z to times that already have an offset.
        moment = datetime.fromisoformat(text.upper().removesuffix("Z"))
        return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)
    except (AttributeError, ValueError, OverflowError):
        raise ItemError(f"its date {text!r} cannot be read") from None


def parts_of(item: dict[str, Any]) -> list[dict[str, Any]]:
    """List the items that make up a scene.

    Parameters
    ----------
    item : dict
        Item of the scene.

    Returns
    -------
    list of dict
        The item itself and its further tiles.
    """
    return [{key: item[key] for key in item if key != PARTS}, *item.get(PARTS, [])]


def _offset_metadata(name: str, properties: dict[str, Any], asset: Any) -> OffsetMetadata:
    """Fields that state an offset of the digital numbers."""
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
    """Read the scale and offset of the first band of an asset.

    Parameters
    ----------
    asset : Any
        Asset of an item, in the form of an archive.

    Returns
    -------
    scale, offset : float or None
        Values stated by the asset; None where missing, or if the scale is not positive.
    """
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
