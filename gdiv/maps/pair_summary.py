"""Summarise the velocity of a pair, for ``summary.json`` and the terminal."""

from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted
from gdiv.maps.flags import describe_doubts, has_flag, share_flagged
from gdiv.maps.headline import Headline
from gdiv.maps.speeds import (
    UNITS,
    format_ground,
    format_speed,
    summarise_headline,
    summarise_speeds,
)

#: Units of the numbers that only the summary of a pair has.
OWN_UNITS = {"days": "days", "pixel_speed": "m/yr, for a displacement of one pixel"}


def summarise_pair(pair: xr.Dataset, velocity: xr.Dataset) -> dict[str, Any]:
    """Summarise a pair from `gdiv.open_pair` and its velocity; ``units`` explains each number."""
    attributes = velocity.attrs
    target = ~has_flag(velocity["flags"], "outside_outline").values
    stable = pair.stable.values if "stable" in pair else np.zeros_like(target)
    start, end = attributes["date_start"], attributes["date_end"]
    days = (pd.Timestamp(end) - pd.Timestamp(start)) / pd.Timedelta(days=1)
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
        "units": OWN_UNITS | UNITS,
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
        lines.append(f"error (1 sigma): {headline.state_errors()}")
    lines += [
        f"all vectors, with those in doubt: median {format_speed(summary['median_speed'])}; "
        f"one pixel is {format_speed(summary['pixel_speed'])}",
        f"stable ground: {format_ground(summary)}",
        f"orbits: {_format_orbits(summary['relative_orbits'])}",
        f"vectors in doubt: {', '.join(describe_doubts(summary['flagged']).values()) or 'none'}",
    ]
    return "\n".join(lines)


def _format_orbits(orbits: list[str]) -> str:
    names = " and ".join(dict.fromkeys(orbits))
    if "unknown" in orbits:
        advice = (
            "to check them, list them in a scenes.csv beside the images (columns file and orbit)"
        )
        return f"{names}. Two orbits cause false motion;\n  {advice}"
    if len(set(orbits)) > 1:
        return f"{names}. They cause false motion; use images of one orbit"
    return f"{names} for both images"


def format_dates(reference_date: str, secondary_date: str) -> str:
    """Format the ISO dates of a pair, with the time if both are on the same day."""
    digits = 16 if reference_date[:10] == secondary_date[:10] else 10
    start, end = (date[:digits].replace("T", " ") for date in (reference_date, secondary_date))
    return f"{start} to {end}"
