"""Usual headings of tables of stakes, and their cells: years, degrees and units."""

import re
import unicodedata

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.imagery.dates import DateError, parse_date

__all__ = ["COLUMNS", "length_factor", "parse_degrees", "parse_year", "speed_factor"]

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
#: Patterns of the usual headings of each column, best first, for `gdiv.imagery.tables.open_table`.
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


def parse_year(cell: object) -> int:
    """Read the year of the second survey.

    Parameters
    ----------
    cell : object
        A year, a date, or two years such as 2020/21 or 2020-2021.

    Returns
    -------
    int
        The year; of two, the second.

    Raises
    ------
    ValueError
        If the cell has no certain year.
    """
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


def parse_degrees(cell: object) -> float:
    """Read a longitude or a latitude.

    Parameters
    ----------
    cell : object
        Such as -6.94, "6,94° W" or "45°54'12.5\\" N".

    Returns
    -------
    float
        Degrees east or north, up to 180.

    Raises
    ------
    ValueError
        If the cell is not an angle.
    """
    match = ANGLE.fullmatch(_plain(str(cell)).replace(",", "."))
    if match:
        degrees, minutes, seconds = (float(part or 0) for part in match.groups()[1:4])
        angle = degrees + minutes / 60 + seconds / 3600
        if angle <= 360 and max(minutes, seconds) < 60:
            is_negative = bool(set("-sw") & {match[1], match[5]})
            return -angle if is_negative else angle - 360 * (angle > 180)
    raise ValueError("is not in degrees; write it as 6.94, or name columns in metres x and y")


def speed_factor(unit: str) -> float:
    """Find the factor that converts a speed to m/yr.

    Parameters
    ----------
    unit : str
        Such as "m/a", "m yr-1" or "cm per day"; empty for m/yr.

    Returns
    -------
    float
        The factor.

    Raises
    ------
    ValueError
        If the unit is unknown.
    """
    for time, years in TIMES.items():
        pattern = rf"([ckm]?m)(?:et[er]{{2}}s?)?[\W_]*(?:per|pro|par)?[\W_]*(?:{time})(?:\^?-1)?"
        if match := re.fullmatch(pattern, _plain(unit or "m/yr")):
            return LENGTHS[match[1]] / years
    raise ValueError(f"has the unknown unit '{unit}'; write a number in m/yr")


def length_factor(unit: str) -> float:
    """Find the factor that converts a length to metres.

    Parameters
    ----------
    unit : str
        Such as "cm"; empty for metres.

    Returns
    -------
    float
        The factor.

    Raises
    ------
    ValueError
        If the unit is unknown.
    """
    if unit and unit not in LENGTHS:
        raise ValueError(f"has the unknown unit '{unit}'; write a number in metres")
    return LENGTHS[unit or "m"]


def _plain(text: str) -> str:
    """Text in lower case, with plain digits and minus signs."""
    return re.sub("[−–]", "-", unicodedata.normalize("NFKC", text).lower())
