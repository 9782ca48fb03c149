"""Sample every variable of a velocity along a line."""

from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.maps.export import north_up
from gdiv.maps.field import Field, ProductError, each_period
from gdiv.maps.flags import FLAGS
from gdiv.maps.main_branch import find_centreline
from gdiv.maps.periods import ANNUAL_PREFIX, complete_years
from gdiv.maps.shapes import CHECK_PLACE, Places, divide_line, read_places

#: Default spacing of the samples in pixels; no method resolves less.
STEP = 2
DISTANCE = {"units": "m", "long_name": "distance on the ground from the start of the line"}
#: Variables of each year in the table of a profile.
YEARLY = ("v", "v_error", "flags")


def sample_profile(
    velocity: xr.Dataset, line: Places | None = None, step: float | None = None
) -> xr.Dataset:
    """Sample the maps along ``distance``, on the ice only; by default along the centreline."""
    if step is not None and not 0 < step < np.inf:
        raise ProductError(f"the step must be above 0 m, got {step}")
    velocity = north_up(complete_years(velocity))
    field = fullest_field(velocity)
    line = find_centreline(field) if line is None else line
    lines = read_places(line, "line", "LineString", field.crs)
    if len(lines) > 1:
        raise ProductError(f"a profile needs one line, got {len(lines)}; select one of them")
    spacing = step / field.ground if step else STEP * field.spacing
    distance, points = divide_line(lines.iloc[0], spacing)
    if not field.nearest(field.ice, points).any():
        raise ProductError(f"the line does not cross the ice; {CHECK_PLACE}")

    layers: dict[Any, Any] = {}
    for name, layer in velocity.data_vars.items():
        if layer.dims[-2:] != ("y", "x") or layer.dtype.kind not in "fi":
            continue
        if str(name).endswith("flags"):
            values = field.nearest(layer.values, points, FLAGS["no_vector"])
        else:
            values = field.sample(layer.values, points)
        layers[name] = ((*layer.dims[:-2], "distance"), values, layer.attrs)
    profile = xr.Dataset(layers, velocity.drop_dims(["y", "x"]).coords, velocity.attrs)
    for prefix in ("", ANNUAL_PREFIX):  # speeds follow from components, and are never averaged
        if {f"{prefix}v", f"{prefix}vx", f"{prefix}vy"} <= layers.keys():
            profile[f"{prefix}v"][...] = np.hypot(profile[f"{prefix}vx"], profile[f"{prefix}vy"])
    return profile.assign_coords(
        distance=("distance", distance * field.ground, DISTANCE),
        x=("distance", points[:, 0], {"units": "m"}),
        y=("distance", points[:, 1], {"units": "m"}),
    )


def fullest_field(velocity: xr.Dataset) -> Field:
    """Select the only map of a velocity, or the period that has the most vectors."""
    fields = (field for _, field in each_period(velocity))
    return max(fields, key=lambda field: int(field.measured.sum()))


def tabulate_profile(profile: xr.Dataset) -> pd.DataFrame:
    """Arrange the profile of a stack with one row per point, and columns such as ``v_2021``."""
    names = ["distance", "x", "y", *(name for name in profile if profile[name].ndim == 1)]
    columns = {name: profile[name].values for name in names}
    for index, year in enumerate(profile.year.values):
        for name in YEARLY:
            columns[f"{name}_{year}"] = profile[ANNUAL_PREFIX + name].values[index]
    return pd.DataFrame(columns)
