"""Score the stack against GPS, on halves of real stacks, on synthetic stacks, and for time.

`python bench/stack.py` needs the scenes of eleven Swiss glaciers and the demo run, which
`make stack` provides. It takes 15 minutes on one core, and resumes.
`--part` repeats single parts; add `--again` after a change to the solver. It writes
`results/published/bench-stack.json`, and the maps that `results/stack_maps.py` draws.
"""

import argparse
import shutil
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr
from method_rows import stored
from question import ROOT, TRAINING
from scipy import ndimage
from stack_time import measure_time

import gdiv
from gdiv.base.files import read_record, write_json
from gdiv.study.annual import solve_stack
from gdiv.twin.truth import read_truth
from gdiv.validation.benchmark.stacks import make_stack, pair_speed, stack_cases
from gdiv.validation.benchmark.tongues import draw_tongue
from gdiv.validation.mosaics import true_mosaic
from gdiv.validation.stakes import score_stakes

__all__ = ["VARIANTS", "main"]

TARGET = ROOT / "results" / "published" / "bench-stack.json"
FOLDER = ROOT / "runs" / "stack"
GLACIERS = ("rhone", "zmutt", *TRAINING)
#: Sites on the tongue of the Rhone Glacier; the others are in the firn basin.
TONGUE = ("S05", "S07", "S09", "S23")
#: Half-width below which ice is narrow, pixels, and the speed from which it counts, m/yr.
NARROW, MOVING = 16, 10.0
#: Seeds of the drawn tongues that are scored.
TEST_TONGUES = range(1000, 1024)
#: Speed from which a cell of the other map counts as fast, m/yr.
FAST = 40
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


def _stored(name: str, compute: Callable[[], xr.Dataset]) -> xr.Dataset:
    """Compute a velocity once."""
    return stored(FOLDER / f"{name}.zarr", compute)


def _within(errors: Any, sigmas: Any) -> dict[str, float]:
    """Fractions of components within one and two sigma, and the median sigma."""
    ratios = np.abs(np.asarray(errors)) / np.asarray(sigmas)
    ratios = ratios[np.isfinite(ratios)]
    one, two = (float(np.mean(ratios <= limit)) for limit in (1, 2))
    return {"one_sigma": one, "two_sigma": two, "sigma": float(np.nanmedian(sigmas))}


def score_gps(swiss: Path) -> dict[str, Any]:
    """Compare each year of the Rhone Glacier with its surveys, for every variant."""
    cube = gdiv.open_stack(swiss / "rhone").load()
    rows = {}
    for name, variant in VARIANTS.items():
        velocity = _stored(f"rhone, {name}", lambda: variant(cube))  # noqa: B023
        table = gdiv.compare_with_stakes(gdiv.annual_velocity(velocity), swiss / "rhone-gps.csv")
        errors = [table.vx - table.measured_vx, table.vy - table.measured_vy]
        sites = table.groupby("name")[["measured", "estimated", "error", "vector_difference"]]
        rows[name] = score_stakes(table) | _within(errors, [table.vx_error, table.vy_error])
        rows[name]["tongue"] = table.vector_difference[table.name.isin(TONGUE)].mean()
        rows[name]["by_site"] = sites.mean().round(1).to_dict("index")
        if name == "the stack":
            years = table.groupby("name")[["measured", "estimated"]].agg(list)
            rows[name] |= {"by_year": years.to_dict("index"), "change": velocity.change}
    return rows


def score_halves(swiss: Path) -> dict[str, Any]:
    """Solve the odd and the even scenes of each glacier apart, and compare them."""
    rows = {}
    for name in GLACIERS[1:]:
        cube = gdiv.open_stack(swiss / name).load()
        whole = _stored(f"{name}, the stack", lambda: solve(cube))  # noqa: B023
        halves = (cube.isel(scene=slice(start, None, 2)) for start in (0, 1))
        a, b = (solve(half).where(cube.glacier) for half in halves)
        ice = cube.glacier.values
        apart = np.array([(a.vx - b.vx).values[ice], (a.vy - b.vy).values[ice]])
        sigmas = [np.hypot(a[key], b[key]).values[ice] for key in ("vx_error", "vy_error")]
        speed = np.hypot(a.vx + b.vx, a.vy + b.vy).values[ice] / 2
        rows[name] = _within(apart, sigmas) | {
            "scenes": cube.sizes["scene"],
            "pixels": int(ice.sum()),
            "agree": float(np.mean(np.hypot(*apart) <= np.maximum(5, 0.2 * speed))),
            "speed": float(np.nanmean(whole.v.values[ice])),
            "halves_speed": float(np.nanmean(speed)),
            "flagged": float((whole["flags"].values[ice] != 0).mean()),
        }
    return rows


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


def score_synthetic(_: Path) -> dict[str, Any]:
    """Score the test stacks, the variants on those with firn, and one pair on each."""
    rows: dict[str, Any] = {}
    for case in stack_cases("test"):
        cube, truth = make_stack(case)
        ice = cube.glacier.values
        row = rows[case.name] = {"family": case.condition}
        for name in VARIANTS if case.condition == "firn" else ["the stack"]:
            row[name] = _against_truth(VARIANTS[name](cube), truth, ice)
        speed = np.nan_to_num(pair_speed(cube, "raft").values[ice])
        row["pair_bias"] = float(speed.mean() / np.hypot(truth.vx, truth.vy).values[ice].mean() - 1)
    return rows


def score_tongues(_: Path) -> dict[str, Any]:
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


def score_other_ice(swiss: Path) -> dict[str, Any]:
    """Compare slow ice with GPS, and fast ice with the map of Millan et al. (2022)."""
    more = swiss.parent / "more-ice"
    sites = pd.read_csv(more / "silvretta-gps.csv").groupby("name").mean(numeric_only=True)
    x, y = pyproj.Transformer.from_crs(4326, 32632, always_xy=True).transform(sites.lon, sites.lat)
    found = _at(solve(gdiv.open_stack(more / "silvretta")), x, y)
    vx, vy = sites.vx.to_numpy(), sites.vy.to_numpy()
    silvretta = _silent(found, vx, vy, ...) | {
        "sites": len(sites),
        "error": float(np.hypot(found.vx.fillna(0) - vx, found.vy.fillna(0) - vy).mean()),
        "speed": float(np.hypot(vx, vy).mean()),
    }
    millan = {}
    for path in sorted((more / "millan").glob("*.csv")):
        name, cells = path.stem, pd.read_csv(path)
        cells = cells[np.hypot(cells.vx, cells.vy) > FAST]
        folder = more / name if (more / name).exists() else swiss / name
        whole = _stored(f"{name}, the stack", lambda: solve(gdiv.open_stack(folder)))  # noqa: B023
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


def score_demo(_: Path) -> dict[str, Any]:
    """Score the twin of the demo: all ice, its narrow branches, rock, and rock taken for ice."""
    study = gdiv.open_study("mer-de-glace", "demo")
    masks = study.open("masks").load()
    velocity, ice = solve_stack(study), masks.glacier.values
    known = read_truth(study.companions, masks)
    assert known is not None
    truth = true_mosaic(velocity, known)
    speed = np.hypot(truth.vx, truth.vy).values
    half_width = ndimage.maximum_filter(ndimage.distance_transform_edt(speed > 0), 2 * NARROW + 1)
    narrow = ice & (half_width < NARROW) & (speed > MOVING)
    # The widest piece of rock, with an outline that calls it ice.
    clearance = ndimage.distance_transform_edt(np.pad(~ice, 1))[1:-1, 1:-1]
    centre = np.unravel_index(clearance.argmax(), ice.shape)
    disc = np.hypot(*(np.indices(ice.shape) - np.reshape(centre, (2, 1, 1)))) < clearance.max() - 45
    still = solve(study.open("cube"), masks.assign(glacier=(("y", "x"), disc)))
    rock = masks.stable.values
    return _against_truth(velocity, truth, ice) | {
        "narrow_bias": _against_truth(velocity, truth, narrow)["bias"],
        "rock": float(np.nanmean(velocity.v.values[rock])),
        "still_ice": float(np.nanmean(still.v.values[disc])),
    }


PARTS = {
    "gps": score_gps,
    "other": score_other_ice,
    "halves": score_halves,
    "tongues": score_tongues,
    "demo": score_demo,
    "synthetic": score_synthetic,
    "time": measure_time,
}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--swiss", type=Path, default=ROOT.parent / "shared" / "swiss")
    parser.add_argument("--part", nargs="+", choices=list(PARTS), help="parts to run again")
    parser.add_argument("--again", action="store_true", help="discard the stored maps")
    arguments = parser.parse_args()
    FOLDER.mkdir(parents=True, exist_ok=True)
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    for path in FOLDER.glob("*.zarr") if arguments.again else []:
        shutil.rmtree(path)
    missing = [n for n in PARTS if arguments.again or not (FOLDER / f"{n}.json").exists()]
    for name in arguments.part or missing:
        print(name, flush=True)
        write_json(FOLDER / f"{name}.json", PARTS[name](arguments.swiss))
    write_json(
        TARGET,
        read_record(TARGET) | {p.stem: read_record(p) for p in sorted(FOLDER.glob("*.json"))},
    )


if __name__ == "__main__":
    main()
