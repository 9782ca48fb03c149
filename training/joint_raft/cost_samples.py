"""The samples and the losses of the beliefs and of the recurrent unit: tiles of costs."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import default_collate

from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.raft.features import Features
from gdiv.flow.raft.joint import Costs
from gdiv.flow.raft.planes import centred, first_moment, gaussian, softmax
from gdiv.velocity.joint.areas import label_levels
from gdiv.velocity.joint.levels import MIN_REACH, WIDE_REACH
from gdiv.velocity.joint.tiles import Volume, vary_tile
from gdiv.velocity.stack.inputs.cells import PATCH, pool
from training.joint_raft.drawn_flow import SIDE
from training.joint_raft.series import Lesson

#: Side of a tile, cells.
TILE = SIDE // PATCH
#: Least share of a cell with labels around which a tile is cut.
LABELLED = 0.3
#: Sigma of the error of a label in a cell, pixels.
LABEL_ERROR = 0.6
#: Weight of a refinement relative to the next.
GAMMA = 0.5


class Example(NamedTuple):
    """The costs of one level of a lesson."""

    volume: Volume
    labels: Tensor  # (2, H, W); NaN where nothing is learned
    places: np.ndarray  # cells around which a tile is cut


def list_examples(lessons: Iterable[Lesson], features: Features, wide: bool) -> list[Example]:
    """Compute the costs of every level that can measure some of the motion."""
    reach = WIDE_REACH if wide else MIN_REACH
    examples = []
    for lesson in lessons:
        for level, labels in label_levels(lesson.levels(), lesson.flow, reach):
            is_labelled = pool(np.isfinite(labels[0]), PATCH) > LABELLED
            if is_labelled.sum() >= TILE:
                inside = np.subtract(is_labelled.shape, TILE // 2)
                places = np.argwhere(is_labelled).clip(TILE // 2, inside)
                volume = Volume(level, reach, features=features)
                examples.append(Example(volume, torch.from_numpy(labels), places))
    return examples


class CostSamples:
    """Batches of tiles. The `groups` share each batch equally; some batches are of `wide` ones."""

    #: One batch in this many has the wide reach, which takes twice as long.
    WIDE_EVERY = 8

    def __init__(self, groups: list[list[Example]], wide: list[Example], seed: int) -> None:
        self._groups, self._wide, self._seed = groups, wide, seed

    def __call__(self, numbers: Sequence[int]) -> tuple[Costs, Tensor]:
        """Draw costs and labels; they depend only on the numbers and the seed."""
        is_wide = self._wide and numbers[0] // len(numbers) % self.WIDE_EVERY == 1
        groups = [self._wide] if is_wide else self._groups
        tiles = []
        for number in numbers:
            rng = np.random.default_rng([self._seed, number])
            examples = groups[number % len(groups)]
            volume, labels, places = examples[rng.integers(len(examples))]
            row, column = rng.choice(places).tolist()
            tiles.append(vary_tile(*volume.tile(labels, row, column, TILE), rng))
        return tuple(default_collate(tiles))


def belief_loss(network: FeatureRaft, costs: Costs, labels: Tensor) -> Tensor:
    """Add the surprise of the beliefs at the labels, and the distance of their mean from them."""
    weight = F.avg_pool2d(labels[:, 0].isfinite().float(), PATCH)
    sums = F.avg_pool2d(labels.nan_to_num(), PATCH).movedim(1, -1)
    target = sums / weight[..., None].clamp(min=1e-3)
    _, odds = network.beliefs(costs.moving, costs.share_of_ice())
    probabilities = softmax(odds)

    near = gaussian((centred(odds.shape[-1], odds) - target[..., None]) / LABEL_ERROR)
    likelihood = near[..., 1, None, :] @ probabilities @ near[..., 0, :, None]
    surprise = -(likelihood[..., 0, 0] + 1e-4).log()
    distance = (first_moment(probabilities) - target).norm(dim=-1)
    return ((surprise + distance) * weight).sum() / weight.sum().clamp(min=1)


def flow_loss(network: FeatureRaft, costs: Costs, labels: Tensor) -> Tensor:
    """Average the distances of the refinements from the labels, the later ones with more weight.

    Unlike the loss of RAFT, it is the length of the error, which does not depend on the axes.
    """
    is_known = labels[:, 0].isfinite()
    errors = torch.stack(network(costs)) - labels.nan_to_num()
    lengths = (errors.square().sum(2) + 1e-3).sqrt()
    means = (lengths * is_known).sum((1, 2, 3)) / is_known.sum().clamp(min=1)
    weights = GAMMA ** torch.arange(len(means), device=means.device).flip(0)
    loss: Tensor = (weights * means).sum() / weights.sum()
    return loss
