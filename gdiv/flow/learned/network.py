"""The networks of the learned solver in PyTorch, for training; `export` writes them for matching.

Shapes: B pairs, H x W pixels, h x w cells of 2 x 2 pixels.
"""

import io
import warnings
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from torch import nn

from gdiv.base.files import replacing
from gdiv.flow.learned.evidence import FEATURES, PROPOSAL_FEATURES, Evidence
from gdiv.flow.learned.solver import FILES, Solution, Steps, find_flows, solve_equations

#: Logarithms of the weights before training: four proposals, damping, and two edges.
FIRST_CHOICE = (-1.0, 1.0, -0.5, -1.0, 0.0, 0.0, 0.0)
#: Three bands, damping, two edges, the odds of keeping two changes, and two errors.
FIRST_REFINEMENT = (0.0, 0.5, 0.0, -5.0, 0.3, 0.3, -2.0, -2.0, -1.5, -1.5)
#: Range of these logarithms, within which float32 solves the equations.
LOG_WEIGHTS = (-9.0, 7.0)


@dataclass(frozen=True)
class SolverConfig:
    """Bands of an image, and channels of the networks at steps of 4, 8 and 16 pixels."""

    channels: int = 1
    widths: tuple[int, int, int] = (32, 48, 64)


class _UNet(nn.Module):
    """From features of cells and a state of nodes to positive weights of cells and a new state."""

    def __init__(
        self, features: int, state: int, first: tuple[float, ...], widths: tuple[int, ...]
    ):
        super().__init__()
        fine, middle, coarse = widths
        self.features = nn.Conv2d(features, fine, 2, 2)
        self.state = nn.Conv2d(state, fine, 1, bias=False)
        steps = ((fine, middle), (middle, coarse))
        self.down = nn.ModuleList(nn.Conv2d(a, b, 3, 2, 1) for a, b in steps)
        self.up = nn.ModuleList(nn.Conv2d(b, a, 1) for a, b in steps)
        self.blocks = nn.ModuleList(
            nn.Conv2d(n, n, 3, 1, 1) for n in (middle, coarse, middle, fine)
        )
        self.weights = nn.Conv2d(fine, 4 * len(first), 1)
        for layer in (self.features, *self.down):
            nn.init.kaiming_normal_(layer.get_parameter("weight"))
        with torch.no_grad():
            self.weights.weight.zero_()
            self.weights.get_parameter("bias").copy_(torch.tensor(first).repeat_interleave(4))

    def forward(self, features: torch.Tensor, state: torch.Tensor) -> tuple[torch.Tensor, ...]:
        def block(number: int, values: torch.Tensor) -> torch.Tensor:
            return torch.relu(values + self.blocks[number](values))

        fine = torch.relu(self.features(features) + self.state(state))
        middle = block(0, torch.relu(self.down[0](fine)))
        coarse = block(1, torch.relu(self.down[1](middle)))
        middle = block(2, middle + F.interpolate(self.up[1](coarse), scale_factor=2.0))
        fine = block(3, fine + F.interpolate(self.up[0](middle), scale_factor=2.0))
        weights = self.weights(fine).float().clamp(*LOG_WEIGHTS).exp()
        return F.pixel_shuffle(weights.contiguous(), 2), fine


class _Solve(torch.autograd.Function):
    """`solve_equations`, differentiated as if it were exact: backwards, it is the same solve."""

    @staticmethod
    def forward(context: Any, *system: torch.Tensor) -> torch.Tensor:
        """Solve."""
        solution = _solve(*system)
        context.save_for_backward(*system[:3], solution)
        return solution

    @staticmethod
    def backward(context: Any, *gradients: torch.Tensor) -> tuple[torch.Tensor, ...]:
        """Gradients of the data term, the damping, the edges and the right side."""
        *matrix, solution = context.saved_tensors
        adjoint = _solve(*matrix, gradients[0])
        same = -adjoint * solution
        mixed = -(adjoint * solution.flip(1)).sum(1)
        edges = [
            F.pad(-(adjoint.diff(dim=axis) * solution.diff(dim=axis)).sum(1), margin)
            for axis, margin in ((3, (0, 1)), (2, (0, 0, 0, 1)))
        ]
        data = torch.stack([same[:, 0], mixed, same[:, 1]], 1)
        return data, same.sum(1, keepdim=True), torch.stack(edges, 1), adjoint


def _solve(*system: torch.Tensor) -> torch.Tensor:
    return torch.from_numpy(solve_equations(*(each.detach().numpy() for each in system)))


def enlarge(cells: torch.Tensor) -> torch.Tensor:
    """Interpolate values from cells to pixels."""
    return F.interpolate(cells, scale_factor=2.0, mode="bilinear")


class LearnedSolver(nn.Module):
    """Both networks, with the search and the solves between them. These run on the CPU."""

    def __init__(self, config: SolverConfig = SolverConfig()):
        super().__init__()
        self.config = config
        self.choose = _UNet(PROPOSAL_FEATURES, PROPOSAL_FEATURES, FIRST_CHOICE, config.widths)
        self.refine = _UNet(FEATURES, config.widths[0], FIRST_REFINEMENT, config.widths)
        self.to(memory_format=torch.channels_last)  # type: ignore[call-overload]

    def forward(self, reference: torch.Tensor, secondary: torch.Tensor) -> list[torch.Tensor]:
        """Predict the flow of images ``(B, 1, H, W)``, as a list of one item like RAFT's."""
        flow = enlarge(self.solve(reference, secondary).flows[-1])
        return [flow[..., : reference.shape[-2], : reference.shape[-1]]]

    def solve(self, reference: torch.Tensor, secondary: torch.Tensor) -> Solution:
        """Run all steps, for a loss."""
        images = zip(reference[:, 0].numpy(), secondary[:, 0].numpy(), strict=True)
        steps = Steps(
            self.choose,
            self.refine,
            _Solve.apply,
            lambda weights, equations: (weights[:, :, None] * equations).sum(1),
            torch.from_numpy,
            lambda flow: flow.detach().contiguous().numpy(),
        )
        return find_flows([Evidence(*pair) for pair in images], steps, medians=not self.training)

    def export(self, folder: Path) -> None:
        """Write both networks as ONNX, which needs the package onnx."""
        folder.mkdir(parents=True, exist_ok=True)
        for name, network in zip(FILES, (self.choose, self.refine), strict=True):
            features = torch.zeros(1, network.features.in_channels, 16, 16)
            state = torch.zeros(1, network.state.in_channels, 8, 8)
            model: Any = io.BytesIO()
            with warnings.catch_warnings():
                # The newer exporter needs a further package, and writes the paths of the source.
                warnings.simplefilter("ignore", DeprecationWarning)
                torch.onnx.export(
                    network,
                    (features, state),
                    model,
                    input_names=["features", "state"],
                    dynamic_axes={"features": {2: "h", 3: "w"}, "state": {2: "h/2", 3: "w/2"}},
                    opset_version=17,
                    dynamo=False,
                )
            with replacing(folder / name) as partial:
                partial.write_bytes(model.getvalue())
