"""Turn a cube into a dataset of frames: register its scenes, choose the reach, and merge them."""

from functools import partial
from typing import Any

import dask.array as da
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.parallel import load_in_task
from gdiv.imagery.local.own_data import REVERSED, StackError, standardise_cube
from gdiv.imagery.local.own_masks import Masks
from gdiv.pixels.arrays import Image, Series
from gdiv.pixels.cells import CELL, distance_from
from gdiv.pixels.windows import Window
from gdiv.stack.drift import DRIFT
from gdiv.stack.notes import name_lacks, name_moving_ground
from gdiv.stack.preparation import MIN_SIDE, Problem
from gdiv.stack.product import describe_problem, describe_scenes
from gdiv.stack.scenes import Integers
from gdiv.velocity.joint.dataset import SCENE
from gdiv.velocity.joint.frames import (
    MAIN,
    SHORT,
    find_stationary,
    list_pairs,
    merging_weights,
)
from gdiv.velocity.joint.reach import find_reach, sample_places, score_dates, usual_interval
from gdiv.velocity.joint.registered import register_cube
from gdiv.velocity.joint.windows import map_windows

#: Scenes per orbit and summer from which pairs stay within their orbit. Registration leaves some
#: parallax on thinned ice, but with fewer scenes the further pairs matter more.
CROWDED = 3
#: Pixels inside the outline that are left out. The edge of the ice stays, and would hold it back.
EDGE = 2
#: Pixels around a chunk on which the stationary layer depends.
STATIONARY_HALO = 48
#: Score of the dates that about one shuffle in a hundred reaches.
DATED = 2.5
MISDATED = (
    "scenes of nearby dates are no more alike than others, so all ice is flagged; unless the "
    "surface is still, check the dates of the scenes"
)
ENLARGED = (
    "the images were enlarged from pixels of about {:.2g} m, so all ice is flagged; load them in "
    "their own pixels, or use gdiv.velocity_from_stack, which matches them at that size"
)
MIXED = (
    "every pair joins two orbits or two terrain models, which displaces the ice, so all of it is "
    "flagged; add scenes of one orbit and one processing baseline"
)


def prepare_frames(
    cube: xr.Dataset | xr.DataArray, masks: Masks | None = None, max_speed: float | None = None
) -> xr.Dataset:
    """Register the scenes of a cube, and merge those of a few weeks into frames.

    The registration and a sample of the motion are computed now; the frames are lazy. Registered
    scenes of over 0.5 GB wait in a temporary folder, or in the memory of a cluster.

    Parameters
    ----------
    cube, masks : xarray.Dataset
        As in `gdiv.velocity_from_stack`.
    max_speed : float, optional
        Speed up to which the ice is searched at least, m/yr. A limit saves time. By default the
        search reaches as far as the shortest pairs allow.

    Returns
    -------
    xarray.Dataset
        The ``contrast`` of the ice and its ``stationary`` part, ``(frame, y, x)`` with zero for no
        data. The attribute ``interval`` is the time of the main pairs in years, and ``reach`` the
        motion of most ice in it, in pixels. ``scene_contrast`` has the single scenes, whose pairs
        measure faster ice; a selection of frames uses only its own.

    Raises
    ------
    StackError
        If fewer than two scenes show the ice.
    """
    if max_speed is not None and not 0 < max_speed < np.inf:
        raise StackError(f"max_speed must be a positive speed in m/yr, got {max_speed}")
    cube = standardise_cube(cube, masks, MIN_SIDE)
    problem, ice = describe_problem(cube), cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    layers = register_cube(cube, problem, ice, stable)
    scenes, true_pixel, is_moving = layers[:-2], layers[-2].max(), layers[-1] > 0
    seen = scenes != 0
    shown, ground, moving, true_pixel = da.compute(
        (seen & ice).any((1, 2)), (seen.any(0) & stable).sum(), is_moving.sum(), true_pixel
    )
    if shown.sum() < 2:
        raise StackError("fewer than two scenes show the ice; add scenes, or check the outline")

    has_ground = bool(ground - moving >= DRIFT.min_ground * CELL**2)
    inner = distance_from(~ice) > EDGE
    inner = da.from_array(inner, scenes.chunks[1:])
    cube, scenes = cube.isel(scene=shown), scenes[np.flatnonzero(shown)] * inner
    problem = describe_problem(cube)
    usual = usual_interval(problem.years, problem.seasons)
    geometry, is_sound = _choose_geometry(problem, usual)
    sample = sample_places(scenes, ice)
    interval, reach = find_reach(sample, problem.years, geometry, usual)
    # On ice that needs pairs of days, no two scenes are alike.
    is_misdated = interval > SHORT and score_dates(sample, problem.years / usual) < DATED
    faults = [] if is_sound else [MIXED]
    if is_misdated:
        faults.append(MISDATED)
    if true_pixel > 1:
        faults.append(ENLARGED.format(true_pixel * problem.spacing))
    notes = [
        *faults,
        *name_moving_ground(moving / max(ground, 1)),
        *name_lacks(problem, has_ground),
    ]
    frames = _merge(cube, scenes, problem, geometry, interval)
    frames.attrs = describe_scenes(cube, "the joint recipe") | {
        **{name: cube.attrs[name] or "" for name in ("crs", REVERSED) if name in cube.attrs},
        "spacing": problem.spacing,
        "interval": interval,
        "reach": reach,
        **({"max_speed": max_speed} if max_speed else {}),
        "has_ground": int(has_ground),
        "is_sound": int(not faults),
        "notes": "\n".join(notes),
    }
    return frames


def _choose_geometry(problem: Problem, interval: float) -> tuple[Integers, bool]:
    """Label the scenes that may be paired; False if every pair joins two orbits or terrains."""

    def has_pairs(labels: Integers) -> bool:
        return bool(list_pairs(problem.years / interval, labels, SHORT, MAIN))

    passes = pd.crosstab(problem.orbits, problem.seasons).to_numpy()
    is_sound = has_pairs(problem.views)
    if is_sound and passes.mean() >= CROWDED:
        return problem.views, True
    if has_pairs(problem.terrains):
        return problem.terrains, is_sound
    return np.zeros_like(problem.terrains), is_sound


def _merge_window(scenes: Any, weights: Image, time: Series, window: Window, _: Window) -> Image:
    contrast = np.tensordot(weights, load_in_task(scenes[:, *window]), 1)
    return np.concatenate([contrast, find_stationary(contrast, time)])


def _merge(
    cube: xr.Dataset, scenes: Any, problem: Problem, geometry: Integers, interval: float
) -> xr.Dataset:
    time = problem.years / interval
    weights = merging_weights(time, geometry)
    groups = [np.flatnonzero(row) for row in weights]
    merge = partial(_merge_window, scenes, weights, weights @ time / weights.sum(1))
    shape = scenes.shape[1:]
    layers = map_windows(
        merge, (2 * len(groups), *shape), scenes.chunksize[1:], STATIONARY_HALO, "frames"
    )
    contrast, stationary = layers[: len(groups)], layers[len(groups) :]

    dates, firsts = pd.DatetimeIndex(cube.time.values), [group[0] for group in groups]
    axes = "frame", "y", "x"
    frames = cube.drop_dims(["scene", "band"]).compute()
    frames["contrast"] = axes, contrast, {"units": "1", "long_name": "registered local contrast"}
    stays = {"units": "1", "long_name": "part of the contrast that stays in place"}
    frames["stationary"] = axes, stationary, stays
    single = {"units": "1", "long_name": "registered local contrast of each scene"}
    frames["scene_contrast"] = (SCENE, "y", "x"), scenes.rechunk({0: -1}), single
    middles = pd.DatetimeIndex([dates[group].mean().round("s") for group in groups])
    owners = weights.argmax(0)
    return frames.assign_coords(
        scene_id=(SCENE, np.array(list(map(str, cube.scene.values)), object)),
        scene_frame=(SCENE, owners),
        scene_days=(SCENE, (dates - middles[owners]) / pd.Timedelta(days=1)),  # after its frame
        scene_view=(SCENE, problem.views),
        scene_orbit=(SCENE, cube.orbit.values),
        number=("frame", np.arange(len(groups))),
        time=("frame", middles),
        season=("frame", problem.seasons[firsts]),
        geometry=("frame", geometry[firsts]),
        scenes=("frame", [len(group) for group in groups]),
    )
