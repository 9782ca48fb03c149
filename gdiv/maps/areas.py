"""Means of a velocity over the trusted ice of polygons, and its values at points, with errors."""

import warnings
from collections.abc import Callable, Iterator, Sequence
from functools import partial

import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import listed
from gdiv.base.parallel import return_freed_memory
from gdiv.maps.field import Field, ProductError, Samples, each_period
from gdiv.maps.flags import is_trusted
from gdiv.maps.overlays import (
    CHECK_PLACE,
    NO_GEOMETRY,
    Places,
    Row,
    read_features,
    tabulate_features,
)
from gdiv.maps.same_ice import LARGE_GAP, average_same_ice
from gdiv.maps.standard_errors import error_of_mean, stated_length
from gdiv.maps.years import annual_velocity, each_year, join_years
from gdiv.pixels.arrays import Image, Mask

SQUARE_METRES_PER_KM2 = 1e6
#: Attribute of a stack with the km² of ice of which ``glacier_speed`` is the mean.
AVERAGED_AREA = "glacier_speed_area"
ALL_ICE = "all ice"
NO_ICE = "it contains no ice"
IN_DOUBT = "its ice is in doubt; see the flags"


def average_areas(
    velocity: xr.Dataset, areas: Places | None = None, length: float | None = None
) -> pd.DataFrame:
    """Average the trusted ice of each polygon, or all of it, with one row per area and period."""
    if length is not None and not length > 0:
        raise ProductError(f"the correlation length must be above 0 m, got {length}")
    if areas is None:
        features, shapes = pd.DataFrame({"name": [ALL_ICE]}), None
    else:
        _, first = next(each_period(velocity))
        features = read_features(areas, "area", "Polygon", first.crs)
        shapes = list(features.geometry)
    means = list(average_shapes(velocity, shapes, length))
    if not any("v" in rows[0] for rows in means):
        raise ProductError(f"area {listed(features.name)} contains no pixel of ice; {CHECK_PLACE}")
    table = tabulate_features(means, features, "no mean for area")
    if not set(velocity.vx.dims) - {"y", "x"}:
        return table.drop(columns="v_change_error")
    warn_of_hidden_ice(table[table.v.notna()])
    return table


def warn_of_hidden_ice(table: pd.DataFrame) -> None:
    """Name the periods in which much ice is ``hidden``: years, or else the second column."""
    if (is_hidden := table.hidden > LARGE_GAP).any():
        periods = table.get("year", table.iloc[:, 1])[is_hidden]
        warnings.warn(
            f"much ice is hidden in {listed(periods)}, and is taken to change like the rest; see "
            "the column hidden",
            stacklevel=4,
        )


def average_shapes(
    velocity: xr.Dataset,
    shapes: Sequence[shapely.Geometry | None] | None,
    length: float | None = None,
) -> Iterator[list[Row]]:
    """Average polygons or points, or all ice without `shapes`; each has a row for each period."""
    # 1. Sample one period after the other, so that only one of them is in memory.
    labels: list[Row] = []
    samples = []
    for label, field in each_period(velocity):
        if not labels and shapes:
            readers = [_locate(field, shape) for shape in shapes]
        elif not labels:
            readers = [partial(Field.within, pixels=np.nonzero(field.ice))]
        labels.append(label)
        samples.append([read(field) for read in readers])
        pixel = field.pixel
        del field
        return_freed_memory()

    # 2. Average each shape over the same ice in all periods.
    length = length or stated_length(velocity)
    for number, periods in enumerate(zip(*samples, strict=True)):
        if periods[0].doubted.size:
            rows = average_periods(periods, pixel, length)
            _cancel_change_errors(rows, velocity, is_all_ice=shapes is None)
        else:
            reason = NO_GEOMETRY if shapes and not shapes[number] else NO_ICE
            rows = [{"reason": reason}] * len(labels)
        yield [label | row for label, row in zip(labels, rows, strict=True)]


def _locate(field: Field, shape: shapely.Geometry | None) -> Callable[[Field], Samples]:
    """Find the ice of a polygon or of points, and return the function that reads it from a map."""
    if shape is None or shapely.get_dimensions(shape) == 0:
        points = shapely.get_coordinates(shape)
        return partial(Field.at, points=points[field.nearest(field.ice, points)])
    # Only the box of a polygon is tested, as there may be thousands.
    corners = np.reshape(shape.bounds, (2, 2))
    (bottom, top), (left, right) = np.ceil(field.to_pixels(corners)).clip(0, 2**31).astype(int)
    rows, columns = np.nonzero(field.ice[top : bottom + 1, left : right + 1])
    rows, columns = rows + top, columns + left
    inside = shapely.contains_xy(shape, field.to_map(rows, columns))
    return partial(Field.within, pixels=(rows[inside], columns[inside]))


def average_periods(periods: Sequence[Samples], pixel: float, length: float | None) -> list[Row]:
    """Average the samples of one place in each period; a `pixel` has that side in metres.

    Errors cancel beyond their correlation `length`, and not at all without one.
    """
    vectors = np.stack([each.vectors for each in periods])
    means = average_same_ice(vectors, np.stack([each.doubted for each in periods]))
    rows = []
    for n, each in enumerate(periods):
        measured = np.isfinite(each.vectors.sum(0))
        trusted = measured & ~each.doubted
        values = {"v": means.speed[n], "vx": means.components[n, 0], "vy": means.components[n, 1]}
        row: Row = {}
        for (name, value), errors in zip(values.items(), each.errors, strict=True):
            error = error_of_mean(errors[trusted], pixel, length)
            row |= {name: value, f"{name}_error": np.hypot(error, means.hidden_error[n])}
        lack = IN_DOUBT if measured.any() else "it has no vector"
        row |= {
            "v_change_error": np.hypot(_mean(each.change_errors[trusted]), means.hidden_error[n]),
            "area": measured.size * pixel**2 / SQUARE_METRES_PER_KM2,
            "covered": _mean(measured),
            "doubted": _mean(each.doubted[measured]),
            "hidden": means.hidden[n],
            "reason": lack if np.isnan(means.speed[n]) else "",
        }
        rows.append(row)
    return rows


def _cancel_change_errors(rows: list[Row], years: xr.Dataset, is_all_ice: bool) -> None:
    """Move the errors of change from those of pixels to that of the glacier, as an area fills it.

    The smaller error of the glacier's mean is all that is known about how they cancel.
    """
    if "v_change_error" not in years:
        for row in rows:
            row["v_change_error"] = row["v_error"]
        return
    stated = years.get("glacier_speed_error", np.nan) / years.get("glacier_speed", np.nan)
    # A mask turns the means of the glacier into maps.
    relative_errors = np.broadcast_to(stated if np.ndim(stated) < 2 else np.nan, len(rows))
    trusted = np.nanmax([row["area"] * row["covered"] * (1 - row["doubted"]) for row in rows] + [0])
    whole = years.attrs.get(AVERAGED_AREA)
    share = min(trusted / whole, 1) if whole else float(is_all_ice)
    for row, relative in zip(rows, relative_errors, strict=True):
        if relative > 0:
            variances = [(relative * row["v"]) ** 2, row["v_change_error"] ** 2]
            row["v_change_error"] = np.sqrt(np.dot([share, 1 - share], variances))
        row["v_error"] = max(row["v_error"], row["v_change_error"])


def _mean(values: Image | Mask) -> float:
    finite = values[np.isfinite(values)]
    return float(finite.mean(dtype=float)) if finite.size else np.nan


def average_years(stack: xr.Dataset) -> pd.DataFrame:
    """Tabulate ``year``, ``start``, ``end``, the mean speed ``v``, ``error`` and ``doubted``.

    The error is that of change. A stack states these means itself, so a thinned one gives them too.
    """
    if states_change(stack):
        years = join_years(stack, ["v", "flags"])
        measured = np.isfinite(years.v.values).reshape(years.sizes["year"], -1)
        trusted = measured & is_trusted(years["flags"]).reshape(measured.shape)
        table = pd.DataFrame({name: years[name].values for name in ("year", "start", "end")})
        table["doubted"] = 1 - trusted.sum(1) / max(trusted.any(0).sum(), 1)
        return table.assign(v=years.glacier_speed.values, error=years.glacier_speed_error.values)
    table = pd.DataFrame(next(average_shapes(annual_velocity(stack), None)))
    table = table.reindex(columns=["year", "start", "end", "v", "v_change_error", "hidden"])
    table = table.rename(columns={"v_change_error": "error", "hidden": "doubted"})
    return table.fillna({"doubted": 1})


def states_change(stack: xr.Dataset) -> bool:
    """Check whether a stack has its own series of speeds; that is not of a masked one's ice."""
    is_masked = "flags" not in stack or stack["flags"].dtype.kind == "f"
    return not is_masked and any("glacier_speed" in year.attrs for year in each_year(stack))
