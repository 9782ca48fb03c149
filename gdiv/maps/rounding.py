"""Round the numbers of a result for the terminal and the report, each in one way."""

import math
from typing import Any

import numpy as np

#: Smallest speed that gets digits of its own, m/yr.
FINEST = 0.001
#: Units in which a flux is stated, by their size in m³/yr.
FLUX_UNITS = {1e9: "km³/yr", 1e6: "million m³/yr", 1e3: "thousand m³/yr", 1.0: "m³/yr"}


def format_value(value: float, error: float = np.nan) -> str:
    """Format a speed with its error, if it has one; the digits follow the error, or the speed."""
    if not np.isfinite(value):
        return "–"
    if error >= 10:
        digits = 0
    elif error > 0:  # and so not NaN
        digits = max(1, -math.floor(math.log10(max(error, FINEST))))
    else:
        digits = max(1, 1 - math.floor(math.log10(max(abs(value) or 1, FINEST))))
    spread = f" ± {max(error, 10**-digits):.{digits}f}" if np.isfinite(error) else ""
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
