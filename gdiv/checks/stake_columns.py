"""Recognise the columns of a table of stakes, also that of GLAMOS, and read their cells."""

import re
import warnings
from contextlib import suppress
from functools import partial

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj

from gdiv.base.errors import InputError, listed
from gdiv.checks.surveys import (
    StakeError,
    survey_year,
)
from gdiv.geo.axes import LENGTHS
from gdiv.geo.dates import DateError, day_comes_first, parse_date, plain_text
from gdiv.geo.grid import Box, box_polygon
from gdiv.geo.tables import Sheet, Table, as_text
from gdiv.maps.units import metres_per_year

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
#: Usual headings of each column, as `gdiv.geo.tables.Headings`.
HEADINGS = {
    "name": f"name {STAKE}name {STAKE} {STAKE}(id|no|nr|number|nummer) nom(e|bre)? id label",
    "year": "year jahr annee ann?o yr (survey|end)year year(end|2)",
    "speed": "speed (surface|ice|flow|horizontal|annual)*(speed|velocity) (fliess)?geschwindigkeit "
    "vitesse velocita velocidad vel v",
    "date": "date datum fecha data (survey|measurement)date date(time|ofsurvey) timestamp",
    "start": f"start {FIRST}{DATE}|{DATE}{FIRST} from|von|begin|debut",
    "end": f"end {SECOND}{DATE}|{DATE}{SECOND} to|bis|ende|fin",  # codespell:ignore
    **{name: f"{name} {axis}{SYSTEM} {FIRST}{axis}|{axis}{FIRST}" for name, axis in AXES.items()},
    **{f"end_{name}": f"end{name} {SECOND}{axis}|{axis}{SECOND}" for name, axis in AXES.items()},
    "v_east": "veast",
    "v_north": "vnorth",
    # In a table of `compare_with_stakes`, vx and vy are those of the map.
    "vx": "measuredvx vx vel(ocity)?x",
    "vy": "measuredvy vy vel(ocity)?y",
    "dx": "dx de|deast|delta[xe]",
    "dy": "dy dn|dnorth|delta[yn]",
    "crs": "crs epsg srid",
}
#: Names of systems, without spaces and in lower case.
CRS_NAMES = {"wgs84": "4326", "lv95": "2056", "ch1903+": "2056", "lv03": "21781", "ch1903": "21781"}
#: A CRS given by its code, as WKT or for PROJ. pyproj would guess the meaning of a mere name.
CRS_FORM = re.compile(r"(\w+:)?\d+|.*[\[=].*", re.DOTALL)
#: Degrees, optionally with minutes and seconds, and a sign or a hemisphere.
PART = r"(\d+(?:\.\d*)?(?:e[+-]?\d+)?)"
ANGLE = re.compile(
    rf"([nsew+-]?) ?{PART}(?:[°o: ]+{PART}(?:[′'’: ]+{PART})?)?[°o′'’”\" ]*([nsew]?)"
)
#: Headings of GLAMOS. ``glacier`` is the number in the Swiss inventory.
GLAMOS_HEADINGS = {
    "name": "stakename",
    "glacier": "sgiid",
    "start": "datefrom",
    "end": "dateto",
    "x": "latitudefrom",
    "y": "longitudefrom",
    "dx": "dx",
    "dy": "dy",
}
#: System of the release of 2025, for a copy without the row of units.
LV03 = "EPSG:21781"
#: Longest survey of one year: the visits in autumn fall between August and November.
ONE_YEAR = pd.Timedelta(365 + 120, "D")
#: Distance from its path within which a stake is drilled in again, m.
RESET = 100


def read_crs(table: Table) -> pyproj.CRS | None:
    """Read the one CRS that a table names in its column ``crs``, if any."""
    cells = table.parse("crs", str).dropna() if "crs" in table.cells else []
    names = sorted({re.sub(r"[.,]0$", "", cell) for cell in cells})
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


def read_cells(table: Table, columns: list[str], points: gpd.GeoSeries) -> gpd.GeoDataFrame:
    """Read the needed `columns`, and the others as far as they are clear."""
    values = {}
    for name in dict.fromkeys([*table.cells, *columns]):
        if name == "year" and name in columns:
            values[name] = _read_years(table, points)
        elif name != "geometry":
            values[name] = read_column(table, name) if name in columns else table.infer(name)
    return gpd.GeoDataFrame(values, geometry=points)


def read_column(table: Table, column: str) -> pd.Series:
    """Read a known column; speeds in m/yr and displacements in metres."""
    if column == "name":
        return table.column("name").map(as_text).astype(object).where(table.cells.name != "")
    if column in ("start", "end", "date"):
        return table.dates(column)
    if column.endswith(("lon", "lat")):
        return table.parse(column, _read_degrees).astype(float)
    if column in ("dx", "dy"):
        return table.numbers(column, _length_factor)
    return table.numbers(column, None if column in ("end_x", "end_y") else _speed_factor)


def source_of(table: Table, column: str) -> str:
    """Name the column from which a value is read; a year may be that of a date."""
    return next(name for name in (column, "end", "date") if name in table.cells)


def _read_years(table: Table, points: gpd.GeoSeries) -> pd.Series:
    """Years of speeds. A date whose order is in doubt may still have a certain `survey_year`."""
    column = source_of(table, "year")
    order = day_comes_first(table.cells.to_numpy().ravel())
    readings = []
    for day_first in (True, False) if order is None else (order,):
        days = table.parse(column, partial(_day_in_year, day_first=day_first))
        readings.append(survey_year(days.astype("datetime64[ns]"), points))
    for row in points.index[abs(readings[0] - readings[-1]) > 0]:
        raise table.fault(
            row, column, "could refer to either of two summers; write it as YYYY-MM-DD"
        )
    return readings[0]


def _day_in_year(cell: object, day_first: bool) -> pd.Timestamp:
    """A date, or the middle of a year; of two years such as 2020/21, the second counts."""
    text = re.sub(r"[.,]0$", "", str(cell))
    if match := re.fullmatch(r"((?:1[89]|20)\d\d)(?: ?[-–/] ?(\d\d|\d{4}))?", text):
        year = int(match[1])
        if not match[2]:
            return pd.Timestamp(year, 7, 1)
        if int(match[2]) in (year + 1, (year + 1) % 100) and int(match[2]) > 12:  # not a month
            return pd.Timestamp(year + 1, 7, 1)
    try:
        return parse_date(text, day_first)
    except DateError:
        raise ValueError(
            "is not a year; write the year of the second survey, such as 2021"
        ) from None


def _read_degrees(cell: object) -> float:
    """Degrees east or north, up to 180, from a cell such as -6.94, 6,94° W or 45°54'12" N."""
    if match := ANGLE.fullmatch(plain_text(str(cell)).replace(",", ".")):
        degrees, minutes, seconds = (float(part or 0) for part in match.groups()[1:4])
        angle = degrees + minutes / 60 + seconds / 3600
        if angle <= 360 and max(minutes, seconds) < 60:
            is_negative = bool(set("-sw") & {match[1], match[5]})
            return -angle if is_negative else angle - 360 * (angle > 180)
    raise ValueError("is not in degrees; write it as 6.94, or name columns in metres x and y")


def _speed_factor(unit: str) -> float:
    """Factor to m/yr of a unit such as "m/a", "m yr-1" or "cm per day"; 1 if empty."""
    try:
        return metres_per_year(unit)
    except InputError:
        raise ValueError(f"has the unknown unit '{unit}'; write a number in m/yr") from None


def _length_factor(unit: str) -> float:
    """Factor to metres of a unit such as "cm"; 1 if empty."""
    for pattern, metres in LENGTHS.items():
        if re.fullmatch(pattern, unit or "m"):
            return metres
    raise ValueError(f"has the unknown unit '{unit}'; write a number in metres")


def is_glamos(sheet: Sheet) -> bool:
    """Check whether a sheet has the headings of GLAMOS."""
    return all(_meanings(sheet).count(name) == 1 for name in GLAMOS_HEADINGS)


def _meanings(sheet: Sheet) -> list[str]:
    """Name of each column that is read, and an empty text for the others."""
    names = {heading: name for name, heading in GLAMOS_HEADINGS.items()}
    return [names.get("".join(filter(str.isalpha, each.lower())), "") for each in sheet.header]


def open_glamos(sheet: Sheet, box: Box) -> Table:
    """Open the usable surveys of *Swiss Glacier Flow Velocity* within a box in degrees.

    Its headings mislead: ``latitude_from`` is the easting, and ``longitude_from`` the northing.
    After ``d_z``, the rows have a field without a heading and texts with unquoted commas. The
    motion is therefore taken from ``d_x`` and ``d_y``, and never from the column ``velocity_xy``.
    """
    # 1. Take only the columns that are read, and the CRS from the row of units.
    header = [
        text if name else "" for text, name in zip(sheet.header, _meanings(sheet), strict=True)
    ]
    table = Table(sheet._replace(header=[*header, "crs"], separator=""), GLAMOS_HEADINGS, "stake")
    crs = table.units["x"] if table.units["x"].startswith("epsg:") else LV03
    table.cells["crs"] = crs

    # 2. Select the surveys on the map.
    x, y = table.numbers("x"), table.numbers("y")
    is_on_map = gpd.GeoSeries.from_xy(x, y, crs=crs).to_crs(4326).intersects(box_polygon(box))
    is_placed = (x > 0) & (y > 0)
    if not is_on_map.any():
        unplaced = "" if is_placed.all() else f" (rows without a position: {(~is_placed).sum()})"
        raise InputError(
            f"{table.name} has no survey on this map{unplaced}; GLAMOS surveys few glaciers"
        )
    glacier = table.cells.pop("glacier")
    is_unplaced = ~is_placed & glacier.isin(glacier[is_on_map])
    _leave_out(table, is_unplaced, "without a position")
    table.cells = table.cells[is_on_map[~is_unplaced]]

    # 3. Leave out those without two dates, and the parts of longer ones.
    dates = table.cells[["start", "end"]].astype(str)
    _leave_out(table, (dates.start + dates.end).str.contains("-00"), "without a known day")
    _leave_out(table, ~(table.dates("end") > table.dates("start")), "without an interval")
    _leave_out(table, _find_visits(table), "within a longer one of the same year")
    return table


def _find_visits(table: Table) -> pd.Series:
    """Mark the steps between the visits of a stake that also has a survey of that whole year."""
    columns = {name: table.dates(name) for name in ("start", "end")}
    columns |= {name: table.numbers(name) for name in ("x", "y", "dx", "dy")}
    surveys = pd.DataFrame(columns).assign(stake=table.cells.name, row=table.cells.index)
    both = surveys.merge(surveys, on="stake", suffixes=("", "_whole"))

    length = both.end_whole - both.start_whole
    is_within = (both.start >= both.start_whole) & (both.end <= both.end_whole)
    is_shorter = both.end - both.start < length
    is_early_reading = (both.start == both.start_whole) & (
        both.end.dt.year == both.end_whole.dt.year
    )
    is_same_year = (length <= ONE_YEAR) | is_early_reading
    # Neighbouring glaciers may have stakes of the same name.
    distance = np.hypot(both.x - both.x_whole, both.y - both.y_whole)
    is_on_path = distance <= np.hypot(both.dx_whole, both.dy_whole) + RESET
    return surveys.row.isin(both.row[is_within & is_shorter & is_same_year & is_on_path])


def _leave_out(table: Table, unusable: pd.Series, reason: str) -> None:
    if unusable.any():
        rows = listed(f"{name} (row {row})" for row, name in table.cells.name[unusable].items())
        warnings.warn(f"{table.name}: surveys {reason} are left out: {rows}", stacklevel=3)
        table.cells = table.cells[~unusable]
