"""Switch each rule of the stack in turn, beside the scatter that seeds and crops cause.

`python bench/ablation.py` needs the real scenes and the two synthetic sets in `--data`. It takes
15 minutes on two cores, or an hour with `--all`. It resumes as long as the code is unchanged.
"""

import argparse
import importlib
import sys
import warnings
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from types import ModuleType

import numpy as np
import pandas as pd
import xarray as xr

import gdiv
from gdiv.base.files import read_record, write_json
from gdiv.velocity.stack.checkpoints import hash_code
from gdiv.velocity.stack.product import solve_with
from gdiv.velocity.stack.settings import Settings

__all__ = ["main", "tabulate"]

ROOT = Path(__file__).parents[1]
#: Cases of each set in which the rules act; the real ones have a table of references.
REAL = {"rhone": "swiss/rhone-gps.csv", "ischmeer": "more-ice/millan/ischmeer.csv"}
WORLD = ("icecap", "icefall", "shelf", "shrunk", "stream", "newdem")
CHANGING = ("surge", "slow", "fast", "lake", "narrow", "landsat15")
#: Seeds of the pairs with which the default is repeated; real scenes lose as many rows and columns.
REPEATS = {f"seed {seed}": Settings(seed=seed) for seed in range(3)}
#: Speed from which a cell of Millan et al. (2022) counts, m/yr; slower ones are mostly noise.
FAST = 40
Scorer = Callable[[xr.Dataset], float]


def _load_set(data: Path, name: str) -> ModuleType:
    sys.path.append(str(data / "more-ice"))
    return importlib.import_module(name)


def _open_case(data: Path, name: str) -> tuple[xr.Dataset, Scorer]:
    """Open the cube of a case, and give the function that measures the error of a result."""
    swiss = str(data / "swiss")
    if name in REAL:
        checks, path = _load_set(data, "real_checks"), data / REAL[name]
        places = pd.read_csv(path)
        fast = places[np.hypot(places.vx, places.vy) > FAST]
        places = checks.read_sites(path) if "lon" in places else fast
        cube = gdiv.open_stack(data / Path(REAL[name]).parts[0] / name).load()
        return cube, lambda found: checks.compare(found, places).error
    changing = _load_set(data, "changing_ice")
    if case := changing.CASES.get(name):
        cube = changing.render(case, swiss)
        return cube, lambda found: changing.score(case, cube, found)["annual"]
    world = _load_set(data, "world_ice")
    glacier, cube = world.render(name, swiss, 0, data / "real" / "narrow-warped")
    if np.any(glacier.relief_step):
        cube.coords["terrain"] = "scene", world.in_years(cube.time) > np.mean(glacier.years) + 0.6
    no_peers = np.zeros((2, 2, *cube.glacier.shape))
    return cube, lambda found: world.score(glacier, cube, found, no_peers)["mean"]


def _score_case(data: Path, variants: dict[str, Settings], name: str) -> dict[str, float]:
    warnings.simplefilter("ignore")
    path = ROOT / "runs" / "ablation" / hash_code()[:12] / f"{name}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    errors = read_record(path)
    cube, score = _open_case(data, name)
    for variant in sorted(variants.keys() - errors.keys()):
        crop = slice(variants[variant].seed if name in REAL else 0, None)
        errors[variant] = float(score(solve_with(cube.isel(x=crop, y=crop), variants[variant])))
        write_json(path, errors)
    print(f"{name} is scored", flush=True)
    return {variant: errors[variant] for variant in variants}


def tabulate(errors: pd.DataFrame) -> pd.DataFrame:
    """Turn errors (variants, cases) into changes, %, below the range of the repeated default."""
    changes = 100 * (errors / errors.loc["seed 0"] - 1)
    changes["mean"] = changes.mean(axis=1)
    repeats = changes.loc[list(REPEATS)]
    scatter = (repeats.max() - repeats.min()).to_frame("scatter").T
    return pd.concat([scatter, changes.drop(index=list(REPEATS))])


def main() -> None:
    """Run the command line."""
    switches = {name: on for name, on in asdict(Settings()).items() if isinstance(on, bool)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared")
    parser.add_argument("--rules", nargs="+", choices=list(switches), default=list(switches))
    parser.add_argument("--all", action="store_true", help="use every synthetic case")
    arguments = parser.parse_args()
    data = arguments.data
    if not (data / "more-ice").is_dir():
        parser.error(f"{data} has no folder more-ice; name the folder of the cases with --data")
    cases = [*REAL, *CHANGING, *WORLD]
    if arguments.all:
        cases = [*REAL, *_load_set(data, "changing_ice").CASES, *_load_set(data, "world_ice").CASES]
    switched = {name: replace(Settings(), **{name: not switches[name]}) for name in arguments.rules}
    with ProcessPoolExecutor(2) as pool:
        scores = pool.map(partial(_score_case, data, REPEATS | switched), cases)
        errors = pd.DataFrame(dict(zip(cases, scores, strict=True)))
    print("change of the error when a rule is switched, %")
    print(tabulate(errors).to_string(float_format="{:+.0f}".format))


if __name__ == "__main__":
    main()
