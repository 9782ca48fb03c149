"""The samples and the loss of the encoder: the costs of one annual pair should peak at its motion.

Only ice that moves distinctly is learned, and the costs at rest count against it. The encoder
therefore gains nothing from the layer that stays in place.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from numpy.random import Generator
from torch import Tensor
from torch.utils.data import default_collate

from gdiv.flow.raft.features import Features
from gdiv.flow.raft.planes import centred, softmax
from gdiv.velocity.joint.levels import MIN_REACH
from training.joint_raft.series import Lesson

#: Side of a sample, of the windows whose costs are summed, and their radius; pixels.
SIDE, WINDOW, RADIUS = 48, 16, 6
#: Pixels around a sample for that radius, for shear and for the encoder; and the most beyond a map.
RIM = 14
PADDING = SIDE // 2 + RIM + 2 * MIN_REACH
#: Least motion that is learned, pixels per year; and the least share of it in a window.
MOVING, COVERED = 2.0, 0.6
#: Logarithm of the odds per unit of the costs; the pixels alone are calibrated at 0.3.
SHARPNESS = 0.2
#: Sigma of the error of a label, pixels.
LABEL_ERROR = 0.7


class _Pair(NamedTuple):
    reference: Tensor  # (bands, H, W)
    secondary: Tensor
    time: float
    flow: Tensor  # (3, H, W): the motion, and one where it is learned
    places: np.ndarray  # at which it is learned


class PairSamples:
    """Windows of annual pairs. The `groups` of lessons take turns, each for its `shares`."""

    def __init__(
        self,
        groups: Sequence[Iterable[Lesson]],
        seed: int,
        bands: int = 1,
        shares: Sequence[int] = (1,),
    ) -> None:
        self._seed, self._bands = seed, bands
        self._groups: list[list[_Pair]] = []
        for group, share in zip(groups, shares, strict=True):
            self._groups += share * [[pair for each in group for pair in _list_pairs(each)]]

    def __call__(self, numbers: Sequence[int]) -> tuple[Tensor, Tensor]:
        """Draw images ``(B, 2 bands, H, W)`` and flows ``(B, 3, H, W)``."""
        return tuple(default_collate([self._draw(number) for number in numbers]))

    def _draw(self, number: int) -> tuple[Tensor, Tensor]:
        rng = np.random.default_rng([self._seed, number])
        pairs = self._groups[number % len(self._groups)]
        areas = np.array([len(each.places) for each in pairs])
        reference, secondary, time, flow, places = pairs[
            rng.choice(len(pairs), p=areas / areas.sum())
        ]
        if rng.random() < 0.5:
            reference, secondary, time = secondary, reference, -time

        # The secondary is cut where the ice has gone, so that the rim can be narrow.
        place = rng.choice(places)
        shift = (time * flow[:2, *place]).round()
        flow = _cut(flow, place)
        flow = torch.cat([time * flow[:2] - shift[:, None, None], flow[2:]])
        there = place + shift.flip(0).int().numpy()
        bands = rng.permutation(len(reference))[:1] if self._bands == 1 else slice(None)
        images = torch.cat([_cut(reference, place)[bands], _cut(secondary, there)[bands]])
        return _mirror(images, flow, rng)


def _list_pairs(lesson: Lesson) -> list[_Pair]:
    speed = np.nan_to_num(np.hypot(*lesson.flow))
    is_learned = (speed > MOVING) & (speed < MIN_REACH)
    if is_learned.sum() < WINDOW**2:
        return []
    levels = [lesson.top_level(band) for band in range(len(lesson.scenes))]
    weakened = np.stack([level.frames.weakened() for level in levels], 1)
    images = F.pad(torch.from_numpy(weakened).half(), [PADDING] * 4)
    layers = np.concatenate([np.nan_to_num(lesson.flow), is_learned[None]])
    flow = F.pad(torch.from_numpy(layers), [PADDING] * 4)
    places = np.argwhere(is_learned) + PADDING
    return [_Pair(images[i], images[j], time, flow, places) for i, j, time in levels[0].pairs]


def _cut(layers: Tensor, middle: np.ndarray) -> Tensor:
    top, left = middle - SIDE // 2 - RIM
    return layers[:, top : top + SIDE + 2 * RIM, left : left + SIDE + 2 * RIM].float()


def _mirror(images: Tensor, flow: Tensor, rng: Generator) -> tuple[Tensor, Tensor]:
    for component, axis in enumerate((2, 1)):
        if rng.random() < 0.5:
            images, flow = images.flip(axis), flow.flip(axis)
            flow[component] *= -1
    if rng.random() < 0.5:
        images, flow = images.mT, flow.mT[[1, 0, 2]]
    return images, flow


def peak_loss(features: Features | None, images: Tensor, flow: Tensor) -> Tensor:
    """Compute the information about the true motion in the costs of a window, as negative nats."""
    images = torch.cat(images.chunk(2, 1))
    layers = images[:, :1] if features is None else torch.cat([images[:, :1], features(images)], 1)
    reference, secondary = layers.chunk(2)
    probabilities = softmax(SHARPNESS * _correlate_around(reference, secondary, flow[:, :2]))

    offsets = centred(2 * RADIUS + 1, flow)
    near = softmax(-(offsets[:, None].square() + offsets.square()) / (2 * LABEL_ERROR**2))
    over_chance = near.numel() * (probabilities * near).sum((-2, -1))
    is_scored = F.avg_pool2d(flow[:, 2, RIM:-RIM, RIM:-RIM], WINDOW) > COVERED
    return -((over_chance + 1e-4).log() * is_scored).sum() / is_scored.sum().clamp(min=1)


def _correlate_around(reference: Tensor, secondary: Tensor, flow: Tensor) -> Tensor:
    """Compute the costs ``(B, rows, columns, down, right)`` of each window around its flow."""
    side = flow.shape[-1]
    pixels = torch.arange(side, device=flow.device)
    places = torch.stack(torch.meshgrid(pixels, pixels, indexing="xy")) + flow
    wide = slice(RIM - RADIUS, RADIUS - RIM)
    grid = (2 * places / (side - 1) - 1)[..., wide, wide].movedim(1, -1)
    moved = F.grid_sample(secondary, grid, "bicubic", align_corners=True)

    size = WINDOW + 2 * RADIUS
    areas = moved.unfold(2, size, WINDOW).unfold(3, size, WINDOW)
    chips = reference[..., RIM:-RIM, RIM:-RIM].unfold(2, WINDOW, WINDOW).unfold(3, WINDOW, WINDOW)
    spectrum = torch.fft.rfft2(areas) * torch.fft.rfft2(chips, (size, size)).conj()
    costs: Tensor = torch.fft.irfft2(spectrum.sum(1))
    return costs[..., : 2 * RADIUS + 1, : 2 * RADIUS + 1]
