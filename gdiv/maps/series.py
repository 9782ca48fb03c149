"""The speed or the flux of each year at points, in polygons and through gates, with its trend."""

import math
from collections import Counter

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import listed
from gdiv.maps.areas import ALL_ICE, IN_DOUBT, average_shapes, sample_points, warn_of_hidden_ice
from gdiv.maps.field import ProductError, select_around
from gdiv.maps.flags import HALF
from gdiv.maps.gates import Column, cross_gates
from gdiv.maps.overlays import CHECK_PLACE, Row, tabulate_features
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.uncertainty import (
    CORRELATION_LENGTH,
    Change,
    is_faint,
    judge_changes,
    stated_length,
)
from gdiv.maps.years import annual_velocity

#: Kind of a feature, by the dimensions of its shape.
KINDS = {0: "point", 1: "gate", 2: "area"}
#: Unit of each quantity.
UNITS = {"speed": "m/yr", "flux": "m³/yr"}
COLUMNS = [
    "name", "kind", "year", "start", "end", "quantity", "unit", "value", "error", "change_error",
    "doubted", "hidden", *Change._fields, "reason",
]  # fmt: skip
#: Pixels that are read around the features: more than half of the longest vector.
MARGIN = 100
ALONG_THE_FLOW = (
    "it runs along the flow, but lines are treated as gates; draw it across the ice, or pass a "
    "polygon around it to get the speed of that ice"
)


def compute_series(
    velocity: xr.Dataset, features: gpd.GeoDataFrame | None, column: Column | None = None
) -> pd.DataFrame:
    """Tabulate each year of each feature, or of all ice; with a `column`, gates have a flux."""
    if features is None:
        features = gpd.GeoDataFrame({"name": [ALL_ICE]}, geometry=[None])
        years, kinds = _years_of(velocity), pd.Series(["area"])
        measured = [list(map(_of_area, rows)) for rows in average_shapes(years, None)]
    else:
        years = _years_of(_around(velocity, features))
        kinds = pd.Series(shapely.get_dimensions(features.geometry.array)).map(KINDS)
        measured = _measure(years, features.geometry, kinds == "gate", column)
    if column and not (kinds == "gate").any():
        raise ProductError(
            "a thickness is used only at gates; pass a line across the ice, or omit the thickness"
        )
    if not any("value" in rows[0] for rows in measured):
        raise ProductError(f"{listed(features.name)} does not lie on the ice; {CHECK_PLACE}")

    features = features.assign(name=_number_namesakes(features.name), kind=kinds)
    table = tabulate_features(measured, features, "no value for")
    table = table.reindex(columns=list(dict.fromkeys([*COLUMNS, *table])))
    table["quantity"] = np.where((table.kind == "gate") & bool(column), "flux", "speed")
    table["unit"] = table.quantity.map(UNITS)
    warn_of_hidden_ice(table[table.value.notna()])
    table = _with_changes(table, len(features), is_faint(years.attrs))
    marks = {name: years.attrs[name] for name in (PART_OF_YEAR, "synthetic") if name in years.attrs}
    return table.assign(**marks)


def _with_changes(table: pd.DataFrame, count: int, withholds: bool) -> pd.DataFrame:
    """Reorder the rows of `count` features from year by year to feature by feature; add trends."""
    rows = np.arange(len(table)).reshape(-1, count).T
    values, errors = (table[name].to_numpy(float)[rows] for name in ("value", "change_error"))
    judged = judge_changes(table.iloc[rows[0]], values, errors, table.unit[:count])
    changes = pd.DataFrame([change.unless_faint(withholds) for change in judged])
    table = table.assign(**{name: np.tile(changes[name], rows.shape[1]) for name in changes})
    return table.iloc[rows.ravel()].reset_index(drop=True)


def _years_of(velocity: xr.Dataset) -> xr.Dataset:
    years = annual_velocity(velocity)
    if "year" in years.dims:
        return years
    return years.expand_dims("year").assign_coords(
        {name: ("year", [years[name].values]) for name in ("start", "end")}
    )


def _around(velocity: xr.Dataset, features: gpd.GeoDataFrame) -> xr.Dataset:
    """Select the part of a map that the features need, so that little of a large store is read."""
    # The errors of a mean must not depend on the other features.
    has_areas = (shapely.get_dimensions(features.geometry.array) == 2).any()
    length = stated_length(velocity) if has_areas else None
    part = select_around(velocity, features.total_bounds.reshape(2, 2), MARGIN)
    return part.assign_attrs({CORRELATION_LENGTH: length} if length else {})


def _measure(
    years: xr.Dataset, shapes: gpd.GeoSeries, is_gate: pd.Series, column: Column | None
) -> list[list[Row]]:
    """Make the rows of each shape; the maps are read once for each kind."""
    is_point = shapes.geom_type == "Point"
    points = sample_points(years, shapely.get_coordinates(shapes[is_point].array))
    means = average_shapes(years, list(shapes[~is_gate & ~is_point]))
    fluxes = cross_gates(years, list(shapes[is_gate]), column or Column(1.0, 0.0, 1.0))
    return [
        _of_line(next(fluxes), as_speed=not column)
        if is_line
        else [_of_area(row) for row in next(points if is_single else means)]
        for is_line, is_single in zip(is_gate, is_point, strict=True)
    ]


def _of_area(mean: Row) -> Row:
    row = {name: mean[name] for name in ("year", "start", "end", "reason")}
    if "v" not in mean:
        return row
    return row | {
        "value": mean["v"],
        "error": mean["v_error"],
        "change_error": mean["v_change_error"],
        "doubted": _share_unsure(mean),
        "hidden": mean["hidden"],
    }


def _of_line(fluxes: list[Row], as_speed: bool) -> list[Row]:
    """Make the rows of a line. If it follows the flow, the motion across it is not its speed."""
    rows = [_of_gate(flux, as_speed) for flux in fluxes]
    follows_flow = [flux["follows_flow"] for flux in fluxes if not flux["reason"]]
    if sum(follows_flow) <= HALF * len(follows_flow):
        return rows
    unmeasured = dict.fromkeys(("value", "error", "change_error"), np.nan)
    return [row | unmeasured | {"reason": ALONG_THE_FLOW} for row in rows]


def _of_gate(flux: Row, as_speed: bool) -> Row:
    """Give the flux, or divide that through a thickness of one metre by the width."""
    row = {name: flux[name] for name in ("year", "start", "end", "reason")}
    if "flux" not in flux:
        return row
    scale = 1 / flux["width"] if as_speed else 1
    if flux["doubted"] > HALF:
        row["reason"], scale = IN_DOUBT, np.nan
    return row | {
        "value": scale * flux["flux"],
        "error": scale * flux["flux_error"],
        "change_error": scale * flux["flux_change_error"],
        "doubted": _share_unsure(flux),
        "hidden": np.nan,
    }


def _share_unsure(row: Row) -> float:
    """Share of the ice of a feature that has no trusted vector."""
    doubted = 0 if math.isnan(row["doubted"]) else row["doubted"]
    return float(1 - row["covered"] * (1 - doubted))


def _number_namesakes(names: pd.Series) -> list[str]:
    """Make names unique, as ``A`` and ``A (2)``, without taking the name of another feature."""
    given = set(names.astype(str))
    numbers: Counter[str] = Counter()
    unique = []
    for name in names.astype(str):
        numbers[name] += 1
        while numbers[name] > 1 and f"{name} ({numbers[name]})" in given:
            numbers[name] += 1
        unique.append(name if numbers[name] == 1 else f"{name} ({numbers[name]})")
    return unique
