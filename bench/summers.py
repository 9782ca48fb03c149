"""Compare weights of the RAFT for composites on real glaciers that none of them has learned from.

`python bench/summers.py FILE...` prints the mean distance in m/yr from the stack, or from GPS, for
each file, the shipped weights, the untrained network and zero motion. Brackets span three crops.
"""

import argparse
import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import xarray as xr
from method_rows import moving_ice, open_glacier, stack_of
from site_scores import CROPS, read_sites, score_sites
from threads import set_threads

import gdiv
from gdiv.flow.matchers.raft_alone import RaftAlone
from gdiv.flow.raft.checkpoints import SHIPPED
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.recipe import new_network
from gdiv.images.arrays import Component, Image
from gdiv.validation.real_data.sets import RHONE_GPS, SILVRETTA_GPS

__all__ = ["main"]

#: Glaciers with their surveys. Rhone has guided the method, and so does not decide between weights.
GLACIERS = {"zmutt": None, "ischmeer": None, "silvretta": SILVRETTA_GPS, "rhone": RHONE_GPS}

Score = Callable[[xr.Dataset], float]


class Candidate:
    """The matcher ``raft-alone``, with other weights for the ice of composites."""

    name = RaftAlone.name

    def __init__(self, network: Raft) -> None:
        self.network = network

    def match(
        self, reference: Image, secondary: Image, *, stationary: Image | None = None
    ) -> tuple[Component, ...]:
        """Match the ice with these weights, and the ground with the shipped ones for pairs."""
        network = None if stationary is None else self.network
        return RaftAlone().match(reference, secondary, network=network, stationary=stationary)


def _from_stack(stack: xr.Dataset, found: xr.Dataset) -> float:
    """Mean distance on the stack's trusted, moving ice; a gap counts as zero motion."""
    error = found[["vx", "vy"]].reindex_like(stack).fillna(0) - stack[["vx", "vy"]]
    return float(np.hypot(error.vx, error.vy).where(moving_ice(stack)).mean())


def _from_gps(sites: pd.DataFrame, found: xr.Dataset) -> float:
    return float(score_sites([found], sites)["error"][0])


def _references(survey: str | None, cube: xr.Dataset) -> dict[str, Score]:
    """The scores that a glacier allows."""
    scores: dict[str, Score] = {}
    stack = stack_of(cube)
    if (stack["flags"] == 0).any():
        scores["stack"] = partial(_from_stack, stack)
    if survey:
        scores["GPS"] = partial(_from_gps, read_sites(survey, cube.crs))
    return scores


def _map_crops(cube: xr.Dataset, network: Raft) -> list[xr.Dataset]:
    crops = (cube.isel(y=np.s_[crop:], x=np.s_[crop:]) for crop in CROPS)
    return [gdiv.velocity_from_composites(crop, matcher=Candidate(network)) for crop in crops]


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weights", nargs="*", type=Path, metavar="FILE")
    files = {str(path): path for path in parser.parse_args().weights}
    files["shipped"] = SHIPPED.with_stem("composites")
    networks = {name: gdiv.load_weights(path)[0] for name, path in files.items()}
    networks["untrained"] = new_network("composites").eval()
    set_threads(1)
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    for glacier, survey in GLACIERS.items():
        cube = open_glacier(glacier)
        maps = {name: _map_crops(cube, network) for name, network in networks.items()}
        maps["zero motion"] = [xr.Dataset(dict.fromkeys(["vx", "vy"], 0.0 * cube.glacier))]
        for reference, score in _references(survey, cube).items():
            print(f"{glacier}, from {reference}", flush=True)
            for name, crops in maps.items():
                errors = [score(each) for each in crops]
                print(f"  {np.mean(errors):5.1f} ({min(errors):.1f} to {max(errors):.1f}) {name}")


if __name__ == "__main__":
    main()
