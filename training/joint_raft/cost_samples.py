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
from gdiv.velocity.joint.guide import compare_features, find_guide
from gdiv.velocity.joint.levels import MIN_REACH
from gdiv.velocity.joint.tiles import Volume
from gdiv.velocity.joint.variation import draw_variation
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
#: Mean speed of a tile above which its errors count relative to that speed, pixels. The few fast
#: tiles would otherwise outweigh all real ones.
RELATIVE = 2.0


class Example(NamedTuple):
    """The costs of a lesson."""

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


def list_examples(lessons: Iterable[Lesson], features: Features) -> list[Example]:
    """Compute the costs and the guide of every lesson that has enough labels."""
    examples = []
    for lesson in lessons:
        is_labelled = pool(np.isfinite(lesson.flow[0]), PATCH) > LABELLED
        if is_labelled.sum() >= TILE and (levels := lesson.levels())[0].pairs:
            inside = np.subtract(is_labelled.shape, TILE // 2)
            places = np.argwhere(is_labelled).clip(TILE // 2, inside)
            layers = torch.cat([torch.from_numpy(lesson.flow), find_guide(levels)])
            examples.append(Example(compare_features(levels, features), layers, places))
    return examples


class CostSamples:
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
        costs, layers = volume.tile(layers, row, column, TILE)

        labels, first, support = layers.split(2)
        variation = draw_variation(rng)
        guide = torch.cat([variation.of_flow(first), variation.of_map(support)])
        return Inputs(variation.of_costs(costs), guide), variation.of_flow(labels)


def belief_loss(network: FeatureRaft, inputs: Inputs, labels: Tensor) -> Tensor:
    """Add the surprise of the beliefs at the labels, and the distance of their mean from them."""
    is_learned = (labels.abs() <= MIN_REACH).all(1, keepdim=True)
    weight = F.avg_pool2d(is_learned.float(), PATCH)[:, 0]
    sums = F.avg_pool2d(labels.where(is_learned, 0), PATCH).movedim(1, -1)
    target = sums / weight[..., None].clamp(min=1e-3)
    _, odds = network.beliefs(inputs.costs.moving, inputs.costs.share_of_ice())
    probabilities = softmax(odds)

    near = gaussian((centred(odds.shape[-1], odds) - target[..., None]) / LABEL_ERROR)
    likelihood = near[..., 1, None, :] @ probabilities @ near[..., 0, :, None]
    surprise = -(likelihood[..., 0, 0] + 1e-4).log()
    distance = (first_moment(probabilities) - target).norm(dim=-1)
    return ((surprise + distance) * weight).sum() / weight.sum().clamp(min=1)


def flow_loss(network: FeatureRaft, inputs: Inputs, labels: Tensor) -> Tensor:
    """Average the distances of the refinements from the labels, the later ones with more weight.

    Unlike the loss of RAFT, it is the length of the error, which does not depend on the axes.
    """
    is_known, labels = labels[:, 0].isfinite(), labels.nan_to_num()
    speeds = torch.hypot(*labels.unbind(1)).sum((1, 2)) / is_known.sum((1, 2)).clamp(min=1)
    errors = torch.stack(network(*inputs)) - labels
    lengths = ((errors.square().sum(2) + 1e-3).sqrt() * is_known).sum((2, 3))
    means = (lengths / (speeds / RELATIVE).clamp(min=1)).sum(1) / is_known.sum().clamp(min=1)
    weights = GAMMA ** torch.arange(len(means), device=means.device).flip(0)
    loss: Tensor = (weights * means).sum() / weights.sum()
    return loss
