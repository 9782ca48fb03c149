"""Controls that tell whether a network measures motion, or remembers its glacier.

A network that remembers answers from the look of a place. It then finds motion in two identical
images, keeps its direction when they are exchanged, and overlooks a further shift.
"""

from collections.abc import Sequence

import numpy as np

from gdiv.flow.training.scores import Network, Sample, predict_samples
from gdiv.pixels.arrays import Flow, Image

#: Further shift to the right, pixels; no multiple of a cell, and within the motion of usual ice.
SHIFT = 2


def share_of_motion(flows: Sequence[Flow], samples: Sequence[Sample]) -> float:
    """Slope of some flows against those of the samples, on their known pixels; 1 is all of it."""
    labels = np.array([label for _, label in samples])
    known = np.isfinite(labels) & np.isfinite(flows)
    return float((np.array(flows) * labels)[known].sum() / (labels[known] ** 2).sum())


def run_controls(network: Network, samples: Sequence[Sample]) -> dict[str, float]:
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
