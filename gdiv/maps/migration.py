"""Read the velocities that formats 0 to 3 stored; `gdiv.maps.years.upgrade` applies these steps.

A stack had its years along a dimension ``time``, as ``annual_v`` and the like. xarray selects a
year only in those variables, and leaves ``v`` as the mean of all years, with the dates of that one.
Forms are recognised by their content, since a copy by xarray keeps the number of any format.
"""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import InputError
from gdiv.maps.periods import PERIODS

#: Mean speed of all trusted ice in a year, and its error of change. They were variables along
#: ``time``, and are now attributes of that year's speed.
GLACIER_SPEEDS = ("glacier_speed", "glacier_speed_error")
#: Beginning of the names of the maps along ``time``.
PREFIX = "annual_"
#: Coordinates of the years.
LABELS = ("year", "start", "end")
#: Longest time from a scene to the middle of its season.
LONGEST_SEASON = pd.Timedelta(days=270)


def with_all_errors(velocity: xr.Dataset) -> xr.Dataset:
    """Give a series of pairs its one ``error`` under the names of today's three."""
    if "error" not in velocity:
        return velocity
    names = (name for name in ("vx_error", "vy_error", "v_error") if name not in velocity)
    return velocity.assign(dict.fromkeys(names, velocity["error"]))


def has_time_axis(velocity: xr.Dataset) -> bool:
    """Recognise an earlier stack, also after a selection of its years."""
    has_maps = any(str(name).startswith(PREFIX) for name in velocity.data_vars)
    return has_maps and all(name in velocity.variables for name in LABELS)


def split_time_axis(stack: xr.Dataset) -> tuple[xr.Dataset, list[xr.Dataset]]:
    """Split an earlier stack into its mean and its years, without reading a map."""
    stack = stack.set_coords(LABELS)
    names = {name: name.removeprefix(PREFIX) for name in map(str, stack) if name.startswith(PREFIX)}
    mean = stack.drop_vars(
        [*names, *LABELS, *GLACIER_SPEEDS, "time", "time_bounds"], errors="ignore"
    )
    axes = stack["year"].dims  # none, once a single year is selected

    # A mask has turned the series into maps, which no longer describe the ice that is left.
    stated = filter(stack.__contains__, GLACIER_SPEEDS)
    series = {key: stack[key].values for key in stated if stack[key].dims == axes}
    annual = stack[list(names)].rename(names).drop_attrs(deep=False)
    annual = annual.assign_coords({name: stack[name].variable.compute() for name in LABELS})
    years = []
    for index in np.ndindex(stack["year"].shape):
        year = annual.isel(dict(zip(axes, index, strict=True))).copy()
        year.attrs = {key: float(n[index]) for key, n in series.items() if np.isfinite(n[index])}
        for name in names.values():
            _forget_axis(year.variables[name])
        if "flags" not in year and "flags" in mean:  # up to release 0.2.0
            year["flags"] = mean["flags"].variable
        years.append(year)
    mean = mean.copy()
    for variable in mean.variables.values():
        variable.encoding.pop("coordinates", None)  # a stored selection names its year there
    return mean, years


def _forget_axis(layer: xr.Variable) -> None:
    """Remove what describes the stored array of all years from the map of one."""
    layer.encoding = {key: text for key, text in layer.encoding.items() if key == "grid_mapping"}
    if "long_name" in layer.attrs:
        layer.attrs["long_name"] = layer.attrs["long_name"].removesuffix(" of each year")


def require_all_years(velocity: xr.Dataset) -> None:
    """Refuse an earlier stack if years were selected from it, since its mean is not theirs."""
    if not all(name in velocity.variables for name in LABELS):
        return
    if PERIODS in velocity.attrs:  # which the years alone never state
        lacks_years = velocity["year"].size < velocity.attrs[PERIODS]
    else:
        lacks_years = has_time_axis(velocity) and _lacks_dates(velocity)
    if lacks_years:
        raise InputError(
            "years were selected from this stack, but its v, vx and vy are still the mean of all "
            "years; select from the years instead, as in gdiv.annual_velocity(stack).sel(year=2021)"
        )


def _lacks_dates(stack: xr.Dataset) -> bool:
    """Compare the years with the dates of the scenes; releases up to 0.3.0 did not count them."""
    if "date_start" not in stack.attrs or not stack["year"].size:
        return not stack["year"].dims or not stack["year"].size
    before = stack["start"].values.min() - pd.Timestamp(stack.attrs["date_start"])
    after = pd.Timestamp(stack.attrs["date_end"]) - stack["end"].values.max()
    return bool(max(before, after) > LONGEST_SEASON)
