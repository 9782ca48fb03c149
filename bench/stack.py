"""Score the stack against GPS, a published map and synthetic tongues; `make results` runs this."""

import warnings
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from kept_results import Rows, identify, kept_map
from method_rows import open_glacier, stack_of
from method_versions import ROOT
from site_scores import read_cells, read_sites
from stack_time import measure_time

import gdiv
from gdiv.checks.data_sets import (
    RHONE_GPS,
    RHONE_TEST_GPS,
    SETS,
    SILVRETTA_GPS,
    fetch_set,
    identify_set,
)
from gdiv.checks.stake_scores import score_stakes
from gdiv.checks.swiss_references import MILLAN_GRIDS
from gdiv.twin.tongues import draw_tongue

__all__ = ["VARIANTS", "main"]

TARGET = ROOT / "results" / "published" / "bench-stack.json"
#: Sites on the tongue of the Rhone Glacier; the others are in the firn basin.
TONGUE = ("S05", "S07", "S09", "S23")
#: Seeds of the drawn tongues that are scored.
TEST_TONGUES = range(1000, 1024)
solve = gdiv.velocity_from_stack


def _main_orbit(cube: xr.Dataset) -> xr.Dataset:
    return cube.isel(scene=cube.orbit.values == pd.Series(cube.orbit.values).mode()[0])


#: The stack, and the stack without one of its parts.
VARIANTS: dict[str, Callable[[xr.Dataset], xr.Dataset]] = {
    "the stack": solve,
    "no stationary layer": lambda cube: solve(cube, stationary=False),
    "near infrared alone": lambda cube: solve(cube.sel(band=cube.band.isin(["nir", "B08"]))),
    "one orbit alone": lambda cube: solve(_main_orbit(cube)),
    "no map of the orbits": lambda cube: solve(cube.assign_coords(orbit=1 + 0 * cube.orbit)),
    "smoothness without physics": lambda cube: solve(cube, physics=False),
}


def _within(errors: Any, sigmas: Any) -> dict[str, float]:
    """Fractions of components within one and two sigma, and the median sigma."""
    ratios = np.abs(np.asarray(errors)) / np.asarray(sigmas)
    ratios = ratios[np.isfinite(ratios)]
    one, two = (float(np.mean(ratios <= limit)) for limit in (1, 2))
    return {"one_sigma": one, "two_sigma": two, "sigma": float(np.nanmedian(sigmas))}


def score_gps() -> dict[str, Any]:
    """Compare each year of the Rhone Glacier with the development sites, for every variant."""
    rows = {}
    for name, variant in VARIANTS.items():
        velocity = kept_map("stack", variant, open_glacier("rhone"))
        table = _compare_years(velocity, RHONE_GPS)
        rows[name] = _score_surveys(table)
        rows[name]["tongue"] = table.vector_difference[table.name.isin(TONGUE)].mean()
        if name == "the stack":
            years = table.groupby("name")[["measured", "estimated"]].agg(list)
            rows[name] |= {"by_year": years.to_dict("index"), "change": velocity.change}
    return rows


def score_all_sites() -> dict[str, Any]:
    """Compare each year with all sites and with both halves; no variant sees the test sites."""
    velocity = stack_of(open_glacier("rhone"))
    halves = {"development": RHONE_GPS, "test": RHONE_TEST_GPS}
    tables = {half: _compare_years(velocity, name) for half, name in halves.items()}
    tables["all"] = pd.concat(tables.values(), ignore_index=True)
    return {half: _score_surveys(table) for half, table in tables.items()}


def _compare_years(velocity: xr.Dataset, surveys: str) -> pd.DataFrame:
    return gdiv.compare_with_stakes(velocity, fetch_set(surveys))


def _score_surveys(table: pd.DataFrame) -> dict[str, Any]:
    errors = [table.vx - table.measured_vx, table.vy - table.measured_vy]
    sites = table.groupby("name")[["measured", "estimated", "error", "vector_difference"]]
    scores = score_stakes(table, keep_flagged=True) | _within(
        errors, [table.vx_error, table.vy_error]
    )
    return scores | {"by_site": sites.mean().round(1).to_dict("index")}


def _against_truth(velocity: xr.Dataset, truth: xr.Dataset, ice: Any) -> dict[str, float]:
    """Scores on all ice; a gap counts as zero motion."""
    found, true = (
        np.array([each.vx.values[ice], each.vy.values[ice]]) for each in (velocity, truth)
    )
    errors = np.nan_to_num(found) - true
    sigmas = [velocity[key].values[ice] for key in ("vx_error", "vy_error")]
    return _within(errors, sigmas) | {
        "rmse": float(np.sqrt(np.mean((errors**2).sum(0)))),
        "bias": float(np.hypot(*np.nan_to_num(found)).mean() / np.hypot(*true).mean() - 1),
    }


def score_tongues() -> dict[str, Any]:
    """Score drawn tongues that no setting was chosen on; a gap counts as zero motion."""
    rows = {}
    for seed in TEST_TONGUES:
        tongue = draw_tongue(seed)
        cube = tongue.render()
        velocity, ice = solve(cube), cube.glacier.values
        vx, vy = tongue.truth(velocity.travel_years)
        truth = xr.Dataset({"vx": (("y", "x"), vx), "vy": (("y", "x"), vy)})
        row = _against_truth(velocity, truth, ice)
        rows[str(seed)] = (
            row
            | _silent(velocity, vx, vy, ice)
            | {
                "relative": row["rmse"] / float(np.sqrt(np.mean((vx**2 + vy**2)[ice]))),
                "kind": "outlet" if tongue.speed > 20 else "icefall" if tongue.icefall else "plain",
            }
        )
    return rows


def _silent(velocity: xr.Dataset, vx: Any, vy: Any, chosen: Any) -> dict[str, float]:
    """Fractions with a flag, and without one although a component errs by over three sigma."""
    wrong = (abs(velocity.vx - vx) > 3 * velocity.vx_error) | (
        abs(velocity.vy - vy) > 3 * velocity.vy_error
    )
    flagged = velocity["flags"].values[chosen] != 0
    return {"flagged": flagged.mean(), "silent": (wrong.values[chosen] & ~flagged).mean()}


def _at(velocity: xr.Dataset, x: Any, y: Any) -> xr.Dataset:
    return velocity.sel(x=xr.DataArray(x), y=xr.DataArray(y), method="nearest")


def score_other_ice() -> dict[str, Any]:
    """Compare slow ice with GPS, and fast ice with the map of Millan et al. (2022)."""
    cube = open_glacier("silvretta")
    sites = read_sites(SILVRETTA_GPS, cube.crs)
    found = _at(stack_of(cube), sites.x.to_numpy(), sites.y.to_numpy())
    vx, vy = sites.vx.to_numpy(), sites.vy.to_numpy()
    silvretta = _silent(found, vx, vy, ...) | {
        "sites": len(sites),
        "error": float(np.hypot(found.vx.fillna(0) - vx, found.vy.fillna(0) - vy).mean()),
        "speed": float(np.hypot(vx, vy).mean()),
    }
    millan = {}
    for name in MILLAN_GRIDS:
        cells, whole = read_cells(name), stack_of(open_glacier(name))
        found = _at(whole, cells.x.to_numpy(), cells.y.to_numpy())
        speed, flagged = np.hypot(cells.vx, cells.vy).to_numpy(), found["flags"].values != 0
        highest = found.v + 3 * np.maximum(found.vx_error, found.vy_error)
        millan[name] = {
            "cells": len(cells),
            "found": float(found.v.sum() / speed.sum()),
            "flagged": flagged.mean(),
            "silent": ((highest.values < 0.6 * speed) & ~flagged).mean(),
        }
    return {"silvretta": silvretta, "millan": millan}


PARTS = {
    "gps": score_gps,
    "sites": score_all_sites,
    "other": score_other_ice,
    "tongues": score_tongues,
    "time": measure_time,
}


def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    rows = Rows(TARGET)
    data = [identify_set(name) for name in SETS]
    for name, score in PARTS.items():
        rows.keep((name,), identify("stack tongues stakes loading", score, data), score)


if __name__ == "__main__":
    main()
