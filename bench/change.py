"""Score the years of the stack on synthetic glaciers that change.

``python bench/change.py`` prints the mean vector errors, in m/yr.
"""

import warnings
from functools import cache
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from tables import mean_with_interval, print_table
from tongues import draw_changing_tongue

import gdiv
from gdiv.base.conventions import DAYS_PER_YEAR

__all__ = ["VARIANTS", "main", "score_case", "score_years"]

#: Seeds with two cases of each kind of change; no setting was chosen on them.
TEST = range(1000, 1008)
#: Pixels between scored points.
SCORED = 16
YEAR = pd.Timedelta(days=DAYS_PER_YEAR)

Settings = dict[str, Any]
#: Settings of each row.
VARIANTS: dict[str, Settings] = {"the stack": {}, "the stack, `steady=True`": {"steady": True}}


class Case(NamedTuple):
    """Scenes of a tongue, and the true ``vx`` and ``vy`` on ``(year, point)``."""

    cube: xr.Dataset
    truth: xr.Dataset

    def at_points(self, velocity: xr.Dataset) -> xr.Dataset:
        """Select the scored pixels."""
        return velocity.sel(x=self.truth.x, y=self.truth.y)


@cache
def load_case(seed: int) -> Case:
    """Render a case; its years run between the mean dates of consecutive summers."""
    _, tongue = draw_changing_tongue(seed)
    cube = tongue.render()
    dates = pd.Series(cube.time.values)
    middles = dates.groupby(dates.dt.year).mean()
    periods = pd.IntervalIndex.from_breaks(middles)
    rows, columns = SCORED * np.argwhere(cube.glacier.values[::SCORED, ::SCORED]).T
    vx, vy = np.stack([tongue.truth(each.length / YEAR, each.left) for each in periods], 1)
    axes = ("year", "y", "x")
    truth = xr.Dataset({"vx": (axes, vx), "vy": (axes, vy)}, {"x": cube.x, "y": cube.y})
    truth = truth.isel(y=xr.Variable("point", rows), x=xr.Variable("point", columns))
    bounds = {"start": ("year", periods.left), "end": ("year", periods.right)}
    return Case(cube, truth.assign_coords(bounds | {"year": middles.index[1:]}))


def _with_stack(case: Case, settings: Settings) -> xr.Dataset:
    annual = gdiv.annual_velocity(gdiv.velocity_from_stack(case.cube, **settings))
    return case.at_points(annual[["vx", "vy"]]).reindex(year=case.truth.year).drop_attrs()


def score_years(found: xr.Dataset, truth: xr.Dataset) -> dict[str, float]:
    """Mean vector errors in m/yr, of the years and of their departures from the mean of all years.

    A gap counts as no motion in the first, and as no change in the second.
    """
    own, true = ((each.vx + 1j * each.vy).reset_coords(drop=True) for each in (found, truth))
    change = true - true.mean("year")
    return {
        "error": float(abs(own.fillna(0) - true).mean()),
        "change": float(abs((own - own.mean("year")).fillna(0) - change).mean()),
        "gaps": float(own.isnull().mean()),
        "true_speed": float(abs(true).mean()),
        "true_change": float(abs(change).mean()),
    }


def score_case(seed: int, settings: Settings) -> dict[str, float]:
    """Solve a case, and score it."""
    case = load_case(seed)
    return score_years(_with_stack(case, settings), case.truth)


def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore")  # of surges, and of scenes without stable ground
    rows = {}
    for label, settings in VARIANTS.items():
        cases = pd.DataFrame([score_case(seed, settings) for seed in TEST])
        intervals = {name: mean_with_interval(cases[name]) for name in ("error", "change")}
        rows[label] = cases.mean().to_dict() | intervals
    table = pd.DataFrame.from_dict(rows, orient="index").rename_axis("method")
    print_table(f"{len(TEST)} tongues that change", table)


if __name__ == "__main__":
    main()
