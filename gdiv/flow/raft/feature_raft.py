"""A joint RAFT that learns what to match; `training.joint_raft` trains the one that gdiv ships.

It has the three parts of RAFT. An encoder gives each frame `features`, whose costs are added to
those of the pixels. The `beliefs` say how probable these costs make each motion. A recurrent unit
then looks up `proposals` around the flow, and chooses how far to follow each.

As in RAFT's warm start, the flow does not begin at zero. It begins at a *guide*, which may be far
faster than the costs reach (`gdiv.velocity.joint.guide`).

Shapes: B batch, H x W pixels, h x w cells. Flows are (right, down), in pixels per interval.
"""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from gdiv.flow.raft.beliefs import Beliefs
from gdiv.flow.raft.features import Features
from gdiv.flow.raft.joint import Costs
from gdiv.flow.raft.proposals import FAR, INPUTS, MIDDLE, PROPOSALS, Proposals

#: Limit of the logarithm of a cell's confidence.
MAX_CONFIDENCE = 6.0


@dataclass(frozen=True)
class FeatureConfig:
    """Sizes of the network."""

    channels: int = 1  # bands of a frame
    learned_features: int = 3  # each takes as long to correlate as the pixels do
    hidden: int = 32
    iterations: int = 5


class FeatureRaft(nn.Module):
    """Network that predicts one flow from the costs of the features of many pairs.

    Parameters
    ----------
    config : FeatureConfig, optional
        Sizes of its layers.
    """

    def __init__(self, config: FeatureConfig | None = None):
        super().__init__()
        self.config = config = config or FeatureConfig()
        hidden = config.hidden
        self.features = Features(config.learned_features, config.channels)
        self.beliefs = Beliefs()
        self.reading = nn.Sequential(
            nn.Conv2d(INPUTS + hidden, 2 * hidden, 1), nn.GELU(), nn.Conv2d(2 * hidden, hidden, 1)
        )
        self.beside = nn.Conv2d(2 * hidden, 2 * hidden, 3, padding=1, groups=2 * hidden)
        self.surroundings = nn.Conv2d(3 * hidden, 2 * hidden, 1)
        self.gates = nn.Conv2d(2 * hidden, 2 * hidden, 1)
        self.trust = nn.Conv2d(hidden, 2 * PROPOSALS + 1, 1)
        for parameter in self.trust.parameters():  # the untrained unit keeps the guide
            nn.init.zeros_(parameter)

    def forward(self, costs: Costs, guide: Tensor) -> list[Tensor]:
        """Predict flows ``(B, 2, H, W)``: one per refinement in training, else only the last.

        The `guide` ``(B, 3, H, W)`` holds the first flow, and its support in standard deviations.
        """
        # Autocast would round the products of matrices, and so the flow, to 8 bits.
        with torch.autocast(costs.ice.device.type, enabled=False):
            proposals = Proposals(costs, guide, self.beliefs)
            flows = self._refine(proposals)
        returned = flows if self.training else flows[-1:]
        changes = (proposals.within_reach * (flow - proposals.guide) for flow in returned)
        return [
            guide[:, :2] + F.interpolate(each.movedim(-1, 1), guide.shape[2:], mode="bilinear")
            for each in changes
        ]

    def _refine(self, proposals: Proposals) -> list[Tensor]:
        flow = proposals.guide  # (B, h, w, 2)
        confidence = torch.ones_like(proposals.ice)
        state = flow.new_zeros(*flow.shape[:3], self.config.hidden).movedim(-1, 1)
        flows = []
        for _ in range(self.config.iterations):
            flow = flow.detach()
            inputs, steps, along = proposals.around(flow, confidence)
            state = self._recur(state, inputs.movedim(-1, 1), proposals)
            outputs = self.trust(state).movedim(1, -1)
            trust = outputs[..., 1:, None].tanh()  # (B, h, w, 2 PROPOSALS, 1)
            flow = proposals.limit(flow + (trust * torch.cat([steps, along], 3)).sum(3))
            confidence = (2 * outputs[..., :1]).clamp(-MAX_CONFIDENCE, MAX_CONFIDENCE).exp()
            flows.append(flow)
        return flows

    def _recur(self, state: Tensor, inputs: Tensor, proposals: Proposals) -> Tensor:
        """Update the state ``(B, hidden, h, w)`` from each cell, its neighbours and wide means."""
        own = self.reading(torch.cat([inputs, state], 1))
        means = [proposals.mean(own.movedim(1, -1), each).movedim(-1, 1) for each in (MIDDLE, FAR)]
        mixed = self.beside(torch.cat([own, state], 1))
        mixed = mixed + self.surroundings(torch.cat([own, *means], 1))
        update, candidate = self.gates(F.gelu(mixed)).chunk(2, 1)
        return torch.lerp(state, candidate.tanh(), update.sigmoid())
