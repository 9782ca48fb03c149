"""The time that a velocity covers.

A single map states it in the attributes ``date_start`` and ``date_end``. Years have
the coordinates ``start`` and ``end``. These take precedence, because they follow a selection,
while attributes still describe the dataset from which it was made.
"""

import re
import warnings
from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import listed
from gdiv.maps.flags import FLAGS, has_flag

#: Attributes with the period of a mean of pairs, and with that of any other map.
PERIOD_ATTRIBUTES = (("first_date", "last_date"), ("date_start", "date_end"))
#: Attribute of a dataset whose period spans several maps. It reveals that the period is outdated
#: after an operation that drops ``start`` and ``end``, such as a mean of some of the maps.
SPANNED = "date_comment"
#: A period in a title.
TITLE_PERIOD = re.compile(r", \d{4}-\d\d-\d\d( [\d:]+)? to \d{4}-\d\d-\d\d( [\d:]+)?")
#: Shorter periods are stated with the time of day, whose omission would change them by over 3 %.
SHORT = pd.Timedelta(30, "D")
#: Fraction of the time of a mean that may lie between its maps. The mean dates of successive
#: means of pairs differ by a few weeks.
MAX_GAPS = 0.1
#: Variables that `mean_over_time` averages.
AVERAGED = ("vx", "vy", "vx_error", "vy_error", "v_error", "count")
#: Attribute with the number of years in the mean of a stack.
PERIODS = "periods"
#: Attribute of speeds within seasons, which are no annual means: "summer", or else "season".
PART_OF_YEAR = "part_of_year"
Periods = tuple[pd.DatetimeIndex, pd.DatetimeIndex]


def own_periods(velocity: xr.Dataset) -> Periods | None:
    """Start and end of each map of ``vx``; None unless they are coordinates."""
    if not {"start", "end"} <= set(velocity.variables):
        return None
    start, end = velocity["start"], velocity["end"]
    layers = [velocity.vx] if "vx" in velocity else velocity.data_vars.values()
    maps = [layer for layer in layers if "x" in layer.dims]
    is_shared = all(any(axis in layer.dims for layer in maps) for axis in start.dims)
    if start.dtype.kind != "M" or not start.size or not is_shared:
        return None
    return pd.DatetimeIndex(start.values.ravel()), pd.DatetimeIndex(end.values.ravel())


def stated_period(velocity: xr.Dataset) -> tuple[pd.Timestamp, pd.Timestamp] | None:
    """Start and end of all maps of ``vx``, from coordinates or attributes; None if unknown."""
    if periods := own_periods(velocity):
        return periods[0].min(), periods[1].max()
    for start, end in PERIOD_ATTRIBUTES:
        if {start, end} <= velocity.attrs.keys() and SPANNED not in velocity.attrs:
            return pd.Timestamp(velocity.attrs[start]), pd.Timestamp(velocity.attrs[end])
    return None


def period_attributes(start: pd.Timestamp, end: pd.Timestamp) -> dict[str, str]:
    """Format a period as ``date_start`` and ``date_end``."""
    has_times = end - start < SHORT and (start, end) != (start.normalize(), end.normalize())
    form = "%Y-%m-%dT%H:%M:%S" if has_times else "%Y-%m-%d"
    return {"date_start": start.strftime(form), "date_end": end.strftime(form)}


def format_period(start: pd.Timestamp, end: pd.Timestamp) -> str:
    """Format a period as text, such as "2020-08-15 to 2021-08-15"."""
    return " to ".join(period_attributes(start, end).values()).replace("T", " ")


def name_part_in(title: str, part: str) -> str:
    """Begin a title with a part of the year, as in "Summer surface velocity"."""
    adjective = {"summer": "Summer", "season": "Seasonal"}.get(part)
    return f"{adjective} {title[:1].lower()}{title[1:]}" if adjective else title


def state_part_of_year(attributes: Mapping[Any, Any]) -> str | None:
    """State the seasons of a map with their dates; None if its speeds are those of years."""
    if not (part := attributes.get(PART_OF_YEAR)):
        return None
    if "date_start" not in attributes:
        return f"the {part}s"
    start, end = (pd.Timestamp(attributes[name]) for name in ("date_start", "date_end"))
    plural = "s" * (attributes.get(PERIODS, 1) > 1 or end - start > pd.Timedelta(365, "D"))
    return f"the {part}{plural} from {format_period(start, end)}"


def without_period(velocity: xr.Dataset) -> xr.Dataset:
    """Remove the dates from the attributes and the title, where a selection would outdate them."""
    outdated = {SPANNED, PERIODS}.union(*PERIOD_ATTRIBUTES)
    undated = velocity.copy()
    undated.attrs = {name: value for name, value in velocity.attrs.items() if name not in outdated}
    if "title" in undated.attrs:
        undated.attrs["title"] = TITLE_PERIOD.sub("", undated.attrs["title"])
    return undated


def with_own_period(velocity: xr.Dataset) -> xr.Dataset:
    """State the period of the coordinates, if there are any, in the attributes and the title."""
    if (periods := own_periods(velocity)) is None:
        return without_period(velocity) if SPANNED in velocity.attrs else velocity
    start, end = periods[0].min(), periods[1].max()
    undated = without_period(velocity)
    title = f"{undated.attrs.get('title', 'Surface velocity')}, {format_period(start, end)}"
    attributes = period_attributes(start, end) | {"title": title}
    if len(periods[0]) > 1:
        attributes[SPANNED] = "each map has its own dates in the coordinates start and end"
    return undated.assign_attrs(attributes)


def find_gaps(starts: pd.DatetimeIndex, ends: pd.DatetimeIndex) -> Periods:
    """Find the times between the first and the last of some periods that none of them covers."""
    order = starts.argsort()
    reached = pd.DatetimeIndex(np.maximum.accumulate(ends.values[order]))[:-1]
    following = starts[order][1:]
    return reached[following > reached], following[following > reached]


def mean_over_time(velocity: xr.Dataset) -> xr.Dataset:
    """Average years, weighted by their lengths; NaN where one of them has no value."""
    periods = own_periods(velocity)
    if periods is None or not velocity["start"].dims:
        raise ValueError(
            "the dataset has no years to average; pass the result of gdiv.annual_velocity"
        )
    starts, ends = periods
    axis = str(velocity["start"].dims[0])
    gap_starts, gap_ends = find_gaps(starts, ends)
    if (gap_ends - gap_starts).to_series().sum() > MAX_GAPS * (ends.max() - starts.min()):
        gaps = listed(map(format_period, gap_starts, gap_ends))
        warnings.warn(f"the mean leaves out the gaps between its maps: {gaps}", stacklevel=3)
    days = xr.Variable(axis, (ends - starts).values / np.timedelta64(1, "D"))
    weights = (days / days.sum()).astype(np.float32)
    layers: dict[str, Any] = {}
    for name in filter(velocity.__contains__, AVERAGED):
        total = (velocity[name] * weights).sum(axis, skipna=False)
        layers[name] = total.assign_attrs(velocity[name].attrs)
    if "flags" in velocity:
        flags = velocity["flags"]
        bits = (bit * has_flag(flags, name).any(axis) for name, bit in FLAGS.items())
        layers["flags"] = xr.DataArray(sum(bits)).astype(np.int16).assign_attrs(flags.attrs)
    mean = xr.Dataset(layers, attrs=velocity.attrs)
    return with_own_period(mean.assign_coords(start=starts.min(), end=ends.max()))
