"""Compare the stack with autoRIFT and DIS on real ice, with the same scenes, bands and sites.

``python bench/comparison.py`` prints the error and the processor time of each method; autoRIFT
needs ``make .venv/autorift``. Every method is scored in two ways: with a vector everywhere, and
with only those that it trusts.
"""

import argparse
import time
import warnings
from functools import cache

import cv2
import numpy as np
import pandas as pd
import xarray as xr
from compared_methods import METHODS, Method, annual_pairs
from site_scores import CROPS, read_cells, read_sites, score_cells, score_sites
from swiss_cubes import open_glacier
from tables import mean_with_interval, print_table
from tongues import Tongue

from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, SILVRETTA_GPS

__all__ = ["main", "map_glacier"]

#: Glacier and surveys of each case; one without surveys is compared with Millan's map. Choose
#: nothing on Rhone's test sites.
CASES = {
    "rhone": ("rhone", [RHONE_GPS]),
    "rhone-test": ("rhone", [RHONE_TEST_GPS]),
    "rhone-all": ("rhone", [RHONE_GPS, RHONE_TEST_GPS]),
    "silvretta": ("silvretta", [SILVRETTA_GPS]),
    **{name: (name, []) for name in ("ischmeer", "lang", "mittelaletsch", "oberer-grindelwald")},
}


@cache
def _warm_up(method: Method) -> None:
    """Solve a small case, so that compiling is not timed."""
    small = Tongue(scenes=3).render()
    method.bind(annual_pairs(small)[:1])(small)


@cache
def map_glacier(method: Method, glacier: str, crop: int) -> xr.Dataset:
    """Map a glacier; ``seconds`` is the processor time, also that of autoRIFT's process."""
    _warm_up(method)
    cube = open_glacier(glacier)
    pairs = method.choose(cube)
    begun = time.process_time()
    velocity = method.bind(pairs)(cube.isel(y=np.s_[crop:], x=np.s_[crop:])).load()
    seconds = velocity.attrs.get("seconds", 0) + time.process_time() - begun
    return velocity.assign_attrs(pairs=len(pairs), seconds=seconds)


def print_case(case: str, methods: list[Method]) -> None:
    """Print the scores of some methods on one case, and their errors at each site."""
    glacier, surveys = CASES[case]
    cube, rows, at_sites = open_glacier(glacier), {}, {}
    for method in methods:
        whole = map_glacier(method, glacier, 0)
        if surveys:
            sites = pd.concat(read_sites(name, cube.crs) for name in surveys).sort_index()
            maps = [map_glacier(method, glacier, crop) for crop in CROPS]
            scores, at_sites[method.label] = score_sites(maps, sites)
            first = at_sites[methods[0].label]
            scores["behind the first"] = mean_with_interval(
                at_sites[method.label].error - first.error
            )
        else:
            scores = score_cells(whole, read_cells(glacier))
        rows[method.label] = {"pairs": whole.pairs, "seconds": whole.seconds} | scores
    table = pd.DataFrame.from_dict(rows, orient="index").rename_axis("method")
    print_table(f"{case}, {cube.sizes['scene']} scenes", table)
    if at_sites:
        errors = {label: each.error for label, each in at_sites.items()}
        title = f"{case}: errors at each site, m/yr; sigma and flags are of {methods[0].label}"
        print_table(title, first[["measured", "sigma", "flagged"]].assign(**errors))


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=list(METHODS))
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    arguments = parser.parse_args()
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    cv2.setNumThreads(1)
    for case in arguments.cases:
        print_case(case, [METHODS[name] for name in arguments.methods])


if __name__ == "__main__":
    main()
