"""Divide the scenes of a stack into seasons, and name the years between them."""

from itertools import pairwise
from typing import Any

import numpy as np
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.velocity.stack.inputs.scenes import Integers

#: Seasons whose pairs measure a period: two successive ones, or twice the same.
Span = tuple[int, int]
#: Latitude south of which the summer spans the new year, degrees.
SOUTHERN = -23.4
#: Start of the year after which a season is named, as a part of the calendar year. A southern
#: summer begins in October, and has the name of the year in which it ends.
NORTHERN_START, SOUTHERN_START = 0.0, -3 / 12
#: Gap between the days of the year that have a scene from which it counts as the winter, years.
WINTER = 0.2
#: Month of the middle of the southern winter.
JULY = 7
#: Fewer seasons cannot show what stays in place, apart from what moves.
ENOUGH_SEASONS = 3


def name_seasons(dates: pd.DatetimeIndex, latitude: float | None) -> Integers:
    """Give each scene the year of its season.

    Seasons are divided in the longest part of the year without a scene; with scenes of all months,
    in the middle of the winter.
    """
    is_southern = latitude is not None and latitude < SOUTHERN
    start = SOUTHERN_START if is_southern else NORTHERN_START
    years = dates.year.to_numpy() + (dates.dayofyear.to_numpy() - 0.5) / (DAYS_PER_YEAR + 1) - start
    phases = np.sort(years % 1)
    gaps = np.diff(phases, append=phases[0] + 1)
    if gaps.max() < WINTER:
        return (dates.year + is_southern * (dates.month >= JULY)).to_numpy(np.int64)
    numbers = np.floor(years - phases[gaps.argmax()] - gaps.max() / 2)
    return (numbers + np.floor(np.mean(years - numbers))).astype(np.int64)


def find_spans(seasons: Integers, within: bool) -> list[Span]:
    """List the periods between successive seasons, or `within` each."""
    found = np.unique(seasons).tolist()
    return [(season, season) for season in found] if within else list(pairwise(found))


def dates_of(span: Span, dates: pd.DatetimeIndex, seasons: Integers) -> pd.DatetimeIndex:
    """Return the start and the end of a period: mean dates of two seasons, or the ends of one."""
    first, last = (dates[seasons == season] for season in span)
    ends = [first.min(), last.max()] if span[0] == span[1] else [first.mean(), last.mean()]
    return pd.DatetimeIndex(ends).round("min")


def time_coordinates(
    spans: list[Span], dates: pd.DatetimeIndex, seasons: Integers
) -> dict[str, Any]:
    """Make the coordinates along ``time`` of some periods."""
    ends = [dates_of(span, dates, seasons) for span in spans]
    start, end = (pd.DatetimeIndex(each) for each in zip(*ends, strict=True))
    labels = np.array([last for _, last in spans], np.int32)
    return {
        "time": ("time", start + (end - start) / 2, {"standard_name": "time", "axis": "T"}),
        "start": ("time", start, {"long_name": "start of the year"}),
        "end": ("time", end, {"long_name": "end of the year"}),
        "time_bounds": (("time", "bounds"), np.column_stack([start, end])),
        "year": ("time", labels, {"long_name": "year"}),
    }
