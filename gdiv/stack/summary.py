"""State the speed and the change of a whole glacier, in attributes, JSON and text."""

from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.formats import is_early_stack
from gdiv.maps.areas import AVERAGED_AREA, average_same_ice, states_change
from gdiv.maps.flags import describe_doubts, has_flag, is_doubted, is_trusted, share_flagged
from gdiv.maps.periods import PART_OF_YEAR, format_period
from gdiv.maps.summaries import UNITS, Headline, format_ground, summarise_speeds
from gdiv.maps.uncertainty import (
    FAINT,
    SIGNIFICANT,
    Change,
    format_percent,
    format_value,
    judge_change,
)
from gdiv.maps.years import each_year, join_years, upgrade, with_glacier_speeds
from gdiv.pixels.arrays import Series
from gdiv.stack.assessment import FOLDS

#: Part of the ice with a trend beyond three sigma from which it is mentioned; chance gives 0.3 %.
PARTS = 0.05

#: Attributes that a summary repeats, unless they are missing or empty.
SCENES = ("date_start", "date_end", PART_OF_YEAR, "matcher", "bands", "pairs")
CHOICES = ("verdict", "resampled", "intervals", "max_speed", "solved_pixel")
CHANGES = ("change", "seasons", "months")
#: Maps of the mean, and of each year, that a summary reads.
SUMMARISED = ("flags", "v", "vx", "vy", "v_error", "resolution")
SUMMARISED_YEARLY = ("v",)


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
    flagged = np.stack([is_doubted(year["flags"].values[ice]) for year in years])
    means = average_same_ice(speeds[:, None], flagged & np.isfinite(speeds))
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
    is_faint = len(years) > 1 and not np.isfinite(scores).any() and not change.significant
    change = change.unless_faint(is_faint)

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
    attributes[FAINT] = int(is_faint)
    attributes["change"] = change.change + _describe_parts(change, scores)
    attributes["seasons"] = _describe_cycle(numbers["summer_ratio"], numbers["summer_ratio_error"])
    return with_glacier_speeds(velocity, means.speed, change_errors).assign_attrs(attributes)


def relative_to_speed(values: Any, speed: Any) -> float:
    """Divide the sum of some values by that of the speed, where both are known."""
    known = np.isfinite(values + speed)
    return float(values[known].sum() / speed[known].sum()) if known.any() else np.nan


def _describe_parts(whole: Change, scores: Series) -> str:
    """Name the ice whose trend differs from that of the `whole` glacier."""
    if whole.unsteady:
        return ""
    direction = np.sign(whole.trend) if whole.significant else 0
    others = []
    for sign, verb in ((-1, "slowed"), (1, "sped up")):
        count = np.sum(sign * scores > 3)
        if count > PARTS * scores.size and sign != direction:
            others.append(f"{format_percent(count / scores.size)} % of the trusted ice {verb}")
    return f". Locally, {' and '.join(others)}" if others else ""


def _describe_cycle(ratio: float, error: float) -> str:
    if not np.isfinite(ratio):
        return "these scenes cannot separate summer from winter"
    if abs(ratio - 1) > SIGNIFICANT * error:
        word = "faster" if ratio > 1 else "slower"
        return (
            f"summer is {format_percent(ratio - 1)} ± {format_percent(error)} % {word} than winter"
        )
    limit = format_percent(abs(ratio - 1) + SIGNIFICANT * error)
    return (
        "no difference between summer and winter is detected. These scenes cannot rule out one of "
        f"up to {limit} % of the winter speed"
    )


def summarise_stack(velocity: xr.Dataset, stable: xr.DataArray | None = None) -> dict[str, Any]:
    """Summarise the result of `gdiv.velocity_from_stack`, for ``summary.json``."""
    velocity = upgrade(velocity)
    ice = ~has_flag(velocity.flags, "outside_outline").values
    ground = np.zeros_like(ice) if stable is None else stable.values & velocity.v.notnull().values
    years = join_years(velocity, SUMMARISED_YEARLY)
    annual = years.v.where(ice).median(("y", "x"))
    names = ("year", "glacier_speed", "glacier_speed_error")
    series = [years[name].values for name in names] if states_change(velocity) else []
    periods = [years[name].values for name in ("year", "start", "end")]
    attributes = velocity.attrs
    summary = {
        **{name: attributes[name] for name in SCENES if name in attributes},
        "scenes": len(attributes["scene_dates"].split()),
        "relative_orbits": sorted(set(attributes["relative_orbits"].split())),
        **{name: attributes[name] for name in CHOICES + CHANGES if attributes.get(name)},
        # The score of an early stack is of held-out pairs, on another scale.
        "held_out_score": None if is_early_stack(attributes) else attributes.get("held_out_score"),
        "flagged": share_flagged(velocity),
        **summarise_speeds(velocity, ice, ground),
        "resolution": float(velocity.resolution.where(ice).median())
        if "resolution" in velocity
        else None,
        "periods": {
            str(year): format_period(pd.Timestamp(start), pd.Timestamp(end))
            for year, start, end in zip(*periods, strict=True)
        },
        "glacier_speed": {
            str(year): [float(speed), float(error)]
            for year, speed, error in zip(*series, strict=True)
            if np.isfinite(speed)
        },
        "annual_speed": {
            str(year): float(speed) if np.isfinite(speed) else None
            for year, speed in zip(annual.year.values, annual.values, strict=True)
        },
    }
    units = UNITS | {"scenes": "number", "pairs": "number", "annual_speed": "m/yr, median"}
    units |= {"resolution": "m, median", "solved_pixel": "m", "max_speed": "m/yr"}
    units |= {"held_out_score": "standard score", "glacier_speed": "m/yr, mean and error"}
    return summary | {"units": {name: unit for name, unit in units.items() if name in summary}}


def format_stack(summary: dict[str, Any]) -> str:
    """Format a summary as text."""
    orbits = summary["relative_orbits"]
    lines = [
        *([f"no result: {summary['verdict']}"] if "verdict" in summary else []),
        f"{summary['date_start']} to {summary['date_end']}, {counted(summary['scenes'], 'scene')} "
        f"in {counted(summary['pairs'], 'pair')}",
        f"satellite orbit number{'s' * (len(orbits) > 1)}: {', '.join(orbits)}",
        f"bands and their weights: {summary['bands']}",
        f"time intervals and their weights: {summary.get('intervals', 'none')}",
        f"solved on pixels of {summary['solved_pixel']:.3g} m",
        *([] if "verdict" in summary else _state_check(summary["held_out_score"])),
        f"ice with a velocity: {100 * summary['with_velocity']:.0f} %",
        *_state_speeds(summary),
        f"effective resolution: median {summary['resolution']:.0f} m (the wavelength at which the "
        "amplitude is halved)",
        f"stable ground: {format_ground(summary)}",
        f"flagged vectors: {', '.join(describe_doubts(summary['flagged']).values()) or 'none'}",
    ]
    return "\n".join(lines)


def _state_check(score: float | None) -> list[str]:
    """State the outcome of the cross-validation; an early stack has no such score."""
    if score is None:
        return []
    outcome = "confirm the motion" if score >= FOLDS.passed else "do not confirm any motion"
    return [f"the held-out scenes {outcome}"]


def _state_speeds(summary: dict[str, Any]) -> list[str]:
    """State the numbers that the report opens with; a stack without a result has none."""
    if "verdict" in summary:
        return []
    changes = [f"{name}: {summary[name]}" for name in CHANGES if name in summary]
    if "trusted_ice" not in summary:
        return changes
    headline = Headline(**summary["trusted_ice"])
    years = [f"{year} {format_value(*each)}" for year, each in summary["glacier_speed"].items()]
    period = summary.get(PART_OF_YEAR, "year")
    first, dates = next(iter(summary["periods"].items()))
    by_year = [
        f"mean speed of the same ice in each {period}: {', '.join(years)} m/yr",
        f"  the {period} {first} runs from {dates}, and so on",
        f"  these uncertainties leave out errors that affect all {period}s equally",
    ]
    return [
        f"speed: {headline.state_speed()}",
        *(by_year if len(years) > 1 else []),
        *changes,
        f"uncertainty (1 sigma): {headline.state_errors()}",
    ]
