"""Sample every variable of a velocity along a line."""

from functools import partial
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.maps.export import north_up
from gdiv.maps.field import Field, Points, ProductError, each_period
from gdiv.maps.flags import FLAGS
from gdiv.maps.main_branch import find_centreline
from gdiv.maps.shapes import CHECK_PLACE, Places, divide_line, read_places
from gdiv.maps.years import change_maps, list_years, upgrade, without_years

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
    velocity = north_up(upgrade(velocity))
    field = fullest_field(velocity)
    line = find_centreline(field) if line is None else line
    lines = read_places(line, "line", "LineString", field.crs)
    if len(lines) > 1:
        raise ProductError(f"a profile needs one line, got {len(lines)}; select one of them")
    spacing = step / field.ground if step else STEP * field.spacing
    distance, points = divide_line(lines.iloc[0], spacing)
    if not field.nearest(field.ice, points).any():
        raise ProductError(f"the line does not cross the ice; {CHECK_PLACE}")

    profile = change_maps(velocity, partial(_sample_maps, field=field, points=points))
    return profile.assign_coords(
        distance=("distance", distance * field.ground, DISTANCE),
        x=("distance", points[:, 0], {"units": "m"}),
        y=("distance", points[:, 1], {"units": "m"}),
    )


def _sample_maps(velocity: xr.Dataset, field: Field, points: Points) -> xr.Dataset:
    """Sample the mean, or one year, on the ice of a field."""
    layers: dict[Any, Any] = {}
    for name, layer in velocity.data_vars.items():
        if layer.dims[-2:] != ("y", "x") or layer.dtype.kind not in "fi":
            continue
        if name == "flags":
            values = field.nearest(layer.values, points, FLAGS["no_vector"])
        else:
            values = field.sample(layer.values, points)
        layers[name] = ((*layer.dims[:-2], "distance"), values, layer.attrs)
    profile = xr.Dataset(layers, velocity.drop_dims(["y", "x"]).coords, velocity.attrs)
    if {"v", "vx", "vy"} <= layers.keys():  # speeds follow from components, and are never averaged
        profile["v"][...] = np.hypot(profile.vx, profile.vy)
    return profile


def fullest_field(velocity: xr.Dataset) -> Field:
    """Select the only map of a velocity, or the period that has the most vectors."""
    fields = (field for _, field in each_period(velocity))
    return max(fields, key=lambda field: int(field.measured.sum()))


def tabulate_profile(profile: xr.Dataset) -> pd.DataFrame:
    """Arrange the profile of a stack with one row per point, and columns such as ``v_2021``."""
    names = ["distance", "x", "y", *without_years(profile)]
    names += [f"{name}_{year}" for year in list_years(profile) for name in YEARLY]
    return pd.DataFrame({name: profile[name].values for name in names})
