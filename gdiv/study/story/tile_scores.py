"""The scores of the paper's network on the tiles that it has not learned: notebook 04."""

from collections.abc import Mapping

import numpy as np
import pandas as pd
import xarray as xr

import gdiv
from gdiv import figures
from gdiv.raft.pair_samples import Samples, true_tiles
from gdiv.raft.pair_scores import rms_differences, run_controls, score_held_out
from gdiv.raft.paper_network import Raft
from gdiv.study.story.samples import sample_window
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth, with_true_motion

#: Tiles of the controls, and those of the paper's Figure 2.
CONTROLLED, SHOWN = 12, 3


def score_tiles(study: Study, network: Raft, sets: Mapping[str, Samples]) -> pd.DataFrame:
    """Score the paper's network on its test tiles; record that, and show the paper's Figure 2.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the paper's labels.
    network : torch.nn.Module
        The trained network, on the CPU.
    sets : mapping
        From `gdiv.raft.pair_samples.cut_tiles`, of the whole grid or of its `sample_window`.

    Returns
    -------
    pandas.DataFrame
        Mean distances from the labels and from any truth, in pixels.
    """
    labels, test = study.open("paper-labels"), sets["test"]
    motion = with_true_motion(read_truth(study.companions, study.open("cube")), labels)
    if motion is not None and test.labels.shape[-2:] != labels.u.shape[-2:]:
        motion = motion.isel(sample_window(study))
    exact = true_tiles(test, motion)
    table = score_held_out(network, test, exact)
    table = table.rename(index={"trained on labels": "on labels, from random weights"})
    study.save("training", table.reset_index(names="network"))
    study.record_rows("training", table)
    for name, share in run_controls(network, test.spread(CONTROLLED)).items():
        study.record(f"controls.{name}", share)
    _save_figure_2(study, network, sets, labels)
    return table


def _save_figure_2(
    study: Study, network: Raft, sets: Mapping[str, Samples], labels: xr.Dataset
) -> None:
    """Draw one tile of each set, and record the difference from the labels on three test tiles."""
    seen = max(sets["train"].spread(CONTROLLED), key=lambda tile: np.isfinite(tile[1]).sum())
    tiles = [seen, sets["validation"].spread(CONTROLLED)[0], *sets["test"].spread(SHOWN)[:SHOWN]]
    margin = sets["test"].margin  # it has no labels
    inner = ..., slice(margin, -margin), slice(margin, -margin)
    flows = [gdiv.predict_flow(network, *pair)[inner] for pair, _ in tiles]
    cropped = [(pair[inner], label[inner]) for pair, label in tiles]
    factor = float(labels.attrs["spacing"] / labels.years.mean())
    figure = figures.plot_tiles(cropped[:SHOWN], flows[:SHOWN], factor, study.speed_limit())
    study.figure("tiles", figure)
    differences = rms_differences(flows[2:], cropped[2:], factor)
    study.record("training.figure_2", float(np.nanmean(differences)))
