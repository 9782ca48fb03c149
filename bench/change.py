"""Score the years of synthetic glaciers that change: the stack, and inversions of pairs.

`make results` runs this script. It keeps the published settings, unless it is given `--tune`.
"""

import json
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from kept_results import Rows, identify, kept_map
from method_rows import stack_pairs
from method_versions import ROOT

import gdiv
from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.files import read_record
from gdiv.twin.tongues import Tongue, draw_changing_tongue
from gdiv.velocity import mosaic

__all__ = ["METHODS", "main", "mean_velocity", "score_years"]

TARGET = ROOT / "results" / "published" / "bench-change.json"
#: Methods behind the pairs of both inversions; the stack chooses these pairs.
PAIRS = "learned-solver pairs registration"
TICOI = ROOT / ".venv" / "ticoi" / "bin" / "python"
#: Seeds with one case of each kind of change for tuning, and with two for the scores.
DEVELOPMENT, TEST = range(4), range(1000, 1008)
#: Pixels between scored points, since TICOI solves each alone, and between the stored vectors of
#: pairs, over which it smooths its first guess.
SCORED, KEPT = 16, 4
YEAR = pd.Timedelta(days=DAYS_PER_YEAR)
#: Part of a year that a series must cover to give its velocity; lenient, in favour of the peers.
COVERED = 0.5

Settings = dict[str, Any]


class Case(NamedTuple):
    """Scenes of a tongue, and the true ``vx`` and ``vy`` on ``(year, point)``."""

    seed: int
    kind: str
    cube: xr.Dataset
    truth: xr.Dataset

    def at_points(self, velocity: xr.Dataset) -> xr.Dataset:
        """Select the scored pixels."""
        return velocity.sel(x=self.truth.x, y=self.truth.y)


@cache
def load_case(seed: int) -> Case:
    """Render a case; its years run between the mean dates of consecutive summers."""
    kind, tongue = draw_changing_tongue(seed)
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
    return Case(seed, kind, cube, truth.assign_coords(bounds | {"year": middles.index[1:]}))


def _match_pairs(cube: xr.Dataset) -> xr.Dataset:
    """Match the pairs of the stack with the default matcher, and keep every vector."""
    match = partial(gdiv.velocity_from_pair, min_quality=0, max_error=None)
    return mosaic.stack_pairs(
        [match(cube.isel(scene=ends)).thin(x=KEPT, y=KEPT) for ends in stack_pairs(cube)]
    )


def _matched(case: Case) -> xr.Dataset:
    return kept_map(PAIRS, _match_pairs, case.cube)


def _select_pairs(case: Case, settings: Settings) -> xr.Dataset:
    """Apply the `FILTERS`; the attribute ``seconds`` counts only the pairs that remain."""
    pairs = _matched(case)
    chosen = (pairs.years > settings["years"][0]) & (pairs.years < settings["years"][1])
    if settings["one_orbit"]:
        chosen &= ~pairs.other_orbit
    pairs = pairs.isel(pair=chosen.values).drop_vars("large_error")
    good = (pairs.quality >= settings["min_quality"]) & case.cube.glacier.thin(x=KEPT, y=KEPT)
    return pairs.where(good).assign_attrs(seconds=pairs.seconds * float(chosen.mean()))


def mean_velocity(series: xr.Dataset, years: xr.Dataset) -> xr.Dataset:
    """Average a series along ``interval`` over each year; both have ``start`` and ``end``."""
    first = np.maximum(series.start.variable, years.start.variable)
    last = np.minimum(series.end.variable, years.end.variable)
    share = xr.DataArray((last - first) / (years.end - years.start).variable).clip(min=0)
    weighted = series[["vx", "vy"]].reset_coords(drop=True).weighted(share)
    return weighted.mean("interval").where(weighted.sum_of_weights("interval") >= COVERED)


def _with_stack(case: Case, settings: Settings) -> xr.Dataset:
    annual = gdiv.annual_velocity(gdiv.velocity_from_stack(case.cube, **settings))
    return case.at_points(annual[["vx", "vy"]]).reindex(year=case.truth.year).drop_attrs()


def _with_network(case: Case, settings: Settings) -> xr.Dataset:
    pairs = _select_pairs(case, settings)
    series = case.at_points(gdiv.invert_network(pairs, settings["smooth"]).load())
    return mean_velocity(series, case.truth).assign_attrs(seconds=pairs.seconds)


@cache
def _ticoi_process() -> subprocess.Popen[str]:
    """Start TICOI once, so that its time does not include the start."""
    command = [TICOI, "-E", "-W", "ignore", Path(__file__).with_name("ticoi_process.py")]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def _ticoi_cube(pairs: xr.Dataset, crs: str) -> xr.Dataset:
    """Give pairs the names of TICOI, which needs a distinct date for each."""
    first, last = pairs.reference_date.values, pairs.secondary_date.values
    middle = first + (last - first) / 2 + np.arange(len(first)) * np.timedelta64(1, "s")
    cube = pairs[["vx", "vy", "sigma_x", "sigma_y"]].reset_coords(drop=True).drop_attrs()
    cube = cube.assign(date1=("pair", first), date2=("pair", last), pair=middle).sortby("pair")
    return cube.rename(pair="mid_date", sigma_x="errorx", sigma_y="errory").assign_attrs(proj4=crs)


def _read_series(rows: list[list[Any]]) -> xr.Dataset:
    """Convert the displacements of TICOI at one point to velocities."""
    kinds = {"start": "datetime64[ns]", "end": "datetime64[ns]", "dx": float, "dy": float}
    table = pd.DataFrame(rows, columns=list(kinds)).astype(kinds).rename_axis("interval")
    years = (table.end - table.start) / YEAR
    return table.assign(vx=table.dx / years, vy=table.dy / years).to_xarray()


def _with_ticoi(case: Case, settings: Settings) -> xr.Dataset:
    pairs, process = _select_pairs(case, settings), _ticoi_process()
    assert process.stdin is not None and process.stdout is not None
    request = {name: value for name, value in settings.items() if name not in FILTERS}
    request["points"] = np.column_stack([case.truth.x, case.truth.y]).tolist()
    with tempfile.TemporaryDirectory() as folder:
        request["path"] = f"{folder}/pairs.zarr"
        _ticoi_cube(pairs, case.cube.crs).drop_encoding().to_zarr(request["path"], zarr_format=2)
        print(json.dumps(request), file=process.stdin, flush=True)
        series, seconds = json.loads(process.stdout.readline())
    points = [mean_velocity(_read_series(rows), case.truth) for rows in series]
    return xr.concat(points, "point").assign_attrs(seconds=pairs.seconds + seconds)


class Method(NamedTuple):
    """A way to the years of a case; the tuning starts from the first value of each setting."""

    label: str
    uses: str  # methods of method_versions.py
    solve: Callable[[Case, Settings], xr.Dataset]
    choices: dict[str, list[Any]]


#: Pairs and vectors that an inversion gets. The ranges of years follow the stack's ladder.
FILTERS: dict[str, list[Any]] = {
    "one_orbit": [True, False],
    "years": [[0, 1.5], [0.5, 1.5], [0, 6]],
    "min_quality": [0.3, 0, 0.4, 0.5],
}
TICOI_CHOICES: dict[str, list[Any]] = {
    "regu": ["1accelnotnull", "1"],
    "coef": [100, 10, 30, 1000],
    "detect_temporal_decorrelation": [True, False],
}
METHODS = {
    "stack": Method("the stack", "stack", _with_stack, {}),
    "steady": Method("the stack, `steady=True`", "stack", _with_stack, {"steady": [True]}),
    "network": Method(
        "pairs and `invert_network`",
        f"series {PAIRS}",
        _with_network,
        FILTERS | {"smooth": [None, 0.1, 0.5, 3]},
    ),
    "ticoi": Method("pairs and TICOI", f"ticoi {PAIRS}", _with_ticoi, TICOI_CHOICES | FILTERS),
}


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


def score_case(method: Method, seed: int, settings: Settings) -> dict[str, Any]:
    """Solve a case with one method, unless the result is stored, and score it."""
    case = load_case(seed)
    if FILTERS.keys() <= settings.keys():
        _matched(case)  # timed apart, since the inversions share it
    found = kept_map(method.uses, method.solve, case, settings)
    about = {"seed": seed, "kind": case.kind, "points": case.truth.sizes["point"]}
    return about | score_years(found, case.truth) | {"seconds": found.seconds}


def tune(key: str) -> Settings:
    """Choose one setting after the other, by the sum of both errors on the development cases."""

    def error(settings: Settings) -> float:
        rows = [score_case(METHODS[key], seed, settings) for seed in DEVELOPMENT]
        total = sum(row["error"] + row["change"] for row in rows) / len(rows)
        print(f"  {total:.2f} m/yr: {settings}", flush=True)
        return float(total)

    best = {name: values[0] for name, values in METHODS[key].choices.items()}
    for name, values in METHODS[key].choices.items():
        if len(values) > 1:
            best = min((best | {name: value} for value in values), key=error)
    return best


def _score_method(method: Method, settings: Settings) -> dict[str, Any]:
    cases = [score_case(method, seed, settings) for seed in TEST]
    return {"label": method.label, "settings": settings, "cases": cases}


def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore")  # of surges, and of scenes without stable ground
    gdiv.velocity_from_stack(Tongue(scenes=3).render())  # so that compiling is not timed
    rows = Rows(TARGET)
    for key, method in METHODS.items():
        settings = tune(key) if "--tune" in sys.argv else read_record(TARGET)[key]["settings"]
        score = partial(_score_method, method, settings)
        rows.keep((key,), identify(f"{method.uses} tongues", score), score)


if __name__ == "__main__":
    main()
