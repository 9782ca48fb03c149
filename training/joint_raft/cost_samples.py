"""The samples and the losses of the beliefs and of the recurrent unit: tiles of costs."""

from collections.abc import Iterable

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.raft.features import Features
from gdiv.flow.raft.planes import centred, first_moment, gaussian, softmax
from gdiv.velocity.joint.guided_tiles import Example, Inputs, make_example
from gdiv.velocity.joint.levels import MIN_REACH
from gdiv.velocity.stack.inputs.cells import PATCH
from training.joint_raft.series import Lesson

#: Least labelled pixels of a lesson; a twentieth of a tile.
LABELLED = 1280
#: Sigma of the error of a label in a cell, pixels.
LABEL_ERROR = 0.6
#: Weight of a refinement relative to the next.
GAMMA = 0.5
#: Mean speed of a tile above which its errors count relative to that speed, pixels. The few fast
#: tiles would otherwise outweigh all real ones.
RELATIVE = 2.0
#: Weight of ice without a label, where the guide is the target. Labels exist where ice shows
#: its motion, so a network that learns only from them takes every hint for motion.
UNLABELLED = 0.3


def list_examples(lessons: Iterable[Lesson], features: Features) -> list[Example]:
    """Compute the costs and the guide of every lesson that has enough labels."""
    return [
        make_example(levels, lesson.flow, features)
        for lesson in lessons
        if np.isfinite(lesson.flow[0]).sum() >= LABELLED and (levels := lesson.levels())[0].pairs
    ]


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
    # Only shorter pairs show faster ice. Its labels would teach that ice without a peak is fast.
    is_known = (labels.abs() <= MIN_REACH).all(1)
    target = labels.where(is_known[:, None], inputs.guide[:, :2])
    weight = inputs.costs.ice * torch.where(is_known, 1, UNLABELLED)
    areas = weight.sum((1, 2)).clamp(min=1)
    speeds = (weight * torch.hypot(*target.unbind(1))).sum((1, 2)) / areas

    errors = torch.stack(network(*inputs)) - target
    lengths = ((errors.square().sum(2) + 1e-3).sqrt() * weight).sum((2, 3))
    means = (lengths / (speeds / RELATIVE).clamp(min=1)).sum(1) / areas.sum()
    weights = GAMMA ** torch.arange(len(means), device=means.device).flip(0)
    loss: Tensor = (weights * means).sum() / weights.sum()
    return loss
