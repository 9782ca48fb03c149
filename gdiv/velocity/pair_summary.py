"""Summarise the velocity of one pair: speed, error, and apparent motion of stable ground."""

from typing import Any

import numpy as np
import xarray as xr

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.flow.matchers.calibration import FAILED
from gdiv.imagery.pair_orbits import ORBIT_ADVICE
from gdiv.imagery.shift import MIN_BLOCKS
from gdiv.images.arrays import Mask
from gdiv.velocity.flags import (
    GCOS_GOAL,
    GCOS_THRESHOLD,
    HALF,
    describe_doubts,
    share_flagged,
    share_within,
)
from gdiv.velocity.validation import stable_ground_velocity
from gdiv.wording import counted

__all__ = [
    "UNITS",
    "format_dates",
    "format_speed",
    "format_summary",
    "summarise_pair",
    "summarise_speeds",
]

#: Fraction of the target with a velocity below which the summary suggests other dates.
FEW = 0.1
#: Unit of each number of a summary, and its meaning where the name does not show it.
UNITS = {
    "days": "days",
    "min_quality": "local correlation, 0 to 1",
    "max_error": "pixels, standard error of a match; null for no limit",
    "pixel_speed": "m/yr, for a displacement of one pixel",
    "registration_shift": "pixels, right and down",
    "registration_blocks": "number of blocks of stable ground",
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


def summarise_pair(pair: xr.Dataset, velocity: xr.Dataset) -> dict[str, Any]:
    """Summarise the velocity between two images.

    Parameters
    ----------
    pair : xarray.Dataset
        From `gdiv.open_pair`.
    velocity : xarray.Dataset
        From `gdiv.velocity_from_pair`.

    Returns
    -------
    dict
        Dates, matcher, ``target`` ("ice" with an outline, otherwise "image"), and statistics of
        speed, error, registration and stable ground. ``units`` explains each number. NaN becomes
        None.
    """
    pair = pair.transpose("y", "x")
    # Masks of a coarsened pair are fractions.
    target = pair.glacier.values >= HALF if "glacier" in pair else np.ones(velocity.v.shape, bool)
    stable = pair.stable.values == 1 if "stable" in pair else np.zeros(velocity.v.shape, bool)
    dates = (pair.attrs["reference_date"], pair.attrs["secondary_date"])
    days = (np.datetime64(dates[1]) - np.datetime64(dates[0])) / np.timedelta64(1, "D")
    pixel = abs(pair.x[1] - pair.x[0]) / pair.map_scale.mean()  # metres on the ground
    # Velocities stored without this attribute were made with the default.
    limit = velocity.attrs.get("max_error", FAILED if velocity.attrs["min_quality"] else "none")
    return {
        "reference_date": dates[0],
        "secondary_date": dates[1],
        "days": float(days),
        "matcher": velocity.attrs["matcher"],
        "min_quality": velocity.attrs["min_quality"],
        "max_error": None if limit == "none" else limit,
        "target": "ice" if "glacier" in pair else "image",
        "pixel_speed": float(pixel * DAYS_PER_YEAR / days),
        "registration_shift": [velocity.attrs["shift_x"], velocity.attrs["shift_y"]],
        "registration_blocks": velocity.attrs["registration_blocks"],
        "relative_orbits": velocity.attrs.get("relative_orbits", "unknown unknown").split(),
        **({"resampled": velocity.attrs["resampled"]} if "resampled" in velocity.attrs else {}),
        "flagged": share_flagged(velocity),
        **summarise_speeds(velocity, target, stable),
        "units": dict(UNITS),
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


def format_dates(reference_date: str, secondary_date: str) -> str:
    """Format the dates of a pair, with the time if both are on the same day.

    Parameters
    ----------
    reference_date, secondary_date : str
        Dates in ISO format, such as the attributes of a pair.

    Returns
    -------
    str
        Both dates.

    Examples
    --------
    >>> format_dates("2023-08-01T08:00:00", "2023-08-01T20:00:00")
    '2023-08-01 08:00 to 2023-08-01 20:00'
    """
    digits = 16 if reference_date[:10] == secondary_date[:10] else 10
    start, end = (date[:digits].replace("T", " ") for date in (reference_date, secondary_date))
    return f"{start} to {end}"


def format_summary(summary: dict[str, Any]) -> str:
    """Format a summary as text.

    Parameters
    ----------
    summary : dict
        From `summarise_pair`.

    Returns
    -------
    str
        Text of a few lines.
    """
    shift = ", ".join(f"{part:+.2f}" for part in summary["registration_shift"])
    blocks = summary["registration_blocks"]
    if blocks >= MIN_BLOCKS:
        registration = f"({shift}) px from {blocks} blocks of stable ground"
    else:
        effect = format_speed(summary["pixel_speed"] / 10)
        registration = (
            f"none ({blocks} of at least {MIN_BLOCKS} blocks of stable ground); "
            f"each 0.1 px of shift between the images adds {effect} to every vector"
        )
    doubts = describe_doubts(summary.get("flagged", {}))
    limit = summary.get("max_error")
    days = summary["days"]
    duration = counted(days, "day") if days >= 1 else f"{24 * days:.3g} hours"
    lines = [
        f"{format_dates(summary['reference_date'], summary['secondary_date'])}, {duration}, "
        f"matcher {summary['matcher']}",
        f"{summary['target']} with a velocity: {_percent(summary['with_velocity'])}",
        f"removed: vectors with a correlation below {summary['min_quality']:g} (--min-quality)"
        + (f" or an error above {limit:g} px (--max-error)" if limit else ""),
        f"speed: median {format_speed(summary['median_speed'])}, "
        f"95 % below {format_speed(summary['speed_p95'])}",
        f"error (1 sigma): median {format_speed(summary['median_error'])}",
        f"registration: {registration}",
        f"stable ground: bias {format_speed(summary['stable_bias'])}, "
        f"NMAD {format_speed(summary['stable_nmad'])}",
        f"orbits: {_format_orbits(summary.get('relative_orbits', ['unknown']))}",
        f"vectors in doubt: {', '.join(doubts.values()) or 'none flagged'}",
    ]
    if summary["with_velocity"] < FEW:
        lines.append(
            "few vectors: new snow, clouds or a long time between the images may have changed the "
            "surface, or the ice moved by more pixels than the matcher can detect; try other "
            "dates or larger pixels"
        )
    speed, error = summary["median_speed"], summary["median_error"]
    if summary["target"] == "ice" and speed is not None and error and speed < 2 * error:
        lines.append(
            f"little motion: the median displacement, {speed / summary['pixel_speed']:.2f} px, is "
            "less than twice the error, so many vectors are noise; try images that are farther "
            "apart in time"
        )
    return "\n".join(lines)


def _format_orbits(orbits: list[str]) -> str:
    """Orbits of both images, with a note unless they are known to be equal."""
    names = " and ".join(dict.fromkeys(orbits))
    if "unknown" in orbits:
        return f"{names}. Two orbits cause false motion;\n  {ORBIT_ADVICE}"
    if len(set(orbits)) > 1:
        return f"{names}. They cause false motion that the errors omit; use images of one orbit"
    return f"{names} for both images"


def format_speed(value: float | None) -> str:
    """Format a velocity with its unit, or "unknown"."""
    if value is None:
        return "unknown"
    return f"{value:.0f} m/yr" if abs(value) >= 100 else f"{value:.3g} m/yr"


def _percent(value: float | None) -> str:
    """Format a fraction in percent, or "unknown"."""
    return "unknown" if value is None else f"{100 * value:.0f} %"
