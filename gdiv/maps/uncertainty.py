"""Standard errors of speeds, means and trends, and the digits and words that they warrant."""

import math
from collections.abc import Hashable, Iterable, Mapping
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from scipy.special import chdtrc, ndtr, ndtri

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.pixels.arrays import Series

#: Minimum speed, m/yr, to avoid division by zero.
MIN_SPEED = 1e-6
#: Attribute of a velocity with the correlation length of its errors, metres.
CORRELATION_LENGTH = "correlation_length"
#: Attribute of a stack with the uncertainty that all its pixels share, m/yr.
SHARED_ERROR = "shared_error"
#: Fraction of the remaining variance of a pixel that is common to an area of any size. Chosen on
#: the twins of Argentière and Tasman.
COMMON = 0.1

#: Smallest speed that gets digits of its own, m/yr.
FINEST = 0.001
#: Units in which a flux is stated, by their size in m³/yr.
FLUX_UNITS = {1e9: "km³/yr", 1e6: "million m³/yr", 1e3: "thousand m³/yr", 1.0: "m³/yr"}

#: Standard errors from which a trend or a speed is significant; chance gives that once in twenty.
SIGNIFICANT = 2.0
#: Solved pixels that share one test of a map of change: the smallest window of the speed factor.
TEST_AREA = 2000
#: Probability below which chance does not explain the scatter of the years around their line.
UNLIKELY = 0.002
#: Speed of a year over the median from which a trend would mislead.
PEAK = 1.5
#: Change over the mean speed with which a line ends just above zero.
LARGEST_CHANGE = 1.9
#: Attribute of a stack whose years mostly repeat its prior, and the words for that.
FAINT = "trend_is_withheld"
TOO_FAINT = "these scenes cannot show a trend: the ice is too slow, or its texture too faint"


def speed_error(velocity: xr.Dataset) -> xr.DataArray:
    """Propagate ``vx_error`` and ``vy_error`` to the error of the speed: 1 sigma, m/yr."""
    speed = np.maximum(np.hypot(velocity.vx, velocity.vy), MIN_SPEED)
    along_x = velocity.vx_error * velocity.vx / speed
    along_y = velocity.vy_error * velocity.vy / speed
    error = np.sqrt(along_x**2 + along_y**2).astype(np.float32)
    return error.assign_attrs(units="meter/year", long_name="uncertainty (1 sigma) of the speed")


def median_resolution(velocity: xr.Dataset) -> float | None:
    """Median resolution of a stack in metres; None for other velocities."""
    values = velocity["resolution"].values if "resolution" in velocity else np.array([])
    return float(np.nanmedian(values)) if np.isfinite(values).any() else None


def stated_length(velocity: xr.Dataset) -> float | None:
    """Correlation length of the errors in metres; the prior of a stack spreads them this far.

    On eleven drawn tongues, 0.73 of 33 means over parts of the ice were then within one sigma.
    """
    length = velocity.attrs.get(CORRELATION_LENGTH, 0)
    return float(length) if length > 0 else median_resolution(velocity)


class Correlation(NamedTuple):
    """How the errors of the pixels of a map depend on each other."""

    length: float | None  # m; without one, all pixels share their whole error
    shared: float = 0.0  # m/yr; the part that no mean removes


def stated_correlation(velocity: xr.Dataset, length: float | None = None) -> Correlation:
    """Read the correlation of the errors of a map; a given `length` replaces its own."""
    return Correlation(length or stated_length(velocity), velocity.attrs.get(SHARED_ERROR, 0.0))


def error_of_mean(
    sigma: npt.NDArray[np.floating], spacing: float, correlation: Correlation
) -> float:
    """Compute the uncertainty of a mean of pixels with errors `sigma` (m/yr; NaN is ignored).

    The shared part stays whole. The rest has one independent value per disc of the correlation
    length. `spacing` is the side of a pixel in metres.
    """
    finite = sigma[np.isfinite(sigma)]
    if not finite.size:
        return np.nan
    largest = float(finite.mean(dtype=float))
    length, shared = correlation
    if not length:
        return largest
    independent = max(finite.size * spacing**2 / (np.pi * length**2), 1.0)
    local = max(float(np.mean(finite**2)) - shared**2, 0)
    return min(math.sqrt(shared**2 + local * (COMMON + (1 - COMMON) / independent)), largest)


def solved_side(velocity: xr.Dataset, step: float) -> float:
    """Measure a cell of `step` pixels of a map in the pixels on which it was solved."""
    spacing = abs(float(velocity.x[1] - velocity.x[0]))
    return float(step * spacing / velocity.attrs.get("solved_pixel", spacing))


def stands_out(values: Any, errors: Any, side: float) -> Any:
    """Find the significant cells of a map, given their `solved_side`.

    The limit rises with the area (Bonferroni), so that chance marks a place on as few whole maps
    as `SIGNIFICANT` marks single places.
    """
    tests = max(np.isfinite(values).sum() * side**2 / TEST_AREA, 1)
    return abs(values) > -ndtri(ndtr(-SIGNIFICANT) / tests) * errors


def format_value(value: float, error: float = np.nan) -> str:
    """Format a speed with its error, if it has one; the digits follow the error, or the speed."""
    if not math.isfinite(value):
        return "–"
    if error >= 10:
        digits = 0
    elif error > 0:  # and so not NaN
        digits = max(1, -math.floor(math.log10(max(error, FINEST))))
    else:
        digits = max(1, 1 - math.floor(math.log10(max(abs(value) or 1, FINEST))))
    spread = f" ± {max(error, 10**-digits):.{digits}f}" if math.isfinite(error) else ""
    return f"{value:z.{digits}f}{spread}"


def choose_unit(values: Any, unit: str) -> tuple[float, str]:
    """Choose the size and the name of a unit for some values; only a flux gets a larger one."""
    if unit != FLUX_UNITS[1]:
        return 1.0, unit
    largest = np.nanmax(np.abs(values), initial=1)
    return next((size, name) for size, name in FLUX_UNITS.items() if largest >= size)


def format_area(area: float) -> str:
    """Format an area in km² with its unit; that of a rock glacier is in hectares."""
    return f"{area:,.1f} km²" if area >= 0.5 else f"{100 * area:.2g} ha"


def format_percent(part: float) -> str:
    """Format the size of a fraction in per cent, without the sign; at least 1."""
    return f"{max(100 * abs(part), 1):.0f}"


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
    unsteady: bool  # the years leave any line so far that no trend describes them
    unseen: float  # largest steady change over the record that agrees with no significant one
    change: str  # in words

    def unless_faint(self, withholds: bool) -> "Change":
        """Withhold the trend and its bound if the years mostly repeat the prior of the stack."""
        if self.significant or not withholds:
            return self
        return Change(np.nan, np.nan, False, False, np.nan, TOO_FAINT)


def is_faint(attributes: Mapping[Hashable, Any]) -> bool:
    """Check whether a stack withholds its trend; up to release 1.1.0, it had only these words."""
    earlier = "these scenes cannot show a trend: the ice is too slow, or its texture too faint"
    return bool(attributes.get(FAINT, attributes.get("change") == earlier))


def middle_years(start: Any, end: Any) -> Series:
    """Compute the middles of some periods, in years since the first."""
    start, end = pd.DatetimeIndex(start), pd.DatetimeIndex(end)
    middles = start + (end - start) / 2
    return np.asarray((middles - middles[0]) / pd.Timedelta(DAYS_PER_YEAR, "D"))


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
    values, errors = periods[["value", "change_error"]].to_numpy(float).T[:, None]
    return judge_changes(periods, values, errors, [unit])[0]


def judge_changes(
    periods: pd.DataFrame, values: Series, errors: Series, units: Iterable[str]
) -> list[Change]:
    """Judge values (places, periods) with errors of change; `periods` has their years and dates."""
    order = np.argsort(periods.start.to_numpy(), stable=True)
    years = periods.year.to_numpy()[order]
    times = middle_years(periods.start, periods.end)[order]
    values, errors = np.where(errors > 0, values, np.nan)[:, order], errors[:, order]
    lines = map(Trend._make, zip(*fit_trend(times, values, errors), strict=True))
    return [_describe_line(years, times, *each) for each in zip(values, lines, units, strict=True)]


def _describe_line(all_years: Any, times: Series, values: Series, line: Trend, unit: str) -> Change:
    is_known = np.isfinite(values)
    years, times, values = all_years[is_known].tolist(), times[is_known], values[is_known]
    if len(years) < 2:
        lack = "these scenes cannot show a trend, which needs values in at least two years"
        return Change(np.nan, np.nan, False, False, np.nan, lack)

    # 1. Measure the change. A gate may be drawn in either direction, so its size counts.
    quantity = "flux" if unit == FLUX_UNITS[1] else "speed"
    size, unit = choose_unit(values, unit)
    scale = -size if values.sum() < 0 else size
    values = values / scale
    mean = max(float(values.sum()) / len(values), 1e-9)
    length = times[-1] - times[0]
    change, error = float(length * line.slope / scale), float(length * line.error / size)
    has_trend = abs(change) > SIGNIFICANT * error
    is_significant = has_trend or bool(line.is_uneven)
    unseen = abs(change) + SIGNIFICANT * error

    # 2. Put it into words.
    period = f"from {years[0]} to {years[-1]}"
    fastest, slowest = values.argmax(), values.argmin()
    is_unsteady = line.is_uneven and (values[fastest] > PEAK * np.median(values) or not has_trend)
    if is_unsteady:
        words = (
            f"not steady: {format_value(values[fastest])} {unit} in {years[fastest]}, "
            f"{format_value(values[slowest])} in {years[slowest]}"
        )
    elif has_trend:
        amount = min(abs(change), LARGEST_CHANGE * mean)  # a line below zero describes no ice
        first = mean - np.sign(change) * amount / 2
        words = (
            f"{'slowed' if change < 0 else 'sped up'} by {format_value(amount, error)} {unit} "
            f"{period} (linear trend), which is {format_percent(amount / first)} % of the "
            f"{quantity} in {years[0]}"
        )
    else:
        words = (
            f"no trend is detected {period}. The fitted change over the whole period is "
            f"{'+' * bool(change > 0)}{format_value(change, error)} {unit}, so any steady change "
            f"is less than {format_value(unseen)} {unit}, or {format_percent(unseen / mean)} % of "
            f"the mean {quantity}"
        )
    if lacking := [str(year) for year in all_years.tolist() if year not in years]:
        words += f". There is no measurement for {', '.join(lacking)}"
    return Change(
        trend=float(line.slope),
        trend_error=float(line.error),
        significant=is_significant,
        unsteady=bool(is_unsteady),
        unseen=np.nan if is_significant else float(size * unseen),
        change=words,
    )
