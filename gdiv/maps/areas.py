"""Means of a velocity over the same trusted ice of polygons, and its values at points."""

import warnings
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import listed
from gdiv.base.parallel import return_freed_memory
from gdiv.maps.field import Field, Points, ProductError, Samples, each_period
from gdiv.maps.flags import HALF, is_trusted
from gdiv.maps.overlays import (
    CHECK_PLACE,
    NO_GEOMETRY,
    Places,
    Row,
    read_features,
    tabulate_features,
)
from gdiv.maps.uncertainty import Correlation, error_of_mean, stated_correlation
from gdiv.maps.years import annual_velocity, each_year, join_years
from gdiv.pixels.arrays import Image, Mask, Series

SQUARE_METRES_PER_KM2 = 1e6
#: Attribute of a stack with the km² of ice of which ``glacier_speed`` is the mean.
AVERAGED_AREA = "glacier_speed_area"
#: Attribute of a stack with the km² of ice that share the local noise of a year.
NOISE_AREA = "change_error_area"
ALL_ICE = "all ice"
NO_ICE = "it contains no ice"
NO_VECTOR = "it has no vector"
IN_DOUBT = "its ice is flagged; inspect the flags"

#: Relative change by which hidden ice may differ from the ice that is seen: that of a usual year.
UNSEEN_CHANGE = 0.1
#: Share of hidden ice from which a period is named.
LARGE_GAP = 0.2
#: Passes of the fit of pattern and factors; gaps of half the ice then leave a ten-thousandth.
PASSES = 12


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
            f"much ice is hidden in {listed(periods)}, and is assumed to change like the rest; see "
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
    correlation = stated_correlation(velocity, length)
    for number, periods in enumerate(zip(*samples, strict=True)):
        if periods[0].doubted.size:
            rows = average_periods(periods, pixel, correlation)
            _cancel_change_errors(rows, velocity, is_all_ice=shapes is None)
        else:
            reason = NO_GEOMETRY if shapes and not shapes[number] else NO_ICE
            rows = [{"reason": reason}] * len(labels)
        yield [label | row for label, row in zip(labels, rows, strict=True)]


def sample_points(velocity: xr.Dataset, points: Points) -> Iterator[list[Row]]:
    """Read all points at once. Each has the rows of `average_shapes` that a series needs."""
    labels, periods = [], []
    for label, field in each_period(velocity):
        labels.append(label)
        periods.append(field.at(points))
        on_ice = field.nearest(field.ice, points)
    vectors, errors, change_errors, doubted = map(np.stack, zip(*periods, strict=True))
    measured = np.isfinite(vectors.sum(1))
    trusted = measured & ~doubted
    values = np.linalg.norm(vectors, axis=1), np.maximum(errors[:, 0], change_errors), change_errors
    names = "v", "v_error", "v_change_error"
    columns = dict(zip(names, np.where(trusted, np.array(values, float), np.nan), strict=True))
    columns |= {
        "covered": measured,
        "doubted": doubted,
        "hidden": np.where(trusted.any(0), ~trusted, np.nan),
        "reason": np.select([trusted, measured], ["", IN_DOUBT], NO_VECTOR),
    }
    for is_ice, *own in zip(on_ice, *(each.T.tolist() for each in columns.values()), strict=True):
        rows = (dict(zip(columns, row, strict=True)) for row in zip(*own, strict=True))
        yield [
            label | (row if is_ice else {"reason": NO_ICE})
            for label, row in zip(labels, rows, strict=True)
        ]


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


def average_periods(
    periods: Sequence[Samples], pixel: float, correlation: Correlation
) -> list[Row]:
    """Average the samples of one place in each period; a `pixel` has that side in metres."""
    vectors = np.stack([each.vectors for each in periods])
    means = average_same_ice(vectors, np.stack([each.doubted for each in periods]))
    rows = []
    for n, each in enumerate(periods):
        measured = np.isfinite(each.vectors.sum(0))
        trusted = measured & ~each.doubted
        values = {"v": means.speed[n], "vx": means.components[n, 0], "vy": means.components[n, 1]}
        row: Row = {}
        for (name, value), errors in zip(values.items(), each.errors, strict=True):
            error = error_of_mean(errors[trusted], pixel, correlation)
            row |= {name: value, f"{name}_error": np.hypot(error, means.hidden_error[n])}
        lack = IN_DOUBT if measured.any() else NO_VECTOR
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

    What a pixel has beyond the error of the glacier's mean is local noise, which averages out.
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
    local = (1 - share) / max(trusted / years.attrs.get(NOISE_AREA, np.inf), 1)
    for row, relative in zip(rows, relative_errors, strict=True):
        if relative > 0:
            variances = [(relative * row["v"]) ** 2, row["v_change_error"] ** 2]
            row["v_change_error"] = np.sqrt(np.dot([1 - local, local], variances))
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


class Means(NamedTuple):
    """The mean of each period; NaN if it shows none of the ice, or most of it is in doubt."""

    ice: Mask  # (samples,)
    speed: Series
    components: Series  # (periods, components)
    hidden: Series  # share of the ice that a period does not show, or only in doubt

    @property
    def hidden_error(self) -> Series:
        """Error of each speed from the ice that is hidden."""
        return UNSEEN_CHANGE * self.hidden * self.speed


def average_same_ice(vectors: Image, doubted: Mask) -> Means:
    """Average vectors (periods, components, samples); a speed is a vector of one component.

    The same ice is all that is trusted in any period. Where a period has a gap or a doubt in it,
    the ice gets the flow of the other periods, at the level of that period's trusted ice.
    """
    known = np.isfinite(vectors.sum(1)) & ~doubted
    ice = known.any(0)
    count = ice.sum() or np.nan
    known = known[:, ice]
    filled = _fill_gaps(np.where(known[:, None], vectors[..., ice], 0), known)
    # Scenes that contradict most of the ice, as in a surge, say nothing about its mean.
    filled[~known.any(1) | (doubted[:, ice].sum(1) > HALF * count)] = np.nan
    speed = np.linalg.norm(filled, axis=1).sum(1, float) / count
    return Means(ice, speed, filled.sum(2, float) / count, (~known).sum(1) / count)


def hidden_shares(speeds: Image) -> Series:
    """Compute the share of the pixels that each period (periods, pixels) lacks."""
    return np.asarray(np.isnan(speeds).sum(1) / max(speeds.shape[1], 1))


def _fill_gaps(vectors: Image, known: Mask) -> Image:
    """Fit one pattern times a factor for each period, and put that into the gaps, which are 0."""
    if known.all():
        return vectors
    speeds = np.linalg.norm(vectors, axis=1)
    factors = np.ones(len(vectors))
    for _ in range(PASSES):
        usual = speeds.sum(0) / (factors @ known).clip(1e-12)
        factors = speeds.sum(1) / (known @ usual).clip(1e-12)
    pattern = vectors.sum(0) / (factors @ known).clip(1e-12)
    for period, factor, gaps in zip(vectors, factors, ~known, strict=True):
        period[:, gaps] = factor * pattern[:, gaps]  # in place, since a large glacier has millions
    return vectors
