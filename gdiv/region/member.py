"""Cut one glacier out of the stack of connected ice, with a verdict and a change of its own."""

import numpy as np
import xarray as xr

from gdiv.maps.areas import SQUARE_METRES_PER_KM2
from gdiv.maps.field import find_ice
from gdiv.maps.flags import is_trusted
from gdiv.maps.tiled import blank_of, list_maps
from gdiv.maps.years import each_year
from gdiv.pixels.arrays import Mask
from gdiv.stack.statement import Errors, relative_to_speed, with_change
from gdiv.stack.verdict import give_verdict, shows_motion, withhold_motion

#: Attributes that `with_change` sets only where it has a value.
RATES = ("relative_trend", "relative_trend_error", "summer_ratio", "summer_ratio_error")
#: Attributes that hold only for all connected ice together, since months have no map.
MONTHLY = ("month", "monthly_ratio", "monthly_ratio_error", "months")


def cut_out(velocity: xr.Dataset, ice: Mask, summer: float) -> xr.Dataset:
    """Remove all other ice from a stack, and judge the rest; a `summer` is a part of a year."""
    own = velocity.compute().copy(deep=True)
    other = find_ice(own) & ~ice
    for name in list_maps(own):
        own[name].values[..., other] = blank_of(own[name])
    own = own if shows_motion(own) else withhold_motion(own)
    errors = _bound_errors(own, ice)
    notes = [f"on this glacier or those it touches, {n}" for n in own.attrs["notes"].splitlines()]
    own.attrs = {name: value for name, value in own.attrs.items() if name not in RATES + MONTHLY}
    own.attrs |= {"verdict": give_verdict(own, None), "notes": "\n".join(notes)}
    pixel = abs(np.prod(own.rio.resolution())) / SQUARE_METRES_PER_KM2
    return with_change(own, errors, summer, pixel * find_ice(own).sum())


def _bound_errors(velocity: xr.Dataset, ice: Mask) -> Errors:
    """Errors of change if those of the pixels do not cancel; those of all ice are too small."""
    trusted = ice & is_trusted(velocity["flags"])
    speed = velocity.v.values[trusted]

    def relative(layer: xr.DataArray) -> float:
        return relative_to_speed(layer.values[trusted], speed)

    periods = np.array([relative(year.v_change_error) for year in each_year(velocity)])
    return Errors(periods, relative(velocity.v_seasonal_error))
