"""Keep the speed of a velocity in step with components that a user has edited or averaged."""

import re
import warnings

import numpy as np
import xarray as xr

from gdiv.base.errors import listed
from gdiv.maps.tiled import fits_memory
from gdiv.maps.units import PACKING
from gdiv.pixels.arrays import Image

#: Relative difference between a speed and the length of its vector that rounding explains.
ROUNDING = 1e-3
#: Their median relative difference on the faster half of a map, from which an edit is reported.
#: Averaging a map over 10 x 10 pixels makes a difference of about 1 %.
EDITED = 0.05


def with_speed_of_components(velocity: xr.Dataset) -> xr.Dataset:
    """Make ``v`` the length of ``vx`` and ``vy`` again, in the mean and in each year.

    Means and profiles read the components, so maps and files must not show another speed. Gaps in
    ``v`` remain, and Dask arrays stay lazy.
    """
    speeds, edited = {}, []
    for name in filter(re.compile(r"v(_\d{4})?").fullmatch, map(str, velocity.data_vars)):
        names = [name, f"vx{name[1:]}", f"vy{name[1:]}"]
        if not _have_one_scale(velocity, names):
            continue
        maps = velocity[names] if fits_memory(velocity) else velocity[names].chunk("auto")
        stated, east, north = (maps[each].variable for each in names)
        length = xr.apply_ufunc(np.hypot, east, north, dask="allowed")
        length = length.transpose(*stated.dims).astype(stated.dtype)
        differs = abs(stated - length) > ROUNDING * length
        if not differs.chunks and not differs.any():
            continue
        speeds[name] = stated.copy(data=stated.where(~differs, length).data)
        if not differs.chunks and _is_edited(stated.values, length.values):
            edited.append(name)
    if edited:
        warnings.warn(
            f"{listed(edited)} disagrees with the magnitude of its components, and is recomputed "
            "from them; to correct a velocity, change vx and vy",
            stacklevel=4,
        )
    return velocity.assign(speeds) if speeds else velocity


def _have_one_scale(velocity: xr.Dataset, names: list[str]) -> bool:
    """Check that some maps exist, with the same dimensions and unit, as plain numbers."""
    if not all(name in velocity for name in names):
        return False
    maps = [velocity.variables[name] for name in names]
    is_plain = all(each.dtype.kind == "f" and PACKING.isdisjoint(each.attrs) for each in maps)
    units = {each.attrs.get("units") for each in maps} - {None}
    return is_plain and len(units) <= 1 and len({frozenset(each.dims) for each in maps}) == 1


def _is_edited(stated: Image, length: Image) -> bool:
    is_known = np.isfinite(stated + length)
    larger, difference = np.maximum(stated, length)[is_known], abs(stated - length)[is_known]
    is_fast = larger >= np.median(larger)
    return bool(np.median(difference[is_fast] - EDITED * larger[is_fast]) > 0)
