"""The RAFT of the joint recipe, which reads costs that are summed over all pairs.

As in the original, the flow starts at zero, a GRU looks up the costs around it and refines it, and
a convex combination of cells gives the pixels. It differs in four ways:

- The costs compare pixels, not learned features (`gdiv.raft.joint_costs`). They have steps of
  one pixel, not of one cell, and end at a reach.
- The pyramid of the lookup is a set of ever wider Gaussian windows.
- Each window proposes a step to its centre of mass, as do the slope of the costs and the
  neighbouring cells. The GRU learns how far to follow each step, and adds one of its own.
- The context is the outline, not the image.

Shapes: B batch, H x W pixels, h x w cells. Flows are (right, down), in pixels per interval.
"""

from dataclasses import dataclass
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from gdiv.raft.layers import RaftConfig, Update, Upsampling
from gdiv.raft.planes import (
    TINY,
    Neighbourhoods,
    read_squares,
    smooth_planes,
    softmax,
    standardise,
    sum_windows,
)

#: Step of the costs of slow motion, pixels.
FINE_STEP = 0.5
#: Sigmas of a cell's own window, of one for faint texture, and of its neighbourhood; cells.
OWN, WIDE, NEIGHBOURHOOD = 0.7, 1.6, 2.5
#: Sigma of a broad peak, pixels. Pairs of weeks make one, which is certain to exist but imprecise.
BROAD = 2.0
#: Sigma of the sharp peak of annual pairs, pixels.
SHARP = 0.7
#: Logarithm of the odds per standard deviation of the costs, and the most deviations that count.
SHARPNESS, CERTAIN = 2.0, 6.0
#: Sigmas of the lookup, pixels. The last spans any reach.
LEVELS = (1.0, 3.0, 50.0)
#: Steps that are proposed: each level of two pyramids, two slopes, two means, and the flow itself.
PROPOSALS = 2 * len(LEVELS) + 5
#: Motion that the GRU sees as one, pixels.
UNIT = 4.0
#: Trust of a control network in each proposed step; the best of three guesses on the Rhone Glacier.
BY_HAND = (0.2, 0, 0, 0, 0.3, 0.3, 0, 0.3, 0.5, 0, 0)


@dataclass(frozen=True)
class JointConfig(RaftConfig):
    """Sizes of the network."""

    joint: bool = True  # tells a file of these weights from others
    stride: int = 8
    hidden: int = 24
    cost_layers: tuple[int, int] = (32, 24)
    flow_layers: tuple[int, ...] = (4,)
    radius: int = 2
    iterations: int = 5

    @property
    def costs(self) -> int:
        """Count the values of a cell: three squares, the steps, and the masses of the windows."""
        return 3 * (2 * self.radius + 1) ** 2 + 3 * PROPOSALS + 2 * len(LEVELS) + 2


class Costs(NamedTuple):
    """The input of the network. Planes have the axes (down, right), with zero in their middle."""

    moving: Tensor  # (B, h, w, S, S); without most of the stationary layer
    main: Tensor  # (B, h, w, s, s); slow motion of the whole contrast, in successive summers
    long: Tensor  # the same in pairs that skip a summer
    ice: Tensor  # (B, H, W)

    def to(self, device: str | torch.device) -> "Costs":
        """Move to a device, in float32."""
        return Costs(*(each.to(device, torch.float32) for each in self))

    def share_of_ice(self) -> Tensor:
        """Average the outline over each cell, ``(B, h, w, 1)``."""
        return F.avg_pool2d(self.ice, self.ice.shape[1] // self.moving.shape[1])[..., None]


class JointRaft(nn.Module):
    """Network that predicts one flow from the costs of many pairs.

    Parameters
    ----------
    config : JointConfig, optional
        Sizes of its layers.
    """

    def __init__(self, config: JointConfig | None = None):
        super().__init__()
        self.config = config = config or JointConfig()
        self.context = nn.Sequential(
            nn.Conv2d(1, config.hidden, 2 * config.stride, config.stride, config.stride // 2),
            nn.ReLU(),
            nn.Conv2d(config.hidden, 2 * config.hidden, 3, padding=1),
        )
        self.update = Update(config)
        self.trust = nn.Conv2d(config.hidden, PROPOSALS, 3, padding=1)
        for parameter in self.trust.parameters():  # the untrained network finds no motion
            nn.init.zeros_(parameter)
        self.upsampling = Upsampling(config)

    def forward(self, costs: Costs) -> list[Tensor]:
        """Predict flows ``(B, 2, H, W)``: one per refinement in training, else only the last."""
        config = self.config
        # Autocast would round the products of matrices, and so the flow, to 8 bits.
        exact = torch.autocast(costs.ice.device.type, enabled=False)
        with exact:
            lookup = Lookup(costs, config)
        state, context = self.context(1 - costs.ice[:, None]).chunk(2, dim=1)
        state, gates = state.tanh(), self.update.prepare(context.relu())
        flow = torch.zeros_like(state[:, :2], dtype=torch.float32)
        flows = []
        for refinement in range(config.iterations):
            if self.training and refinement:
                flows.append(F.interpolate(flow, scale_factor=config.stride, mode="bilinear"))
            with exact:
                seen, steps = lookup.around(flow.detach())
            scaled = flow.detach() / UNIT
            state, moved = self.update(state, gates, seen, scaled)
            trust = self.trust(state).float().tanh()[:, :, None]
            flow = flow.detach() + (moved - scaled) + (trust * steps).sum(1)
        return [*flows, self.upsampling(flow, state)]


@torch.no_grad()
def set_by_hand() -> JointRaft:
    """Make the control that has learned nothing, and follows five of its steps by fixed shares."""
    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(0)
        network = JointRaft().eval()
    network.trust.get_parameter("bias").copy_(torch.tensor(BY_HAND).atanh())
    return network


class Lookup(Neighbourhoods):
    """The costs as standard scores and probabilities, and their values around a flow."""

    def __init__(self, costs: Costs, config: JointConfig) -> None:
        super().__init__(costs.share_of_ice(), (OWN, WIDE, NEIGHBOURHOOD))
        self.side = 2 * config.radius + 1
        sharp = costs.moving - smooth_planes(costs.moving, BROAD)
        self.scores, self.main, self.long = map(self._standardise, (sharp, costs.main, costs.long))
        # The square lets the motion that most neighbours share outweigh scattered peaks.
        votes = self.blurs[NEIGHBOURHOOD](
            _to_probabilities(self._standardise(costs.moving))
        ).square()
        self.probabilities = (
            _to_probabilities(self.scores),
            votes / votes.sum((3, 4), keepdim=True),
        )

    def around(self, flow: Tensor) -> tuple[Tensor, Tensor]:
        """Return the inputs of the GRU ``(B, C, h, w)``, and steps ``(B, PROPOSALS, 2, h, w)``."""
        flow = flow.movedim(1, -1)  # (B, h, w, 2)

        # Each window of each pyramid proposes a step to its centre of mass, (B, h, w, LEVELS, 2).
        moments = list(sum_windows(self.probabilities, flow, LEVELS))
        centres = [moment / (mass[..., None] + TINY) for mass, moment in moments]

        # The slope and the height of the costs at the flow, (B, h, w, 3).
        height, slope = next(sum_windows([self.scores], flow, [SHARP]))
        own = torch.cat([slope[..., 0, :], height / CERTAIN], 3)
        # Each neighbour adds the slope at its own flow, so shear does not blur this window.
        local = torch.stack([own, self.mean(own, WIDE)], 3)
        slopes = local[..., :2] / 2  # (B, h, w, 2, 2)

        # The neighbours propose their mean flow, and the flow proposes to scale itself.
        means = [self.mean(flow, sigma) - flow for sigma in (OWN, NEIGHBOURHOOD)]
        others = torch.stack([*means, flow], 3)  # (B, h, w, 3, 2)

        steps = torch.cat([*centres, slopes, others], 3)  # (B, h, w, PROPOSALS, 2)
        lengths = steps.norm(dim=-1)
        seen = [
            self._read(self.scores, flow),
            self._read(self.main, flow / FINE_STEP),
            self._read(self.long, flow / FINE_STEP),
            (steps / (1 + lengths[..., None])).flatten(3),
            lengths.log1p(),
            local[..., 2],
            *(mass.sqrt() for mass, _ in moments),
        ]
        return torch.cat(seen, 3).movedim(3, 1), steps.permute(0, 3, 4, 1, 2)

    def _read(self, planes: Tensor, centre: Tensor) -> Tensor:
        """Interpolate a square of each plane; the results have about unit size."""
        return read_squares(planes, centre, self.side).flatten(3) / SHARPNESS

    def _standardise(self, planes: Tensor) -> Tensor:
        return standardise(self.blurs[OWN](planes))


def _to_probabilities(scores: Tensor) -> Tensor:
    return softmax(SHARPNESS * scores.clamp(-CERTAIN, CERTAIN))
