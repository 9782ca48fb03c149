"""The lookup of the pretrained joint RAFT: steps that costs, guide and neighbours propose.

The recurrent unit sees only their lengths and their angles with the flow, never a direction on the
map. That makes a glacier hard to remember. Shapes are those of `gdiv.flow.raft.planes`.
"""

import torch
import torch.nn.functional as F
from torch import Tensor

from gdiv.flow.raft.beliefs import Beliefs
from gdiv.flow.raft.joint import FINE_STEP, OWN, Costs
from gdiv.flow.raft.planes import (
    TINY,
    Neighbourhoods,
    centred,
    first_moment,
    read_squares,
    softmax,
    standardise,
    sum_windows,
)

#: Sigmas of the neighbourhoods of a cell, cells.
NEAR, MIDDLE, FAR = 1.2, 2.5, 5.0
#: Side of the square of scores around the flow, and the sigma of the beliefs around it; pixels.
SQUARE, WINDOW = 5, 1.5
#: Steps: three peaks, three slopes, the beliefs near the flow and overall, the guide, four means,
#: two margins and the flow itself.
PROPOSALS = 16
#: Values of a cell: three for each step, the heights of the costs, the context, and the speed.
INPUTS = 3 * PROPOSALS + 10 + 10 + 2
#: Variance of a motion that is known exactly, square pixels; and a length that counts as none.
LEAST_VARIANCE, SHORTEST = 0.3, 0.1
#: Standard score that the unit sees as one.
SCORE = 4.0
#: Motion beyond the reach of the costs at which all corrections have ended, pixels.
BEYOND = 3.0


class Proposals(Neighbourhoods):
    """The costs of a batch, prepared for lookups around any flow ``(B, h, w, 2)``."""

    @torch.no_grad()
    def __init__(self, costs: Costs, guide: Tensor, beliefs: Beliefs) -> None:
        super().__init__(costs.share_of_ice(), (OWN, NEAR, MIDDLE, FAR))
        self.scores, odds = beliefs(costs.moving, self.ice)
        self.probabilities = softmax(odds)
        self.motions = centred(odds.shape[-1], odds)

        cells = F.adaptive_avg_pool2d(guide, odds.shape[1:3]).movedim(1, -1)
        first, support = cells.split(2, -1)
        self.guide = self.limit(first)
        # The costs say nothing of faster ice, so any correction of it would be a guess.
        fastest = torch.cat([first, self.mean(first, NEAR)], -1).abs().amax(-1, keepdim=True)
        self.within_reach = (1 - (fastest - self.motions[-1]) / BEYOND).clamp(0, 1)

        self.expected = first_moment(self.probabilities)
        marginals = self.probabilities.sum(-1) + self.probabilities.sum(-2)
        variance = marginals @ self.motions.square() - self.expected.square().sum(-1)
        self.variance = variance.clamp(min=0)[..., None] + LEAST_VARIANCE

        main, long = (standardise(self.blurs[OWN](each)) for each in (costs.main, costs.long))
        # What stays in place fits a motion and its reverse alike, so it cancels in the second.
        self.slow = torch.stack([main, main - main.flip(3, 4), long])
        self.margins = [self._measure_margin(sigma) for sigma in (NEAR, FAR)]
        self.context = self._describe(costs, main, support)

    def limit(self, flow: Tensor) -> Tensor:
        """Shorten a flow to the reach, so that an icefall cannot sweep its neighbours along."""
        return flow / (flow.abs().amax(-1, keepdim=True) / self.motions[-1]).clamp(min=1)

    def around(self, flow: Tensor, confidence: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the inputs ``(B, h, w, INPUTS)``, and the steps with their parts along the flow.

        Both are ``(B, h, w, PROPOSALS, 2)``. The `confidence` of a cell weighs it in the means.
        """
        local = self.mean(flow, NEAR)
        matches = [*self._find_peaks(flow), *self._find_slopes(flow), self._find_belief(flow)]
        steps = [step for step, _ in matches]
        weight = self.ice * confidence / self.variance
        for sigma in (NEAR, MIDDLE, FAR):
            sums = self.blurs[sigma](torch.cat([weight * flow, weight], -1))
            steps.append(sums[..., :2] / (sums[..., 2:] + TINY) - flow)
        steps += [self.expected - flow, self.guide - flow, local - flow, flow]
        steps += [(margin * flow[..., None, :]).sum(-1) for margin in self.margins]
        vectors = torch.stack(steps, 3)

        speed = local.norm(dim=-1, keepdim=True)
        direction = (local / (speed + SHORTEST))[..., None, :]
        along = (vectors * direction).sum(-1)
        length = (vectors.square().sum(-1) + TINY).sqrt()
        sizes = torch.cat([along, length, length - along.abs()], -1)
        inputs = [
            sizes * (1 + sizes.abs()).rsqrt(),
            *(heights for _, heights in matches),
            self.context,
            speed.log1p(),
            (speed / SCORE).tanh(),
        ]
        return torch.cat(inputs, -1), vectors, along[..., None] * direction

    def _find_peaks(self, flow: Tensor) -> list[tuple[Tensor, Tensor]]:
        """Add the neighbours' scores, each around its own flow, so that shear blurs no peak."""
        squares = read_squares(self.scores, flow, SQUARE) * self.ice[..., None]
        offsets = centred(SQUARE, flow)
        nearness = -(offsets[:, None].square() + offsets.square()) / (2 * WINDOW**2)
        peaks = []
        for sigma in (OWN, NEAR, MIDDLE):
            scores = self.blurs[sigma](squares) * (self.areas[sigma][..., None] + 1).rsqrt()
            scores = scores - scores.mean((3, 4), keepdim=True)
            heights = torch.stack([scores[..., SQUARE // 2, SQUARE // 2], scores.amax((3, 4))], -1)
            peaks.append((first_moment(softmax(scores + nearness)), heights / SCORE))
        return peaks

    def _find_slopes(self, flow: Tensor) -> list[tuple[Tensor, Tensor]]:
        """Climb the fine costs of slow motion."""
        slopes = []
        for square in read_squares(self.slow, flow / FINE_STEP, 3):
            right = square[..., 1, 2] - square[..., 1, 0]
            down = square[..., 2, 1] - square[..., 0, 1]
            slope = self.mean(torch.stack([right, down], -1), NEAR) / 2
            slopes.append((slope, square[..., 1, 1, None] / SCORE))
        return slopes

    def _find_belief(self, flow: Tensor) -> tuple[Tensor, Tensor]:
        """Find the centre and the mass of the probabilities near the flow."""
        mass, moment = next(sum_windows([self.probabilities], flow, [WINDOW]))
        return moment[..., 0, :] / (mass + SHORTEST**2), mass

    def _measure_margin(self, sigma: float) -> Tensor:
        """Make the matrices ``(B, h, w, 2, 2)`` that give the part of a flow across the outline."""
        padded = F.pad(self._cover(OWN).movedim(-1, 1), (1, 1, 1, 1), mode="replicate")[:, 0]
        right = padded[:, 1:-1, 2:] - padded[:, 1:-1, :-2]
        down = padded[:, 2:, 1:-1] - padded[:, :-2, 1:-1]
        normal = torch.stack([right, down], -1)
        products = self.blurs[sigma](normal[..., None] * normal[..., None, :])
        return products / (products[..., :1, :1] + products[..., 1:, 1:] + SHORTEST)

    def _cover(self, sigma: float) -> Tensor:
        """Measure the share of ice nearby; the border of the map is no outline."""
        return self.areas[sigma] / self.blurs[sigma](torch.ones_like(self.ice))

    def _describe(self, costs: Costs, main: Tensor, support: Tensor) -> Tensor:
        """Describe the outline, the doubt of the guide and the beliefs, and the costs' strength."""
        still = main.shape[-1] // 2
        context = [
            self.ice,
            *map(self._cover, (NEAR, MIDDLE, FAR)),
            (support / SCORE).asinh(),
            (self.mean(support, MIDDLE) / SCORE).asinh(),
            self.variance.log() / 2,
            main[..., still, still, None] / SCORE,
            costs.main[..., still, still, None].asinh() / SCORE,
            (costs.moving.flatten(3).norm(dim=3, keepdim=True) / len(self.motions)).log1p(),
        ]
        return torch.cat(context, -1)
