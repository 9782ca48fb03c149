"""Name the season of each scene after a year, and select scenes by these years."""

from numbers import Integral
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import InputError, counted
from gdiv.pixels.arrays import Mask

#: Latitude south of which the summer spans the new year, degrees.
SOUTHERN = -23.4
#: Start of the year after which a season is named, as a part of the calendar year. A southern
#: summer begins in October, and has the name of the year in which it ends.
NORTHERN_START, SOUTHERN_START = 0.0, -3 / 12
#: Gap between the days of the year that have a scene from which it counts as the winter, years.
WINTER = 0.2
#: Month of the middle of the southern winter.
JULY = 7


def name_seasons(dates: pd.DatetimeIndex, latitude: float | None) -> npt.NDArray[np.int64]:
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


def select_seasons(dates: pd.DatetimeIndex, latitude: float, years: Any) -> Mask:
    """Find the dates from a first to a last season; `years` may also list all between them."""
    given = list(years) if np.iterable(years) else []
    is_whole = len(given) >= 2 and all(isinstance(year, Integral) for year in given)
    if not is_whole or given[0] > given[-1] or (len(given) > 2 and set(np.diff(given)) != {1}):
        raise InputError(
            "the years must be the first and then the last season, such as --years 2019 2023 or "
            "years=(2019, 2023)"
        )
    seasons = name_seasons(dates, latitude)
    is_selected = (given[0] <= seasons) & (seasons <= given[-1])
    if (count := dates[is_selected].nunique()) < 2:
        raise InputError(
            f"the seasons {given[0]} to {given[-1]} have {counted(count, 'scene')}, and a stack "
            f"needs two or more; choose years from {seasons.min()} to {seasons.max()}"
        )
    return is_selected
