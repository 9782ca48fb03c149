"""What the readers of the Randolph Glacier Inventory (RGI) share: identifiers and columns."""

import re
from collections.abc import Sequence
from typing import Protocol

import geopandas as gpd
import pandas as pd
import pyproj
import shapely

from gdiv.base.errors import FixableError
from gdiv.scenes.grid import Box

#: Identifiers of both versions; the groups are the region and the number.
RGI6 = re.compile(r"RGI60-(\d\d)\.(\d{5})", re.IGNORECASE)
RGI7 = re.compile(r"RGI2000-v7\.0-G-(\d\d)-(\d{5})", re.IGNORECASE)
#: Columns of RGI 7 that distinguish glaciers of one name.
FACTS = ["rgi_id", "cenlon", "cenlat", "area_km2"]
#: Distance from an outline within which a position selects it, m; two decimals of a degree can be
#: off by about as much.
NEAR = 700.0


class InventoryError(FixableError, LookupError):
    """No glacier, or more than one, fits a request; the message states how to choose."""


class Reader(Protocol):
    """One copy of the inventory. A fault of its files raises an OSError or a ValueError.

    Outlines are in degrees, with ``rgi_id``, ``name``, ``src_date`` and ``surge_type``.
    """

    credit: str

    def list_names(self) -> pd.DataFrame:
        """List ``rgi_id`` and ``name``, with one row per spelling."""

    def describe(self, identifiers: Sequence[str]) -> pd.DataFrame:
        """Read the `FACTS` of identifiers from `list_names`."""

    def select(self, identifier: str) -> gpd.GeoDataFrame:
        """Read the outline of an identifier of either version; empty if it is unknown."""

    def within(self, box: Box) -> gpd.GeoDataFrame:
        """Read the outlines that touch a box."""


def parse_identifier(text: str) -> str | None:
    """Spell an identifier as the inventory does; None for any other text."""
    if match := RGI7.fullmatch(text):
        return f"RGI2000-v7.0-G-{match[1]}-{match[2]}"
    return text.upper() if RGI6.fullmatch(text) else None


def local_projection(longitude: float, latitude: float) -> str:
    """Define a projection in metres with true areas, and its origin at a position."""
    return f"+proj=laea +lon_0={longitude} +lat_0={latitude} +datum=WGS84"


def box_around(shapes: gpd.GeoSeries, distance: float) -> Box:
    """Find the box in degrees, perhaps across 180, that reaches `distance` metres beyond shapes."""
    point = shapes.iloc[0].representative_point()
    crs = local_projection(point.x, point.y)
    west, south, east, north = shapes.to_crs(crs).total_bounds
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    return to_degrees.transform_bounds(
        west - distance, south - distance, east + distance, north + distance
    )


def nearest_outline(
    reader: Reader, longitude: float, latitude: float, reach: float = NEAR
) -> gpd.GeoDataFrame:
    """Read the outline nearest to a position, with its ``metres``; empty beyond `reach`."""
    point = gpd.GeoSeries([shapely.Point(longitude, latitude)], crs=4326)
    ice = reader.within(box_around(point, reach))
    metres = ice.to_crs(local_projection(longitude, latitude)).distance(shapely.Point(0, 0))
    return ice.assign(metres=metres)[metres <= reach].sort_values("metres")[:1]


def measure_area(outlines: gpd.GeoDataFrame) -> float:
    """Measure the area of outlines in degrees, km²."""
    point = outlines.geometry.iloc[0].representative_point()
    return float(outlines.to_crs(local_projection(point.x, point.y)).area.sum() / 1e6)
