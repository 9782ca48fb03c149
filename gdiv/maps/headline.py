"""The one mean speed of a result, in the words of the terminal and of the report."""

from typing import NamedTuple

import numpy as np

from gdiv.maps.areas import average_periods
from gdiv.maps.field import Field
from gdiv.maps.flags import HALF, has_flag
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.rounding import format_area, format_value
from gdiv.maps.standard_errors import stated_length

#: Percentile of the speeds that stands for the fast ice.
FAST = 95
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
    samples = field.within(np.nonzero(chosen))._replace(doubted=np.zeros(chosen.sum(), bool))
    (mean,) = average_periods([samples], field.pixel, stated_length(field.dataset))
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
