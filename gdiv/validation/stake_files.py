"""Read files of stakes as they were kept in the field, check each row, and standardise surveys.

A survey has a ``name``, the dates ``start`` and ``end``, the position at the start, and its motion
in one of the forms of `MOTIONS`. The standard form states the motion towards true east and north,
which stays valid when the table is converted to another CRS. See docs/inputs.md.
"""

import re
import unicodedata
import warnings
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError, listed
from gdiv.pixels.arrays import Series
from gdiv.scenes.dates import DateError, day_comes_first, parse_date
from gdiv.scenes.files.locations import TABLE_SUFFIXES
from gdiv.scenes.grid import Box, box_polygon
from gdiv.scenes.outlines import VectorError, read_shapes
from gdiv.scenes.tables import Table, TableError, open_table, table_of_frame
from gdiv.validation.glamos import open_glamos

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
#: Names of systems, without spaces and in lower case.
CRS_NAMES = {"wgs84": "4326", "lv95": "2056", "ch1903+": "2056", "lv03": "21781", "ch1903": "21781"}
#: A CRS given by its code, as WKT or for PROJ. pyproj would guess the meaning of a mere name.
CRS_FORM = re.compile(r"(\w+:)?\d+|.*[\[=].*", re.DOTALL)
#: Distance over which a direction is converted, in units of the map, far above PROJ's rounding.
STEP = 100
EARTH = pyproj.Geod(ellps="WGS84")
STAKE = "(stakes?|poles?|point|site|station|marker|pegel|stangen?|punkt|balise|palina|messpunkt)"
DATE = "(date|datum|time|t|day)"
SYSTEM = r"(lv95|lv03|ch1903|utm\d*[ns]?|wgs84|dd|deg)?"
#: Headings of coordinates, and the words that mark the first and the second survey.
AXES = {
    "lon": "(long?|lng|longitud[eo]|longitudine|laenge|lange)",
    "lat": "(lat|latitud[eo]|latitudine|breite)",
    "x": "(x|e|east(ing)?|ost(wert)?|est|rechtswert|xcoord|xcoordinate|xpos|(point|coord|utm)[xe])",
    "y": "(y|n|north(ing)?|nord(wert)?|hochwert|ycoord|ycoordinate|ypos|(point|coord|utm)[yn])",
}
FIRST = "(start|begin|first|from|initial|von|debut|1)"
SECOND = "(ende?|second|to|final|bis|fin|2)"  # codespell:ignore
#: Patterns of the usual headings of each column, best first, for `open_table`.
COLUMNS = {
    "name": f"{STAKE}name {STAKE} {STAKE}(id|no|nr|number|nummer) nom(e|bre)? id label",
    "year": "jahr annee ann?o yr (survey|end)year year(end|2)",
    "speed": "(surface|ice|flow|horizontal|annual)*(speed|velocity) (fliess)?geschwindigkeit "
    "vitesse velocita velocidad vel v",
    "date": "datum fecha data (survey|measurement)date date(time|ofsurvey) timestamp",
    "start": f"{FIRST}{DATE}|{DATE}{FIRST} from|von|begin|debut",
    "end": f"{SECOND}{DATE}|{DATE}{SECOND} to|bis|ende?|fin",  # codespell:ignore
    **{name: f"{axis}{SYSTEM} {FIRST}{axis}|{axis}{FIRST}" for name, axis in AXES.items()},
    **{f"end_{name}": f"{SECOND}{axis}|{axis}{SECOND}" for name, axis in AXES.items()},
    "v_east": "",
    "v_north": "",
    "vx": "vel(ocity)?x",
    "vy": "vel(ocity)?y",
    "dx": "de|deast|delta[xe]",
    "dy": "dn|dnorth|delta[yn]",
    "crs": "epsg srid",
}
#: Units of length in metres, and of time in years.
LENGTHS = {"mm": 0.001, "cm": 0.01, "m": 1.0, "km": 1000.0}
TIMES = {"a|y|yr|years?|an|jahr": 1.0, "d|days?|tag|jour": 1 / DAYS_PER_YEAR}
#: Degrees, optionally with minutes and seconds, and a sign or a hemisphere.
PART = r"(\d+(?:\.\d*)?(?:e[+-]?\d+)?)"
ANGLE = re.compile(
    rf"([nsew+-]?) ?{PART}(?:[°o: ]+{PART}(?:[′'’: ]+{PART})?)?[°o′'’”\" ]*([nsew]?)"
)
#: Columns of stakes that have only a speed.
SPEEDS = ("name", "year", "speed")
#: Systems that are recognised by their numbers: degrees, and the Swiss LV95 and LV03.
RECOGNISED = (4326, 2056, 21781)
#: Columns that change places if x points north, as it does for many surveyors.
PAIRS = (("x", "y"), ("end_x", "end_y"), ("vx", "vy"), ("dx", "dy"))


class StakeError(FixableError, ValueError):
    """Raised for a table of stakes that cannot be used; the message names the stake and the fix."""


def read_stake_file(path: Path, box: Box, map_crs: Any) -> gpd.GeoDataFrame:
    """Read stakes from a table or a vector file; warnings name the rows that are left out.

    `box` is the map in degrees; at least one stake must lie in it.
    """
    try:
        table, points = _open(path, box)
        columns = _needed_columns(table)
        table.subject = lambda row: f"the stake {table.cells.name[row]}".strip()
        if points is None:
            points = _locate(table, box, map_crs)
        stakes = _read_cells(table, columns, points)
        is_repeated = find_repeated(stakes, [*columns, *table.cells.filter(["start", "end"])])
        _warn(stakes[is_repeated], path.name, "repeated and counted once")
        stakes = stakes[~is_repeated]
        _check_positions(stakes, table, box)
        if "date" in columns:
            stakes = _join_positions(stakes, table.name)
        if "speed" not in columns:
            stakes = standardise_surveys(stakes, map_crs)
    except (TableError, VectorError, StakeError) as error:
        message = str(error) if path.name in str(error) else f"{path.name}: {error}"
        raise StakeError(message) from None
    period = ["year"] if "speed" in columns else ["start", "end"]
    _warn(stakes[stakes.duplicated(["name", *period])], path.name, "listed twice for one period")
    return stakes.reset_index(drop=True)


def find_repeated(stakes: gpd.GeoDataFrame, columns: Iterable[str]) -> pd.Series:
    """Find the rows that equal an earlier one in position and in the `columns` that exist."""
    values = pd.DataFrame(stakes).filter(list(dict.fromkeys(columns)))
    return values.assign(position=stakes.geometry.to_wkb().to_numpy()).duplicated()


def survey_year(dates: pd.Series, points: gpd.GeoSeries) -> pd.Series:
    """Year of surveys at points; a southern summer has that of its end, as 2021 for 2020/21."""
    is_southern = (points.to_crs(4326).y < SOUTHERN_TROPIC).to_numpy()
    return dates.dt.year + (is_southern & (dates.dt.month >= SOUTHERN_SUMMER))


def _open(path: Path, box: Box) -> tuple[Table, gpd.GeoSeries | None]:
    """Cells of a file, and its points if it is a vector file."""
    if path.suffix.lower() in TABLE_SUFFIXES:
        return open_glamos(path, box) or open_table(path, COLUMNS), None
    types = ("Point", "MultiPoint")
    shapes = read_shapes(path, "the file", types)
    if not (shapes.geom_type.dropna().isin(types).all() and (shapes.count_geometries() < 2).all()):
        raise StakeError("it has shapes other than points; each stake must be one point")
    table = table_of_frame(shapes.drop(columns="geometry"), path.name, COLUMNS)
    return table, shapes.representative_point().set_axis(table.cells.index)


def _needed_columns(table: Table) -> list[str]:
    """Columns of the form that a table has: surveys with vectors, speeds, or dated positions."""
    cells = table.cells
    written = pd.DataFrame(columns=[heading.lower() for heading in table.headings.values()])
    if has_vectors(cells) and (has_vectors(written) or not set(SPEEDS) <= set(written)):
        motion = next(pair for pair in MOTIONS if set(pair) <= set(cells))
        needed = ["name", "start", "end", *motion]
    elif "date" in cells and not {"speed", "end"}.union(*MOTIONS) & set(cells):
        needed = ["name", "date"]
    else:
        needed = list(SPEEDS)
    absent = {"speed"} if {"u", "v"} <= set(written) and "speed" not in written else set()
    present = (set(cells) | ({"year"} if {"end", "date"} & set(cells) else set())) - absent
    if missing := [column for column in needed if column not in present]:
        motions = "; ".join(" and ".join(pair) for pair in MOTIONS)
        raise StakeError(
            f"{table.name} lacks the column {', '.join(missing)}; each stake needs "
            f"{', '.join(SPEEDS)}; or name and date; or name, start, end and one of: {motions}; "
            f"its column names are: {', '.join(table.headings.values())}"
        )
    return needed


def _locate(table: Table, box: Box, map_crs: Any) -> gpd.GeoSeries:
    """Points of a table, in degrees, in its column crs, or in a system that puts them in a box."""
    in_degrees = {"lon", "lat"} <= set(table.cells)
    advice = (
        f"{table.name} needs the position of each stake in the columns x, y and crs (such as "
        f"{pyproj.CRS(map_crs).to_string()[:20]}), or in degrees in the columns lon and lat; its "
        f"column names are: {', '.join(table.headings.values())}"
    )
    if not (in_degrees or {"x", "y"} <= set(table.cells)):
        raise StakeError(advice)
    x, y = (_read_column(table, name) for name in (("lon", "lat") if in_degrees else ("x", "y")))
    stated = 4326 if in_degrees else read_crs(table.cells)
    if in_degrees or table.cells.empty:
        return gpd.GeoSeries.from_xy(x, y, crs=stated or 4326)
    options = [(crs, False) for crs in ([stated] if stated else RECOGNISED)]
    if not stated and "utm" in table.headings["x"].lower():
        options = [(map_crs, False)]
    if "x" in table.headings["x"].lower():
        options += [(crs, True) for crs, _ in options if crs != 4326]
    candidates = [
        gpd.GeoSeries.from_xy(*((y, x) if swap else (x, y)), crs=c) for c, swap in options
    ]
    counts = [_inside(points, box).sum() for points in candidates]
    if not (stated or any(counts)):
        raise StakeError(advice)
    best = int(np.argmax(counts))
    points, is_swapped = candidates[best], options[best][1]
    if is_swapped:
        names: dict[str, str] = {}
        for first, second in PAIRS:
            if "x" in table.headings.get(first, "").lower():
                names |= {first: second, second: first}
        table.rename(names)
    if is_swapped or not stated:
        axes = ", with x to the north and y to the east" if is_swapped else ""
        warnings.warn(f"{table.name}: positions are read in {points.crs.name}{axes}", stacklevel=2)
    return points


def _read_column(table: Table, column: str) -> pd.Series:
    """Values of a known column; speeds in m/yr and displacements in metres."""
    if column == "name":
        names = table.cells.name.map(lambda cell: f"{cell:.15g}" if type(cell) is float else cell)
        return names.astype(str).where(names != "")
    if column in ("start", "end", "date"):
        return table.dates(column)
    if column == "year":
        return table.parse(_source(table, column), parse_year).astype(float)
    if column.endswith(("lon", "lat")):
        return table.parse(column, parse_degrees).astype(float)
    if column in ("dx", "dy"):
        return table.numbers(column, length_factor)
    is_speed = column == "speed" or column.startswith("v")
    return table.numbers(column, speed_factor if is_speed else None)


def _source(table: Table, column: str) -> str:
    """Column from which a value is read; a year may be that of a date."""
    return next(name for name in (column, "end", "date") if name in table.cells)


def _read_cells(table: Table, columns: list[str], points: gpd.GeoSeries) -> gpd.GeoDataFrame:
    """Values of all columns, without the incomplete rows of stakes that were not measured."""
    names = [name for name in dict.fromkeys([*table.cells, *columns]) if name != "geometry"]
    values = {n: _read_column(table, n) if n in columns else table.infer(n) for n in names}
    stakes = gpd.GeoDataFrame(values, geometry=points)
    labels = [name for name in columns if name in ("name", "year", "start", "end", "date")]
    motion = [name for name in columns if name not in labels]
    has_position = np.isfinite(points.x + points.y)
    is_measured = stakes[motion].notna().any(axis=1) if motion else has_position
    is_complete = has_position & stakes[labels].notna().all(axis=1)
    for row in stakes.index[is_measured & ~is_complete]:
        for name in labels:
            if pd.isna(stakes[name][row]):
                raise table.fault(row, _source(table, name), "is missing; fill it in")
        raise _position_fault(table, row, "is not a position; fill in both coordinates")
    _warn(stakes[~is_complete], table.name, "incomplete and left out")
    stakes = stakes[is_complete]
    if "speed" not in columns:
        return stakes
    for row in stakes.index[(stakes.speed < 0) | (stakes.speed > MAX_SPEED)]:
        raise table.fault(row, "speed", f"is a negative speed or above {MAX_SPEED:,} m/yr")
    stakes = stakes.assign(year=_dated_years(table, stakes))
    return stakes.drop(columns=["start"] if has_vectors(stakes) else []).astype({"year": int})


def _dated_years(table: Table, stakes: gpd.GeoDataFrame) -> pd.Series:
    """Years of stakes; the `survey_year` where the table has a date instead of a year."""
    column = _source(table, "year")
    order = day_comes_first(table.cells.to_numpy().ravel())
    readings = []
    for day_first in (True, False) if order is None else (order,):
        dates = table.parse(column, partial(_parse_day, day_first=day_first))[stakes.index]
        readings.append(survey_year(pd.to_datetime(dates), stakes.geometry).fillna(stakes.year))
    for row in stakes.index[readings[0] != readings[-1]]:
        raise table.fault(row, column, "may be in either of two summers; write it as YYYY-MM-DD")
    return readings[0]


def _check_positions(stakes: gpd.GeoDataFrame, table: Table, box: Box) -> None:
    """Raise an error for swapped coordinates, and name the stakes outside a box."""
    points = stakes.geometry
    inside = _inside(points, box)
    if len(stakes) and not inside.any():
        raise StakeError(
            f"{table.name} has no stake within the study's box {list(box)}; check its CRS, and "
            f"that longitude and latitude are not swapped"
        )
    swapped = gpd.GeoSeries.from_xy(points.y, points.x, crs=points.crs)
    for row in stakes.index[~inside & _inside(swapped, box)]:
        raise _position_fault(table, row, "is on the map only if swapped with the other coordinate")
    for row in stakes.index[~(points.to_crs(4326).y.abs() <= 90)]:
        raise _position_fault(table, row, "is not a position on Earth; check both coordinates")
    if "synthetic" not in stakes:  # a twin has the stakes of the catalog, whatever its box
        _warn(stakes[~inside], table.name, "outside the study's box and not compared")


def _position_fault(table: Table, row: int, problem: str) -> TableError:
    """Error that names the empty or else the first coordinate of a row."""
    columns = [name for name in ("lon", "lat", "x", "y") if name in table.cells][:2]
    if not columns or not table.letters:
        return TableError(f"{table.name}, row {row}: the point of {table.subject(row)} {problem}")
    empty = [name for name in columns if pd.isna(table.parse(name, str)[row])]
    return table.fault(row, (empty or columns)[0], problem)


def _inside(points: gpd.GeoSeries, box: Box) -> pd.Series:
    return points.to_crs(4326).intersects(box_polygon(box))


def _join_positions(positions: gpd.GeoDataFrame, file: str) -> gpd.GeoDataFrame:
    """Surveys from each position of a stake to its next one."""
    positions = positions.sort_values("date", kind="stable")
    degrees = positions.geometry.to_crs(4326)
    ends = pd.DataFrame({"end": positions.date, "end_lon": degrees.x, "end_lat": degrees.y})
    following = ends.groupby(positions.name).shift(-1)
    surveys = positions[["name", "geometry"]].assign(start=positions.date, **following)
    _warn(
        positions[surveys.end == surveys.start],
        file,
        "twice on one date, read as the old and then the new position of a stake that was reset",
    )
    surveys = surveys[surveys.end > surveys.start]
    if len(positions) and surveys.empty:
        raise StakeError("no stake has positions of two dates; add them, or a column speed")
    _warn(positions[~positions.name.isin(surveys.name)], file, "surveyed once and left out")
    return surveys.sort_index()


def _warn(stakes: pd.DataFrame, file: str, fate: str) -> None:
    if len(stakes):
        rows = listed(f"{name} (row {row})" for row, name in stakes.name.fillna("").items())
        warnings.warn(f"{file}: {fate}: {rows}", stacklevel=2)


def has_vectors(stakes: pd.DataFrame) -> bool:
    """Check whether stakes have dates and a direction, rather than only a speed."""
    return any({"start", "end", *columns} <= set(stakes) for columns in MOTIONS)


def read_crs(stakes: pd.DataFrame) -> pyproj.CRS | None:
    """Read the one CRS that a table names in its column ``crs`` or ``epsg``, if any."""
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
    """Convert surveys to ``v_east``, ``v_north`` and ``speed`` (m/yr on the ground, or NaN).

    Their CRS is that of a column ``crs``, or else that of the points. If it is in degrees,
    components refer to the axes of `map_crs`. ``year`` is the `survey_year` of the end.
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
    impossible = np.isfinite(first + second) & ~((speed <= MAX_SPEED) | (speed * years < JITTER))
    fault = f"moves more than {MAX_SPEED:,} m/yr; check the unit and CRS of {' and '.join(columns)}"
    _reject(stakes, impossible, fault)
    replaced = {"crs", "epsg", *(column for pair in MOTIONS for column in pair)}
    return stakes.drop(columns=list(replaced & set(stakes))).assign(
        start=start,
        end=end,
        year=survey_year(end, stakes.geometry),
        v_east=speed * np.sin(np.radians(azimuth)),
        v_north=speed * np.cos(np.radians(azimuth)),
        speed=speed,
    )


def surveyed_ends(surveys: gpd.GeoDataFrame, crs: Any) -> tuple[Series, Series]:
    """Compute x and y in `crs` at the end of standardised surveys; not finite without a motion."""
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
    if wrong.any():
        first = stakes[np.asarray(wrong)].iloc[0]
        raise StakeError(f"the stake {first['name']}, surveyed from {first.start}, {fault}")


def parse_year(cell: object) -> int:
    """Read the year of the second survey from a year, a date, or two years such as 2020/21."""
    text = re.sub(r"[.,]0$", "", str(cell))
    if match := re.fullmatch(r"((?:1[89]|20)\d\d)(?: ?[-–/] ?(\d\d|\d{4}))?", text):
        year = int(match[1])
        if not match[2]:
            return year
        if int(match[2]) in (year + 1, (year + 1) % 100) and int(match[2]) > 12:  # not a month
            return year + 1
    try:
        return parse_date(text, day_first=True).year  # either order gives the same year
    except DateError:
        raise ValueError("is not a year; write that of the second survey, such as 2021") from None


def _parse_day(cell: object, day_first: bool) -> datetime | None:
    """Read a cell of `parse_year` as a date; None if it has only years."""
    try:
        return parse_date(str(cell).removesuffix(".0"), day_first)
    except DateError:
        return None


def parse_degrees(cell: object) -> float:
    """Read degrees east or north, up to 180, from a cell such as -6.94, 6,94° W or 45°54'12" N."""
    match = ANGLE.fullmatch(_plain(str(cell)).replace(",", "."))
    if match:
        degrees, minutes, seconds = (float(part or 0) for part in match.groups()[1:4])
        angle = degrees + minutes / 60 + seconds / 3600
        if angle <= 360 and max(minutes, seconds) < 60:
            is_negative = bool(set("-sw") & {match[1], match[5]})
            return -angle if is_negative else angle - 360 * (angle > 180)
    raise ValueError("is not in degrees; write it as 6.94, or name columns in metres x and y")


def speed_factor(unit: str) -> float:
    """Find the factor to m/yr of a unit such as "m/a", "m yr-1" or "cm per day"; 1 if empty."""
    for time, years in TIMES.items():
        pattern = rf"([ckm]?m)(?:et[er]{{2}}s?)?[\W_]*(?:per|pro|par)?[\W_]*(?:{time})(?:\^?-1)?"
        if match := re.fullmatch(pattern, _plain(unit or "m/yr")):
            return LENGTHS[match[1]] / years
    raise ValueError(f"has the unknown unit '{unit}'; write a number in m/yr")


def length_factor(unit: str) -> float:
    """Find the factor to metres of a unit such as "cm"; 1 if empty."""
    if unit and unit not in LENGTHS:
        raise ValueError(f"has the unknown unit '{unit}'; write a number in metres")
    return LENGTHS[unit or "m"]


def _plain(text: str) -> str:
    return re.sub("[−–]", "-", unicodedata.normalize("NFKC", text).lower())
