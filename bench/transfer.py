"""Compare the pretrained joint RAFT with Horn-Schunck on the cases of `transfer_cases.py`.

Horn-Schunck gets the best of its settings for each figure. Without arguments, it scores the shipped
weights and their second seed, and publishes that; `make results ONLY=transfer` runs this.
"""

import argparse
import warnings
from functools import lru_cache
from pathlib import Path
from typing import Any

import numpy as np
import xarray as xr
from kept_results import kept_folder, stored
from method_versions import ROOT
from threads import set_threads
from tqdm import tqdm
from transfer_cases import GROUPS, ROWS, Selection, list_selections, open_case, score_squares

from gdiv.base.files import read_record, write_json
from gdiv.flow.raft.checkpoints import fingerprint, load_weights
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.raft.joint import set_by_hand
from gdiv.images.arrays import Flow
from gdiv.velocity import joint
from gdiv.velocity.joint.areas import load_levels
from gdiv.velocity.joint.chunks import to_dataset
from gdiv.velocity.joint.fields import enlarge
from gdiv.velocity.joint.guide import PRETRAINED
from gdiv.velocity.joint.labels import refine
from gdiv.velocity.joint.levels import Level
from gdiv.velocity.joint.prediction import predict_levels
from gdiv.velocity.joint.search import search_levels
from gdiv.velocity.joint.support import append_checks
from gdiv.velocity.stack.inputs.cells import PATCH

__all__ = ["SEEDS", "SETTINGS", "TARGET", "main", "map_selection"]

TARGET = ROOT / "results" / "published" / "bench-transfer.json"
#: Scores of other weights or glaciers.
TRIAL = ROOT / "runs" / "joint" / "transfer.json"
#: The second comes from ``python -m training.joint_raft --seed 1``.
SEEDS = [PRETRAINED, ROOT / "bench" / "second-seed.safetensors"]
#: Warps and smoothness of Horn-Schunck; the first are those of the labels. On the training
#: glaciers, more smoothness was worse in every row.
SETTINGS = ((5, 0.7), (10, 0.35), (10, 0.7), (20, 0.7))
RIVAL = "tuned Horn-Schunck"
RESAMPLES = 2000


@lru_cache(1)
def _prepare(selection: Selection) -> tuple[xr.Dataset, list[Level]]:
    cube = open_case(selection.glacier).cube.isel(scene=list(selection.scenes))
    frames = joint.prepare_frames(cube).compute()
    return frames, load_levels(frames)


@lru_cache(1)
def _search(selection: Selection) -> Flow:
    return enlarge(search_levels(_prepare(selection)[1]).motion, PATCH)


def map_selection(selection: Selection, network: Any, *settings: Any) -> xr.Dataset:
    """Start with a network, or with the search if it is None; then refine with any `settings`."""

    def solve() -> xr.Dataset:
        frames, levels = _prepare(selection)
        flow = _search(selection) if network is None else predict_levels(network, levels)
        flow = refine(levels, flow, *settings) if settings else flow
        layers = append_checks(levels, flow)[:, : frames.sizes["y"], : frames.sizes["x"]]
        motion = to_dataset(layers, frames).where(frames.glacier.values > 0)
        assessed = joint.assess_motion(frames, motion, label_years={})
        names = {"vx": "assessed_vx", "vy": "assessed_vy"}
        doubts = assessed[[*names, "vx_error", "vy_error", "flags"]].rename(names)
        return doubts.drop_attrs().assign({name: motion[name].variable for name in names})

    weights = network and fingerprint(network)
    methods = "pretrained" if isinstance(network, FeatureRaft) else "joint"
    folder = kept_folder("transfer", f"{methods} twin loading", selection, weights, settings)
    return stored(folder / "map.zarr", solve)


def _list_methods(weights: list[Path]) -> dict[str, tuple[Any, ...]]:
    networks = [load_weights(path)[0] for path in weights]
    blind: Any = load_weights(weights[0])[0]
    blind.features = None
    return {
        **{f"Horn-Schunck {number}": (None, *each) for number, each in enumerate(SETTINGS)},
        "set by hand": (set_by_hand(),),
        "without features": (blind,),
        **{f"seed {number}": (each,) for number, each in enumerate(networks)},
    }


def _resample(glaciers: list[list[dict[str, np.ndarray]]], name: str) -> np.ndarray:
    """Average a score over the glaciers, ``(resample, method)``; the first is the sample itself.

    Both the selections and the squares of each glacier are drawn again, alike for all methods.
    """
    rng, means = np.random.default_rng(0), []
    for selections in glaciers:
        sums = np.array([each[name] for each in selections])  # (selection, method, square)
        counts = [
            np.vstack([np.ones(size), rng.multinomial(size, np.full(size, 1 / size), RESAMPLES)])
            for size in sums.shape[::2]
        ]
        totals = np.einsum("rs,rq,smq->rm", *counts, sums, optimize=True)
        unit = totals[:, -1:]
        if unit.any():  # some selections leave no annual pair
            means.append(totals[:, :-1] / np.where(unit > 0, unit, np.nan))
    return np.nanmean(means, 0) if means else np.empty((0, 0))


def _tabulate(scores: np.ndarray, methods: list[str], best: int) -> dict[str, Any]:
    """State each score, and the 95 % interval of its difference from that of the rival."""
    rival = scores[:, best]
    columns = dict(zip(methods[len(SETTINGS) :], scores.T[len(SETTINGS) :], strict=True))
    return {
        name: [float(each[0]), *np.nanquantile((each - rival)[1:], [0.025, 0.975]).tolist()]
        for name, each in {"labels": scores[:, 0], RIVAL: rival, **columns}.items()
    }


def _tabulate_row(
    glaciers: list[list[dict[str, np.ndarray]]], methods: list[str]
) -> dict[str, Any]:
    """Tabulate each score. The flags of the rival are those of its setting with the least error."""
    scores = {name: _resample(glaciers, name) for name in glaciers[0][0]}
    best = dict.fromkeys(scores, int(scores["error"][0, : len(SETTINGS)].argmin()))
    if scores["correlation"].size:
        best["correlation"] = int(scores["correlation"][0, : len(SETTINGS)].argmax())
    return {
        name: _tabulate(each, methods, best[name]) for name, each in scores.items() if each.size
    }


def compare(
    methods: dict[str, tuple[Any, ...]], groups: dict[str, tuple[str, ...]]
) -> dict[str, Any]:
    """Tabulate the rows of each group of glaciers, and of each real one."""
    selections = [each for names in groups.values() for n in names for each in list_selections(n)]
    squares = {
        each: score_squares(each, [map_selection(each, *method) for method in methods.values()])
        for each in tqdm(selections, "selections")
    }
    table: dict[str, Any] = {}
    for group, names in (groups | {name: (name,) for name in groups["real"]}).items():
        for row in ROWS:
            glaciers = [[squares[s] for s in squares if s[:2] == (name, row)] for name in names]
            if glaciers := list(filter(None, glaciers)):
                table.setdefault(group, {})[row] = _tabulate_row(glaciers, list(methods))
    return table


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weights", type=Path, nargs="*", help="one file per seed")
    parser.add_argument("--glaciers", nargs="+", help="others than the test's, to choose a design")
    arguments = parser.parse_args()
    groups = {"real": tuple(arguments.glaciers)} if arguments.glaciers else GROUPS
    set_threads(1)
    warnings.simplefilter("ignore", UserWarning)  # the scenes have no stable ground
    scores = compare(_list_methods(arguments.weights or SEEDS), groups)
    target = TRIAL if arguments.weights or arguments.glaciers else TARGET
    target.parent.mkdir(parents=True, exist_ok=True)
    write_json(target, read_record(target) | {"scores": scores})
    print(f"the scores are in {target}")


if __name__ == "__main__":
    main()
