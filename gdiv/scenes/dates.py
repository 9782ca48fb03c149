"""Read dates as people and providers write them. A date is one full day, and is never guessed."""

import re
import unicodedata
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta
from pathlib import PurePath

import numpy as np
import pandas as pd

#: Months in English, German, French, Italian and Spanish, without accents.
MONTHS = (
    "january janner janvier gennaio enero",
    "february fevrier febbraio febrero",
    "march marz maerz mrz mars marzo",  # codespell:ignore
    "april avril aprile abril",
    "may mai maggio mayo",
    "june juni juin giugno junio",  # codespell:ignore
    "july juli juillet luglio julio",  # codespell:ignore
    "august aout agosto",
    "september septembre settembre septiembre",
    "october oktober octobre ottobre octubre",  # codespell:ignore
    "november novembre noviembre",
    "december dezember decembre dicembre diciembre",  # codespell:ignore
)
YEAR = r"(?P<year>(?:18[1-9]|19\d|20\d)\d)"  # pandas cannot subtract dates 293 years apart
DAY = r"(?P<day>\d\d?)(?:st|nd|rd|th|er)?"  # codespell:ignore
MONTH_NAME = r"(?P<month>[a-z]{3,10})"
GAP = r"[-_/., ]{0,2}(?:of |de )?"
#: Day and month in an order that depends on the country.
EITHER_ORDER = rf"(?P<day>\d\d?)(?P<either>[-_/ ])(?P<month>\d\d?)(?P=either){YEAR}"
#: Spellings of a day. Two digits are not a year, since they may be the day.
SPELLINGS = (
    rf"{YEAR}[-_/. 年](?P<month>\d\d?)[-_/. 月](?P<day>\d\d?)日?",
    rf"{YEAR}(?P<month>\d\d)(?P<day>\d\d)",
    rf"{YEAR}-(?P<number>\d\d\d)",
    rf"{DAY}\. ?(?P<month>\d\d?)\. ?{YEAR}",
    EITHER_ORDER,
    f"{DAY}{GAP}{MONTH_NAME}{GAP}{YEAR}",
    f"{MONTH_NAME}{GAP}{DAY}[-_/., ]+{YEAR}",
    f"{YEAR}{GAP}{MONTH_NAME}{GAP}{DAY}",
)
WEEKDAY = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
#: Time after a day, with its zone.
CLOCK = (
    r"(?:(?:t|,? (?=\d\d?:|\d\d$|\d{6})|_?(?=\d{6}))(?P<hour>\d\d?)"
    r"(?P<rest>(?::?\d\d){0,2}(?:\.\d+)?) ?(?P<half>[ap]m)?)?"
    r" ?(?:z|utc|gmt)?(?(hour)(?P<zone>[+-]\d\d(?::?\d\d)?)?)"
)
RECENT = r"(?P<year>(?:19|20)\d\d)"
COMPACT = rf"{RECENT}(?P<month>\d\d)(?P<day>\d\d)"
TIME = r"(?P<hour>[01]\d|2[0-3])(?P<rest>[0-5]\d[0-5]\d)"
#: Dates that were typed into a name: 03.08.2020, 3 Aug 2020. In site_3_Aug_2020, 3 may be the site.
TYPED = [rf"(?<![a-z0-9])(?!\d_){spelling}(?![a-z0-9])" for spelling in SPELLINGS[3:]]
#: Dates in the names of files, in the order in which they are tried.
NAMES = (
    # Sentinel-2 until 2016: S2A_OPER_PRD_MSIL1C_PDMC_20160929T..._R108_V20150803T102559_...; the
    # first date is that of processing.
    rf"s2[ab]_.*_v{COMPACT}t{TIME}",
    # Sentinel-2 in Earth Engine, and Landsat; the second date is that of processing.
    rf"(?<!\d){COMPACT}t{TIME}_\d{{8}}t\d{{6}}_t\d\d[a-z]{{3}}",
    rf"l[coetm]0\d_\w{{2,4}}_\d{{6}}_{COMPACT}_\d{{8}}",
    # ASTER: AST_L1T_00308032020102559_..., AST14DMO_00308032020102559_..., month before year.
    rf"ast_?\w{{3,5}}_\d{{3}}(?P<month>\d\d)(?P<day>\d\d){RECENT}{TIME}",
    # Sentinel-2, Planet, SkySat and most others: 20200803, 2020-08-03, 20200803_102559.
    rf"(?<!\d){RECENT}(?P<break>[-_.]?)(?P<month>0[1-9]|1[0-2])(?P=break)"
    rf"(?P<day>0[1-9]|[12]\d|3[01])(?!\d|c?m(?![a-z]))(?:[t_]{TIME}(?!\d))?",
    # Landsat before Collection 1: LC81970282020213LGN00.
    rf"(?<![a-z0-9])l[coetm]\d{{7}}{RECENT}(?P<number>\d{{3}})[a-z]{{3}}",
    # AppEEARS: HLSL30.020_B05_doy2020228_aid0001, perhaps with a time.
    rf"doy{RECENT}(?P<number>\d{{3}})(?:{TIME})?(?!\d)",
    # HLS and MODIS: HLS.S30.T32TLR.2020216T102559.v2.0, MOD09GA.A2020216.
    rf"(?<!\d){RECENT}(?P<number>\d{{3}})(?:t{TIME})?(?!\d)",
    # WorldView and QuickBird: 20AUG03102559-P2AS-...
    rf"(?<![a-z0-9])(?P<year>\d\d){MONTH_NAME}(?P<day>\d\d){TIME}(?!\d)",
    # SPOT 6 and Pléiades: IMG_PHR1A_P_202008031025593_...; 16 digits are two dates.
    rf"(?<!\d)(?!\d{{16}}){COMPACT}{TIME}\d{{0,3}}(?!\d)",
    *TYPED,
)
#: Text between the first and the last day of a span, and before the date of processing.
UNTIL = re.compile(r"z?[\W_]*(to|until|bis|end)?[\W_]*")
PROCESSED = re.compile(r"(scan|proc|creat|export|download|[\W_]v(?![a-z]))[a-z]*[\W_]?$")
#: First day of a span whose year, or month and year, is written only with the last day.
FIRST_DAY = re.compile(r"(?<![a-z0-9])\d\d?([-_. ]\d\d?|[-_. ]?[a-z]{3})?\.? ?(-|to|_to_|bis) ?$")
#: Last day of a span without its year, and words for an image that is made from many days.
LAST_DAY = re.compile(r"[\W_]*(to|until|bis)[\W_]*\d")
COMPOSITE = re.compile(r"median|monthly|quarterly")


class DateError(ValueError):
    """A value is not one day; the message continues a sentence about it: "is not a date"."""


def parse_date(value: object, day_first: bool | None = None) -> datetime:
    """Read one day, with any time, as UTC without a zone; `day_first` is from `day_comes_first`.

    A year, a month, a span, a number, or a day that can be read in two ways raises a DateError.
    """
    # As text, a numpy.datetime64 shows whether it is only a month or a year.
    if isinstance(value, str | date | np.datetime64) and not pd.isna(value):
        text = _plain(str(value))
        for spelling in SPELLINGS:
            if match := re.fullmatch(WEEKDAY + spelling + CLOCK, text):
                return _read_match(match, day_first)
    raise DateError("is not a date")


def day_comes_first(values: Iterable[object]) -> bool | None:
    """Find the order in 03/08/2020 from dates beside it such as 13/08/2020; None if in doubt."""
    orders = set()
    for value in values:
        if match := re.match(EITHER_ORDER, str(value)):
            first, second = int(match["day"]), int(match["month"])
            if min(first, second) <= 12 < max(first, second):
                orders.add(first > second)
    return orders.pop() if len(orders) == 1 else None


def date_in_name(stem: str) -> datetime | None:
    """Find the acquisition date in a name without its suffix; None if there is no certain one."""
    with suppress(DateError):
        return _find_date(_plain(stem))
    return None


def date_of_folder(path: PurePath) -> datetime | None:
    """Find the date of the nearest folder of a file, unless a name on the way is in doubt."""
    with suppress(DateError):
        return next(
            filter(None, (_find_date(_plain(n)) for n in reversed(path.with_suffix("").parts))),
            None,
        )
    return None


def describe_undated(stem: str) -> str:
    """State why `date_in_name` finds no date, in words that follow the name of the file."""
    try:
        _find_date(_plain(stem))
    except DateError as error:
        return f"has no date in its name that is certain (it {error})"
    return "has no date in its name"


def _find_date(name: str) -> datetime | None:
    """Date of the first pattern that has one; a DateError if it is in doubt."""
    for pattern in NAMES:
        matches = filter(_readings, re.finditer(pattern, name))
        dates = {match: _read_match(match) for match in matches}
        if dates:
            _reject_rivals(name, dates)
            return next(iter(dates.values()))
    return None


def _reject_rivals(name: str, dates: dict[re.Match[str], datetime]) -> None:
    """Raise a DateError unless the first date in a name is certainly that of the acquisition."""
    (first, moment), *others = dates.items()
    has_time = moment.time() != time()
    for match, other in others:
        between = name[first.end() : match.start()]
        is_product = has_time and not UNTIL.fullmatch(between)
        is_processing = other > moment and (is_product or PROCESSED.search(between))
        is_same = other.date() == moment.date() or abs(other - moment) < timedelta(hours=1)
        if not (is_same or is_processing):
            raise DateError(f"may be {moment:%Y-%m-%d}, {other:%Y-%m-%d} or a day between")
    # 03_08_2020_10_25 is 3 August at 10:25, or 25 October.
    rivals = re.finditer(r"(?<![a-z0-9])" + EITHER_ORDER, name.replace(".", "-"))
    if any(m.start() < first.start() < m.end() and _readings(m) for m in rivals):
        raise DateError(f"may be {moment:%Y-%m-%d}, or begin with the day")
    ends_span = first.re.pattern in TYPED and FIRST_DAY.search(name[: first.start()])
    begins_span = not others and LAST_DAY.match(name, first.end())
    if ends_span or begins_span or (moment.day == 1 and not has_time and COMPOSITE.search(name)):
        raise DateError(f"may be of a span of days that includes {moment:%Y-%m-%d}")


def _read_match(match: re.Match[str], day_first: bool | None = None) -> datetime:
    readings = _readings(match)
    if not readings:
        raise DateError("is not a date")
    if readings[0] != readings[-1] and day_first is None:
        raise DateError(f"may be {readings[0]:%Y-%m-%d} or {readings[1]:%Y-%m-%d}")
    return readings[0 if day_first else -1]


def _readings(match: re.Match[str]) -> list[datetime]:
    """Valid dates that the groups of a match can mean, the one with the day first in front."""
    fields = match.groupdict("")
    year = int(fields["year"]) + (2000 if len(fields["year"]) == 2 else 0)
    orders = [("month", "day"), ("day", "month")] if "either" in fields else [("month", "day")]
    readings = []
    for month, day in orders:
        with suppress(ValueError):
            if "number" in fields:
                found = date(year, 1, 1) + timedelta(days=int(fields["number"]) - 1)
            else:
                found = date(year, _month(fields[month]), int(fields[day]))
            moment = datetime.combine(found, _time_of_day(fields))
            if found.year == year:
                readings.append(moment.astimezone(UTC).replace(tzinfo=None))
    return readings


def _month(text: str) -> int:
    if text.isdecimal():
        return int(text)
    (number,) = (n for n, names in enumerate(MONTHS, 1) if f" {text}" in f" {names}")
    return number


def _time_of_day(fields: dict[str, str]) -> time:
    """Time with its zone; midnight and UTC by default."""
    hour = int(fields.get("hour") or 0)
    if fields.get("half"):
        hour = hour % 12 + (12 if fields["half"] == "pm" else 0)
    return time.fromisoformat(f"{hour:02}{fields.get('rest', '')}{fields.get('zone') or 'Z'}")


def _plain(text: str) -> str:
    """Text in lower case, with single spaces, plain hyphens and no accents."""
    letters = re.sub(r"[\u0300-\u036f]", "", unicodedata.normalize("NFKD", text.lower()))
    return " ".join(re.sub(r"[\u2010-\u2015\u2212]", "-", letters).split())
