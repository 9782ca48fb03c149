"""The stack of a study: solve it, add the provenance, and score it."""

import numpy as np
import xarray as xr

from gdiv.checks.twin_scores import compare_with_truth, score_intervals, true_mosaic
from gdiv.maps.summaries import stable_ground_velocity
from gdiv.maps.tiled import TILE, fits_memory
from gdiv.pixels.arrays import Mask
from gdiv.raft.joint_labels import Labels, label_frames
from gdiv.scenes.grid import GRID_MAPPING, with_crs
from gdiv.stack import STACK
from gdiv.stack.checkpoints import CHECKPOINTS
from gdiv.stack.notes import warn_of_notes
from gdiv.study.job import find_store
from gdiv.study.stored.results import await_result
from gdiv.study.study import Study
from gdiv.study.useful_scenes import open_useful
from gdiv.twin.truth import read_truth


def solve_labels(study: Study) -> Labels:
    """Solve the stack of a study for the joint RAFT; later calls reuse its blocks.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose notebook 02 has saved the masks.

    Returns
    -------
    gdiv.raft.joint_labels.Labels
        As from `gdiv.label_frames`; a map that exceeds the memory is lazy.
    """
    cube = open_useful(study)
    return label_frames(
        cube, checkpoints=study.folder / CHECKPOINTS, store=find_store(study.folder, cube)
    )


def solve_stack(study: Study, lazy: bool = False) -> xr.Dataset:
    """Solve all scenes of a study at once; blocks run on its cluster, if it has one.

    It also has the scenes that pairs cannot use, and blue and red if all scenes have these bands.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose notebook 02 has saved the masks.
    lazy : bool, optional
        Leave a map that exceeds the memory among the checkpoints, and open it lazily. Save it
        before `Study.publish_stack`, which removes them.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.velocity_from_stack`, with ``vx`` and ``vy`` (m/yr) on ``(y, x)``.
    """
    await_result("joint-labels")  # whose blocks are reused
    labels = solve_labels(study)
    names = labels.stack.cube.scene.values.tolist()
    velocity = labels.velocity.drop_encoding().assign_attrs(scenes=" ".join(names))
    warn_of_notes(velocity)
    if lazy and velocity.chunks:
        return velocity.chunk(y=2 * TILE, x=2 * TILE)
    return velocity.compute()


def stack_product(study: Study, lazy: bool = False) -> xr.Dataset:
    """Add the provenance of a study to its saved stack.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has saved the result of `solve_stack`.
    lazy : bool, optional
        Do not load a map that exceeds the memory.

    Returns
    -------
    xarray.Dataset
        The stack, with its title, scenes and CRS.
    """
    stack = study.open(STACK)
    if not lazy or fits_memory(stack):
        stack = stack.load()
    title = f"Surface velocity from the stack: {study.subject}"
    # The release that has solved a stack decides what its numbers mean.
    solver = {
        name: stack.attrs[name] for name in ("source", "code", "versions") if name in stack.attrs
    }
    stack = stack.assign_attrs(study.provenance() | solver, title=title)
    return with_crs(stack.drop_vars(GRID_MAPPING, errors="ignore"), study.glacier.crs)


def score_stack(study: Study, stack: xr.Dataset) -> dict[str, float]:
    """Score the stack on stable ground, and on ice against the true motion of a twin.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``masks``.
    stack : xarray.Dataset
        From `stack_product`.

    Returns
    -------
    dict of str to float
        The ``valid`` fraction of the ice, and the ``nmad`` of stable ground (m/yr). If the truth is
        known, also the ``rmse`` (m/yr) with the ends of its 95 % interval, the bias ``along`` the
        flow (%), and the fraction of the errors that one stated sigma has ``covered``.
    """
    masks = study.open("masks").load()
    ice = masks.glacier.values
    scores = {
        "valid": float(stack.vx.notnull().values[ice].mean()),
        "nmad": stable_ground_velocity(stack, masks.stable.values)["nmad"],
    }
    if (truth := read_truth(study.companions, masks)) is None:
        return scores
    true = true_mosaic(stack, truth)
    errors = compare_with_truth(stack, true, ice) | score_intervals(stack, true, ice)
    scores |= {name: errors[name] for name in ("rmse", "rmse_low", "rmse_high")}
    return scores | {"along": 100 * errors["along"], "covered": _coverage(stack, true, ice)}


def _coverage(stack: xr.Dataset, true: xr.Dataset, ice: Mask) -> float:
    """Fraction of the errors of both components that lie within one stated sigma."""
    errors = np.array([abs(stack[name] - true[name]).values[ice] for name in ("vx", "vy")])
    sigmas = np.array([stack[name].values[ice] for name in ("vx_error", "vy_error")])
    is_known = np.isfinite(errors + sigmas)
    return float((errors <= sigmas)[is_known].mean()) if is_known.any() else np.nan
