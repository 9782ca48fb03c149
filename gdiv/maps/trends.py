"""Fit a line to the speeds of some years, and say in words whether they have changed."""

from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from scipy.special import chdtrc

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.maps.rounding import choose_unit, format_percent, format_value
from gdiv.pixels.arrays import Series

#: Standard errors from which a trend or a speed is significant; chance gives that once in twenty.
SIGNIFICANT = 2.0
#: Probability below which chance does not explain the scatter of the years around their line.
UNLIKELY = 0.002
#: Speed of a year over the median from which a trend would mislead.
PEAK = 1.5
#: Change over the mean speed with which a line ends just above zero.
LARGEST_CHANGE = 1.9


class Trend(NamedTuple):
    """The lines of some places; NaN where fewer than two years have a value."""

    slope: Any  # per year
    error: Any
    is_uneven: Any  # the years leave the line by more than their errors


class Change(NamedTuple):
    """The change of one place over its record."""

    trend: float  # per year
    trend_error: float
    significant: bool
    unseen: float  # largest steady change over the record that agrees with no significant one
    change: str  # in words


def middle_years(start: Any, end: Any) -> Series:
    """Compute the middles of some periods, in years since the first."""
    start, end = pd.DatetimeIndex(start), pd.DatetimeIndex(end)
    middles = start + (end - start) / 2
    return np.asarray((middles - middles[0]) / pd.Timedelta(days=DAYS_PER_YEAR))


def fit_trend(times: Series, values: Any, errors: Any) -> Trend:
    """Fit lines to values (..., years) by least squares, weighted by their errors of change."""
    is_known = np.isfinite(values) & (errors > 0)
    weights = np.where(is_known, errors, np.inf) ** -2.0
    count = is_known.sum(-1)
    total = np.where(count > 1, weights.sum(-1), np.nan)

    def centred(each: Any) -> Any:
        each = np.where(is_known, each, 0)
        return each - ((weights * each).sum(-1) / total)[..., None]

    times, values = centred(times), centred(values)
    information = (weights * times**2).sum(-1)
    slope = (weights * times * values).sum(-1) / information

    # Years that scatter by more than their errors determine a line less well.
    misfit = (weights * (values - slope[..., None] * times) ** 2).sum(-1)
    freedom = np.maximum(count - 2, 1)
    error = np.sqrt(np.maximum(misfit / freedom, 1) / information)
    return Trend(slope, error, chdtrc(freedom, misfit) < UNLIKELY)


def judge_change(periods: pd.DataFrame, unit: str = "m/yr") -> Change:
    """Judge rows with ``year``, ``start``, ``end``, ``value`` and ``change_error``."""
    known = periods[periods.value.notna() & (periods.change_error > 0)]
    if len(known) < 2:
        lack = "these scenes cannot show a trend, which needs a value in two or more years"
        return Change(np.nan, np.nan, False, np.nan, lack)

    # 1. Fit the line. A gate may be drawn in either direction, so its size counts.
    years, times = known.year.to_numpy(), middle_years(known.start, known.end)
    size, unit = choose_unit(known.value, unit)
    scale = -size if known.value.mean() < 0 else size
    values = known.value.to_numpy() / scale
    mean = max(values.mean(), 1e-9)
    line = fit_trend(times, values, known.change_error.to_numpy() / size)
    change, error = np.ptp(times) * np.array([line.slope, line.error])
    has_trend = bool(abs(change) > SIGNIFICANT * error)
    is_significant = has_trend or bool(line.is_uneven)
    unseen = abs(change) + SIGNIFICANT * error

    # 2. Put it into words.
    period = f"from {years[0]} to {years[-1]}"
    fastest, slowest = values.argmax(), values.argmin()
    if line.is_uneven and (values[fastest] > PEAK * np.median(values) or not has_trend):
        words = (
            f"not steady: {format_value(values[fastest])} {unit} in {years[fastest]}, "
            f"{format_value(values[slowest])} in {years[slowest]}"
        )
    elif has_trend:
        amount = min(abs(change), LARGEST_CHANGE * mean)  # a line below zero describes no ice
        first = mean - np.sign(change) * amount / 2
        words = (
            f"{'slowed' if change < 0 else 'sped up'} by {format_value(amount, error)} {unit} "
            f"{period} (linear trend), which is {format_percent(amount / first)} % of the speed in "
            f"{years[0]}"
        )
    else:
        words = (
            f"no trend is detected {period}: any steady change is less than "
            f"{format_value(unseen)} {unit}, or {format_percent(unseen / mean)} % of the mean speed"
        )
    if lacking := [str(year) for year in periods.year if year not in years]:
        words += f"; nothing is known of {', '.join(lacking)}"
    return Change(
        trend=float(scale * line.slope),
        trend_error=float(size * line.error),
        significant=is_significant,
        unseen=np.nan if is_significant else float(size * unseen),
        change=words,
    )
