"""Score the joint recipe on whole maps, in a year without labels, and at the Rhone Glacier's GPS.

Real ice is compared with the stack's trusted ice above 10 m/yr, and the twin with its truth. The
recipe gets the near infrared alone, as in a study. `make results ONLY=joint` runs this.
"""

import warnings
from collections.abc import Callable
from functools import cache, partial
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from kept_results import Rows, identify, kept_folder, kept_map
from method_versions import ROOT
from site_scores import read_sites, score_sites
from threads import set_threads

import gdiv
from gdiv.flow.raft.joint import set_by_hand
from gdiv.study.story.second_glacier import MOVING
from gdiv.twin.truth import read_truth, true_velocity
from gdiv.validation.real_data import sets
from gdiv.velocity import joint
from gdiv.velocity.joint.chunks import solve_chunks
from gdiv.velocity.joint.ladder import peak_of_costs
from gdiv.velocity.joint.prediction import JointNetwork

__all__ = [
    "Case",
    "load_real",
    "load_twin",
    "main",
    "open_real",
    "score_labels",
    "score_network",
    "shuffle_dates",
]

TARGET = ROOT / "results" / "published" / "bench-joint.json"
METHODS = "joint stack twin loading"
SEEDS = (0, 1)
#: Windows of the peak of the costs, cells; each case counts its best.
WINDOWS = (0.7, 1.5, 2.5)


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


CASES: dict[str, Callable[[], Case]] = {
    "rhone": partial(load_real, "rhone"),
    "ischmeer": partial(load_real, "ischmeer"),
    "twin": load_twin,
}


def _score(case: Case, velocity: xr.Dataset) -> dict[str, float]:
    """Score all vectors, also flagged ones; a gap counts as no motion."""
    scored = case.reference.vx.notnull().values
    names = "vx", "vy"
    error = np.array([velocity[n].fillna(0).values - case.reference[n].values for n in names])
    sigma = np.array([velocity[f"{name}_error"].values for name in names])
    trusted, length = velocity["flags"].values == 0, np.hypot(*error)[scored]
    return {
        "mean": float(length.mean()),
        "rms": float(np.sqrt(np.mean(length**2))),
        "trusted": float(trusted[scored].mean()),
        "silent": float((trusted & (abs(error) > 3 * sigma).any(0))[scored].mean()),
    }


def _at_sites(case: Case, velocity: xr.Dataset) -> dict[str, Any]:
    return {name: score_sites([velocity], sites) for name, sites in case.sites.items()}


def shuffle_dates(cube: xr.Dataset) -> xr.Dataset:
    """Give each scene the date of another."""
    return cube.assign_coords(
        time=("scene", np.random.default_rng(0).permutation(cube.time.values))
    )


def score_labels(case: Case) -> dict[str, Any]:
    """Score the ladder, the labels, the peak of the costs, and the labels of shuffled dates."""
    frames = joint.prepare_frames(case.cube).compute()
    labels = joint.label_frames(frames).compute()
    motions = {
        "zero": (0 * labels).assign_attrs(solver="zero"),
        **joint.climb_ladder(frames),
        "labels": labels,
    }
    motions["untrained"] = joint.predict_frames(frames, set_by_hand())
    maps = {name: joint.assess_motion(frames, each) for name, each in motions.items()}
    rows: dict[str, Any] = {name: _score(case, each) for name, each in maps.items()}
    solvers = (partial(peak_of_costs, window=window) for window in WINDOWS)
    peaks = (solve_chunks(each, frames, None, "peak") for each in solvers)
    scores = [_score(case, joint.assess_motion(frames, each)) for each in peaks]
    rows["peak"] = min(scores, key=lambda score: score["rms"])

    shuffled = joint.prepare_frames(shuffle_dates(case.cube))
    rows["shuffled"] = _score(case, joint.assess_motion(shuffled, joint.label_frames(shuffled)))
    return rows | _at_sites(case, maps["labels"])


def _train(frames: xr.Dataset, seed: int) -> tuple[xr.Dataset, JointNetwork]:
    labels = joint.label_frames(frames).compute()
    checkpoint = kept_folder("joint", "joint", labels, seed) / "raft.safetensors"
    training = joint.JointTraining(frames, labels, checkpoint, seed=seed)
    for costs, label in training:
        training.update(training.loss(training.predict(costs), label))
    return labels, training.network


def score_network(case: Case, seed: int) -> dict[str, Any]:
    """Score a network of all years, and another on a year whose pairs gave it no labels."""
    frames = joint.prepare_frames(case.cube).compute()
    labels, network = _train(frames, seed)
    velocity = joint.assess_motion(frames, joint.predict_frames(frames, network), labels)
    rows = {"network": _score(case, velocity), **_at_sites(case, velocity)}

    # Each seed holds out another year. No pair joins frames of two geometries.
    year, unseen = list(joint.split_years(frames).items())[-1 - seed]
    cut = frames.assign_coords(geometry=2 * frames["geometry"] + (frames.season >= year))
    _, other = _train(cut, seed)
    held_out = joint.assess_motion(unseen, joint.predict_frames(unseen, other))
    rows["held out"] = _score(case, held_out) | {"year": year}
    return rows | {"controls": joint.control_network(unseen, labels, other)}


def main() -> None:
    """Run the command line."""
    set_threads(1)
    warnings.simplefilter("ignore", UserWarning)  # the scores count the flags
    rows = Rows(TARGET)
    scorers = {"labels": score_labels}
    scorers |= {f"seed {seed}": partial(score_network, seed=seed) for seed in SEEDS}
    for name, make in CASES.items():
        for row, score in scorers.items():
            compute = partial(score, make())
            rows.keep((name, row), identify(METHODS, compute), compute)


if __name__ == "__main__":
    main()
