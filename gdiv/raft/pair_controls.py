"""Controls that tell whether the paper's RAFT measures motion."""

from collections.abc import Sequence

import numpy as np
import torch

from gdiv.pixels.arrays import Image
from gdiv.raft.pair_samples import Sample
from gdiv.raft.paper_network import Raft

#: Number of samples predicted at once, which takes two thirds of the time of one by one.
BATCH = 6
#: Further shift to the right, pixels; no multiple of a cell, and within the motion of usual ice.
SHIFT = 2


def control_on_tiles(network: Raft, samples: Sequence[Sample]) -> dict[str, float]:
    """Find the share of the motion in the samples as they are, and in changed ones.

    A network that remembers its glacier answers from the look of a place. It then finds motion in
    identical images, keeps its direction when they are exchanged, and overlooks a further shift.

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
    labels = np.array([label for _, label in samples])
    known = np.isfinite(labels)

    def find_share(flows: Image) -> float:
        return float((flows * labels)[known].sum() / (labels[known] ** 2).sum())

    found = _predict_tiles(network, first, second)
    change = _predict_tiles(network, first, np.roll(second, SHIFT, axis=-1)) - found
    return {
        "share": find_share(found),
        "identical": find_share(_predict_tiles(network, first, first)),
        "reversed": find_share(_predict_tiles(network, second, first)),
        "shifted": float(change[:, 0][known.all(1)].mean() / SHIFT),
    }


@torch.no_grad()
def _predict_tiles(network: Raft, reference: Image, secondary: Image) -> Image:
    """Predict the flows of tiles ``(tiles, C, H, W)``, on the pixels that both images have."""
    pairs = torch.from_numpy(np.concatenate([reference, secondary], axis=1))
    pairs = torch.where(pairs.isfinite().all(1, keepdim=True), pairs, torch.nan)
    training = network.training
    flows = [network.eval()(*batch.chunk(2, dim=1))[-1] for batch in pairs.split(BATCH)]
    network.train(training)
    return torch.cat(flows).numpy()
