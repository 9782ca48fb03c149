"""Convert stakes as they are surveyed, with two dates and a vector, to one common form.

A survey has a ``name``, the dates ``start`` and ``end``, the position at the start, and its motion
in one of the forms of `MOTIONS`. The common form states the motion towards true east and north,
which stays valid when the table is converted to another CRS.
"""

import re
from contextlib import suppress
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.errors import FixableError
from gdiv.imagery.tables import TableError, table_of_frame
from gdiv.images.arrays import Series

__all__ = [
    "MOTIONS",
    "StakeError",
    "has_vectors",
    "read_crs",
    "standardise_surveys",
    "surveyed_ends",
]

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
#: Names of systems, without spaces and in lower case.
CRS_NAMES = {"wgs84": "4326", "lv95": "2056", "ch1903+": "2056", "lv03": "21781", "ch1903": "21781"}
#: A CRS given by its code, as WKT or for PROJ. pyproj would guess the meaning of a mere name.
CRS_FORM = re.compile(r"(\w+:)?\d+|.*[\[=].*", re.DOTALL)
#: Distance over which a direction is converted, in units of the map, far above PROJ's rounding.
STEP = 100
EARTH = pyproj.Geod(ellps="WGS84")


class StakeError(FixableError, ValueError):
    """Raised for a table of stakes that cannot be used; the message names the stake and the fix."""


def has_vectors(stakes: pd.DataFrame) -> bool:
    """Check whether stakes have dates and a direction, rather than only a speed.

    Parameters
    ----------
    stakes : pandas.DataFrame
        Table of stakes.

    Returns
    -------
    bool
        True if it has ``start``, ``end`` and one pair of columns of `MOTIONS`.
    """
    return any({"start", "end", *columns} <= set(stakes) for columns in MOTIONS)


def read_crs(stakes: pd.DataFrame) -> pyproj.CRS | None:
    """Read the CRS that a table names in its column ``crs`` or ``epsg``.

    Parameters
    ----------
    stakes : pandas.DataFrame
        Table of stakes.

    Returns
    -------
    pyproj.CRS or None
        None if there is no such column, or it is empty.

    Raises
    ------
    StakeError
        If the column has several values, or one that is not a CRS.
    """
    column = stakes.get("crs", stakes.get("epsg", pd.Series())).dropna()
    names = sorted({re.sub(r"[.,]0$", "", str(value)) for value in column} - {""})
    if len(names) > 1:
        raise StakeError(f"the stakes have several CRS, {', '.join(names)}; convert them to one")
    if not names:
        return None
    code = re.sub(r"(?i)^epsg\W*", "", names[0])
    code = CRS_NAMES.get(code.lower().replace(" ", "").rpartition("/")[2], code)
    if CRS_FORM.fullmatch(code):
        with suppress(pyproj.exceptions.CRSError):
            crs = pyproj.CRS.from_user_input(code)
            if crs.is_projected or crs.is_geographic:
                return crs
    raise StakeError(
        f"the crs '{names[0]}' of the stakes is unknown; write a code such as EPSG:2056"
    )


def standardise_surveys(stakes: gpd.GeoDataFrame, map_crs: Any) -> gpd.GeoDataFrame:
    """Convert surveys to the common form.

    Parameters
    ----------
    stakes : geopandas.GeoDataFrame
        Surveys, for which `has_vectors` is true. Their CRS is that of a column ``crs``, or else
        that of the points.
    map_crs : int, str or CRS
        CRS of the velocity. Components refer to its axes if the stakes are in degrees.

    Returns
    -------
    geopandas.GeoDataFrame
        The points with ``name``, ``start``, ``end``, ``year`` of the end, and ``v_east``,
        ``v_north`` and ``speed`` in m/yr on the ground; NaN where the motion is empty.

    Raises
    ------
    StakeError
        If a date or a number cannot be read, a survey ends before it starts, or a stake is
        impossibly fast.
    """
    if "name" not in stakes:
        raise StakeError("the stakes have no column name; add one")
    columns = next(columns for columns in MOTIONS if set(columns) <= set(stakes))
    table = table_of_frame(stakes[["name", "start", "end", *columns]], "the stakes", {})
    table.subject = lambda row: f"the stake {table.cells.name[row]}"
    try:
        start, end = (table.dates(name).set_axis(stakes.index) for name in ("start", "end"))
        first, second = (table.numbers(column).to_numpy() for column in columns)
    except TableError as error:
        raise StakeError(str(error)) from None
    _reject(stakes, ~(end > start), "does not end after it starts; check start and end")
    years = ((end - start) / pd.Timedelta(days=DAYS_PER_YEAR)).to_numpy()
    own_crs = read_crs(stakes) or stakes.crs
    if columns[0] == "v_east":
        azimuth = np.degrees(np.arctan2(first, second))
        speed = np.hypot(first, second)
    elif columns[0].startswith("end_"):
        end_crs = 4326 if columns[0] == "end_lon" else own_crs
        azimuth, distance = _course(stakes, first, second, end_crs)
        speed = distance / years
    else:
        axes = own_crs if own_crs.is_projected else map_crs
        points = stakes.geometry.to_crs(axes)
        direction = np.arctan2(second, first)
        ahead = points.x + STEP * np.cos(direction), points.y + STEP * np.sin(direction)
        azimuth, _ = _course(stakes, *ahead, axes)
        speed = np.hypot(first, second) / (years if columns[0] == "dx" else 1)
    impossible = np.isfinite(first + second) & ~(speed <= MAX_SPEED)
    fault = f"moves more than {MAX_SPEED:,} m/yr; check the unit and CRS of {' and '.join(columns)}"
    _reject(stakes, impossible, fault)
    replaced = {"crs", "epsg", *(column for pair in MOTIONS for column in pair)}
    return stakes.drop(columns=list(replaced & set(stakes))).assign(
        start=start,
        end=end,
        year=end.dt.year,
        v_east=speed * np.sin(np.radians(azimuth)),
        v_north=speed * np.cos(np.radians(azimuth)),
        speed=speed,
    )


def surveyed_ends(surveys: gpd.GeoDataFrame, crs: Any) -> tuple[Series, Series]:
    """Compute the position of each stake at the end of its survey.

    Parameters
    ----------
    surveys : geopandas.GeoDataFrame
        From `standardise_surveys`.
    crs : int, str or CRS
        CRS of the result.

    Returns
    -------
    x, y : ndarray
        Coordinates; not finite where the motion is unknown.
    """
    points = surveys.geometry.to_crs(4326)
    years = (surveys.end - surveys.start) / pd.Timedelta(days=DAYS_PER_YEAR)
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


def _reject(stakes: pd.DataFrame, wrong: Any, fault: str) -> None:
    """Raise a StakeError that names the first stake with a fault."""
    if wrong.any():
        first = stakes[np.asarray(wrong)].iloc[0]
        raise StakeError(f"the stake {first['name']}, surveyed from {first.start}, {fault}")
