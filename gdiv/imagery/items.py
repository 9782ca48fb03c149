"""Parse STAC items from any archive into typed records.

Items remain dictionaries in files and between functions. Archives name fields differently, omit
them, set them to null or write numbers as text. `parse_item` converts an item to a `SceneItem`
once, so that later code need not check it again.
"""

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from typing import Any

from gdiv.imagery.item_fields import ItemError, read_mapping, read_number, read_text
from gdiv.imagery.offsets import OffsetMetadata
from gdiv.imagery.orbits import read_orbit, read_product, read_tile, read_track
from gdiv.imagery.placement import dictionary, read_epsg

__all__ = [
    "ALIGNED",
    "BASELINE_IN_NAME",
    "FILLED",
    "MARKS",
    "NOTICE",
    "OWN_SCALE",
    "PARTS",
    "RESAMPLED",
    "SYNTHETIC",
    "SceneItem",
    "is_synthetic",
    "parse_item",
    "parts_of",
    "read_id",
    "read_moment",
    "read_scaling",
]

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
    gdiv.imagery.item_fields.ItemError: it has no date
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
