"""Make catalog entries for all glaciers of an inventory."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import geopandas as gpd
import pyproj
import shapely
from pydantic import ValidationError

from gdiv.catalog import Glacier
from gdiv.imagery.masks import SURROUNDINGS
from gdiv.imagery.outlines import RGI_COLUMNS, VectorError, middle_of_years, read_inventory
from gdiv.imagery.pixel_checks import utm_code
from gdiv.imagery.placement import box_polygon
from gdiv.study.own_glacier import key_of
from gdiv.study.workspace import StudyError

__all__ = ["MIN_AREA", "describe_glaciers"]

#: Default minimum area of a glacier, km².
MIN_AREA = 1.0
#: Columns with the name of a glacier, in lower case.
NAME_COLUMNS = ("name", "glac_name")
#: Projections of the polar regions, and the latitudes beyond which they are used.
ARCTIC, ANTARCTIC = 3413, 3031
NORTHERN, SOUTHERN = 80.0, -78.0
#: Snow-free season in the northern and southern hemisphere.
SEASONS = {True: ("07-15", "09-30"), False: ("01-15", "03-31")}
#: Expected range of speed, m/yr, which sets the colours of maps.
SPEED = [0, 200]
#: Square metres of a square kilometre.
KM2 = 1e6
#: Equal-area projection used to measure outlines.
EQUAL_AREA = 6933


def describe_glaciers(
    outlines: Path,
    years: Sequence[int],
    folder: Path,
    min_area: float = MIN_AREA,
    season: tuple[str, str] | None = None,
) -> dict[str, dict[str, Any]]:
    """Make catalog entries for all glaciers in a file.

    Parameters
    ----------
    outlines : Path
        Polygons of glaciers, such as a region of the Randolph Glacier Inventory.
    years : sequence of int
        The two season years to compare.
    folder : Path
        Output folder for the outlines of each glacier and its neighbours.
    min_area : float, optional
        Minimum area, km².
    season : tuple of str, optional
        First and last day of the season (MM-DD); by default summer of the hemisphere.

    Returns
    -------
    dict
        Entries by key, largest glacier first.

    Raises
    ------
    StudyError
        If the file cannot be read, or has no glacier of that size.
    """
    try:
        ice = read_inventory(outlines, middle_of_years(years)).to_crs(4326)
    except VectorError as error:
        raise StudyError(f"the {error}") from None
    ice = ice.assign(km2=ice.to_crs(EQUAL_AREA).area / KM2).reset_index(drop=True)
    ice["identifier"] = _identifiers(ice)
    chosen = ice[ice.km2 >= min_area].sort_values("km2", ascending=False)
    if chosen.empty:
        raise StudyError(f"{outlines} has no glacier of at least {min_area:g} km²")
    print(f"glaciers of at least {min_area:g} km²: {len(chosen)} of {len(ice)}")
    folder.mkdir(parents=True, exist_ok=True)
    entries: dict[str, dict[str, Any]] = {}
    for row in chosen.itertuples():
        key = key_of(str(row.identifier))
        if key in entries or key == folder.name:  # identifiers may differ by case or signs alone
            key += f"-{row.Index + 1}"
        entry = _entry(row, years, season)
        _check(key, entry)
        around = ice[ice.intersects(box_polygon(entry["bbox"]))]
        file = folder / f"{key}.gpkg"
        columns = {"RGIId": around.identifier, "geometry": around.geometry}
        gpd.GeoDataFrame(columns, crs=4326).to_file(file)
        entries[key] = entry | {"outline": str(file.resolve())}
    return entries


def _identifiers(ice: gpd.GeoDataFrame) -> list[str]:
    """Identifier of each glacier: that of the inventory, or a number."""
    for name in ice.columns:
        if name.lower() in RGI_COLUMNS and ice[name].notna().all():
            values = ice[name].astype(str)
            repeated = values.groupby(values).cumcount()
            return [f"{v}-{n + 1}" if n else v for v, n in zip(values, repeated, strict=True)]
    return [f"glacier-{number + 1}" for number in range(len(ice))]


def _entry(row: Any, years: Sequence[int], season: tuple[str, str] | None) -> dict[str, Any]:
    """Entry of one glacier."""
    point = row.geometry.representative_point()
    epsg = _projection(point.x, point.y)
    to_metres = pyproj.Transformer.from_crs(4326, epsg, always_xy=True)
    # Use the shape, not its box, which would span the world across 180 degrees.
    shape = shapely.transform(row.geometry, to_metres.transform, interleaved=False)
    west, south, east, north = shapely.box(*shape.bounds).buffer(SURROUNDINGS).bounds
    box = to_metres.transform_bounds(west, south, east, north, direction="INVERSE")
    names = [getattr(row, column) for column in row._fields if column.lower() in NAME_COLUMNS]
    named = next((str(name) for name in names if name and str(name) != "nan"), row.identifier)
    start, end = season or SEASONS[point.y >= 0]
    label = re.sub(r"\s+", " ", named)
    return {
        "label": label,
        "country": "",
        "rgi": str(row.identifier),
        "bbox": [round(side, 5) for side in box],
        "epsg": epsg,
        "season": {"start": start, "end": end},
        "pairing": {"rule": "annual"},
        "years": {"train": list(years), "validation": list(years)},
        "speed": SPEED,
    }


def _check(key: str, entry: dict[str, Any]) -> None:
    """Raise a StudyError if an entry is not valid in a catalog."""
    try:
        Glacier(**entry)
    except ValidationError as error:
        reasons = "; ".join(each["msg"] for each in error.errors())
        raise StudyError(f"glacier {key} is not a valid catalog entry: {reasons}") from None


def _projection(longitude: float, latitude: float) -> int:
    """EPSG code of the projection at a position: its UTM zone, or polar stereographic."""
    if latitude >= NORTHERN:
        return ARCTIC
    if latitude <= SOUTHERN:
        return ANTARCTIC
    return utm_code(longitude, latitude)
