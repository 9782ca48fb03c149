"""Flux of ice through lines across a glacier."""

import warnings
from typing import Any

import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import listed
from gdiv.maps.field import Field, ProductError, each_period
from gdiv.maps.shapes import (
    CHECK_PLACE,
    NO_GEOMETRY,
    Places,
    divide_line,
    read_features,
    tabulate_features,
)
from gdiv.maps.thickness import Thickness, read_thickness
from gdiv.pixels.arrays import Image, Mask

#: Samples per pixel, so that the margin is placed to a quarter of a pixel.
SAMPLES = 4
#: Least fraction of the ice of a gate with data. A wider gap could hide the fastest ice.
MIN_COVERED = 0.8
GAPS = (
    f"less than {100 * MIN_COVERED:.0f} % of its ice has a velocity and a thickness above zero; "
    "move the gate, and pass a velocity that is not masked"
)


def compute_flux(
    velocity: xr.Dataset,
    gates: Places,
    thickness: Thickness,
    thickness_error: Thickness = 0.0,
    depth_factor: float = 1.0,
) -> pd.DataFrame:
    """Compute the flux (m³/yr) from left to right, with one row per gate and period."""
    if not 0 < depth_factor <= 1:
        raise ProductError(
            f"depth_factor must be above 0 and at most 1, such as 0.9; got {depth_factor}"
        )
    _, first = next(each_period(velocity))
    lines = read_features(gates, "gate", "LineString", first.crs)
    depth = depth_factor * read_thickness(thickness, first, "thickness")
    depth_error = depth_factor * read_thickness(thickness_error, first, "thickness_error")
    rows = [
        labels | _cross(field, line, depth, depth_error)
        for labels, field in each_period(velocity)
        for line in lines.geometry
    ]
    if not any("flux" in row for row in rows):
        raise ProductError(f"gate {listed(lines.name)} does not cross the ice; {CHECK_PLACE}")
    table = tabulate_features(rows, lines, "no flux for gate")
    return table.assign(spans_ice=table.spans_ice.eq(True))


def _in_order(gate: shapely.Geometry) -> list[shapely.LineString]:
    """Give the parts of a gate the direction of its first, and sort them along it."""
    parts = shapely.get_parts(gate)
    courses = [np.subtract(part.coords[-1], part.coords[0]) for part in parts]
    turned = np.where(np.dot(courses, courses[0]) < 0, shapely.reverse(parts), parts)
    return sorted(turned, key=lambda part: np.dot(part.coords[0], courses[0]))


def _cross(
    field: Field, gate: shapely.Geometry | None, depth: Image, depth_error: Image
) -> dict[str, Any]:
    if gate is None:
        return {"reason": NO_GEOMETRY}
    parts = [divide_line(part, field.spacing / SAMPLES)[1] for part in _in_order(gate)]
    middles = np.vstack([(ends[:-1] + ends[1:]) / 2 for ends in parts])
    steps = np.vstack([np.diff(ends, axis=0) for ends in parts])
    on_ice = field.nearest(field.ice, middles)
    if not on_ice.any():
        return {"reason": "it does not cross the ice"}
    on_map = on_ice[field.nearest(np.ones_like(field.ice), middles)]
    is_open = np.hypot(*np.diff(middles, axis=0).T) > field.spacing
    skips_ice = (is_open & (on_ice[:-1] | on_ice[1:])).any()
    points = middles[on_ice]
    # Normals to the right, each as long as its part of the gate on the ground.
    east, north = field.ground * steps[on_ice].T
    normals = np.stack([north, -east], -1)

    vectors = field.velocity_at(points)
    depths = field.sample(depth, points)
    known = np.isfinite(vectors.sum(1) + depths)
    crossing = _bridge(vectors[:, 0], known) * north - _bridge(vectors[:, 1], known) * east
    depths = _bridge(depths, known)
    # Errors are added, not averaged: a gate is seldom wider than their correlation length.
    # An interpolated part may be wholly wrong.
    errors = _bridge(field.error_along(points, normals), known) + abs(crossing) * ~known
    from_velocity = (errors * depths).sum()
    from_thickness = (abs(crossing) * _with_largest(field.sample(depth_error, points), known)).sum()
    width = np.hypot(east, north).sum()
    return {
        "flux": (crossing * depths).sum(),
        "flux_error": np.hypot(from_velocity, from_thickness),
        "error_from_velocity": from_velocity,
        "error_from_thickness": from_thickness,
        "width": width,
        "speed": crossing.sum() / width,
        "covered": known.mean(),
        "doubted": field.nearest(field.doubted, points).mean(),
        "spans_ice": not (on_map[0] or on_map[-1] or skips_ice),
        "reason": "" if known.mean() >= MIN_COVERED else GAPS,
    }


def _with_largest(errors: Image, known: Mask) -> Image:
    """Bridge the error of the thickness; where its map ends, the largest of the gate is taken."""
    stated = known & np.isfinite(errors)
    if known.mean() >= MIN_COVERED > stated.mean():
        outcome = "its largest value is used there" if stated.any() else "the flux has no error"
        warnings.warn(
            f"thickness_error has no data on {100 * (1 - stated.mean()):.0f} % of a gate, so "
            f"{outcome}; pass a larger map, or one number",
            stacklevel=2,
        )
        errors = np.where(stated, errors, errors[stated].max() if stated.any() else np.nan)
    return _bridge(errors, known)


def _bridge(values: Image, known: Mask) -> Image:
    """Interpolate the gaps of a gate; all values are NaN if too few are known."""
    known = known & np.isfinite(values)
    if known.mean() < MIN_COVERED:
        return np.full(values.shape, np.nan)
    return np.interp(np.arange(values.size), np.flatnonzero(known), values[known])
