"""The pretrained joint RAFT, and its input: a guide, and the costs of the top level.

The guide is the map of Horn-Schunck, which has searched all levels. The network corrects it. One
that started from its own costs alone read too slow on fast ice with few scenes.
"""

from typing import cast

import torch
import xarray as xr

from gdiv.flow.raft.checkpoints import SHIPPED, load_weights
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.raft.features import Features
from gdiv.velocity.joint.frames import MAIN, SHORT
from gdiv.velocity.joint.labels import solve_labels
from gdiv.velocity.joint.levels import MIN_REACH, Level
from gdiv.velocity.joint.support import append_checks
from gdiv.velocity.joint.tiles import Volume

#: Its weights; docs/networks.md has their model card.
PRETRAINED = SHIPPED.with_name("joint.safetensors")
#: Side of the pixels from which it has learned, metres.
LEARNED_SPACING = 10
UNLEARNED = (
    "the pretrained network has been shown to help only on annual pairs in pixels of 10 m, so "
    "this map is its guide, the joint Horn-Schunck; gdiv.velocity_from_raft trains a network on "
    "your scenes"
)


def is_learned(frames: xr.Dataset) -> bool:
    """Check that frames are of the kind on which the network was trained and tested."""
    is_annual = SHORT <= frames.attrs["interval"] <= MAIN
    return bool(is_annual and round(frames.attrs["spacing"]) == LEARNED_SPACING)


def load_pretrained() -> FeatureRaft:
    """Load the shipped network, without drawing from the user's random numbers."""
    with torch.random.fork_rng(devices=[]):
        return cast(FeatureRaft, load_weights(PRETRAINED)[0])


def find_guide(levels: list[Level]) -> torch.Tensor:
    """Solve Horn-Schunck; the layers (3, H, W) are its motion and its support."""
    return torch.from_numpy(append_checks(levels, solve_labels(levels))[:3].copy())


def compare_features(levels: list[Level], features: Features | None) -> Volume:
    """Compute the costs. Beyond their reach, the network has only the guide and the outline."""
    return Volume(levels[0], MIN_REACH, features=features)
