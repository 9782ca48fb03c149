"""The one mean speed of a result, in the words of the terminal and of the report."""

import math
from typing import NamedTuple

import numpy as np

from gdiv.maps.areas import average_ice
from gdiv.maps.field import Field
from gdiv.maps.flags import HALF, has_flag
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.standard_errors import stated_length

#: Percentile of the speeds that stands for the fast ice.
FAST = 95
#: Smallest speed that gets digits of its own, m/yr.
FINEST = 0.001
#: Attribute of ice that is measured as still: the mean speed that it stays below, m/yr.
STILL_KEY = "still_below"
#: Follows a mean of less than half of the ice.
MOSTLY_DOUBTED = "Most of the ice is in doubt, and may be faster or slower."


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
                f"the {subject} is still: {part} keeps "
                f"its texture in place, and moves by less than {format_value(self.below)} m/yr on "
                "average"
            )
        season = f"in {self.during}, " if self.during else ""
        caution = "; its annual mean may differ" if self.during else ""
        return (
            f"{season}the trusted {subject} ({part}) moves at "
            f"{format_value(self.speed, self.error)} m/yr on average, and its fastest "
            f"{100 - FAST} % at more than {format_value(self.fast)} m/yr{caution}"
        )

    def state_errors(self) -> str:
        """Say how well its pixels are known."""
        if self.below is not None:
            return f"the median error of a still pixel is {format_value(self.pixel_error)} m/yr"
        return (
            f"the median error of a trusted pixel is {format_value(self.pixel_error)} m/yr; on "
            f"{100 * self.rough:.0f} % of them, the error exceeds half the speed"
        )


def find_headline(field: Field) -> Headline | None:
    """Summarise the trusted ice, or that which is measured as still; None without any."""
    chosen, below = field.trusted, field.dataset.attrs.get(STILL_KEY)
    if below is not None:
        chosen = field.measured & has_flag(field.dataset["flags"], "stationary").values
    if not chosen.any():
        return None
    mean = average_ice(field, chosen, stated_length(field.dataset))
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


def format_value(value: float, error: float = np.nan) -> str:
    """Format a speed with its error, if it has one; the digits follow the error, or the speed."""
    if not np.isfinite(value):
        return "–"
    if error >= 10:
        digits = 0
    elif error > 0:  # and so not NaN
        digits = max(1, -math.floor(math.log10(max(error, FINEST))))
    else:
        digits = (
            1
            if abs(value) >= 1 or not value
            else 1 - math.floor(math.log10(max(abs(value), FINEST)))
        )
    spread = f" ± {max(error, 10**-digits):.{digits}f}" if np.isfinite(error) else ""
    return f"{value:z.{digits}f}{spread}"


def format_area(area: float) -> str:
    """Format an area in km² with its unit; that of a rock glacier is in hectares."""
    return f"{area:,.1f} km²" if area >= 0.5 else f"{100 * area:.2g} ha"
