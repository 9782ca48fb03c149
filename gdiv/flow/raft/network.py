"""RAFT: recurrent refinement of a flow from the costs of all pairs of cells.

`Raft.forward` follows Teed and Deng (2020, doi:10.1007/978-3-030-58536-5_24):

1. An encoder turns each cell of both images into features, and another gives the reference's
   context (`encoders.py`).
2. The features of all pairs of cells are compared (`costs.py`).
3. The flow starts at zero. A GRU looks up the costs around it, and refines it (`update.py`).
4. Each pixel takes a convex combination of the cells around it (`update.py`).

`config.py` has the sizes. The shipped networks replace step 2 by `nearby_costs.py`, start from the
best match, and add `gauss_newton.py` to step 3.

Shapes: B batch, C channels, H x W pixels, h x w cells. Flows and positions are (column, row).
"""

from collections.abc import Callable

import torch
import torch.nn.functional as F
from torch import nn

from gdiv.flow.raft.config import PRESETS, RaftConfig
from gdiv.flow.raft.costs import AllPairsCosts, local_unit_features
from gdiv.flow.raft.encoders import Encoder
from gdiv.flow.raft.gauss_newton import GaussNewton
from gdiv.flow.raft.nearby_costs import CostVolume, HalfStepCosts, PixelCosts
from gdiv.flow.raft.update import Update, Upsampling
from gdiv.images.tensors import local_contrast

#: Root mean square of a feature with `cosines`; the costs then have about unit spread.
FEATURE_SIZE = 0.6
#: Logarithm of the similarities' factor before training.
FIRST_SHARPNESS = 2.7
#: Logarithm of the scale of errors before training, in pixels.
FIRST_ERROR = -2.0


class Raft(nn.Module):
    """Network that predicts the flow between two images."""

    def __init__(self, config: RaftConfig = PRESETS["gdiv"]):
        super().__init__()
        config.check()
        self.config = config
        inputs = config.inputs
        sizes = (config.narrow, config.stride, config.blocks, config.norm)
        fine_sizes = (config.narrow, config.stride // 2, config.blocks, config.norm, True)
        matching = fine_sizes if config.half_steps else sizes
        self.matching = Encoder(inputs, config.features, *matching) if config.features else None
        self.context = Encoder(inputs, 2 * config.hidden, *sizes)
        sharpness = torch.tensor(FIRST_SHARPNESS)
        self.sharpness = nn.Parameter(sharpness) if config.reach else None
        self.newton = (
            GaussNewton(inputs, config.fine, config.stride, config.windows) if config.fine else None
        )
        self.update = Update(config)
        self.upsampling = Upsampling(config)
        self.errors = _error_layers(config.hidden) if config.errors else None
        # This is three times faster for few channels.
        self.to(memory_format=torch.channels_last)  # type: ignore[call-overload]

    def forward(
        self, reference: torch.Tensor, secondary: torch.Tensor, iterations: int | None = None
    ) -> list[torch.Tensor]:
        """Predict flows ``(B, 2, H, W)`` in pixels from float32 ``(B, C, H, W)``; NaN is no data.

        Training returns the first flow and one per refinement, evaluation only the last. With
        ``config.errors`` the last has two more channels: the logarithm of the scale of each
        component's error in pixels, for a Laplace distribution.
        """
        config = self.config
        shape = reference.shape[-2:]
        reference, secondary, compute_steps = self._compare_pixels(reference, secondary)
        costs, flow = self._match(reference, secondary)
        state, context = self.context(reference).split(config.hidden, dim=1)
        state = torch.tanh(state)
        context = self.update.prepare(torch.relu(context))
        flows = []
        if self.training and config.first_flow:
            # Without its own loss, the first flow would train the features only through lookups.
            flows.append(self._upsample(flow, state, shape))
        refinements = iterations or config.iterations
        for refinement in range(refinements):
            # As in the original, gradients reach earlier refinements through the state only.
            flow = flow.detach()
            steps = compute_steps(flow) if compute_steps else flow[:, :0]
            state, flow = self.update(state, context, costs.lookup(flow), steps, flow)
            if self.training or refinement == refinements - 1:
                flows.append(self._upsample(flow, state, shape))
        if self.errors is not None:
            scale = self.upsampling(self.errors(state).float(), state)
            height, width = shape
            flows[-1] = torch.cat([flows[-1], scale[..., :height, :width]], dim=1)
        return flows

    def _compare_pixels(
        self, reference: torch.Tensor, secondary: torch.Tensor
    ) -> tuple[torch.Tensor, torch.Tensor, Callable[[torch.Tensor], torch.Tensor] | None]:
        """Local contrast of both images, padded, and the function that gives Gauss-Newton steps."""
        reference = self._pad(reference)
        secondary = self._pad(secondary)
        reference_valid = reference.isfinite().all(1, keepdim=True).float()
        secondary_valid = secondary.isfinite().all(1, keepdim=True).float()
        # Contrast is a difference of large numbers, and the steps resolve a hundredth of a pixel:
        # bfloat16 suffices for neither.
        with torch.autocast(reference.device.type, enabled=False):
            reference = local_contrast(reference, self.config.contrast)
            secondary = local_contrast(secondary, self.config.contrast)
            if self.newton is None:
                return reference, secondary, None
            compute_steps = self.newton.prepare(
                reference, secondary, reference_valid, secondary_valid
            )
        return reference, secondary, compute_steps

    def _match(
        self, reference: torch.Tensor, secondary: torch.Tensor
    ) -> tuple[AllPairsCosts, torch.Tensor]:
        """The costs, and the first flow in cells."""
        config = self.config
        if config.reach or config.first_flow:
            nearby = self._match_nearby(reference, secondary)
            return nearby, nearby.expected_flow() if config.first_flow else nearby.no_flow()
        first, second = self._encode(reference, secondary)
        if config.cosines:
            length = FEATURE_SIZE * config.features**0.5
            first, second = (
                length * local_unit_features(first),
                length * local_unit_features(second),
            )
        costs = AllPairsCosts(first, second, config.radius, config.levels)
        return costs, costs.no_flow()

    def _encode(
        self, reference: torch.Tensor, secondary: torch.Tensor
    ) -> tuple[torch.Tensor, torch.Tensor]:
        assert self.matching is not None, "a network without features compares pixels"
        first, second = self.matching(torch.cat([reference, secondary])).chunk(2)
        return first, second

    def _match_nearby(self, reference: torch.Tensor, secondary: torch.Tensor) -> CostVolume:
        config = self.config
        if self.matching is None:
            assert self.sharpness is not None, "the costs of pixels need a reach"
            return PixelCosts(reference, secondary, config, self.sharpness)
        volume = HalfStepCosts if config.half_steps else CostVolume
        features = self._encode(reference, secondary)
        return volume(*features, config.reach, config.radius, config.levels, self.sharpness)

    def _upsample(self, flow: torch.Tensor, state: torch.Tensor, shape: torch.Size) -> torch.Tensor:
        """Flow in pixels, ``(B, 2, H, W)``, without the padding."""
        height, width = shape
        return self.upsampling(self.config.stride * flow.float(), state)[..., :height, :width]

    def _pad(self, image: torch.Tensor) -> torch.Tensor:
        height, width = image.shape[-2:]
        side = self.config.padded_side
        return F.pad(image, (0, -width % side, 0, -height % side), value=float("nan"))


def _error_layers(hidden: int) -> nn.Sequential:
    last = nn.Conv2d(hidden, 2, 3, padding=1)
    nn.init.constant_(last.get_parameter("bias"), FIRST_ERROR)
    return nn.Sequential(nn.Conv2d(hidden, hidden, 3, padding=1), nn.ReLU(inplace=True), last)
