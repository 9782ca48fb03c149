"""The sizes of a RAFT, and the layers that both networks share: the update and the upsampling.

The preset ``paper`` has the sizes of Teed and Deng (2020), since the paper that this study follows
states none. ``narrow`` is that design at a size that learns in minutes on a CPU.
"""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import nn

#: Channels of the motion features that hold the flow itself.
FLOW_CHANNELS = 2
#: Factor of the upsampling's weights before the softmax, which balances their gradients (Teed and
#: Deng 2020).
MASK_SCALE = 0.25
#: Minimum bilinear weight before the logarithm, so that no combination is excluded.
MIN_BILINEAR = 0.01


@dataclass(frozen=True)
class RaftConfig:
    """Sizes of the network; the defaults are those of ``narrow``."""

    channels: int = 1  # bands of an image
    contrast: tuple[float, ...] = (5.0,)  # neighbourhoods of the local contrast, in pixels
    stride: int = 4  # pixels per side of a cell: 4 or 8
    narrow: int = 24  # channels of the first layer of both encoders
    features: int = 48  # channels of the matching features
    hidden: int = 24  # channels of the recurrent state, and of the context
    blocks: int = 1  # residual blocks per resolution of the encoders
    norm: bool = False  # instance normalisation in both encoders, as in RAFT-PIV
    cost_layers: tuple[int, int] = (32, 24)  # channels of the layers that process the costs
    flow_layers: tuple[int, ...] = (8,)  # channels of the one or two that process the flow
    separable: bool = False  # a recurrence of one row and then one column instead of one square
    levels: int = 2  # pyramid levels of the cost volume
    radius: int = 2  # cells looked up around the current flow
    iterations: int = 4  # refinements; many more than in training degrade the flow
    #: Centre the features, and give them one length. Without this or `norm`, they saturate the GRU.
    cosines: bool = True

    @property
    def costs(self) -> int:
        """Costs looked up per cell: a square window of each level."""
        return self.levels * (2 * self.radius + 1) ** 2


PRESETS = {
    "narrow": RaftConfig(),
    "paper": RaftConfig(
        stride=8,
        narrow=64,
        features=256,
        hidden=128,
        blocks=2,
        norm=True,
        cost_layers=(256, 192),
        flow_layers=(128, 64),
        separable=True,
        levels=4,
        radius=4,
        iterations=16,
        cosines=False,
    ),
}


class Update(nn.Module):
    """A convolutional GRU that updates a flow from costs."""

    def __init__(self, config: RaftConfig):
        super().__init__()
        hidden = config.hidden
        narrow, wide = config.cost_layers
        self.costs = nn.Sequential(
            nn.Conv2d(config.costs, narrow, 1),
            nn.ReLU(inplace=True),
            nn.Conv2d(narrow, wide, 3, padding=1),
            nn.ReLU(inplace=True),
        )
        self.flow = _flow_layers(config)
        self.motion = nn.Sequential(
            nn.Conv2d(wide + config.flow_layers[-1], hidden - FLOW_CHANNELS, 3, padding=1),
            nn.ReLU(inplace=True),
        )
        if config.separable:
            shapes = [((1, 5), (0, 2)), ((5, 1), (2, 0))]
        else:
            shapes = [((3, 3), (1, 1))]
        # The context is the same in every refinement, so its part of each gate is computed once.
        self.given = nn.ModuleList(nn.Conv2d(hidden, 3 * hidden, k, padding=p) for k, p in shapes)
        self.gates = nn.ModuleList(
            nn.Conv2d(2 * hidden, 2 * hidden, k, padding=p, bias=False) for k, p in shapes
        )
        self.candidate = nn.ModuleList(
            nn.Conv2d(2 * hidden, hidden, k, padding=p, bias=False) for k, p in shapes
        )
        first = nn.Conv2d(hidden, 2 * hidden, 3, padding=1)
        last = nn.Conv2d(2 * hidden, FLOW_CHANNELS, 3, padding=1)
        self.head = nn.Sequential(first, nn.ReLU(inplace=True), last)
        # The untrained network leaves the flow unchanged.
        for parameter in last.parameters():
            nn.init.zeros_(parameter)

    def prepare(self, context: torch.Tensor) -> list[torch.Tensor]:
        """Compute the context's part of the gates, ``(B, 3 hidden, h, w)`` for each kernel."""
        return [given(context) for given in self.given]

    def forward(
        self,
        state: torch.Tensor,
        context: list[torch.Tensor],
        costs: torch.Tensor,
        flow: torch.Tensor,
    ) -> tuple[torch.Tensor, torch.Tensor]:
        """Refine the state ``(B, hidden, h, w)`` and the flow ``(B, 2, h, w)``, in cells, once.

        `context` is from `prepare`.
        """
        # bfloat16 resolves a flow of a few cells only to a few hundredths of a cell.
        with torch.autocast(flow.device.type, enabled=False):
            flow_features = self.flow(flow)
        motion = self.motion(torch.cat([self.costs(costs), flow_features], dim=1))
        inputs = torch.cat([motion, flow.to(motion.dtype)], dim=1)
        state = self._recur(state, context, inputs)
        return state, flow + self.head(state).float()

    def _recur(
        self, state: torch.Tensor, context: list[torch.Tensor], inputs: torch.Tensor
    ) -> torch.Tensor:
        """Next state of the GRU, ``(B, hidden, h, w)``."""
        hidden = state.shape[1]
        for given, gates, candidate in zip(context, self.gates, self.candidate, strict=True):
            gates_given, candidate_given = given.split([2 * hidden, hidden], dim=1)
            # In place, because large images are limited by the speed of the memory.
            opened = gates(torch.cat([state, inputs], dim=1)).add_(gates_given).sigmoid_()
            update, reset = opened.chunk(2, dim=1)
            proposal = candidate(torch.cat([reset * state, inputs], dim=1)).add_(candidate_given)
            state = torch.addcmul(state, update, proposal.tanh_() - state)
        return state


def _flow_layers(config: RaftConfig) -> nn.Sequential:
    # One layer has a kernel of 5 x 5 cells; two have 7 x 7 and then 3 x 3, as in the original.
    first, *others = config.flow_layers
    side = 7 if others else 5
    layers: list[nn.Module] = [
        nn.Conv2d(FLOW_CHANNELS, first, side, padding=side // 2),
        nn.ReLU(inplace=True),
    ]
    for width in others:
        layers += [nn.Conv2d(first, width, 3, padding=1), nn.ReLU(inplace=True)]
    return nn.Sequential(*layers)


class Upsampling(nn.Module):
    """Each pixel as a learned convex combination of 3 x 3 cells; bilinear before training."""

    def __init__(self, config: RaftConfig):
        super().__init__()
        self.stride = config.stride
        first = nn.Conv2d(config.hidden, 2 * config.hidden, 3, padding=1)
        last = nn.Conv2d(2 * config.hidden, 9 * config.stride**2, 1)
        self.weights = nn.Sequential(first, nn.ReLU(inplace=True), last)
        # Position of each pixel of a cell relative to the cell's centre, in cells.
        position = (torch.arange(config.stride) + 0.5) / config.stride - 0.5
        distance = (position[None] - torch.tensor([-1.0, 0.0, 1.0])[:, None]).abs()  # (3, stride)
        linear = (1 - distance).clamp(min=MIN_BILINEAR)
        bilinear = torch.einsum("ir,jc->ijrc", linear, linear)
        with torch.no_grad():
            last.get_parameter("bias").copy_(bilinear.log().flatten() / MASK_SCALE)

    def forward(self, coarse: torch.Tensor, state: torch.Tensor) -> torch.Tensor:
        """Interpolate values from cells ``(B, C, h, w)`` to pixels ``(B, C, H, W)``."""
        batch, _, rows, columns = coarse.shape
        logits = (MASK_SCALE * self.weights(state)).float().contiguous()
        weights = logits.view(batch, 1, 9, self.stride**2, rows, columns).softmax(dim=2)
        neighbours = F.unfold(F.pad(coarse, (1, 1, 1, 1), mode="replicate"), 3)
        fine = (weights * neighbours.view(batch, -1, 9, 1, rows, columns)).sum(2)
        return F.pixel_shuffle(fine.flatten(1, 2), self.stride)
