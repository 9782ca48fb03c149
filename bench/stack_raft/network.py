"""A RAFT that reads all co-registered scenes of a glacier, and needs no labels of it.

1. Each scene gets a local weight, and loses the pattern that other summers show in its place.
2. The costs of all pairs are summed for each cell and velocity. A small filter over space and
   velocity turns them into probabilities, whose mode is the first flow.
3. Each refinement warps all scenes to the middle of the period, weights them again, looks up the
   correlations between summers, and lets a recurrent U-Net update the flow.
4. The flow of the cells is upsampled with learned weights.

The network sees only correlations, and never the appearance of the ice, which helps it to transfer
from simulated to real scenes. It follows the flow in one step, so it suits at most five summers.
"""

from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from stack_raft.costs import TINY, look_up, measure_agreement, sum_cost_volumes
from stack_raft.images import (
    CELL,
    Scenes,
    combine_scenes,
    displace,
    to_cells,
    to_device,
    to_pixels,
    warp,
)
from stack_raft.layers import PeakFinder, UNet, perceptron

#: Scenes within this time form one frame of the cost volumes, years.
FRAME_SPAN = 0.12


class Prediction(NamedTuple):
    """The result of the network."""

    flows: list[Tensor]  # (B, 2, H, W) after each refinement, pixels per year
    log_error: Tensor  # (B, 2, H, W), logarithm of the expected absolute error of the last flow
    logits: Tensor  # (B, h, w, S, S), of each velocity in each cell


class Calendar:
    """The dates of the scenes, as matrices that sum them."""

    def __init__(self, years: np.ndarray, summers: np.ndarray) -> None:
        self.is_same_summer = summers[:, None] == summers
        self.is_adjacent_summer = abs(summers[:, None] - summers) == 1
        #: One row for each summer.
        self.members = np.arange(summers[-1] + 1)[:, None] == summers
        middles = self.members @ years / self.members.sum(1).clip(1)
        self.time_in_summer = years - middles[summers]
        self.time_from_middle = years - (years[0] + years[-1]) / 2
        starts = [0]
        for scene in range(1, len(years)):
            starts.append(scene if years[scene] - years[starts[-1]] > FRAME_SPAN else starts[-1])
        #: One row for each frame.
        self.frames = np.unique(starts)[:, None] == starts
        self.frame_times = self.frames @ years / self.frames.sum(1)


class WeightedScenes(NamedTuple):
    """The scenes after the first step."""

    moving: Tensor  # without the stationary pattern
    whole: Tensor
    features: Tensor  # (B, scenes, h, w, 16)


class Belief:
    """The probability of each velocity in each cell, and its summaries."""

    @torch.no_grad()
    def __init__(self, logits: Tensor) -> None:
        self._reach = reach = logits.shape[-1] // 2
        probability = logits.flatten(3).softmax(3)
        steps = torch.arange(-reach, reach + 1.0, device=logits.device)
        velocities = torch.cartesian_prod(steps, steps).flip(1)
        best = velocities[probability.argmax(3)]
        peak = probability * ((velocities - best[..., None, :]).abs().amax(-1) <= 2)
        self.mode = (peak @ velocities / peak.sum(3, True)).movedim(3, 1)
        self.mean = (probability @ velocities).movedim(3, 1)
        variance = probability @ velocities.square().sum(1) - self.mean.square().sum(1)
        self.certainty = torch.stack([peak.sum(3), variance.clamp(min=0).log1p()], 1)
        self._planes = (probability + TINY).log().view(-1, 1, *logits.shape[3:]) / 4 + 1

    def around(self, flow: Tensor) -> Tensor:
        """Read the log probabilities of the 5 x 5 velocities around the flow of each cell."""
        steps = torch.arange(-2.0, 3, device=flow.device)
        velocities = flow.movedim(1, -1).reshape(-1, 1, 1, 2) + torch.cartesian_prod(steps, steps)
        grid = velocities / self._reach
        values = F.grid_sample(self._planes, grid, padding_mode="border", align_corners=True)
        return values.view(len(flow), *flow.shape[2:], -1).movedim(-1, 1)

    def compare(self, flow: Tensor) -> list[Tensor]:
        """Describe a flow, and its distance from the mode and from the mean."""
        speed = flow.norm(dim=1, keepdim=True)
        distances = (self.mode - flow).asinh(), (self.mean - flow).asinh()
        return [flow / (1 + speed), speed.log1p(), *distances, self.certainty]


class StackRaft(nn.Module):
    """The network; the sides of its images must be multiples of eight."""

    def __init__(self, width: int = 64, refinements: int = 4) -> None:
        super().__init__()
        self.refinements = refinements
        self.describe = perceptron(21, 32, 16)
        self.judge = perceptron(32, 32, 18)
        self.rejudge = perceptron(22, 32, 1)
        self.outline = nn.Conv2d(1, 16, 2 * CELL, CELL, CELL // 2)
        self.context = nn.Sequential(nn.Conv2d(16 + 16 + 3 * 26, width, 1), UNet(width, 3))
        self.peaks = PeakFinder(width)
        self.read = nn.Conv2d(2 * width + 26 + 5 * 10 + 25 + 9, width, 1)
        self.update = UNet(width, 3)
        self.gate = nn.Conv2d(width, width, 1)
        self.step = nn.Conv2d(width, 4, 3, padding=1)
        self.spread = nn.Conv2d(width, 2, 3, padding=1)
        self.upsample = nn.Conv2d(width, 10 * CELL**2, 1)
        for layer in (self.step, self.upsample):  # the untrained network keeps its first flow
            layer.weight.data *= 0.02
            layer.bias.data.zero_()

    def forward(self, scenes: Scenes, reach: int) -> Prediction:
        calendar = Calendar(scenes.years, scenes.summers)
        weighted = self._weight_scenes(scenes.images, calendar)
        context = self._read_context(scenes, weighted, calendar)
        frames = combine_scenes(calendar.frames, weighted.moving)
        with _full_precision(frames):
            volumes = sum_cost_volumes(frames, calendar.frame_times, reach)
        logits = self.peaks(volumes, context, to_cells(scenes.ice))
        with _full_precision(frames):
            belief = Belief(logits)

        flow, state, flows = belief.mode, context, []
        for _ in range(self.refinements):
            flow = flow.detach()
            costs = self._look_up(weighted, calendar, flow, frames.dtype)
            inputs = [state, context, *costs, belief.around(flow), *belief.compare(flow)]
            joined = torch.cat(inputs, 1).contiguous(memory_format=torch.channels_last)
            candidate = self.update(self.read(joined))
            state = state + self.gate(candidate).sigmoid() * (candidate - state)
            change, towards_mean, scaling = self.step(state).float().split([2, 1, 1], 1)
            flow = (
                flow + change + towards_mean.tanh() * (belief.mean - flow) + scaling.tanh() * flow
            )
            flows.append(to_pixels(flow))
        flows.append(flows[-1] + self._add_detail(flow, state))
        return Prediction(flows, to_pixels(self.spread(state).float()), logits)

    def _weight_scenes(self, images: Tensor, calendar: Calendar) -> WeightedScenes:
        """Weight each scene by its agreement with the others, and weaken its stationary pattern."""
        is_same = calendar.is_same_summer
        is_other, is_fellow = ~is_same, is_same & ~np.eye(len(is_same), dtype=bool)
        other_summers = combine_scenes(is_other / is_other.sum(1, keepdims=True), images)
        own_summer = combine_scenes(is_fellow / is_fellow.sum(1, keepdims=True).clip(1), images)
        neighbours = images.roll(1, 2) + images.roll(1, 3)
        parts = [
            measure_agreement(images, each) for each in (other_summers, own_summer, neighbours)
        ]
        counts = np.log(is_same.sum(1)), np.log(is_other.sum(1)) - 1
        dates = to_device([*counts, 5 * calendar.time_in_summer], images.device).T
        parts.append(dates[None, :, None, None].expand(*parts[0].shape[:4], -1))

        features = self.describe(torch.cat(parts, -1))
        of_all_scenes = features.mean(1, True).expand_as(features)
        judged = self.judge(torch.cat([features, of_all_scenes], -1)).float()
        weight, removed = (to_pixels(2 * judged[..., n].sigmoid()) for n in range(2))
        whole = weight * images
        moving = whole - weight * removed * other_summers * (images != 0)
        return WeightedScenes(moving, whole, judged[..., 2:])

    def _read_context(self, scenes: Scenes, weighted: WeightedScenes, calendar: Calendar) -> Tensor:
        """Describe each cell by the outline, and by the correlations of the unmoved scenes."""
        summers = combine_scenes(calendar.members, weighted.whole)
        parts = [self.outline(1 - scenes.ice), weighted.features.mean(1).movedim(-1, 1)]
        parts.append(look_up(scenes.images, scenes.images, 2))
        parts += [_look_up_lag(summers, lag, 2) for lag in (1, 2)]
        return self.context(torch.cat(parts, 1))

    def _look_up(
        self, weighted: WeightedScenes, calendar: Calendar, flow: Tensor, dtype: torch.dtype
    ) -> list[Tensor]:
        """Warp all scenes to the middle of the period, and correlate their summers."""
        both = torch.stack([weighted.moving, weighted.whole], 2).float()
        times = to_device(calendar.time_from_middle, flow.device).view(1, -1, 1, 1)
        with _full_precision(flow):
            shifts = displace(to_pixels(flow), times.expand(len(flow), -1, 1, 1))
            warped = warp(both.flatten(0, 1), shifts, "bicubic", "zeros").view(both.shape)
        moving, whole = warped.to(dtype).unbind(2)

        agreement = measure_agreement(moving, combine_scenes(calendar.is_adjacent_summer, moving))
        judged = self.rejudge(torch.cat([agreement, weighted.features], -1))[..., 0]
        weight = to_pixels(2 * judged.sigmoid()).to(dtype)
        moving, whole = weight * moving, weight * whole
        of_moving, of_whole = (combine_scenes(calendar.members, each) for each in (moving, whole))
        # The change within each summer shows the motion between its early and its late scenes.
        trends = combine_scenes(10 * calendar.members * calendar.time_in_summer, moving)
        return [
            _look_up_lag(of_moving, 1, radius=2),
            *(_look_up_lag(of_moving, lag, radius=1) for lag in (2, 3)),
            *(_look_up_lag(of_whole, lag, radius=1) for lag in (1, 2)),
            look_up(trends, of_moving, 1),
        ]

    def _add_detail(self, flow: Tensor, state: Tensor) -> Tensor:
        """Let each pixel move towards the nine cells around it, and slow down towards a wall."""
        batch, _, *cells = flow.shape
        shares = self.upsample(state).float().view(batch, 1, 10, CELL**2, *cells).tanh()
        around = F.unfold(F.pad(flow, [1] * 4, "replicate"), 3).view(batch, 2, 9, 1, *cells)
        own = around[:, :, 4]
        detail = (shares[:, :, :9] * (around - own[:, :, None])).sum(2) + shares[:, :, 9] * own
        return F.pixel_shuffle(detail.flatten(1, 2), CELL)


def _look_up_lag(summers: Tensor, lag: int, radius: int) -> Tensor:
    return look_up(summers[:, :-lag], summers[:, lag:], radius)


def _full_precision(tensor: Tensor) -> torch.autocast:
    return torch.autocast(tensor.device.type, enabled=False)
