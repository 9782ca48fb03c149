"""Controls that tell whether the paper's RAFT measures motion.

A network that remembers its glacier answers from the look of a place. It then finds motion in two
identical images, keeps its direction when they are exchanged, and overlooks a further shift.
"""

from collections.abc import Sequence

import numpy as np
import torch

from gdiv.pixels.arrays import Flow, Image
from gdiv.raft.pair_samples import Sample
from gdiv.raft.paper_network import Raft

#: Number of samples predicted at once, which takes two thirds of the time of one by one.
BATCH = 6
#: Further shift to the right, pixels; no multiple of a cell, and within the motion of usual ice.
SHIFT = 2


@torch.no_grad()
def predict_samples(network: Raft, samples: Sequence[Sample]) -> list[Flow]:
    """Predict the flow ``(2, H, W)`` of samples of one shape; the network keeps its mode."""
    training = network.training
    network.eval()
    flows: list[Flow] = []
    for first in range(0, len(samples), BATCH):
        pairs = np.stack([pair for pair, _ in samples[first : first + BATCH]])
        reference, secondary = torch.from_numpy(pairs).chunk(2, dim=1)
        flows += list(network(reference, secondary)[-1].numpy())
    network.train(training)
    return flows


def share_of_motion(flows: Sequence[Flow], samples: Sequence[Sample]) -> float:
    """Slope of some flows against those of the samples, on their known pixels; 1 is all of it."""
    labels = np.array([label for _, label in samples])
    known = np.isfinite(labels) & np.isfinite(flows)
    return float((np.array(flows) * labels)[known].sum() / (labels[known] ** 2).sum())


def control_on_tiles(network: Raft, samples: Sequence[Sample]) -> dict[str, float]:
    """Find the share of the motion in the samples as they are, and in changed ones.

    Parameters
    ----------
    network : Raft
        The trained network, on the CPU.
    samples : sequence of tuple
        Tiles of one size: two images ``(2, H, W)`` and their label ``(2, H, W)``.

    Returns
    -------
    dict
        A network that measures has 0 for ``identical``, minus its ``share`` for ``reversed``, and 1
        for ``shifted``, the part of a further shift that it finds.
    """
    first, second = np.split(np.array([pair for pair, _ in samples]), 2, axis=1)
    labels = [label for _, label in samples]

    def predict(reference: Image, secondary: Image) -> list[Flow]:
        pairs = np.concatenate([reference, secondary], axis=1)
        pairs = np.where(np.isfinite(pairs).all(1, keepdims=True), pairs, np.float32("nan"))
        return predict_samples(network, list(zip(pairs, labels, strict=True)))

    found = predict(first, second)
    change = np.subtract(predict(first, np.roll(second, SHIFT, axis=-1)), found)[:, 0]
    return {
        "share": share_of_motion(found, samples),
        "identical": share_of_motion(predict(first, first), samples),
        "reversed": share_of_motion(predict(second, first), samples),
        "shifted": float(change[np.isfinite(labels).all(1)].mean() / SHIFT),
    }
