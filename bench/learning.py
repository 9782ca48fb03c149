"""Train RAFT in both sizes on the paper's 170 pairs of the twin, and ask what it has learned.

`python bench/learning.py` trains all runs on one core, resumably, and publishes their learning
curves and controls. The full size takes five hours, and the others three minutes each. With
`--only` for some runs, or with `--score` for the steps that are done, scores and figures only go to
`runs/kept/learning`.
"""

import argparse
import json
import math
import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
import torch
from code_identity import hash_values
from learning_figures import draw_curves, draw_map, draw_tiles
from learning_tiles import TESTS, Test, Twin
from published_pictures import PUBLISHED
from threads import set_threads

import gdiv
from gdiv.base.files import write_json
from gdiv.catalog import load_catalog
from gdiv.flow.raft.checkpoints import read_progress
from gdiv.flow.raft.network import Raft
from gdiv.flow.training import recipe
from gdiv.flow.training.controls import run_controls, share_of_motion
from gdiv.flow.training.scores import predict_samples, score_flows, score_zero_motion

__all__ = ["RUNS", "Run", "assess", "main", "score", "train"]

DEMO = load_catalog().profiles["demo"]


class Run(NamedTuple):
    """Settings of one training; by default those of the demo."""

    preset: str = DEMO.chain.network
    steps: int = DEMO.train_steps
    batch: int = DEMO.batch
    tile: int = DEMO.tile
    shifts: int = DEMO.chain.shifts
    seed: int = 0
    refinements: int | None = None  # None: those of the preset
    after: str | None = None  # the run whose last weights it begins with; None: random weights


RUNS = {
    "paper": Run("paper", steps=6000, batch=2, tile=128, shifts=0, refinements=4),
    "paper-then-shifts": Run("paper", steps=800, batch=2, tile=128, after="paper"),
    "narrow": Run(),
    "narrow-seed-1": Run(seed=1),
    "narrow-no-shifts": Run(shifts=0),
    "small": Run("small", steps=600, batch=4, shifts=0),
}
#: Steps between the weights that are kept for the learning curve.
EVERY = 200
#: Most points of a curve that are scored; each takes the full size half a minute.
POINTS = 10
SCORES, CHECKPOINT = "scores.json", "checkpoint.safetensors"


def folder_of(twin: Twin, name: str) -> Path:
    """Name the folder of a run; other labels or settings give another one."""
    run = RUNS[name]
    return twin.folder / f"{name}-{hash_values(run, RUNS.get(run.after or name))}"


def train(twin: Twin, run: Run, folder: Path) -> None:
    """Train a network or resume, and keep its weights at each validation."""
    profile = twin.study.profile
    steps = profile.chain.model_copy(update={"shifts": run.shifts})
    sets = twin.cut(profile.model_copy(update={"tile": run.tile, "seed": run.seed, "chain": steps}))
    if run.after:
        last = folder_of(twin, run.after) / f"{RUNS[run.after].steps}.safetensors"
        network = gdiv.load_weights(last)[0]
    else:
        network = recipe.new_network(run.preset, run.seed, run.refinements)
    config = recipe.training_config(run.steps, run.batch, run.seed, run.preset)

    def keep(row: dict[str, float]) -> None:
        gdiv.save_weights(network, folder / f"{row['step']}.safetensors", **row)

    sets["validation"].margin = 0  # a margin would be padded to the next multiple of 64 pixels
    samples = sets["train"].draw, sets["validation"].spread(12)
    settings = replace(config, validate_every=EVERY), folder / CHECKPOINT
    gdiv.train_network(network, *samples, *settings, report=keep, title=folder.name)


def score(network: Raft, test: Test) -> dict[str, Any]:
    """Find the distances in pixels, and the share of the true motion in network and labels."""
    flows = predict_samples(network, test.labelled)
    return {
        "zero motion": score_zero_motion(test.labelled),
        "from labels": score_flows(flows, test.labelled),
        "from truth": score_flows(flows, test.exact),
        "of truth": share_of_motion(flows, test.exact),
        "labels of truth": share_of_motion([label for _, label in test.labelled], test.exact),
    }


def assess(twin: Twin, run: Run, folder: Path) -> None:
    """Print and store the learning curve and the controls of a run, and draw its figures."""
    steps = sorted(int(path.stem) for path in folder.glob("[0-9]*.safetensors"))
    if not steps:
        print(f"{folder.name} has done fewer than {EVERY} steps")
        return
    steps = steps[::-1][:: math.ceil(len(steps) / POINTS)][::-1]
    tests = {name: twin.test(name, run.tile) for name in TESTS}
    curve = {}
    for step in steps:
        network = gdiv.load_weights(folder / f"{step}.safetensors")[0]
        curve[step] = score(network, tests["seen ice"])
    controls = {k: score(network, t) | run_controls(network, t.labelled) for k, t in tests.items()}
    for table in (curve, controls):
        print(folder.name, pd.DataFrame(table).T.round(2).to_string(), sep="\n")
    settings = run._asdict() | {"seconds": read_progress(folder / CHECKPOINT)[1]}
    write_json(folder / SCORES, {"run": settings, "curve": curve, "controls": controls})
    draw_tiles(twin, network, tests["seen ice"], folder / "tiles.png")
    draw_map(twin, network, run.tile, folder / "map.png")


def read_scores(twin: Twin) -> dict[str, Any]:
    """Read the scores of each run that has some."""
    paths = {name: folder_of(twin, name) / SCORES for name in RUNS}
    return {name: json.loads(path.read_bytes()) for name, path in paths.items() if path.exists()}


def publish(twin: Twin) -> None:
    """Publish the scores and curves of all runs, and the figures of the full size."""
    write_json(PUBLISHED / "bench-learning.json", read_scores(twin))
    shutil.copyfile(twin.folder / "curves.png", PUBLISHED / "learning-curves.png")
    for name in ("tiles.png", "map.png"):
        shutil.copyfile(folder_of(twin, "paper") / name, PUBLISHED / f"learning-{name}")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=list(RUNS), help="runs; by default all")
    parser.add_argument("--score", action="store_true", help="do not train")
    arguments = parser.parse_args()
    set_threads(1)
    torch.set_flush_denormal(True)  # tiny gradients slow a CPU
    twin = Twin()
    for name in arguments.only or RUNS:
        if not arguments.score:
            train(twin, RUNS[name], folder_of(twin, name))
        assess(twin, RUNS[name], folder_of(twin, name))
    if scores := read_scores(twin):
        draw_curves(scores, twin.folder / "curves.png")
    if not arguments.only and not arguments.score:
        publish(twin)


if __name__ == "__main__":
    main()
