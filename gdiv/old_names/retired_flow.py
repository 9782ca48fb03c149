"""Released code of `gdiv.flow` that gdiv no longer uses: variants of a network, sets of samples."""

import warnings
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from gdiv.flow.raft.network import Raft
from gdiv.flow.training.loop import Draw, TrainConfig, train_network
from gdiv.flow.training.samples import Samples
from gdiv.flow.training.scores import (
    Sample,
    predict_samples,
    score_flows,
)
from gdiv.flow.training.tiles import SETS, Tile
from gdiv.images.arrays import Flow

#: Peak learning rate of fine-tuning.
FINE_TUNING_RATE = 1e-4
#: Approximate number of scored tiles: during training, and at its end.
VALIDATION_TILES = 12
TEST_TILES = 24


@dataclass
class Variant:
    """A network to train in place, with its title, samples and peak learning rate."""

    title: str
    network: Raft
    draw: Draw
    rate: float = FINE_TUNING_RATE


class HeldOutScores(NamedTuple):
    """Mean end-point errors in pixels: to the labels, to the truth, and the range of its tiles."""

    labels: float
    truth: float
    truth_low: float
    truth_high: float


def train_variants(
    variants: Sequence[Variant],
    validation: Samples,
    config: TrainConfig,
    checkpoint: Callable[[str], Path],
    device: str = "cpu",
) -> list[dict[str, Any]]:
    """Train or resume each variant in place; return the histories, with titles as ``network``."""
    scored = validation.spread(VALIDATION_TILES)
    rows: list[dict[str, Any]] = []
    for number, variant in enumerate(variants):
        with warnings.catch_warnings():
            # Checkpoints of earlier labels are replaced whenever a study is repeated.
            warnings.filterwarnings("ignore", ".* is from another run")
            history = train_network(
                variant.network,
                variant.draw,
                scored,
                replace(config, rate=variant.rate),
                checkpoint(f"raft-{number}"),
                device,
                title=f"network {number + 1} of {len(variants)} ({variant.title})",
            )
        variant.network.to("cpu")
        rows += [row | {"network": variant.title} for row in history]
    return rows


def score_variants(
    variants: Sequence[Variant], shipped: Raft, labelled: Samples, exact: Samples
) -> dict[str, HeldOutScores]:
    """Score variants, shipped weights, zero motion and labels; `exact` holds the true motion."""
    labels, truth = labelled.spread(TEST_TILES), exact.spread(TEST_TILES)
    flows = {"zero motion": [np.zeros_like(label) for _, label in labels]}
    networks = {"as shipped": shipped} | {one.title: one.network for one in variants}
    flows |= {title: predict_samples(network, labels) for title, network in networks.items()}
    scores = {
        title: HeldOutScores(score_flows(predicted, labels), *_score_tiles(predicted, truth))
        for title, predicted in flows.items()
    }
    errors = [(pair, label - flow) for (pair, label), (_, flow) in zip(labels, truth, strict=True)]
    scores["the labels themselves"] = HeldOutScores(0, *_score_tiles(flows["zero motion"], errors))
    return scores


def _score_tiles(flows: Sequence[Flow], samples: Sequence[Sample]) -> tuple[float, float, float]:
    """Mean, lowest and highest error of the tiles that have valid pixels."""
    errors = [score_flows([flow], [sample]) for flow, sample in zip(flows, samples, strict=True)]
    valid = [error for error in errors if np.isfinite(error)] or [np.nan]
    return float(np.mean(valid)), min(valid), max(valid)


def split_samples(
    images: npt.NDArray[np.float32],
    scenes: Sequence[tuple[int, int]],
    labels: npt.NDArray[np.float32],
    tiles: Sequence[Tile],
    size: int,
    seed: int = 0,
) -> dict[str, Samples]:
    """Make samples from the tiles of each set: "train", "validation" and "test"."""
    return {
        name: Samples(
            images, scenes, labels, [tile for tile in tiles if tile.set == name], size, seed
        )
        for name in SETS
    }
