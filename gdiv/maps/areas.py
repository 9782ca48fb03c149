"""Means of a velocity over the ice within polygons, with errors."""

import warnings
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import listed
from gdiv.maps.field import Field, ProductError, each_period
from gdiv.maps.flags import FLAGS, is_doubted, is_trusted
from gdiv.maps.same_ice import LARGE_GAP, UNSEEN_CHANGE, fill_gaps, hidden_shares
from gdiv.maps.shapes import (
    CHECK_PLACE,
    NO_GEOMETRY,
    Places,
    read_features,
    tabulate_features,
)
from gdiv.maps.standard_errors import error_of_mean, stated_length
from gdiv.maps.years import each_year, join_years, upgrade
from gdiv.pixels.arrays import Image, Mask

SQUARE_METRES_PER_KM2 = 1e6


def average_areas(
    velocity: xr.Dataset, areas: Places | None = None, length: float | None = None
) -> pd.DataFrame:
    """Average the ice of each polygon, or all ice, with one row per area and period."""
    if length is not None and not length > 0:
        raise ProductError(f"the correlation length must be above 0 m, got {length}")
    labels, fields = zip(*each_period(velocity), strict=True)
    length = length or stated_length(velocity)
    if areas is None:
        features = pd.DataFrame({"name": ["all ice"]})
        masks: Iterable[Mask | None] = [fields[0].ice]
    else:
        features = read_features(areas, "area", "Polygon", fields[0].crs)
        masks = (each and _ice_within(fields[0], each) for each in features.geometry)
    by_area = [_average_periods(fields, mask, length) for mask in masks]
    rows = [label | each[n] for n, label in enumerate(labels) for each in by_area]
    if not any("v" in row for row in rows):
        raise ProductError(f"area {listed(features.name)} contains no pixel of ice; {CHECK_PLACE}")
    table = tabulate_features(rows, features, "no mean for area")
    if (is_hidden := (table.hidden > LARGE_GAP) & table.v.notna()).any():
        periods = table.loc[is_hidden, next(iter(labels[0]))]
        warnings.warn(
            f"much ice is hidden in {listed(periods.unique())}, and "
            "is taken to change like the rest; see the column hidden",
            stacklevel=3,
        )
    return table


def _average_periods(
    fields: Sequence[Field], area: Mask | None, length: float | None
) -> list[dict[str, Any]]:
    """Average the same ice in every period: all of an area that any of them shows."""
    if area is None or not area.any():
        return [{"reason": NO_GEOMETRY if area is None else "it contains no ice"}] * len(fields)
    seen = area & np.any([field.measured for field in fields], 0)
    vectors = np.stack([field.vectors[:, seen] for field in fields])
    rows = []
    periods = zip(fields, fill_gaps(vectors), hidden_shares(vectors.sum(1)), strict=True)
    for field, (vx, vy), hidden in periods:
        row: dict[str, Any] = average_ice(field, area, length)
        for name, values in {"v": np.hypot(vx, vy), "vx": vx, "vy": vy}.items():
            row[name] = _mean(values)
            row[f"{name}_error"] = np.hypot(row[f"{name}_error"], UNSEEN_CHANGE * hidden * row["v"])
        rows.append(
            row | {"hidden": hidden, "reason": "" if row["covered"] else "it has no vector"}
        )
    return rows


def _ice_within(field: Field, polygon: shapely.Geometry) -> Mask:
    inside = field.ice.copy()
    inside[field.ice] = shapely.contains_xy(polygon, field.to_map(*np.nonzero(field.ice)))
    return inside


def average_ice(field: Field, area: Mask, length: float | None) -> dict[str, float]:
    """Average the vectors of an area; without a correlation `length`, errors do not cancel."""
    where = area & field.measured
    pixel = field.spacing * field.ground
    vx, vy = (component[where] for component in field.vectors)
    vx_error, vy_error = (component[where] for component in field.errors)
    layers = {
        "v": (np.hypot(vx, vy), field.read("v_error")[where]),
        "vx": (vx, vx_error),
        "vy": (vy, vy_error),
    }
    row = {}
    for name, (values, errors) in layers.items():
        row[name] = _mean(values)
        row[f"{name}_error"] = _error(errors, pixel, length)
    return row | {
        "area": area.sum() * pixel**2 / SQUARE_METRES_PER_KM2,
        "covered": _mean(field.measured[area]),
        "doubted": _mean(field.doubted[where]),
    }


def _mean(values: Image | Mask) -> float:
    finite = values[np.isfinite(values)]
    return float(finite.mean(dtype=float)) if finite.size else np.nan


def average_years(stack: xr.Dataset) -> pd.DataFrame:
    """Tabulate ``year``, ``start``, ``end``, the mean speed ``v``, ``error`` and ``doubted``.

    The error is that of changes if `states_change`, and else the whole error.
    """
    stack = upgrade(stack)
    years = join_years(stack, ["v", "v_error", "flags"]).transpose("year", "y", "x")
    if "flags" not in stack:  # then all vectors count
        stack = stack.assign(flags=years.v.isnull().all("year") * FLAGS["no_vector"])
    if "flags" not in years:
        years["flags"] = stack["flags"].broadcast_like(years.v)
    ice = is_trusted(stack["flags"].transpose("y", "x"))

    def read(name: str) -> Image:
        return np.stack([year.values[ice] for year in years[name]])

    speeds = read("v")
    measured = np.isfinite(speeds)
    table = pd.DataFrame({name: years[name].values for name in ("year", "start", "end")})
    doubted = is_doubted(read("flags")) | ~measured
    table["doubted"] = doubted.sum(1) / max(ice.sum(), 1)
    if states_change(stack):
        return table.assign(v=years.glacier_speed.values, error=years.glacier_speed_error.values)
    # The same pixels in every year, or a gap would look like a change.
    common = measured[measured.any(1)].all(0)
    pixel, length = abs(float(stack.x[1] - stack.x[0])), stated_length(stack)
    return table.assign(
        v=[_mean(year) for year in speeds[:, common]],
        error=[_error(year, pixel, length) for year in read("v_error")[:, common]],
    )


def states_change(stack: xr.Dataset) -> bool:
    """Check whether a stack has its own series of speeds; that is not of a masked one's ice."""
    is_masked = "flags" not in stack or stack["flags"].dtype.kind == "f"
    return not is_masked and any("glacier_speed" in year.attrs for year in each_year(stack))


def _error(errors: Image, pixel: float, length: float | None) -> float:
    """Error of a mean, which is largest if all pixels share their error."""
    shared = _mean(errors)
    return min(error_of_mean(errors, pixel, length).total, shared) if length else shared
