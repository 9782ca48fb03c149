"""Two controls of the joint recipe: without the joining of pairs, and without any training."""

import warnings
from contextlib import suppress

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.imagery.local.own_data import StackError
from gdiv.raft.joint_network import set_by_hand
from gdiv.study.story.paper_years import SOLVER, list_years, open_years, select_matched
from gdiv.study.story.recipes import open_scenes
from gdiv.study.story.samples import sample_window
from gdiv.study.study import Study
from gdiv.velocity import joint
from gdiv.velocity.joint.recipe import map_glacier

#: Most pairs of a year; each takes about a third of the time of the joint labels.
MAX_PAIRS = 4


def map_controls(study: Study, window: dict[str, slice] | None = None) -> dict[str, xr.Dataset]:
    """Map a part of a study with the joint recipe, each time without one ingredient.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    window : dict of str to slice, optional
        That part; by default the `sample_window`.

    Returns
    -------
    dict of str to xarray.Dataset
        In "single pairs", the joint Horn-Schunck registers and solves each pair of the paper's
        recipe alone, up to four per year, and these maps are averaged. In "untrained", a joint RAFT
        with five constants that were set by hand reads all pairs. Both are assessed as the maps
        of notebook 05 are.
    """
    window = window or sample_window(study)
    frames, cube = study.open("joint-frames").isel(window), open_scenes(study).isel(window)
    tables = list_years(study)
    years = [
        _solve_alone(cube, select_matched(tables[year], matched))
        for year, matched in open_years(study, SOLVER).items()
    ]
    single = xr.concat(years, "year").mean("year")
    period = study.open("mosaic-joint-labels").attrs
    untrained = _map_untrained(study, frames, window)
    return {"single pairs": single.assign_attrs(period), "untrained": untrained}


def _map_untrained(study: Study, frames: xr.Dataset, window: dict[str, slice]) -> xr.Dataset:
    """Treat the untrained network as notebook 05 treats the trained one; keep only its mean."""
    labels, network = study.open("joint-labels").isel(window), set_by_hand()
    label_years = study.open("joint-year-labels").isel(window)
    motion = joint.predict_frames(frames, network, labels=labels).compute()
    with warnings.catch_warnings(action="ignore"):
        velocity = map_glacier(frames, network, labels, label_years, motion)
    return motion.assign(velocity[["vx", "vy", "v", "flags"]]).assign_attrs(velocity.attrs)


def _solve_alone(cube: xr.Dataset, pairs: pd.DataFrame) -> xr.Dataset:
    """Average the labels of some single pairs, each where both of its scenes show the ice."""
    gap = xr.full_like(cube.glacier, np.nan, np.float32).reset_coords(drop=True)
    maps = [xr.Dataset({"vx": gap, "vy": gap})]
    sample = np.unique(np.linspace(0, len(pairs) - 1, MAX_PAIRS, dtype=int))
    for scenes in pairs[["reference", "secondary"]].to_numpy()[sample].tolist():
        with suppress(StackError):  # a cloud may hide the whole window
            frames = joint.prepare_frames(cube.sel(scene=scenes)).compute()
            labels = joint.label_frames(frames).compute().reset_coords(drop=True)
            with warnings.catch_warnings(action="ignore"):
                velocity = joint.assess_motion(frames, labels).reset_coords(drop=True)
            maps.append(velocity[["vx", "vy"]].where(labels.pairs > 0))
    return xr.concat(maps, "pair").mean("pair")
