"""Compare the error and the time of the stack with those of autoRIFT and DIS.

``python bench/comparison.py`` runs all cases on one thread; autoRIFT needs ``make .venv/autorift``.
All methods get the same scenes and bands. The large case is synthetic, and the others are real.
"""

import argparse
import time
import warnings

import cv2
import dask
import numpy as np
import pandas as pd
import xarray as xr
from methods import METHODS, Method, annual_pairs, stack_pairs
from scoring import (
    CROPS,
    mean_with_interval,
    open_glacier,
    print_table,
    read_cells,
    read_sites,
    score_cells,
    score_sites,
)
from tongues import Tongue
from valleys import Valleys

from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, SILVRETTA_GPS

#: Glaciers with their surveys. Choose nothing on Rhone's test sites.
SURVEYS = {"rhone": [RHONE_GPS, RHONE_TEST_GPS], "silvretta": [SILVRETTA_GPS]}
#: Glaciers that are compared with the map of Millan et al. (2022).
STEEP = ["ischmeer", "lang", "mittelaletsch", "oberer-grindelwald"]
#: Height, width, valleys and scenes of the large case.
LARGE = (1000, 1000, 1, 20)


def map_cube(method: Method, cube: xr.Dataset, crop: int = 0) -> xr.Dataset:
    """Map a cube. The ``seconds`` of a peer are those of its matching alone."""
    pairs = method.choose(cube)
    begun = time.process_time()
    velocity = method.bind(pairs)(cube.isel(y=np.s_[crop:], x=np.s_[crop:])).load()
    seconds = velocity.attrs.get("seconds", time.process_time() - begun)
    return velocity.assign_attrs(pairs=len(pairs), seconds=seconds)


def print_scores(title: str, cube: xr.Dataset, rows: dict[str, dict[str, object]]) -> None:
    """Print the scores of each method, with the time that it needs for the pairs of the stack."""
    table = pd.DataFrame.from_dict(rows, orient="index").rename_axis("method")
    count = len(stack_pairs(cube))
    table[f"seconds for {count} pairs"] = count * table.seconds / table.pairs
    print_table(f"{title}, {cube.sizes['scene']} scenes", table)


def compare_at_sites(glacier: str, methods: list[Method]) -> None:
    """Score the methods at GPS sites, and print their errors at each."""
    cube, rows, errors = open_glacier(glacier), {}, {}
    halves = [read_sites(name, cube.crs) for name in SURVEYS[glacier]]
    sites = pd.concat(halves).sort_index()
    for method in methods:
        maps = [map_cube(method, cube, crop) for crop in CROPS]
        scores, table = score_sites(maps, sites)
        errors[method.label] = table.error
        scores["behind the first"] = mean_with_interval(table.error - errors[methods[0].label])
        if len(halves) > 1:
            scores["test sites"] = table.error[halves[1].index].mean()
        rows[method.label] = scores | {"pairs": maps[0].pairs, "seconds": maps[0].seconds}
    print_scores(glacier, cube, rows)
    print_table(f"{glacier}: errors at each site, m/yr", table[["measured"]].assign(**errors))


def compare_on_cells(
    title: str, cube: xr.Dataset, cells: pd.DataFrame, methods: list[Method]
) -> None:
    """Score the methods on the cells of another map, or of the truth."""
    rows = {}
    for method in methods:
        found = map_cube(method, cube)
        costs = {"pairs": found.pairs, "seconds": found.seconds}
        rows[method.label] = score_cells(found, cells) | costs
    print_scores(title, cube, rows)


def main() -> None:
    """Run the command line."""
    cases = [*SURVEYS, *STEEP, "large"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=list(METHODS))
    parser.add_argument("--cases", nargs="+", choices=cases, default=cases)
    arguments = parser.parse_args()
    methods = [METHODS[name] for name in arguments.methods]
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    cv2.setNumThreads(1)
    dask.config.set(num_workers=1)
    map_cube(METHODS["stack"], Tongue(scenes=3).render())  # so that compiling is not timed
    for case in arguments.cases:
        if case in SURVEYS:
            compare_at_sites(case, methods)
        elif case in STEEP:
            compare_on_cells(case, open_glacier(case), read_cells(case), methods)
        else:
            valleys = Valleys(*LARGE)
            plain = [each for each in methods if each.choose in (stack_pairs, annual_pairs)]
            compare_on_cells("a synthetic megapixel", valleys.cube(), valleys.truth(16), plain)


if __name__ == "__main__":
    main()
