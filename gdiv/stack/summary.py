"""Summarise the velocity of a stack, for ``summary.json`` and the terminal."""

from typing import Any

import numpy as np
import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.formats import is_early_stack
from gdiv.maps.areas import states_change
from gdiv.maps.flags import describe_doubts, has_flag, share_flagged
from gdiv.maps.headline import Headline
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.rounding import format_value
from gdiv.maps.summaries import UNITS, format_ground, summarise_speeds
from gdiv.maps.years import join_years, upgrade
from gdiv.stack.assessment import FOLDS

#: Attributes that a summary repeats, unless they are missing or empty.
SCENES = ("date_start", "date_end", PART_OF_YEAR, "matcher", "bands", "pairs")
CHOICES = ("verdict", "resampled", "intervals", "max_speed", "solved_pixel")
CHANGES = ("change", "seasons", "months")
#: Maps of the mean, and of each year, that a summary reads.
SUMMARISED = ("flags", "v", "vx", "vy", "v_error", "resolution")
SUMMARISED_YEARLY = ("v",)


def summarise_stack(velocity: xr.Dataset, stable: xr.DataArray | None = None) -> dict[str, Any]:
    """Summarise the result of `gdiv.velocity_from_stack`, for ``summary.json``."""
    velocity = upgrade(velocity)
    ice = ~has_flag(velocity.flags, "outside_outline").values
    ground = np.zeros_like(ice) if stable is None else stable.values & velocity.v.notnull().values
    years = join_years(velocity, SUMMARISED_YEARLY)
    annual = years.v.where(ice).median(("y", "x"))
    names = ("year", "glacier_speed", "glacier_speed_error")
    series = [years[name].values for name in names] if states_change(velocity) else []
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
    lines = [
        *([f"no result: {summary['verdict']}"] if "verdict" in summary else []),
        f"{summary['date_start']} to {summary['date_end']}, {counted(summary['scenes'], 'scene')} "
        f"in {counted(summary['pairs'], 'pair')}, orbits {', '.join(summary['relative_orbits'])}",
        f"bands and their weights: {summary['bands']}",
        f"intervals and their weights: {summary.get('intervals', 'none')}",
        f"solved on pixels of {summary['solved_pixel']:.3g} m",
        *_state_check(summary["held_out_score"]),
        f"ice with a velocity: {100 * summary['with_velocity']:.0f} %",
        *_state_speeds(summary),
        f"resolution: median {summary['resolution']:.0f} m (wavelength of half amplitude)",
        f"stable ground: {format_ground(summary)}",
        f"vectors in doubt: {', '.join(describe_doubts(summary['flagged']).values()) or 'none'}",
    ]
    return "\n".join(lines)


def _state_check(score: float | None) -> list[str]:
    """State the outcome of the cross-validation; an early stack has no such score."""
    if score is None:
        return []
    outcome = "confirm a motion" if score >= FOLDS.passed else "confirm no motion"
    return [f"scenes that were held out of the fit {outcome}"]


def _state_speeds(summary: dict[str, Any]) -> list[str]:
    """State the numbers that the report opens with; a stack without a result has none."""
    if "verdict" in summary:
        return []
    changes = [f"{name}: {summary[name]}" for name in CHANGES if name in summary]
    if "trusted_ice" not in summary:
        return changes
    headline = Headline(**summary["trusted_ice"])
    years = [f"{year} {format_value(*each)}" for year, each in summary["glacier_speed"].items()]
    by_year = (
        f"mean speed by {summary.get(PART_OF_YEAR, 'year')}, of the same ice, with errors of "
        f"change: {', '.join(years)} m/yr"
    )
    return [
        f"speed: {headline.state_speed()}",
        *([by_year] if len(years) > 1 else []),
        *changes,
        f"error (1 sigma): {headline.state_errors()}",
    ]
