"""The glaciers on which the pretrained joint RAFT is tested, each with its reference.

Real ice is compared with the stack's trusted ice above 10 m/yr, and the twin with its truth. The
network gets the near infrared alone, as in a study.
"""

from functools import cache
from typing import NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from kept_results import kept_folder, kept_map
from site_scores import read_sites

import gdiv
from gdiv.study.story.second_glacier import MOVING
from gdiv.twin.truth import read_truth, true_velocity
from gdiv.validation.real_data import sets

__all__ = ["Case", "load_real", "load_twin", "open_real", "shuffle_dates"]


class Case(NamedTuple):
    """Scenes, and the velocity of the ice that is scored."""

    cube: xr.Dataset
    reference: xr.Dataset
    sites: dict[str, pd.DataFrame]


def open_real(name: str) -> xr.Dataset:
    """Load the scenes of a Swiss glacier."""
    return gdiv.open_stack(sets.fetch_set(sets.STACKS[name])).load()


@cache
def load_real(name: str) -> Case:
    """Load the near infrared of a Swiss glacier, with its stack as the reference."""
    cube = open_real(name)
    stack = kept_map("stack", gdiv.velocity_from_stack, cube)
    reference = stack[["vx", "vy"]].where((stack["flags"] == 0) & (stack.v > MOVING))
    sites = {}
    if name == "rhone":
        both = [read_sites(each, cube.crs) for each in (sets.RHONE_GPS, sets.RHONE_TEST_GPS)]
        sites = {"all sites": pd.concat(both), "test sites": both[1]}
    return Case(cube.sel(band=["B08"]), reference, sites)


@cache
def load_twin() -> Case:
    """Render the twin of the Mer de Glace, with its truth as the reference."""
    study = gdiv.open_study("mer-de-glace", workspace=kept_folder("joint", "twin"))
    source = study.scene_source()
    items = gdiv.find_items(source, study.glacier, study.seasons)
    study.save("items", items)
    masks = gdiv.make_masks(study.outline(), study.grid)
    ground = masks.glacier.values, masks.stable.values
    table = gdiv.judge_scenes(items, source, study.glacier, study.grid, *ground)
    cube = gdiv.load_cube(items, table, source, study.grid).assign(masks).load()
    span = [str(day)[:10] for day in np.sort(cube.time.values)[[0, -1]]]
    truth = true_velocity(read_truth(study.companions, masks), 1.0, span)
    return Case(cube, truth[["vx", "vy"]].where(masks.glacier), {})


def shuffle_dates(cube: xr.Dataset) -> xr.Dataset:
    """Give each scene the date of another."""
    return cube.assign_coords(
        time=("scene", np.random.default_rng(0).permutation(cube.time.values))
    )
