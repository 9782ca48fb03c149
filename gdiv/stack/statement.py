"""State how the whole glacier has changed, in numbers and in words."""

from typing import Any, NamedTuple

import numpy as np
import xarray as xr

from gdiv.maps.flags import is_trusted
from gdiv.maps.headline import format_value
from gdiv.maps.same_ice import UNSEEN_CHANGE, hidden_shares
from gdiv.maps.years import each_year, list_years, with_glacier_speeds
from gdiv.pixels.arrays import Series

#: Standard errors from which a change is stated.
SIGNIFICANT = 2.0
#: Part of the ice with a trend beyond three sigma from which it is mentioned; chance gives 0.3 %.
PARTS = 0.05
#: Speed of a year over the median from which a trend would mislead.
PEAK = 1.5
#: Change over the mean speed with which a line ends just above zero.
LARGEST_CHANGE = 1.9


class Errors(NamedTuple):
    """Errors of change of all ice together, relative to its speed."""

    periods: Series
    trend: float
    cycle: float


def with_change(velocity: xr.Dataset, errors: Errors, summer: float) -> xr.Dataset:
    """Add the mean speed of each period, and attributes; a `summer` lasts that part of a year."""
    trusted = is_trusted(velocity["flags"])
    speed = velocity.v.values[trusted]
    annual = np.stack([year.v.values[trusted] for year in each_year(velocity)])
    typical = speed.mean() if speed.size else np.nan
    # Each period is compared with the mean on its own pixels, since cloud hides other ice in each.
    series = typical * np.array([relative_to_speed(each, speed) for each in annual])
    trend, trend_error = velocity.v_trend.values[trusted], velocity.v_trend_error.values[trusted]
    cycle = relative_to_speed(velocity.v_seasonal.values[trusted], speed)
    winter = max(1 - summer * cycle, 0.01)
    years = np.array(list_years(velocity))
    errors = _with_gaps(errors, hidden_shares(annual), years)
    if np.isfinite(series).sum() == 1:  # no error cancels against another period
        whole = relative_to_speed(velocity.v_error.values[trusted], speed)
        errors = errors._replace(periods=np.full(len(years), whole))
    numbers = {
        "relative_trend": relative_to_speed(trend, speed),
        "relative_trend_error": errors.trend,
        "summer_ratio": 1 + cycle / winter,
        "summer_ratio_error": errors.cycle / winter**2,
    }
    words = _describe_trend(numbers["relative_trend"], errors.trend, years, typical)
    words += _describe_parts(words, trend / trend_error)
    attributes: dict[str, Any] = {k: float(v) for k, v in numbers.items() if np.isfinite(v)}
    attributes["change"] = _describe_peak(series, years) or words
    attributes["seasons"] = _describe_cycle(numbers["summer_ratio"], numbers["summer_ratio_error"])
    velocity = with_glacier_speeds(velocity, series, typical * errors.periods + 0 * series)
    return velocity.assign_attrs(attributes)


def _with_gaps(errors: Errors, hidden: Series, years: Any) -> Errors:
    """Add the error of the ice that some periods do not show."""
    unseen = UNSEEN_CHANGE * hidden
    lever = years - years.mean()
    of_trend = np.linalg.norm(lever * unseen) / max(lever @ lever, 1e-9)
    return Errors(np.hypot(errors.periods, unseen), np.hypot(errors.trend, of_trend), errors.cycle)


def relative_to_speed(values: Any, speed: Any) -> float:
    """Divide the sum of some values by that of the speed, where both are known."""
    known = np.isfinite(values + speed)
    return float(values[known].sum() / speed[known].sum()) if known.any() else np.nan


def _percent(part: float) -> str:
    return f"{max(100 * abs(part), 1):.0f}"


def _describe_peak(series: Series, years: Any) -> str:
    """Name a year that no trend describes; empty if there is none."""
    speeds, years = series[np.isfinite(series)], years[np.isfinite(series)]
    if not speeds.size or speeds.max() <= PEAK * np.median(speeds):
        return ""
    fast, slow = speeds.argmax(), speeds.argmin()
    return (
        f"not steady: {speeds[fast]:.3g} m/yr in {years[fast]}, {speeds[slow]:.3g} in {years[slow]}"
    )


def _describe_trend(trend: float, error: float, years: Any, speed: float) -> str:
    """State a trend, which is relative to the mean `speed`, as the change over the record."""
    span = np.ptp(years)
    if span and not np.isfinite(trend):
        return "these scenes cannot show a trend: the ice is too slow, or its texture too faint"
    if not span:
        return "these scenes cannot show a trend, which needs three or more clear summers"
    period = f"from {years[0]} to {years[-1]}"
    if abs(trend) <= SIGNIFICANT * error:
        limit = span * (abs(trend) + SIGNIFICANT * error)
        return (
            f"no trend is detected {period}: any steady change of the glacier's mean is less than "
            f"{format_value(limit * speed)} m/yr, or {_percent(limit)} % of the mean speed"
        )
    # A line that falls below zero would describe no ice.
    change = min(span * abs(trend), LARGEST_CHANGE)
    first = 1 - np.sign(trend) * change / 2
    return (
        f"{'slowed' if trend < 0 else 'sped up'} by "
        f"{format_value(change * speed, span * error * speed)} m/yr {period} (linear trend), "
        f"which is {_percent(change / first)} % of the speed in {years[0]}"
    )


def _describe_parts(whole: str, scores: Series) -> str:
    """Name the ice whose trend differs from that of the `whole` glacier."""
    parts = {"slowed": np.sum(scores < -3), "sped up": np.sum(scores > 3)}
    others = [
        f"{_percent(count / scores.size)} % of the trusted ice {verb}"
        for verb, count in parts.items()
        if count > PARTS * scores.size and not whole.startswith(verb)
    ]
    return f"; but {' and '.join(others)}" if others else ""


def _describe_cycle(ratio: float, error: float) -> str:
    if not np.isfinite(ratio):
        return "these scenes cannot separate summer from winter"
    if abs(ratio - 1) > SIGNIFICANT * error:
        word = "faster" if ratio > 1 else "slower"
        return f"summer is {_percent(ratio - 1)} ± {_percent(error)} % {word} than winter"
    limit = abs(ratio - 1) + SIGNIFICANT * error
    return f"summer and winter differ by less than {_percent(limit)} % of the winter speed"
