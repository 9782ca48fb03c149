"""Summarise the speeds of a result for ``summary.json``, the terminal and the report."""

from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted
from gdiv.maps.areas import average_periods
from gdiv.maps.field import Field
from gdiv.maps.flags import (
    GCOS_GOAL,
    GCOS_THRESHOLD,
    HALF,
    describe_doubts,
    has_flag,
    share_flagged,
    share_within,
)
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.uncertainty import format_area, format_value, stated_correlation
from gdiv.pixels.arrays import Mask, nmad, pool_components

#: Percentile of the speeds that stands for the fast ice.
FAST = 95
#: Attribute of ice that is measured as still: the mean speed that it stays below, m/yr.
STILL_KEY = "still_below"
#: Follows a mean of less than half of the ice.
MOSTLY_DOUBTED = "Most of the ice is flagged, and the flagged part may be faster or slower."

#: Unit of each number of a summary, and its meaning where the name does not show it.
UNITS = {
    "with_velocity": "fraction of the target",
    "flagged": "fraction of the vectors of the target with each flag",
    "median_speed": "m/yr",
    "speed_p95": "m/yr, 95th percentile",
    "median_error": "m/yr, one sigma",
    "gcos_goal": f"fraction of vectors with two sigma of at most {GCOS_GOAL:g} m/yr",
    "gcos_threshold": f"fraction of vectors with two sigma of at most {GCOS_THRESHOLD:g} m/yr",
    "stable_bias": "m/yr, apparent velocity of stable ground",
    "stable_nmad": "m/yr, robust standard deviation on stable ground",
}
#: Units of the numbers that only the summary of a pair has.
PAIR_UNITS = {"days": "days", "pixel_speed": "m/yr, for a displacement of one pixel"}


class Headline(NamedTuple):
    """Speeds of the trusted ice, m/yr."""

    speed: float
    error: float
    fast: float
    pixel_error: float  # median
    share: float  # of all ice
    area: float  # of all ice, km²
    rough: float  # share of the trusted ice whose error exceeds half its speed
    below: float | None = None  # limit of the speed, if these numbers are of still ice
    during: str | None = None  # the seasons, if the speeds are not those of whole years

    def state_speed(self, subject: str = "ice") -> str:
        """Give the mean, and name its ice."""
        part = f"{100 * self.share:.0f} % of {format_area(self.area)}"
        if self.below is not None:
            return (
                f"the {subject} is still: {part} has a stationary texture, and "
                f"moves by less than {format_value(self.below)} m/yr on average"
            )
        season = f"in {self.during}, " if self.during else ""
        caution = "; its annual mean may differ" if self.during else ""
        return (
            f"{season}the trusted {subject} ({part}) moves at "
            f"{format_value(self.speed, self.error)} m/yr on average, and its fastest {100 - FAST} "
            f"% exceeds {format_value(self.fast)} m/yr{caution}"
        )

    def state_errors(self) -> str:
        """Say how well its pixels are known."""
        if self.below is not None:
            return (
                f"the median uncertainty of a stationary pixel is {format_value(self.pixel_error)} "
                "m/yr"
            )
        return (
            f"the median uncertainty of a trusted pixel is {format_value(self.pixel_error)} m/yr; "
            f"it exceeds half the speed in {100 * self.rough:.0f} % of these pixels"
        )


def find_headline(field: Field) -> Headline | None:
    """Summarise the trusted ice, or that which is measured as still; None without any."""
    chosen, below = field.trusted, field.dataset.attrs.get(STILL_KEY)
    if below is not None:
        chosen = field.measured & has_flag(field.dataset["flags"], "stationary").values
    if not chosen.any():
        return None
    samples = field.within(np.nonzero(chosen))._replace(doubted=np.zeros(chosen.sum(), bool))
    (mean,) = average_periods([samples], field.pixel, stated_correlation(field.dataset))
    speeds, errors = (field.read(name)[chosen] for name in ("v", "v_error"))
    share = float(chosen.sum() / field.ice.sum())
    return Headline(
        speed=mean["v"],
        error=mean["v_error"],
        fast=float(np.percentile(speeds, FAST)),
        pixel_error=float(np.median(errors)),
        share=share,
        area=float(mean["area"] / share),
        rough=float(np.mean(errors > HALF * speeds)),
        below=below,
        during=state_part_of_year(field.dataset.attrs),
    )


def summarise_speeds(velocity: xr.Dataset, target: Mask, stable: Mask) -> dict[str, float | None]:
    """Summarise the speed and error of the target, and the apparent motion of stable ground."""
    speed = velocity.v.values[target]
    errors = velocity.v_error.where(target)
    valid_speeds = speed[np.isfinite(speed)]
    median, high = np.percentile(valid_speeds, [50, 95]) if valid_speeds.size else (np.nan, np.nan)
    ground = np.stack([velocity[name].values[stable] for name in ("vx", "vy")])
    x, y = ground[:, np.isfinite(ground).all(0)]
    values = {
        "with_velocity": valid_speeds.size / max(speed.size, 1),
        "median_speed": median,
        "speed_p95": high,
        "median_error": float(errors.median()),
        "gcos_goal": share_within(errors, GCOS_GOAL),
        "gcos_threshold": share_within(errors, GCOS_THRESHOLD),
        "stable_bias": np.hypot(np.median(x), np.median(y)) if x.size else np.nan,
        "stable_nmad": pool_components(nmad(x), nmad(y)) if x.size else np.nan,
    }
    return {name: float(v) if np.isfinite(v) else None for name, v in values.items()}


def summarise_headline(velocity: xr.Dataset) -> dict[str, Any]:
    """Summarise the trusted ice as ``trusted_ice``; empty without any."""
    headline = find_headline(Field(velocity))
    if not headline:
        return {}
    return {"trusted_ice": {k: v for k, v in headline._asdict().items() if v is not None}}


def format_speed(value: float | None) -> str:
    """Format a velocity with its unit, or "unknown"."""
    if value is None:
        return "unknown"
    return f"{value:.0f} m/yr" if abs(value) >= 100 else f"{value:.3g} m/yr"


def format_ground(summary: dict[str, Any]) -> str:
    """Format the apparent motion of stable ground in a summary."""
    if summary["stable_bias"] is None:
        return "none"
    bias, spread = (format_speed(summary[name]) for name in ("stable_bias", "stable_nmad"))
    return f"bias {bias}, scatter {spread} (NMAD, a robust standard deviation)"


def summarise_pair(pair: xr.Dataset, velocity: xr.Dataset) -> dict[str, Any]:
    """Summarise a pair from `gdiv.open_pair` and its velocity; ``units`` explains each number."""
    attributes = velocity.attrs
    target = ~has_flag(velocity["flags"], "outside_outline").values
    stable = pair.stable.values if "stable" in pair else np.zeros_like(target)
    start, end = attributes["date_start"], attributes["date_end"]
    days = (pd.Timestamp(end) - pd.Timestamp(start)) / pd.Timedelta(1, "D")
    pixel = pair.attrs["spacing"] / pair.map_scale.mean()  # metres on the ground
    return {
        "reference_date": start,
        "secondary_date": end,
        "days": days,
        "matcher": attributes["matcher"],
        "target": "ice" if "glacier" in pair else "image",
        "pixel_speed": float(pixel * DAYS_PER_YEAR / days),
        "relative_orbits": attributes["relative_orbits"].split(),
        **{name: attributes[name] for name in ("verdict", "resampled") if attributes.get(name)},
        "flagged": share_flagged(velocity),
        **summarise_speeds(velocity, target, stable),
        **summarise_headline(velocity),
        "units": PAIR_UNITS | UNITS,
    }


def format_summary(summary: dict[str, Any]) -> str:
    """Format a summary from `summarise_pair` as a few lines of text."""
    days, target = summary["days"], summary["target"]
    duration = counted(days, "day") if days >= 1 else f"{24 * days:.3g} hours"
    lines = [f"no result: {summary['verdict']}"] if "verdict" in summary else []
    lines += [
        f"{format_dates(summary['reference_date'], summary['secondary_date'])}, {duration}",
        f"{target} with a velocity: {100 * summary['with_velocity']:.0f} %",
    ]
    if "trusted_ice" in summary and "verdict" not in summary:
        headline = Headline(**summary["trusted_ice"])
        lines.append(f"speed: {headline.state_speed('ice' if target == 'ice' else 'area')}")
        lines.append(f"uncertainty (1 sigma): {headline.state_errors()}")
    lines += [
        f"all vectors, including flagged ones: median {format_speed(summary['median_speed'])}; a "
        f"displacement of one pixel equals {format_speed(summary['pixel_speed'])}",
        f"stable ground: {format_ground(summary)}",
        f"orbits: {_format_orbits(summary['relative_orbits'])}",
        f"flagged vectors: {', '.join(describe_doubts(summary['flagged']).values()) or 'none'}",
    ]
    return "\n".join(lines)


def _format_orbits(orbits: list[str]) -> str:
    names = " and ".join(dict.fromkeys(orbits))
    if "unknown" in orbits:
        advice = (
            "to check them, list them in a scenes.csv beside the images (columns file and orbit)"
        )
        return f"{names}. Images from different orbits show false motion;\n  {advice}"
    if len(set(orbits)) > 1:
        return f"{names}. Different orbits cause false motion; use images from one orbit"
    return f"{names} for both images"


def format_dates(reference_date: str, secondary_date: str) -> str:
    """Format the ISO dates of a pair, with the time if both are on the same day."""
    digits = 16 if reference_date[:10] == secondary_date[:10] else 10
    start, end = (date[:digits].replace("T", " ") for date in (reference_date, secondary_date))
    return f"{start} to {end}"
