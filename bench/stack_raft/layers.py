"""The trainable building blocks of the network."""

from itertools import pairwise

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from stack_raft.costs import TINY
from stack_raft.images import gaussian_matrix

#: Number of the functions of the velocity from which the prior of each cell is composed.
PRIOR_TERMS = 8


def perceptron(*widths: int) -> nn.Sequential:
    """Make linear layers with an activation between them."""
    layers = [part for pair in pairwise(widths) for part in (nn.Linear(*pair), nn.GELU())]
    return nn.Sequential(*layers[:-1])


class Residual(nn.Module):
    """Two convolutions that correct their input."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.one = nn.Conv2d(width, width, 3, padding=1)
        self.two = nn.Conv2d(width, width, 3, padding=1)
        self.two.weight.data *= 0.2

    def forward(self, state: Tensor) -> Tensor:
        scaled = F.rms_norm(state.movedim(1, -1), state.shape[1:2], eps=1e-3).movedim(-1, 1)
        return state + self.two(F.gelu(self.one(scaled)))


class UNet(nn.Module):
    """A U-Net of residual blocks, for maps of any size."""

    def __init__(self, width: int, depth: int) -> None:
        super().__init__()
        self.before, self.after = Residual(width), Residual(width)
        self.inner = UNet(width, depth - 1) if depth else None

    def forward(self, state: Tensor) -> Tensor:
        state = self.before(state)
        if self.inner:
            rows, columns = state.shape[2:]
            coarse = F.avg_pool2d(F.pad(state, (0, columns % 2, 0, rows % 2)), 2)
            change = F.interpolate(self.inner(coarse) - coarse, scale_factor=2, mode="bilinear")
            state = state + change[..., :rows, :columns]
        return self.after(state)


class PeakFinder(nn.Module):
    """Filters cost volumes over space and velocity, into logits ``(B, h, w, S, S)``.

    It is a convolution over the velocities, so it works with any reach.
    """

    def __init__(self, context: int, width: int = 16) -> None:
        super().__init__()
        self.first = nn.Conv2d(16, width, 3, padding=1)
        self.prior = nn.Conv2d(context, PRIOR_TERMS * width, 1)
        self.blocks = nn.ModuleList(nn.Conv2d(width, width, 3, padding=1) for _ in range(4))
        self.last = nn.Linear(width, 1)

    def forward(self, volumes: Tensor, context: Tensor, ice: Tensor) -> Tensor:
        layers = []
        for sigma in (0.6, 1.5):
            smooth = _blur_cells(volumes.flatten(0, 1), sigma).view(volumes.shape)
            layers.append(smooth * (smooth.square().mean((4, 5), True) + TINY).rsqrt())
        dtype = torch.get_autocast_dtype("cuda") if torch.is_autocast_enabled() else volumes.dtype
        costs = torch.cat(layers).movedim(0, -1).to(dtype)
        shape = costs.shape[:-1]

        # A stationary pattern matches equally at the opposite velocity, so the filter sees both.
        basis = _make_basis(shape[-1], ice.device)
        speed_terms = basis[..., :4].to(dtype).expand(*shape, -1)
        inputs = torch.cat([costs, costs.flip(3, 4), speed_terms], -1)
        factors = self.prior(context).movedim(1, -1).reshape(*shape[:3], PRIOR_TERMS, -1)
        prior = (basis.flatten(0, 1) @ factors).view(*shape, -1)
        state = _filter_planes(self.first, inputs) + prior

        on_ice = ice[:, 0, :, :, None, None, None].to(dtype)
        for block, sigma in zip(self.blocks, (1.0, 2.0, 3.5, 1.0), strict=True):
            state = state + _filter_planes(block, _blur_cells(F.relu(state) * on_ice, sigma))
        return self.last(state)[..., 0].float()


def _make_basis(side: int, device: torch.device) -> Tensor:
    """Make four functions of the speed and four of the direction, as ``(S, S, PRIOR_TERMS)``."""
    steps = torch.arange(side, device=device, dtype=torch.float32) - side // 2
    down, right = torch.meshgrid(steps, steps, indexing="ij")
    speed = torch.hypot(down, right)
    u, v = right / (speed + 1), down / (speed + 1)
    radial = [torch.exp(-0.5 * (speed / sigma) ** 2) for sigma in (0.8, 2, 5)]
    return torch.stack([*radial, torch.ones_like(u), u, v, u * u - v * v, 2 * u * v], -1)


def _filter_planes(layer: nn.Module, values: Tensor) -> Tensor:
    """Convolve ``(B, h, w, S, S, C)`` over the velocities."""
    filtered = layer(values.flatten(0, 2).movedim(-1, 1))
    return filtered.movedim(1, -1).view(*values.shape[:-1], -1)


def _blur_cells(volume: Tensor, sigma: float) -> Tensor:
    """Smooth ``(B, h, w, ...)`` over the cells."""
    down, right = (
        gaussian_matrix(side, sigma, volume.device, volume.dtype) for side in volume.shape[1:3]
    )
    along_columns = (down @ volume.flatten(2)).view(*volume.shape[:3], -1)
    return (right @ along_columns).view(volume.shape)
