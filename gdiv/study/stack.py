"""The stack of a study: solve it, score it beside the mosaic of pairs, and publish it."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.stack import STACK
from gdiv.stack.summary import ENOUGH_SEASONS
from gdiv.stack.velocity import annual_velocity, velocity_from_stack
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth
from gdiv.velocity.grid_mapping import GRID_MAPPING, with_crs
from gdiv.velocity.stake_scores import score_stakes
from gdiv.velocity.stakes import compare_with_stakes
from gdiv.velocity.validation import check_mosaic

__all__ = ["compare_with_mosaic", "is_better", "solve_stack", "stack_product"]

#: Factor of the catalog's largest speed up to which the search goes.
SPEED_MARGIN = 1.5


def solve_stack(study: Study) -> xr.Dataset:
    """Solve all usable scenes of a study at once; blocks run on its cluster, if it has one."""
    cube = study.open("cube").assign_attrs(crs=study.glacier.crs)
    masks = study.open("masks").load()
    if (elevation := study.elevation_on(study.grid)) is not None:
        masks["elevation"] = (("y", "x"), elevation)
    return velocity_from_stack(cube, masks, max_speed=SPEED_MARGIN * study.glacier.speed[1])


def stack_product(study: Study) -> xr.Dataset:
    """Add the provenance of a study to its saved stack."""
    stack = study.open(STACK).load()
    scenes = " ".join(study.open("cube").scene.values.tolist())
    title = f"Surface velocity from the stack: {study.subject}"
    stack = stack.assign_attrs(study.provenance(), title=title, scenes=scenes)
    return with_crs(stack.drop_vars(GRID_MAPPING, errors="ignore"), study.glacier.crs)


def compare_with_mosaic(study: Study) -> pd.DataFrame:
    """Score the stack and the mosaic of RAFT hybrid, each against the motion of its own period."""
    masks = study.open("masks").load()
    stack = study.open(STACK).load()
    truth, stakes = read_truth(study.companions, masks), study.stakes()
    # Both are scored on the ground that the stack covers.
    ice, stable = masks.glacier.values, masks.stable.values & stack.vx.notnull().values
    surveys = study.open("surveys").query("matcher == 'raft'")
    years = study.open("annual-raft").year.values
    own = compare_with_stakes(annual_velocity(stack), stakes, crs=study.glacier.crs)
    rows = {}
    for name, velocity, table in (
        (STACK, stack, own[own.year.isin(years)]),
        ("raft", study.open("mosaic-raft").load(), surveys),
    ):
        rows[name] = check_mosaic(velocity, truth, ice, stable, table)
        rows[name]["valid"] = float(velocity.vx.notnull().values[ice].mean())
        rows[name]["compared"] = score_stakes(table)["compared"]
    columns = ["rmse", "rmse_low", "rmse_high", "along", "covered", "valid", "nmad"]
    return pd.DataFrame(rows).T[[*columns, "stakes", "compared"]]


def is_better(scores: pd.DataFrame, stack: xr.Dataset) -> bool:
    """Decide for the stack by the truth, else by the stakes, else by its number of seasons."""
    for score in ("rmse", "stakes"):
        own, other = scores[score][[STACK, "raft"]]
        if np.isfinite(own):
            return not other <= own
    return stack.sizes["time"] + 1 >= ENOUGH_SEASONS
