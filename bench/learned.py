"""Measure the learned solver: its time, its profile, known shifts, bias, and sources of training.

`python bench/learned.py` takes about fifteen minutes, needs an idle machine and the stages of
`python -m gdiv.pretraining.solver`, and writes `results/published/bench-learned.json`. `--part`
repeats single parts. `--before FOLDER` also times the gdiv of another checkout, in the same run.
"""

import argparse
import cProfile
import json
import os
import pstats
import subprocess
import sys
import tempfile
import timeit
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pandas as pd
from pyproj import Transformer
from scipy import ndimage
from speed import make_pair
from threadpoolctl import threadpool_limits

import gdiv
from gdiv.base.files import read_record, write_json
from gdiv.flow.learned import evidence, solver
from gdiv.pretraining.real_ice import RealIce, label_pairs, open_real_ice
from gdiv.pretraining.solver import SOURCES
from gdiv.validation.benchmark.cases import Case
from gdiv.validation.benchmark.scores import CLASSES, FAST, WIDTH_CLASSES, estimate, score_blocks
from gdiv.validation.benchmark.suite import list_cases, load_case

__all__ = ["PARTS", "main", "score_shift"]

ROOT = Path(__file__).parent.parent
TARGET = ROOT / "results" / "published" / "bench-learned.json"
STAGES = ROOT / "runs" / "solver"
#: Known shifts, pixels.
SHIFTS = (0.05, 0.1, 0.2, 0.3, 0.5, 16.0, 40.0, 64.0)
#: New seeds of each case of the dev split, for the bias.
DRAWS = 12
#: Largest difference of a pair from one year, to be compared with the annual surveys; years.
ANNUAL = 0.2
#: Pixels of the profiled pair with the halos of its two blocks.
PIXELS = 1024 * (1024 + 128)
#: Costs of all searches per pixel, the solves, and steps of all solves per pixel.
COSTS = sum((2 * r + 1) * (2 * r + 4) / 16 / 4**n for n, r in enumerate(evidence.RADII))
SOLVES = len(solver.MEDIANS)
JACOBI = SOLVES * solver.ITERATIONS / 4
#: Kernels by the function that the profiler names: label, and operations and bytes per pixel,
#: counted from the code. The networks have about 3,900 operations per pixel and pass.
KERNELS = {
    "run": ("networks", 3900 * SOLVES, 0),
    "_fill_costs": ("costs of the searches", 38 * COSTS, COSTS),
    "_follow_paths": ("paths of the searches", 0, 9 * COSTS),
    "_compare_cells": ("comparison of proposals", 0, 4 * 16),
    "_warp": ("warps", 0, 24 * (SOLVES - 1)),
    "_add_products": ("normal equations", 0, 75 * (SOLVES - 1)),
    "_relax": ("solves", 28 * JACOBI, 0),  # they run in the cache
    "GaussianBlur": ("blurs", 0, 0),
    "medianBlur": ("medians", 0, 0),
}


def _best(call: Callable[[], object]) -> float:
    """Shortest of three times, seconds."""
    return min(timeit.repeat(call, number=1, repeat=3))


def measure_times(arguments: argparse.Namespace) -> dict[str, Any]:
    """Seconds of each matcher and of DIS, for this checkout and an earlier one."""
    script = [sys.executable, str(Path(__file__).with_name("speed.py"))]
    checkouts = {"now": ROOT} | ({"before": arguments.before} if arguments.before else {})
    return {
        name: json.loads(
            subprocess.check_output(script, env=os.environ | {"PYTHONPATH": str(path)})
        )
        for name, path in checkouts.items()
    }


def measure_profile(_: argparse.Namespace) -> dict[str, Any]:
    """Time of each kernel on one thread, and its share of a matrix product's or a copy's rate."""
    pair = make_pair(1024)
    cv2.setNumThreads(1)
    gdiv.match_images(*pair)
    profile = cProfile.Profile()
    profile.runcall(gdiv.match_images, *pair)
    rows = pstats.Stats(profile).stats  # type: ignore[attr-defined]
    own = {key[2].strip("<>").split(".")[-1]: values[2] for key, values in rows.items()}
    square, source = np.ones((1024, 1024), np.float32), np.ones(2**22, np.float32)
    with threadpool_limits(1):
        operations = 2 * 1024**3 / _best(lambda: square @ square)
    traffic = 2 * source.nbytes / _best(partial(np.copyto, np.empty_like(source), source))
    kernels = {
        label: {
            "seconds": own[name],
            "share": PIXELS * max(count / operations, moved / traffic) / own[name] or None,
        }
        for name, (label, count, moved) in KERNELS.items()
    }
    total = sum(values[2] for values in rows.values())
    return {"kernels": kernels, "total": total, "operations": operations, "bytes": traffic}


def score_shift(image: np.ndarray, shift: float, angle: float, rng: np.random.Generator) -> float:
    """Distance of the median vector from a known shift of a texture with noise, pixels."""
    true = shift * np.array([np.cos(angle), np.sin(angle)])
    moved = ndimage.shift(image, true[::-1], order=5, mode="nearest")
    noise = 0.2 * np.abs(np.diff(image)).mean()
    match = gdiv.match_images(*(each + rng.normal(0, noise, each.shape) for each in (image, moved)))
    inner = np.s_[72:-72, 72:-72]
    return float(np.hypot(*(np.nanmedian([match.u[inner], match.v[inner]], (1, 2)) - true)))


def score_shifts(arguments: argparse.Namespace) -> dict[str, Any]:
    """Largest error of each known shift, over real textures of the dev split and directions."""
    cases = [case for case in list_cases("dev", "moved") if case.condition == "none"]
    images = [load_case(case, arguments.scenes).secondary for case in cases]
    rng = np.random.default_rng(0)
    angles = np.radians([0, 90, 215])
    return {
        str(shift): max(score_shift(image, shift, a, rng) for image in images for a in angles)
        for shift in SHIFTS
    }


def _sum_motion(case: Case, scenes: Path) -> np.ndarray:
    """Found and true motion along flow of the fast ice of each width, ``(2, classes)``."""
    pair = load_case(case, scenes, ROOT / "runs" / "benchmark" / "twins")
    scores = score_blocks(pair, np.array(gdiv.match_images(pair.reference, pair.secondary)[:2]))
    columns = [CLASSES.index(name) for name in WIDTH_CLASSES]
    return np.array([scores.along.sum(0)[columns], scores.length.sum(0)[columns]])


def _pool_bias(cases: Sequence[Case], scenes: Path) -> dict[str, Any]:
    """Bias of each width over all pixels of the cases, with its interval from resampled cases."""
    sums = np.array([_sum_motion(case, scenes) for case in cases])
    draws = np.random.default_rng(0).integers(0, len(sums), (1000, len(sums)))
    along, length = np.concatenate([sums.sum(0)[None], sums[draws].sum(1)]).swapaxes(0, 1)
    bias = along / length - 1
    return dict(zip(WIDTH_CLASSES, map(estimate, bias.T), strict=True))


def score_bias(arguments: argparse.Namespace) -> dict[str, Any]:
    """Pool the bias on the test split, and on the cases of the dev split with new seeds."""
    fast = [case for case in list_cases("dev", ("drawn", "moved")) if case.reach > FAST]
    drawn = [replace(c, seed=c.seed + 10**6 * n) for c in fast for n in range(1, DRAWS + 1)]
    splits = {"test split": list_cases("test"), f"{len(drawn)} new draws of dev cases": drawn}
    return {name: _pool_bias(cases, arguments.scenes) for name, cases in splits.items()}


def _with_interval(values: Any, statistic: Callable[..., Any] = np.mean) -> list[float]:
    """A statistic of independent values, and its 95 % interval from a bootstrap."""
    samples = np.random.default_rng(0).choice(values, (1000, len(values)))
    return [float(statistic(values)), *np.percentile(statistic(samples, 1), [2.5, 97.5])]


def _at_gps(swiss: Path, rhone: RealIce, match: Callable[..., Any]) -> dict[str, Any]:
    """Compare the median of the pairs that begin in the year of each survey with GPS, m/yr."""
    cube, surveys = gdiv.open_stack(swiss / "rhone"), pd.read_csv(swiss / "rhone-gps.csv")
    east, north = Transformer.from_crs(4326, 32632, always_xy=True).transform(
        surveys.lon, surveys.lat
    )
    columns = cube.get_index("x").get_indexer(east, "nearest")
    rows = cube.get_index("y").get_indexer(north, "nearest")
    spans = rhone.years - rhone.years[:, None]
    is_annual = (np.abs(spans - 1) < ANNUAL) & (rhone.orbits == rhone.orbits[:, None])
    first, second = np.nonzero(is_annual)
    years, images = spans[is_annual], rhone.images[:, 0]
    motions = np.array(
        [match(images[i], images[j])[:2] for i, j in zip(first, second, strict=True)]
    )
    to_speed = np.array([1, -1]) * abs(float(cube.x[1] - cube.x[0]))
    found = []
    for survey, row, column in zip(surveys.itertuples(), rows, columns, strict=True):
        same = cube.time.dt.year.values[first] == int(survey.start[:4])
        found.append(to_speed * np.nanmedian(motions[same, :, row, column] / years[same, None], 0))
    surveys["error"] = np.hypot(*(found - surveys[["vx", "vy"]].to_numpy()).T)
    return {
        "gps": _with_interval(surveys.groupby("name").error.mean().to_numpy()),
        "gps_bias": float(np.hypot(*np.transpose(found)).mean() / surveys.speed.mean() - 1),
        "surveys": int(surveys.error.count()),
    }


def score_stages(stages: Sequence[str], arguments: argparse.Namespace) -> dict[str, Any]:
    """Score stages of the training, and two peers, on the dev split and on unseen glaciers."""
    matchers = {name: partial(gdiv.match_images, weights=STAGES / name) for name in stages}
    matchers |= {n: partial(gdiv.match_images, matcher=n) for n in ("horn-schunck", "dis")}
    kinds = ("drawn", "moved", "twin")
    twins = ROOT / "runs" / "benchmark" / "twins"
    cases = [load_case(case, arguments.scenes, twins) for case in list_cases("dev", kinds)]
    glaciers = {
        n: open_real_ice(arguments.swiss / n, STAGES / "stacks") for n in ("zmutt", "rhone")
    }
    labelled = {name: label_pairs(glacier) for name, glacier in glaciers.items()}
    rows: dict[str, Any] = {}
    for name, match in matchers.items():
        dev = [
            np.nanmean(
                np.hypot(*(np.nan_to_num(match(*pair[:2])[:2]) - pair.flow))[
                    pair.ice & pair.counted
                ]
            )
            for pair in cases
        ]
        rows[name] = {"dev": np.log(dev)}
        for glacier, (images, pairs, labels) in labelled.items():
            flows = np.nan_to_num([match(images[i], images[j])[:2] for i, j in pairs])
            errors = np.nanmean(np.linalg.norm(flows - labels, axis=1), (1, 2))
            rows[name] |= {glacier: _with_interval(errors), f"{glacier}_pairs": len(pairs)}
        rows[name] |= _at_gps(arguments.swiss, glaciers["rhone"], match)
    unit = rows["dis"]["dev"]
    return {
        n: row | {"dev": np.exp(_with_interval(row["dev"] - unit)).tolist()}
        for n, row in rows.items()
    }


def measure_first_pair(_: argparse.Namespace) -> dict[str, float]:
    """Processor seconds of ``gdiv pair`` on the sample, with no compiled kernel and then again."""
    seconds = {}
    with tempfile.TemporaryDirectory() as folder:
        environment = os.environ | {"NUMBA_CACHE_DIR": f"{folder}/kernels"}
        run = partial(subprocess.run, check=True, capture_output=True, cwd=folder)
        run([sys.executable, "-m", "gdiv", "sample", "sample"])
        images = sorted(Path(folder, "sample").glob("*.tif"))
        for name in ("first", "second"):
            before = sum(os.times()[2:4])
            options = ["--outline", "sample/glacier.gpkg", "-o", name]
            run([sys.executable, "-m", "gdiv", "pair", *images[:2], *options], env=environment)
            seconds[name] = sum(os.times()[2:4]) - before
    return seconds


PARTS: dict[str, Callable[[argparse.Namespace], Any]] = {
    "times": measure_times,
    "profile": measure_profile,
    "first_pair": measure_first_pair,
    "shifts": score_shifts,
    "bias": score_bias,
    "sources": partial(score_stages, SOURCES),
    "stages": partial(score_stages, ("exact", "hard", "last")),
}


def main() -> None:
    """Run the command line."""
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=formatter)
    parser.add_argument("--scenes", type=Path, default=ROOT.parent / "shared" / "real")
    parser.add_argument("--swiss", type=Path, default=ROOT.parent / "shared" / "swiss")
    parser.add_argument("--before", type=Path, help="an earlier checkout")
    parser.add_argument("--part", nargs="+", choices=list(PARTS), default=list(PARTS))
    arguments = parser.parse_args()
    for name in arguments.part:
        print(name, flush=True)
        result = PARTS[name](arguments)
        write_json(TARGET, read_record(TARGET) | {name: result})
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
