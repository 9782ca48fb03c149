"""State how the whole glacier has changed, in numbers and in words."""

from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.maps.areas import AVERAGED_AREA
from gdiv.maps.flags import has_flag, is_doubted, is_trusted
from gdiv.maps.rounding import format_percent
from gdiv.maps.same_ice import average_same_ice
from gdiv.maps.trends import SIGNIFICANT, judge_change
from gdiv.maps.years import each_year, with_glacier_speeds
from gdiv.pixels.arrays import Series

#: Part of the ice with a trend beyond three sigma from which it is mentioned; chance gives 0.3 %.
PARTS = 0.05
TOO_FAINT = "these scenes cannot show a trend: the ice is too slow, or its texture too faint"


class Errors(NamedTuple):
    """Errors of change of all ice together, relative to its speed."""

    periods: Series
    cycle: float


def with_change(velocity: xr.Dataset, errors: Errors, summer: float, area: float) -> xr.Dataset:
    """Add the mean speed of each period and attributes, from all pixels or from a sample.

    A `summer` lasts that part of a year, and all ice has an `area` in km².
    """
    # 1. Average each year over the same ice.
    ice = ~has_flag(velocity["flags"], "outside_outline").values
    years = each_year(velocity)
    speeds = np.stack([year.v.values[ice] for year in years])
    doubted = np.stack([is_doubted(year["flags"].values[ice]) for year in years])
    means = average_same_ice(speeds[:, None], doubted & np.isfinite(speeds))
    trusted = is_trusted(velocity["flags"])
    speed = velocity.v.values[trusted]
    measured = means.speed[np.isfinite(means.speed)]
    typical = measured.mean() if measured.size else np.nan
    relative = errors.periods
    if measured.size == 1:  # no error cancels against another period
        relative = np.full(len(years), relative_to_speed(velocity.v_error.values[trusted], speed))
    change_errors = np.hypot(typical * relative, means.hidden_error)

    # 2. Judge the trend of these means, and of the parts of the ice.
    dates = {name: [year[name].values[()] for year in years] for name in ("year", "start", "end")}
    change = judge_change(
        pd.DataFrame(dates | {"value": means.speed, "change_error": change_errors})
    )
    scores = (velocity.v_trend / velocity.v_trend_error).values[trusted]
    if len(years) > 1 and not (np.isfinite(scores).any() or change.significant):
        change = change._replace(trend=np.nan, trend_error=np.nan, change=TOO_FAINT)

    # 3. Compare summer with winter.
    cycle = relative_to_speed(velocity.v_seasonal.values[trusted], speed)
    winter = max(1 - summer * cycle, 0.01)
    numbers = {
        AVERAGED_AREA: area * means.ice.sum() / max(ice.sum(), 1),
        "relative_trend": change.trend / typical,
        "relative_trend_error": change.trend_error / typical,
        "summer_ratio": 1 + cycle / winter,
        "summer_ratio_error": errors.cycle / winter**2,
    }
    attributes: dict[str, Any] = {k: float(v) for k, v in numbers.items() if np.isfinite(v)}
    attributes["change"] = change.change + _describe_parts(change.change, scores)
    attributes["seasons"] = _describe_cycle(numbers["summer_ratio"], numbers["summer_ratio_error"])
    return with_glacier_speeds(velocity, means.speed, change_errors).assign_attrs(attributes)


def relative_to_speed(values: Any, speed: Any) -> float:
    """Divide the sum of some values by that of the speed, where both are known."""
    known = np.isfinite(values + speed)
    return float(values[known].sum() / speed[known].sum()) if known.any() else np.nan


def _describe_parts(whole: str, scores: Series) -> str:
    """Name the ice whose trend differs from that of the `whole` glacier."""
    parts = {"slowed": np.sum(scores < -3), "sped up": np.sum(scores > 3)}
    others = [
        f"{format_percent(count / scores.size)} % of the trusted ice {verb}"
        for verb, count in parts.items()
        if count > PARTS * scores.size and not whole.startswith((verb, "not steady"))
    ]
    return f"; but {' and '.join(others)}" if others else ""


def _describe_cycle(ratio: float, error: float) -> str:
    if not np.isfinite(ratio):
        return "these scenes cannot separate summer from winter"
    if abs(ratio - 1) > SIGNIFICANT * error:
        word = "faster" if ratio > 1 else "slower"
        return (
            f"summer is {format_percent(ratio - 1)} ± {format_percent(error)} % {word} than winter"
        )
    limit = format_percent(abs(ratio - 1) + SIGNIFICANT * error)
    return f"summer and winter differ by less than {limit} % of the winter speed"
