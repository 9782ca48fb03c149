"""Divide the scenes into seasons and years, and list the ways in which the speed may vary in time.

The *speed factor* is the speed over its mean. Its integral minus the time is the *lead*: the
years by which the ice is ahead of steady flow. A *mode* is one pattern of the lead, with an
unknown amount.
"""

from enum import IntEnum
from itertools import pairwise

import numpy as np
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.geo.dates import SOUTHERN, WINTER
from gdiv.pixels.arrays import Integers, Series

#: Seasons whose pairs measure a period: two successive ones, or twice the same.
Span = tuple[int, int]
#: Fewer seasons cannot show what stays in place, apart from what moves.
ENOUGH_SEASONS = 3
#: Months in which a season counts as a summer, north and south of the tropics.
NORTHERN_SUMMER, SOUTHERN_SUMMER = (5, 6, 7, 8, 9, 10), (11, 12, 1, 2, 3, 4)
#: Part of its days that must lie in them.
MOSTLY = 0.75


def to_years(dates: pd.DatetimeIndex) -> Series:
    """Count the years since the first date."""
    return ((dates - dates[0]) / pd.Timedelta(DAYS_PER_YEAR, "D")).to_numpy()


def find_spans(seasons: Integers, within: bool) -> list[Span]:
    """List the periods between successive seasons, or `within` each."""
    found = np.unique(seasons).tolist()
    return [(season, season) for season in found] if within else list(pairwise(found))


def dates_of(span: Span, dates: pd.DatetimeIndex, seasons: Integers) -> pd.DatetimeIndex:
    """Return the start and the end of a period: mean dates of two seasons, or the ends of one."""
    first, last = (dates[seasons == season] for season in span)
    ends = [first.min(), last.max()] if span[0] == span[1] else [first.mean(), last.mean()]
    return pd.DatetimeIndex(ends).round("min")


def name_part_of_year(
    spans: list[Span], dates: pd.DatetimeIndex, seasons: Integers, latitude: float | None
) -> str:
    """Name periods within seasons "summer" or "season"; empty if they leave out no winter."""
    if spans[0][0] != spans[0][1]:
        return ""
    ends = [dates_of(span, dates, seasons) for span in spans]
    days = np.median([(end - start).days for start, end in ends])
    if days > (1 - WINTER) * DAYS_PER_YEAR:
        return ""
    if latitude is None or abs(latitude) < abs(SOUTHERN):
        return "season"
    months = np.hstack([pd.date_range(start, end).month for start, end in ends])
    is_warm = np.isin(months, NORTHERN_SUMMER if latitude > 0 else SOUTHERN_SUMMER)
    return "summer" if is_warm.mean() > MOSTLY else "season"


#: Length of the summer, years: the part of the year that has scenes, within these limits.
SUMMER = (0.2, 0.4)
#: Waves within the summer; scenes of a few years show no finer ones.
WAVES = 3


class Kind(IntEnum):
    """Groups of modes whose amounts have one spread."""

    TREND = 0  # the speed factor rises by one from the first scene to the last
    CYCLE = 1  # every summer is faster than the winter by one
    YEAR = 2  # one year is faster than the others
    SUMMER = 3  # one summer is faster, and the winters beside it make up for that
    WAVE = 4  # every summer has faster and slower weeks, which would otherwise tilt the cycle


class Timeline:
    """The modes of scenes at some times, in years since the first."""

    def __init__(self, years: Series, seasons: Integers) -> None:
        self.seasons = np.unique(seasons)
        self._times = {n: years[seasons == n] for n in self.seasons.tolist()}
        self.middles = np.array([each.mean() for each in self._times.values()])
        self._length = max(float(np.ptp(years)), 1.0)
        phases = years - seasons
        self._midsummer = (phases.min() + phases.max()) / 2
        #: Length of the summer, years.
        self.summer = float(np.clip(np.ptp(phases), *SUMMER))
        # A single scene shows no speed of its summer.
        self._summers = np.array([len(each) > 1 for each in self._times.values()])
        self.kinds = np.repeat(
            list(Kind), [1, 1, len(self.seasons) - 1, self._summers.sum(), WAVES]
        )

    def leads(self, years: Series, seasons: Integers) -> Series:
        """Compute the lead of each mode at some times, (times, modes)."""
        middles = self.middles
        trend = (years - (middles[0] + middles[-1]) / 2) ** 2 / (2 * self._length)
        phase = (years - self._midsummer + 0.5) % 1 - 0.5
        cycle = phase.clip(-self.summer / 2, self.summer / 2) - self.summer * phase
        starts, ends = middles[:-1].copy(), middles[1:].copy()
        shares = (ends - starts) / max(np.ptp(middles), 1e-9)
        starts[:1], ends[-1:] = -np.inf, np.inf
        annual = years[:, None].clip(starts, ends) - np.outer(years, shares)
        summers = (years[:, None] - middles) * (seasons[:, None] == self.seasons)
        return np.column_stack(
            [trend, cycle, annual, summers[:, self._summers], self._waves(phase)]
        )

    def _waves(self, phase: Series) -> Series:
        """Compute leads that vanish at both ends of the summer; shorter waves are weaker."""
        numbers = 1 + np.arange(WAVES)
        angles = np.pi * np.outer((phase / self.summer + 0.5).clip(0, 1), numbers)
        return self.summer / np.pi * np.sin(angles) / numbers**2

    def ends(self, span: Span) -> Series:
        """Return the start and the end of a period, as `dates_of` does in dates."""
        first, last = (self._times[season] for season in span)
        if span[0] == span[1]:
            return np.array([first.min(), last.max() + 1e-6])
        return np.array([first.mean(), last.mean()])

    def speed_factors(self, span: Span) -> Series:
        """Compute the mean speed factor of each mode in a period."""
        ends = self.ends(span)
        return np.diff(self.leads(ends, np.array(span)), axis=0)[0] / np.ptp(ends)
