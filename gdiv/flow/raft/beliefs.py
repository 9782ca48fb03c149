"""The first stage of the pretrained joint RAFT: how probable each motion of each cell is.

With few scenes, the peak of one cell drowns in noise, but its neighbours move alike. Their evidence
is therefore gathered in ever larger squares, and handed back down, as in belief propagation on a
quadtree. Between two sizes, a motion may change by a tolerance that grows with its speed. All
strengths and tolerances are learned. Shapes are those of `gdiv.flow.raft.planes`.
"""

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from gdiv.flow.raft.planes import (
    TINY,
    Blur,
    centred,
    gaussian,
    mix_cells,
    smooth_planes,
    softmax,
    standardise,
)

#: Sizes of the squares: 1, 2, 4 and 8 cells.
SIZES = 4
#: Sigma of a cell's own window, cells, and of the broad part of a plane, pixels.
OWN, BROAD = 0.5, 2.0
#: Standard scores beyond which a motion gains or loses nothing.
SCORES = (-5, 7)
#: Sigmas with which squares are gathered into larger ones, and read back; in their own sides.
GATHERED, READ_BACK = 1.0, 0.6
#: Speeds at which the weight of the evidence and the prior are learned, pixels; and the width of
#: each at rest and per pixel. Faster motions take the values of the last.
KNOTS, KNOT_WIDTH, KNOT_GROWTH = (0, 1, 1.5, 2.3, 3.5, 5.5, 9, 14), 0.3, 0.2


class Beliefs(nn.Module):
    """Converts costs to standard scores, and to the logarithms of the odds of each motion."""

    def __init__(self) -> None:
        super().__init__()

        def logarithms(count: int, value: float) -> nn.Parameter:
            return nn.Parameter(torch.full((count,), value).log())

        self.broad_share = nn.Parameter(torch.tensor(0.5))  # that is removed
        self.gain = logarithms(SIZES, 0.6)  # of the evidence of each size
        self.tolerance = logarithms(SIZES, 1.0)  # pixels
        self.growth = logarithms(SIZES, 0.1)  # of the tolerance per pixel of motion
        self.floor = logarithms(SIZES, 0.15)  # odds of a motion that no neighbour shares
        self.feedback = logarithms(SIZES - 1, 1.0)  # weight of the next larger square
        self.weight_by_speed = logarithms(len(KNOTS), 1.0)
        self.prior_by_speed = logarithms(len(KNOTS), 1.0)

    def forward(self, costs: Tensor, ice: Tensor) -> tuple[Tensor, Tensor]:
        """Convert costs ``(B, h, w, S, S)``; `ice` is the share of each cell, ``(B, h, w, 1)``."""
        own = Blur(ice, OWN)(costs)
        scores = standardise(own - self.broad_share * smooth_planes(own, BROAD))

        knots = _weigh_knots(centred(costs.shape[-1], costs))
        weighted = (scores * (knots @ self.weight_by_speed).exp()).clamp(*SCORES)
        evidence = [weighted * (self.gain[0].exp() * ice.sqrt()[..., None])]
        for size in range(1, SIZES):
            message = self._tolerate(evidence[-1], size - 1)
            evidence.append(self.gain[size].exp() * _gather(message))

        odds = evidence.pop() + knots @ self.prior_by_speed
        for size in reversed(range(SIZES - 1)):
            message = _read_back(self._tolerate(odds, size + 1), evidence[size])
            odds = evidence[size] + self.feedback[size].exp() * message
        return scores, odds

    def _tolerate(self, odds: Tensor, size: int) -> Tensor:
        """Spread the probability of each motion to those that a neighbour may then have."""
        motions = centred(odds.shape[-1], odds)
        sigmas = self.tolerance[size].exp() + self.growth[size].exp() * motions.abs()
        spread = F.normalize(gaussian((motions[:, None] - motions) / sigmas), p=1, dim=0)
        spread = len(motions) * spread  # equal probabilities then give odds of one
        return (spread @ softmax(odds) @ spread.T + self.floor[size].exp()).log()


def _weigh_knots(motions: Tensor) -> Tensor:
    """Make the weights ``(S, S, knots)`` that interpolate a function of the speed."""
    knots = motions.new_tensor(KNOTS)
    speed = torch.hypot(motions[:, None], motions).clamp(max=KNOTS[-1])
    weights = gaussian((speed[..., None] - knots) / (KNOT_WIDTH + KNOT_GROWTH * knots))
    return F.normalize(weights + TINY, p=1, dim=-1)


def _offsets(count: int, like: Tensor) -> Tensor:
    """Distances (large, small) of the squares along an axis of `count` small ones, in those."""
    small = torch.arange(count, dtype=like.dtype, device=like.device)
    return small[::2, None] + 0.5 - small


def _gather(values: Tensor) -> Tensor:
    down, right = (gaussian(_offsets(count, values) / GATHERED) for count in values.shape[1:3])
    return mix_cells(values, down, right)


def _read_back(values: Tensor, like: Tensor) -> Tensor:
    distances = (_offsets(count, values).T / 2 for count in like.shape[1:3])
    down, right = (F.normalize(gaussian(each / READ_BACK), p=1) for each in distances)
    return mix_cells(values, down, right)
