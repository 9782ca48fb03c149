"""Score the stack against GPS, a published map and synthetic tongues.

``python bench/stack.py`` prints all tables; ``--parts sites time`` only some.
"""

import argparse
import warnings
from collections.abc import Callable
from functools import cache
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from site_scores import read_cells, read_sites
from stack_time import measure_time
from swiss_cubes import open_glacier
from tables import mean_with_interval, print_table
from tongues import draw_tongue

import gdiv
from gdiv.checks.data_sets import (
    RHONE_GPS,
    RHONE_TEST_GPS,
    SILVRETTA_GPS,
    fetch_set,
)
from gdiv.checks.swiss_references import MILLAN_GRIDS

__all__ = ["VARIANTS", "main"]

#: Seeds of the drawn tongues that are scored.
TEST_TONGUES = range(1000, 1024)
solve = gdiv.velocity_from_stack


@cache
def stack_of(glacier: str) -> xr.Dataset:
    """Solve the stack of a Swiss glacier."""
    return solve(open_glacier(glacier)).load()


def _main_orbit(cube: xr.Dataset) -> xr.Dataset:
    return cube.isel(scene=cube.orbit.values == pd.Series(cube.orbit.values).mode()[0])


#: The stack without one of its parts.
VARIANTS: dict[str, Callable[[xr.Dataset], xr.Dataset]] = {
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


def score_variants() -> None:
    """Compare each year of the Rhone Glacier with the development sites, for every variant."""
    maps = {"the stack": stack_of("rhone")}
    maps |= {name: variant(open_glacier("rhone")) for name, variant in VARIANTS.items()}
    rows = {name: _score_surveys(_compare_years(each, RHONE_GPS)) for name, each in maps.items()}
    _print_rows("Each part of the stack, at the development sites, m/yr", "variant", rows)


def score_all_sites() -> None:
    """Compare each year with all sites and with both halves; no variant sees the test sites."""
    velocity = stack_of("rhone")
    halves = {"development": RHONE_GPS, "test": RHONE_TEST_GPS}
    tables = {half: _compare_years(velocity, name) for half, name in halves.items()}
    tables["all"] = pd.concat(tables.values(), ignore_index=True)
    rows = {half: _score_surveys(table) for half, table in tables.items()}
    _print_rows("Annual surveys of the Rhone Glacier, m/yr", "sites", rows)
    years = tables["development"].set_index(["name", "year"])[["measured", "estimated"]]
    print_table(f"Each year, m/yr; {velocity.change}", years)


def _print_rows(title: str, index: str, rows: dict[str, Any]) -> None:
    print_table(title, pd.DataFrame.from_dict(rows, orient="index").rename_axis(index))


def _compare_years(velocity: xr.Dataset, surveys: str) -> pd.DataFrame:
    return gdiv.compare_with_stakes(velocity, fetch_set(surveys))


def _score_surveys(table: pd.DataFrame) -> dict[str, Any]:
    errors = [table.vx - table.measured_vx, table.vy - table.measured_vy]
    sites = table.groupby("name")[["measured", "estimated", "vector_difference"]].mean().dropna()
    return {
        "error": mean_with_interval(sites.vector_difference),
        "bias": sites.estimated.sum() / sites.measured.sum() - 1,
    } | _within(errors, [table.vx_error, table.vy_error])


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


def score_tongues() -> None:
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
    cases = pd.DataFrame(rows.values())
    print_table(f"{len(cases)} drawn tongues", cases.groupby("kind").mean())
    for end in ("min", "max"):
        print_table(f"Their {end}imum", cases.groupby("kind").agg(end))


def _silent(velocity: xr.Dataset, vx: Any, vy: Any, chosen: Any) -> dict[str, float]:
    """Fractions with a flag, and without one although a component errs by over three sigma."""
    wrong = (abs(velocity.vx - vx) > 3 * velocity.vx_error) | (
        abs(velocity.vy - vy) > 3 * velocity.vy_error
    )
    flagged = velocity["flags"].values[chosen] != 0
    return {"flagged": flagged.mean(), "silent": (wrong.values[chosen] & ~flagged).mean()}


def _at(velocity: xr.Dataset, x: Any, y: Any) -> xr.Dataset:
    return velocity.sel(x=xr.DataArray(x), y=xr.DataArray(y), method="nearest")


def score_other_ice() -> None:
    """Compare slow ice with GPS, and fast ice with the map of Millan et al. (2022)."""
    cube = open_glacier("silvretta")
    sites = read_sites(SILVRETTA_GPS, cube.crs)
    found = _at(stack_of("silvretta"), sites.x.to_numpy(), sites.y.to_numpy())
    vx, vy = sites.vx.to_numpy(), sites.vy.to_numpy()
    silvretta = _silent(found, vx, vy, ...) | {
        "sites": len(sites),
        "error": float(np.hypot(found.vx.fillna(0) - vx, found.vy.fillna(0) - vy).mean()),
        "speed": float(np.hypot(vx, vy).mean()),
    }
    millan = {}
    for name in MILLAN_GRIDS:
        cells, whole = read_cells(name), stack_of(name)
        found = _at(whole, cells.x.to_numpy(), cells.y.to_numpy())
        speed, flagged = np.hypot(cells.vx, cells.vy).to_numpy(), found["flags"].values != 0
        highest = found.v + 3 * np.maximum(found.vx_error, found.vy_error)
        millan[name] = {
            "cells": len(cells),
            "found": float(found.v.sum() / speed.sum()),
            "flagged": flagged.mean(),
            "silent": ((highest.values < 0.6 * speed) & ~flagged).mean(),
        }
    _print_rows("Slow ice against GPS, m/yr", "glacier", {"silvretta": silvretta})
    _print_rows("Fast ice against Millan's map", "glacier", millan)


PARTS = {
    "variants": score_variants,
    "sites": score_all_sites,
    "other": score_other_ice,
    "tongues": score_tongues,
    "time": lambda: _print_rows("Time and memory", "cube", measure_time()),
}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    for name in parser.parse_args().parts:
        PARTS[name]()


if __name__ == "__main__":
    main()
