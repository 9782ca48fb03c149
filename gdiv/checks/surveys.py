"""The standard form of surveys: velocity on the ground, towards true east and north.

That form stays valid when the points are converted to another CRS. A survey has a ``name``, the
dates ``start`` and ``end``, a point at the start, and its motion in one of the forms of `MOTIONS`.
"""

from collections.abc import Iterable
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError
from gdiv.pixels.arrays import Series

#: Pairs of columns that may give the motion, in order of preference: velocity towards true east and
#: north (m/yr); end position in degrees, or in the CRS; velocity (m/yr) or displacement (m) along
#: the axes of the CRS.
MOTIONS = (
    ("v_east", "v_north"),
    ("end_lon", "end_lat"),
    ("end_x", "end_y"),
    ("vx", "vy"),
    ("dx", "dy"),
)
#: Fastest plausible stake, m/yr, as in the catalog.
MAX_SPEED = 20_000
#: Distance by which a logger may jump at any speed, m.
JITTER = 30
#: Latitude south of which summer spans the new year, and the first month that counts towards it.
#: In the tropics, glaciers are surveyed in the dry season, within a calendar year.
SOUTHERN_TROPIC = -23.4
SOUTHERN_SUMMER = 10
#: Distance over which a direction is converted, in units of the map, far above PROJ's rounding.
STEP = 100
EARTH = pyproj.Geod(ellps="WGS84")
YEAR = pd.Timedelta(days=DAYS_PER_YEAR)


class StakeError(FixableError, ValueError):
    """Raised for a table of stakes that cannot be used; the message names the stake and the fix."""


def find_motion(columns: Iterable[str]) -> tuple[str, ...]:
    """Select the preferred pair of `MOTIONS` among some columns; empty if there is none."""
    return next((pair for pair in MOTIONS if set(pair) <= set(columns)), ())


def has_vectors(stakes: pd.DataFrame) -> bool:
    """Check whether stakes have dates and a direction, rather than only a speed."""
    return {"start", "end"} <= set(stakes) and bool(find_motion(stakes.columns))


def survey_year(dates: pd.Series, points: gpd.GeoSeries) -> pd.Series:
    """Year of surveys at points; a southern summer has that of its end, as 2021 for 2020/21."""
    is_southern = (points.to_crs(4326).y < SOUTHERN_TROPIC).to_numpy()
    return dates.dt.year + (is_southern & (dates.dt.month >= SOUTHERN_SUMMER))


def standardise_surveys(
    stakes: gpd.GeoDataFrame, map_crs: Any, own_crs: pyproj.CRS | None = None
) -> gpd.GeoDataFrame:
    """Convert surveys to ``v_east``, ``v_north`` and ``speed`` (m/yr, or NaN), with their ``year``.

    The motion refers to `own_crs`, by default that of the points. If that is in degrees, components
    refer to the axes of `map_crs`.
    """
    _reject(stakes, ~(stakes.end > stakes.start), "does not end after it starts; check its dates")
    years = ((stakes.end - stakes.start) / YEAR).to_numpy()
    own_crs = own_crs or stakes.crs
    motion = find_motion(stakes.columns)
    first, second = (stakes[column].to_numpy(float) for column in motion)

    if motion[0] == "v_east":
        azimuth = np.degrees(np.arctan2(first, second))
        speed = np.hypot(first, second)
    elif motion[0].startswith("end_"):
        end_crs = 4326 if motion[0] == "end_lon" else own_crs
        azimuth, distance = _course(stakes, first, second, end_crs)
        speed = distance / years
    else:
        axes = own_crs if own_crs.is_projected else map_crs
        points = stakes.geometry.to_crs(axes)
        direction = np.arctan2(second, first)
        ahead = points.x + STEP * np.cos(direction), points.y + STEP * np.sin(direction)
        azimuth, _ = _course(stakes, *ahead, axes)
        speed = np.hypot(first, second) / (years if motion[0] == "dx" else 1)

    impossible = np.isfinite(first + second) & ~((speed <= MAX_SPEED) | (speed * years < JITTER))
    fault = f"moves more than {MAX_SPEED:,} m/yr; check the unit and CRS of {' and '.join(motion)}"
    _reject(stakes, impossible, fault)
    replaced = {"crs", "epsg"}.union(*MOTIONS)
    return stakes.drop(columns=list(replaced & set(stakes))).assign(
        year=survey_year(stakes.end, stakes.geometry),
        v_east=speed * np.sin(np.radians(azimuth)),
        v_north=speed * np.cos(np.radians(azimuth)),
        speed=speed,
    )


def surveyed_ends(surveys: gpd.GeoDataFrame, crs: Any) -> tuple[Series, Series]:
    """Compute x and y in `crs` at the end of standardised surveys; not finite without a motion."""
    points = surveys.geometry.to_crs(4326)
    years = (surveys.end - surveys.start) / YEAR
    azimuth = np.degrees(np.arctan2(surveys.v_east, surveys.v_north))
    values = points.x, points.y, azimuth, surveys.speed * years
    lon, lat, _ = EARTH.fwd(*(each.tolist() for each in values))
    x, y = pyproj.Transformer.from_crs(4326, crs, always_xy=True).transform(lon, lat)
    return np.array(x), np.array(y)


def _course(stakes: gpd.GeoDataFrame, x: Series, y: Series, crs: Any) -> tuple[Series, Series]:
    """Azimuth (degrees) and ground distance (m) from each stake to a position in a CRS."""
    points = stakes.geometry.to_crs(4326)
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    lon, lat = to_degrees.transform(x.tolist(), y.tolist())
    azimuth, _, distance = EARTH.inv(points.x.tolist(), points.y.tolist(), lon, lat)
    return np.array(azimuth), np.array(distance)


def _reject(stakes: pd.DataFrame, is_wrong: Any, fault: str) -> None:
    if is_wrong.any():
        first = stakes[np.asarray(is_wrong)].iloc[0]
        raise StakeError(f"the stake {first['name']}, surveyed from {first.start}, {fault}")
