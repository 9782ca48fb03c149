"""Compare the stack with autoRIFT and DIS on real ice, with the same scenes, bands and sites.

`make results` runs this script. Every method is scored in two ways: with a vector everywhere, and
with only those that it trusts.
"""

import warnings
from functools import cache, partial
from typing import Any

import cv2
import numpy as np
import pandas as pd
import xarray as xr
from compared_methods import METHODS, Method, annual_pairs
from kept_results import Rows, identify, kept_map
from method_rows import open_glacier
from method_versions import ROOT
from site_scores import CROPS, read_cells, read_sites, score_cells, score_sites

from gdiv.base.safe_writing import write_json
from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, SILVRETTA_GPS
from gdiv.twin.tongues import Tongue

__all__ = ["main", "map_glacier"]

TARGET = ROOT / "results" / "published" / "bench-comparison.json"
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


def map_glacier(method: Method, glacier: str, crop: int = 0) -> xr.Dataset:
    """Map a glacier, unless the map is kept."""
    cube = open_glacier(glacier)
    solve = method.bind(method.choose(cube))
    return kept_map(method.uses, solve, cube.isel(y=np.s_[crop:], x=np.s_[crop:]))


def score_glacier(method: Method, glacier: str, surveys: list[str]) -> dict[str, Any]:
    """Score a method on one case."""
    _warm_up(method)
    cube, velocity = open_glacier(glacier), map_glacier(method, glacier)
    pairs = len(method.choose(cube))
    row = {"scenes": cube.sizes["scene"], "pairs": pairs, "seconds": velocity.seconds}
    if not surveys:
        return row | score_cells(velocity, _read_reference(glacier, surveys))
    maps = [map_glacier(method, glacier, crop) for crop in CROPS]
    return row | score_sites(maps, _read_reference(glacier, surveys))


def _read_reference(glacier: str, surveys: list[str]) -> pd.DataFrame:
    if not surveys:
        return read_cells(glacier)
    return pd.concat(read_sites(name, open_glacier(glacier).crs) for name in surveys).sort_index()


def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    cv2.setNumThreads(1)
    rows = Rows(TARGET)
    table = {name: {"label": method.label} for name, method in METHODS.items()}
    for name, method in METHODS.items():
        for case, (glacier, surveys) in CASES.items():
            cube, reference = open_glacier(glacier), _read_reference(glacier, surveys)
            inputs = cube, method.choose(cube), reference.round(2).to_numpy()
            key = identify(method.uses, method.solve, score_glacier, inputs)
            score = partial(score_glacier, method, glacier, surveys)
            table[name][case] = rows.keep((name, case), key, score)
    write_json(TARGET, table)


if __name__ == "__main__":
    main()
