"""The speeds that the summaries of a pair and of a stack share."""

from typing import Any

import numpy as np
import xarray as xr

from gdiv.maps.field import Field
from gdiv.maps.filters import stable_ground_velocity
from gdiv.maps.flags import GCOS_GOAL, GCOS_THRESHOLD, share_within
from gdiv.maps.headline import find_headline
from gdiv.pixels.arrays import Mask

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


def summarise_speeds(velocity: xr.Dataset, target: Mask, stable: Mask) -> dict[str, float | None]:
    """Summarise the speed and error of the target, and the apparent motion of stable ground."""
    speed = velocity.v.values[target]
    errors = velocity.v_error.where(target)
    valid_speeds = speed[np.isfinite(speed)]
    median, high = np.percentile(valid_speeds, [50, 95]) if valid_speeds.size else (np.nan, np.nan)
    ground = stable_ground_velocity(velocity, stable) if stable.any() else {}
    values = {
        "with_velocity": valid_speeds.size / max(speed.size, 1),
        "median_speed": median,
        "speed_p95": high,
        "median_error": float(errors.median()),
        "gcos_goal": share_within(errors, GCOS_GOAL),
        "gcos_threshold": share_within(errors, GCOS_THRESHOLD),
        "stable_bias": ground.get("bias", np.nan),
        "stable_nmad": ground.get("nmad", np.nan),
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
    return f"bias {bias}, NMAD {spread}"
