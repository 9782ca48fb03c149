"""Tiles of costs with their guide, from which the pretrained joint RAFT learns.

The labels come from all scenes, but the costs and the guide from fewer. Otherwise the guide would
equal the labels, and there would be nothing to correct.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import default_collate

from gdiv.flow.raft.features import Features
from gdiv.flow.raft.joint import Costs
from gdiv.images.arrays import Flow
from gdiv.velocity.joint.areas import Areas, load_levels
from gdiv.velocity.joint.guide import compare_features, find_guide
from gdiv.velocity.joint.levels import Level
from gdiv.velocity.joint.tiles import SELECTIONS, Volume, select_pairs
from gdiv.velocity.joint.variation import draw_variation
from gdiv.velocity.stack.inputs.cells import PATCH, pool

#: Side of a tile, cells; four sigmas of the network's widest neighbourhood.
GUIDED_TILE = 20


class Example(NamedTuple):
    """The costs of one selection of scenes."""

    volume: Volume
    layers: Tensor  # (5, H, W): the labels, which are NaN where nothing is learned, and the guide
    places: np.ndarray  # cells around which a tile is cut


class Inputs(NamedTuple):
    """The arguments of the network."""

    costs: Costs
    guide: Tensor

    def to(self, device: str) -> "Inputs":
        """Move to a device."""
        return Inputs(self.costs.to(device), self.guide.to(device))


def make_example(levels: list[Level], labels: Flow, features: Features | None) -> Example:
    """Compute the costs and the guide of some levels."""
    is_labelled = pool(np.isfinite(labels[0]), PATCH) > 0
    inside = np.subtract(is_labelled.shape, GUIDED_TILE // 2)
    places = np.argwhere(is_labelled).clip(GUIDED_TILE // 2, inside)
    layers = torch.cat([torch.from_numpy(labels), find_guide(levels)])
    return Example(compare_features(levels, features), layers, places)


def select_examples(areas: Areas, features: Features, seed: int) -> Iterator[Example]:
    """Draw selections of the pairs of one glacier, fewer where an area has little ice."""
    rng = np.random.default_rng(seed)
    for area, flow in areas:
        levels = load_levels(area)
        tiles = np.isfinite(flow[0]).sum() / (GUIDED_TILE * PATCH) ** 2
        for _ in range(int(np.ceil(SELECTIONS * min(tiles, 1)))):
            yield make_example([select_pairs(each, rng) for each in levels], flow, features)


class GuidedTiles:
    """Batches of tiles, which the `groups` of examples share equally."""

    def __init__(self, groups: list[list[Example]], seed: int) -> None:
        self._groups, self._seed = [each for each in groups if each], seed

    def __call__(self, numbers: Sequence[int]) -> tuple[Inputs, Tensor]:
        """Draw inputs and labels; they depend only on the numbers and the seed."""
        return tuple(default_collate([self._draw(number) for number in numbers]))

    def _draw(self, number: int) -> tuple[Inputs, Tensor]:
        rng = np.random.default_rng([self._seed, number])
        examples = self._groups[number % len(self._groups)]
        volume, layers, places = examples[rng.integers(len(examples))]
        row, column = rng.choice(places).tolist()
        costs, layers = volume.tile(layers, row, column, GUIDED_TILE)

        labels, first, support = layers.split(2)
        variation = draw_variation(rng)
        guide = torch.cat([variation.of_flow(first), variation.of_map(support)])
        guide = guide.nan_to_num()  # a tile can extend beyond a small map
        return Inputs(variation.of_costs(costs), guide), variation.of_flow(labels)
