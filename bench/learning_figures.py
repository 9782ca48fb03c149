"""The figures of `learning.py`: the paper's Figures 2 and 3, and the learning curves."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from learning_tiles import SCORED, Test, Twin
from matplotlib.figure import Figure
from published_pictures import save_picture

from gdiv import figures
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.scores import predict_samples
from gdiv.velocity import chain

__all__ = ["draw_curves", "draw_map", "draw_tiles"]

#: Clearest pairs of the other year that are mapped; each takes the full size ten seconds.
MAPPED_PAIRS = 6


def draw_tiles(twin: Twin, network: Raft, test: Test, path: Path) -> None:
    """Draw three tiles with their labels and the network's flow (Figure 2)."""
    labelled = np.array([np.isfinite(label).sum() for _, label in test.labelled])
    thirds = np.array_split(np.arange(labelled.size), 3)
    samples = [test.labelled[third[labelled[third].argmax()]] for third in thirds]  # no clouds
    margin = (samples[0][1].shape[-1] - SCORED) // 2
    inner = ..., slice(margin, -margin), slice(margin, -margin)
    flows = [flow[inner] for flow in predict_samples(network, samples)]
    cropped = [(pair[inner], label[inner]) for pair, label in samples]
    spacing = twin.images.attrs["spacing"]  # the pairs span about a year
    _save(figures.plot_tiles(cropped, flows, spacing, twin.study.glacier.speed[1]), path)


def draw_map(twin: Twin, network: Raft, tile: int, path: Path) -> None:
    """Draw the year that the network did not learn from, beside its labels (Figure 3)."""
    study, steps = twin.study, twin.study.profile.chain
    pairs = study.open("pairs").query("set == 'validation'").nlargest(MAPPED_PAIRS, "clear")
    given = twin.images, pairs.reset_index(drop=True), twin.masks.stable.values, steps
    matches = {
        "horn-schunck": chain.label_pairs(*given),
        "raft-alone": chain.predict_pairs(*given, network, tile),
    }
    maps = {name: chain.average_pairs(each, steps).compute() for name, each in matches.items()}
    speeds = {name: np.hypot(each.vx, each.vy).where(twin.ice) for name, each in maps.items()}
    scene = study.stakes(), study.outline(), study.background(), study.glacier.speed[1]
    _save(figures.plot_mosaics(speeds, *scene), path)


def _save(figure: Figure, path: Path) -> None:
    figure.suptitle(f"Synthetic twin, network of the run {path.parent.name}")
    save_picture(figure, path)


def draw_curves(scores: Mapping[str, Any], path: Path) -> None:
    """Draw the distance of each run from its labels as it learns, and how much too slow it is."""
    figure = Figure((10, 3.4), layout="constrained")
    distance, bias = figure.subplots(1, 2)
    for name, run in scores.items():
        curve = pd.DataFrame(run["curve"]).T.rename(index=int)
        if (earlier := run["run"].get("after")) in scores:
            curve.index += scores[earlier]["run"]["steps"]
        distance.plot(curve["from labels"], marker=".", label=name)
        bias.plot(100 * (curve["of truth"] - 1), marker=".")
    last = curve.iloc[-1]  # all runs are scored on the same labels
    distance.axhline(last["zero motion"], color="k", ls=":", label="zero motion")
    bias.axhline(100 * (last["labels of truth"] - 1), color="k", ls="--", label="labels")
    distance.set(ylabel="distance from the labels (px)", ylim=0)
    bias.set(ylabel="bias against the true motion (%)")
    for panel in (distance, bias):
        panel.set(xlabel="steps of training", xlim=0)
        panel.legend(loc="lower right", ncols=3, fontsize="small")
    figure.suptitle("Synthetic twin, ice that the networks have seen")
    save_picture(figure, path)
