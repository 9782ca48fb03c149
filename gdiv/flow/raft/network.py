"""RAFT for glacier images: recurrent refinement of a flow from a cost volume.

The network has five parts: an encoder of matching features, an encoder of context, a cost volume,
a recurrent update and a convex upsampling (Teed and Deng 2020,
doi:10.1007/978-3-030-58536-5_24). `PRESETS` contains gdiv's own network and, as ``paper``, a RAFT
of the original size: the paper that this study follows states no sizes. ``small`` has the five
parts at a size that learns in a minute or two on a CPU. gdiv's own network differs from the
original because ice moves a few pixels per year, not hundreds:

- Features have a quarter of the resolution instead of an eighth.
- Costs are computed only for displacements within `reach` cells of zero, so that memory grows
  linearly with the image, not quadratically.
- The first flow is the expected displacement under the softmax of these costs instead of zero.
- Features of every pixel give each refinement a Gauss-Newton step from their residual after the
  secondary is warped (Lucas and Kanade 1981; Baker and Matthews 2004,
  doi:10.1023/B:VISI.0000011205.11775.fd). Costs resolve a fraction of a cell, this step a
  hundredth of a pixel.

Shapes: B batch, C channels, H x W pixels, h x w cells. Flows and positions are (column, row).
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import numpy.typing as npt
import torch
import torch.nn.functional as F
from torch import nn

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.base.parallel import without_nested_threads
from gdiv.flow.blocks import predict_in_blocks
from gdiv.flow.precision import torch_in_float32
from gdiv.images.tensors import box_mean, local_contrast, pixel_grid, sample

#: Images are padded to sides divisible by this, which `gdiv.images.tensors.blur` needs.
MIN_PADDED_SIDE = 8
#: Side of the chip over which one of the planes of costs is averaged, in cells.
CHIP = 5
#: The same side for costs in half steps, and their factor, which keeps the GRU from saturating.
HALF_STEP_CHIP = 3
HALF_STEP_SCALE = 0.3
#: Factor of the mean product of two contrasts, with which a usual match reaches one.
PIXEL_SCALE = 5.0
#: Cells of a row that are compared in one matrix product.
RUN = 16
#: Minimum fraction of a bilinear sample that must come from valid pixels.
MIN_VALID = 0.99
#: Longest step, in pixels: the linearisation holds for a pixel or two.
MAX_STEP = 2
#: Added to the sums of squared gradients, so that the equations stay solvable without texture.
RIDGE = 1e-4
#: Channels of the motion features that hold the flow itself.
FLOW_CHANNELS = 2
#: Factor of the upsampling's weights before the softmax, which balances their gradients (Teed and
#: Deng 2020).
MASK_SCALE = 0.25
#: Minimum bilinear weight before the logarithm, so that no combination is excluded.
MIN_BILINEAR = 0.01
#: Logarithm of the similarities' factor before training.
FIRST_SHARPNESS = 2.7
#: Logarithm of the scale of errors before training, in pixels.
FIRST_ERROR = -2.0
#: Side of the blocks in which images are matched, in pixels. Larger blocks take more memory, and
#: more time per pixel because they do not fit into the cache.
BLOCK = 640
#: Width of the halo of a block, in cells. The flow then agrees with that of the whole image to a
#: few thousandths of a pixel.
HALO = 16
#: The halo of a tile is an eighth of its side, in multiples of this many pixels.
TILE_HALO = 16


@dataclass(frozen=True)
class RaftConfig:
    """Sizes of the network. The defaults are the ``gdiv`` preset of `PRESETS`."""

    channels: int = 1  # bands of an image
    contrast: tuple[float, ...] = (3.0, 12.0)  # neighbourhoods of the local contrast, in pixels
    stride: int = 4  # pixels per side of a cell: 2, 4 or 8
    narrow: int = 24  # channels of the first layer of both encoders
    features: int = 32  # channels of the matching features; 0 for `PixelCosts`
    hidden: int = 32  # channels of the recurrent state, and of the context
    fine: int = 8  # channels of the features of every pixel; 0 for no Gauss-Newton step
    #: Sides of the windows of the Gauss-Newton steps, in cells; each averages the previous one.
    windows: tuple[int, ...] = (3, 5, 9)
    blocks: int = 1  # residual blocks per resolution of the encoders
    norm: bool = False  # instance normalisation in both encoders, as in RAFT-PIV
    cost_layers: tuple[int, int] = (32, 32)  # channels of the layers that process the costs
    flow_layers: tuple[int, ...] = (16,)  # channels of the one or two that process the flow
    separable: bool = False  # a recurrence of one row and then one column instead of one square
    reach: int = 4  # extent of the costs around zero displacement, in cells; 0 for all pairs
    levels: int = 1  # pyramid levels of the cost volume
    radius: int = 3  # cells looked up around the current flow
    first_flow: bool = True  # start from the expected flow instead of zero
    iterations: int = 4  # refinements; many more than in training degrade the flow
    errors: bool = False  # also predict the scale of the error of each component
    #: Compute matching features and costs in steps of half a cell, which a network learns from
    #: much sooner. `reach` and `radius` then count these steps. Needs a stride of 4.
    half_steps: bool = False

    @property
    def inputs(self) -> int:
        """Channels of an image's local contrast."""
        return self.channels * len(self.contrast)

    @property
    def costs(self) -> int:
        """Costs looked up per cell: a square window of each plane."""
        planes = 2 if self.reach else self.levels
        planes = planes if self.features else self.inputs + 1
        return planes * (2 * self.radius + 1) ** 2

    @property
    def steps(self) -> int:
        """Gauss-Newton steps per cell, one for each window."""
        return len(self.windows) if self.fine else 0

    @property
    def padded_side(self) -> int:
        """Padding unit: the sides of an image are padded to a multiple of this many pixels."""
        return max(MIN_PADDED_SIDE, self.stride * 2 ** (self.levels - 1))


_PIXELS = RaftConfig(contrast=(12.0,), narrow=8, features=0, fine=0, reach=12, iterations=3)
PRESETS = {
    "gdiv": RaftConfig(),
    "refinement": RaftConfig(contrast=(2.0, 8.0), stride=2, errors=True),
    "pixels": _PIXELS,
    "composites": replace(_PIXELS, channels=2, errors=True),
    "small": RaftConfig(
        contrast=(5.0,),
        narrow=16,
        features=16,
        fine=0,
        reach=6,
        radius=2,
        iterations=2,
        half_steps=True,
    ),
    "paper": RaftConfig(
        contrast=(5.0,),
        stride=8,
        narrow=64,
        features=256,
        hidden=128,
        fine=0,
        blocks=2,
        norm=True,
        cost_layers=(256, 192),
        flow_layers=(128, 64),
        separable=True,
        reach=0,
        levels=4,
        radius=4,
        first_flow=False,
        iterations=16,
    ),
}


class Raft(nn.Module):
    """Network that predicts the flow between two images."""

    def __init__(self, config: RaftConfig = PRESETS["gdiv"]):
        super().__init__()
        if config.stride not in (2, 4, 8):
            raise ValueError(f"stride must be 2, 4 or 8, got {config.stride}")
        if config.reach and config.levels > 1:
            raise ValueError(
                "costs near zero displacement need one level; set levels=1 or reach=0, "
                f"got reach {config.reach} and {config.levels} levels"
            )
        if config.half_steps and (config.stride != 4 or not config.reach):
            raise ValueError(
                "half_steps needs stride=4 and a reach above 0, "
                f"got stride {config.stride} and reach {config.reach}"
            )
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
        costs = self._match(reference, secondary)
        state, context = self.context(reference).split(config.hidden, dim=1)
        state = torch.tanh(state)
        context = self.update.prepare(torch.relu(context))
        flow = costs.expected_flow() if config.first_flow else costs.no_flow()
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

    def _match(self, reference: torch.Tensor, secondary: torch.Tensor) -> "CostVolume":
        config = self.config
        if self.matching is None:
            assert self.sharpness is not None, "the costs of pixels need a reach"
            return PixelCosts(reference, secondary, config, self.sharpness)
        first, second = self.matching(torch.cat([reference, secondary])).chunk(2)
        volume = HalfStepCosts if config.half_steps else CostVolume
        return volume(first, second, config.reach, config.radius, config.levels, self.sharpness)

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


class Encoder(nn.Sequential):
    """Residual blocks from ``(B, inputs, H, W)`` to ``(B, outputs, H / stride, W / stride)``.

    `RaftConfig` has the sizes. `shallow` keeps only the first resolution, for a stride of 2.
    """

    def __init__(
        self,
        inputs: int,
        outputs: int,
        narrow: int,
        stride: int,
        blocks: int,
        norm: bool,
        shallow: bool = False,
    ):
        depth = 3 if stride == 8 else 2
        widths = [narrow, narrow * 3 // 2, narrow * 2][: 1 if shallow else depth]
        layers: list[nn.Module] = [
            nn.Conv2d(inputs, narrow, 7, 2, 3),
            _normalisation(narrow, norm),
            nn.ReLU(inplace=True),
        ]
        previous = narrow
        for index, width in enumerate(widths):
            # The first convolution has halved the resolution already.
            halves = index > 0 and stride > 2
            layers.append(_Residual(previous, width, 2 if halves else 1, norm))
            layers += [_Residual(width, width, 1, norm) for _ in range(blocks - 1)]
            previous = width
        super().__init__(*layers, nn.Conv2d(previous, outputs, 1))


def _normalisation(channels: int, norm: bool) -> nn.Module:
    """Instance normalisation; unlike ``InstanceNorm2d``, it keeps channels last in memory."""
    return nn.GroupNorm(channels, channels, affine=False) if norm else nn.Identity()


class _Residual(nn.Module):
    """Two convolutions with a shortcut; `norm` normalises each channel of each image."""

    def __init__(self, inputs: int, outputs: int, stride: int, norm: bool):
        super().__init__()
        self.body = nn.Sequential(
            nn.Conv2d(inputs, outputs, 3, stride, 1),
            _normalisation(outputs, norm),
            nn.ReLU(inplace=True),
            nn.Conv2d(outputs, outputs, 3, 1, 1),
            _normalisation(outputs, norm),
            nn.ReLU(inplace=True),
        )
        same = inputs == outputs and stride == 1
        # On processors with AVX-512, oneDNN crashes in the gradient of a strided 1 x 1 convolution
        # whose channels do not fill a register of 16. Thinning the pixels first is equivalent.
        self.thinning = stride if inputs < 16 else 1
        self.skip = (
            nn.Identity() if same else nn.Conv2d(inputs, outputs, 1, stride // self.thinning)
        )

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        thinned = x[..., :: self.thinning, :: self.thinning]
        return (self.skip(thinned) + self.body(x)).relu_()


class CostVolume:
    """Similarity of each cell of the reference with cells of the secondary, from their features.

    With `reach` above zero, each cell has two planes with the similarities of displacements of up
    to `reach` cells. Similarity is the cosine of the mean-free features times ``exp(sharpness)``:
    like the correlation of image chips, but with learned features. The first plane is its mean
    over 5 x 5 cells, similar to a chip, and the second the similarity of the cell alone.

    With ``reach = 0``, each cell has planes of the dot products with all cells, and their means
    over 2 x 2, 4 x 4, ... cells, as in the original RAFT.
    """

    #: Steps of displacement, and features, per side of a cell.
    steps = 1

    def __init__(
        self,
        first: torch.Tensor,
        second: torch.Tensor,
        reach: int,
        radius: int,
        levels: int,
        sharpness: torch.Tensor | None,
    ):
        self.radius = radius
        self.reach = reach
        batch, features, rows, columns = first.shape
        self.shape = (batch, rows // self.steps, columns // self.steps)
        if reach:
            assert sharpness is not None, "costs near zero displacement need a sharpness"
            self.planes = [_compare_nearby(first, second, reach, sharpness, self.steps)]
        else:
            # From fine to coarse, each ``(B h w, 1, h / 2^level, w / 2^level)``.
            products = torch.einsum("bchw,bcij->bhwij", first, second).reshape(-1, 1, rows, columns)
            self.planes = [products.float() / features**0.5]
            for _ in range(levels - 1):
                self.planes.append(F.avg_pool2d(self.planes[-1], 2))

    def _origin(self) -> torch.Tensor:
        """Position of zero displacement on the plane of each cell, ``(B, 2, h, w)``."""
        batch, rows, columns = self.shape
        device = self.planes[0].device
        if self.reach:
            return torch.full((batch, 2, rows, columns), float(self.reach), device=device)
        return pixel_grid(rows, columns, device).expand(batch, -1, -1, -1)

    def no_flow(self) -> torch.Tensor:
        """Zero displacement, ``(B, 2, h, w)``."""
        return torch.zeros_like(self._origin())

    def expected_flow(self) -> torch.Tensor:
        """Mean displacement under the softmax over each plane, ``(B, 2, h, w)`` in cells."""
        return self._expect(self.planes[0][:, 0])

    def _expect(self, plane: torch.Tensor) -> torch.Tensor:
        chance = plane.flatten(1).softmax(1).view_as(plane)
        columns = torch.arange(plane.shape[2], device=plane.device, dtype=plane.dtype)
        rows = torch.arange(plane.shape[1], device=plane.device, dtype=plane.dtype)
        mean_column = (chance.sum(1) * columns).sum(1)
        mean_row = (chance.sum(2) * rows).sum(1)
        mean = torch.stack([mean_column, mean_row], dim=1)
        batch, h, w = self.shape
        return mean.view(batch, h, w, 2).permute(0, 3, 1, 2) - self._origin()

    def lookup(self, flow: torch.Tensor) -> torch.Tensor:
        """Read ``(B, planes (2 radius + 1)^2, h, w)`` around a flow in cells; zero off a plane."""
        batch, rows, columns = self.shape
        center = (flow.float() + self._origin()).permute(0, 2, 3, 1).reshape(-1, 2, 1, 1)
        side = 2 * self.radius + 1
        window = pixel_grid(side, side, flow.device) - self.radius
        costs = []
        for level, plane in enumerate(self.planes):
            # Average pooling moves the centres of cells: position p of the finest plane is
            # (p + 0.5) / 2^level - 0.5 of a coarser one.
            coarse_center = center / 2**level + (0.5 / 2**level - 0.5)
            window_costs = sample(plane, coarse_center, "zeros", offset=window)
            costs.append(window_costs.view(batch, rows, columns, -1))
        joined = torch.cat(costs, dim=-1) if len(costs) > 1 else costs[0]
        return joined.permute(0, 3, 1, 2)


class HalfStepCosts(CostVolume):
    """Costs near zero displacement, from features with twice the resolution of the cells.

    `reach` and `radius` count steps of half a cell; flows are in cells.
    """

    steps = 2

    def expected_flow(self) -> torch.Tensor:
        """Mean displacement under the softmax over each plane, ``(B, 2, h, w)`` in cells."""
        return super().expected_flow() / self.steps

    def lookup(self, flow: torch.Tensor) -> torch.Tensor:
        """Read the costs around a flow in cells, in steps of half a cell."""
        return HALF_STEP_SCALE * super().lookup(self.steps * flow)


class PixelCosts(CostVolume):
    """Correlation of the images themselves at every whole pixel, which keeps the finest texture.

    The first plane is the mean of the first channel over a wide window; one for each channel
    follows. `reach` and `radius` count pixels; flows are in cells.
    """

    def __init__(
        self, first: torch.Tensor, second: torch.Tensor, config: RaftConfig, sharpness: torch.Tensor
    ):
        self.reach, self.radius, self.steps = config.reach, config.radius, config.stride
        self.sharpness = sharpness
        batch, channels, height, width = first.shape
        self.shape = (batch, height // self.steps, width // self.steps)
        narrow = [
            box_mean(self._correlate(first[:, n], second[:, n]), HALF_STEP_CHIP)
            for n in range(channels)
        ]
        wide = box_mean(box_mean(narrow[0], CHIP), CHIP)
        side = 2 * self.reach + 1
        planes = torch.stack([each.movedim(1, -1) for each in (wide, *narrow)], dim=3)
        self.planes = [planes.view(-1, channels + 1, side, side)]

    def _correlate(self, first: torch.Tensor, second: torch.Tensor) -> torch.Tensor:
        """Mean product of the pixels of each cell, ``(B, (2 reach + 1)^2, h, w)``."""
        cell, window = self.steps, self.steps + 2 * self.reach
        chips = PIXEL_SCALE / cell**2 * first.unfold(1, cell, cell).unfold(2, cell, cell)
        areas = F.pad(second, [self.reach] * 4).unfold(1, window, cell).unfold(2, window, cell)
        chips, areas = chips.reshape(-1, 1, cell, cell), areas.reshape(1, -1, window, window)
        products = F.conv2d(areas, chips, groups=len(chips)).float()
        return products.reshape(*self.shape, -1).movedim(-1, 1)

    def expected_flow(self) -> torch.Tensor:
        """Mean displacement under the softmax over the first plane, ``(B, 2, h, w)`` in cells."""
        return self._expect(self.sharpness.exp() * self.planes[0][:, 0]) / self.steps

    def lookup(self, flow: torch.Tensor) -> torch.Tensor:
        """Read the costs around a flow in cells, in steps of a pixel."""
        return super().lookup(self.steps * flow)


def _compare_nearby(
    first: torch.Tensor, second: torch.Tensor, reach: int, sharpness: torch.Tensor, steps: int
) -> torch.Tensor:
    """Planes of nearby displacements, ``(B h w, 2, 2 reach + 1, 2 reach + 1)``."""
    side = 2 * reach + 1
    plane = sharpness.exp() * _cosines(_unit_features(first), _unit_features(second), reach, steps)
    # Displacements are the channels, and last in memory, which makes the means fast.
    chips = box_mean(plane.movedim(-1, 1), HALF_STEP_CHIP if steps > 1 else CHIP).movedim(1, -1)
    return torch.stack([chips, plane], dim=3).view(-1, 2, side, side)


def _cosines(first: torch.Tensor, second: torch.Tensor, reach: int, steps: int) -> torch.Tensor:
    """Mean product of a cell's features at nearby displacements, ``(B, h, w, (2 reach + 1)^2)``.

    Each run of `RUN` cells of a row is multiplied with all cells that any of them can reach. A
    third of the products is not needed, but one matrix product is three times faster than a sum for
    every displacement.
    """
    rows, columns = first.shape[-2:]
    side = 2 * reach + 1
    beyond = -columns % RUN
    runs = F.pad(first, (0, beyond)).movedim(1, -1).unflatten(2, (-1, RUN)).contiguous()
    padded = F.pad(second, (reach, reach + beyond, reach, reach)).movedim(1, -1)
    windows = padded.unfold(2, RUN + 2 * reach, RUN).contiguous()
    bands = []
    for row in range(side):
        product = torch.matmul(runs, windows[:, row : row + rows])
        # Cell t of a run is compared with cells t to t + 2 reach of the window: a diagonal band.
        *strides, along_run, along_window = product.stride()
        band = (*strides, along_run + along_window, along_window)
        needed = product.as_strided((*product.shape[:-1], side), band).flatten(2, 3)[:, :, :columns]
        # The means are copies, so that no product stays in memory.
        bands.append(F.avg_pool2d(needed.movedim(-1, 1), steps).movedim(1, -1))
    return torch.cat(bands, dim=-1)


def _unit_features(features: torch.Tensor) -> torch.Tensor:
    """Features minus their mean over the image, scaled to unit length in each cell."""
    mean = features.float().mean((2, 3), keepdim=True)
    return F.normalize(features.float() - mean, dim=1)


class GaussNewton(nn.Module):
    """Steps solved in windows of several widths around each cell; `RaftConfig` has the sizes.

    The weight of a pixel decreases with its difference, relative to a learned scale (Geman and
    McClure), so that snow, shadow and a changed surface have little influence.
    """

    def __init__(self, inputs: int, channels: int, stride: int, windows: tuple[int, ...]):
        super().__init__()
        self.stride = stride
        self.windows = windows
        self.features = nn.Conv2d(inputs, channels, 5, padding=2, bias=False)
        self.scale = nn.Parameter(torch.zeros(()))
        self.damping = nn.Parameter(torch.tensor(-4.0))

    def prepare(
        self,
        reference: torch.Tensor,
        secondary: torch.Tensor,
        reference_valid: torch.Tensor,
        secondary_valid: torch.Tensor,
    ) -> Callable[[torch.Tensor], torch.Tensor]:
        """Compute the terms that all refinements share, from local contrast and its valid pixels.

        The result maps a flow ``(B, 2, h, w)`` in cells to ``(B, 4 windows, h, w)``: the steps of
        all windows in cells, two channels each, and then their texture and misfit.
        """
        first, second = self.features(torch.cat([reference, secondary])).float().chunk(2)
        second = torch.cat([second, secondary_valid], dim=1)
        padded = F.pad(first, (1, 1, 1, 1), mode="replicate")
        along = (padded[..., 1:-1, 2:] - padded[..., 1:-1, :-2]) / 2
        down = (padded[..., 2:, 1:-1] - padded[..., :-2, 1:-1]) / 2
        products = torch.stack(
            [(along * along).sum(1), (along * down).sum(1), (down * down).sum(1)], dim=1
        )
        grid = pixel_grid(first.shape[2], first.shape[3], first.device)

        def compute_steps(flow: torch.Tensor) -> torch.Tensor:
            displacement = F.interpolate(
                self.stride * flow, scale_factor=self.stride, mode="bilinear", align_corners=False
            )
            moved = sample(second, grid + displacement, "zeros")
            difference = first - moved[:, :-1]
            valid = moved[:, -1:] > MIN_VALID
            square = difference.square().sum(1, keepdim=True)
            weight = reference_valid * valid / (1 + square * torch.exp(self.scale)) ** 2
            pull = torch.stack([(along * difference).sum(1), (down * difference).sum(1)], dim=1)
            sums = torch.cat([products * weight, pull * weight, square * weight, weight], dim=1)
            return self._solve_windows(sums)

        return compute_steps

    def _solve_windows(self, sums: torch.Tensor) -> torch.Tensor:
        """Steps and then certainties of all windows, ``(B, 4 windows, h, w)``."""
        sums = F.avg_pool2d(sums, self.stride).contiguous(memory_format=torch.channels_last)
        steps = []
        certainties = []
        # Narrow windows resolve margins; wide ones find a step where little texture matches.
        for side in self.windows:
            sums = box_mean(sums, side)
            step, certainty = self._solve(sums)
            steps.append(step)
            certainties.append(certainty)
        return torch.cat([*steps, *certainties], dim=1)

    def _solve(self, sums: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
        """Step in cells, and logarithms of texture and misfit, ``(B, 2, h, w)`` each."""
        xx, xy, yy, x, y, square, weight = sums.unbind(1)
        damping = torch.exp(self.damping)
        xx = xx + damping * weight + RIDGE
        yy = yy + damping * weight + RIDGE
        determinant = xx * yy - xy**2
        step = torch.stack([yy * x - xy * y, xx * y - xy * x], dim=1) / determinant[:, None]
        step = MAX_STEP * torch.tanh(step / MAX_STEP)
        texture = determinant.clamp(min=1e-8).log() / 4
        misfit = (square / (weight + 1e-3) + 1e-6).log() / 2
        return step / self.stride, torch.stack([texture, misfit], dim=1)


class Update(nn.Module):
    """A convolutional GRU that updates a flow from costs and Gauss-Newton steps."""

    def __init__(self, config: RaftConfig):
        super().__init__()
        hidden = config.hidden
        self.offers = config.steps  # Gauss-Newton steps to choose from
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
        trust = self.offers + 1 if self.offers else 0
        first = nn.Conv2d(hidden, 2 * hidden, 3, padding=1)
        last = nn.Conv2d(2 * hidden, FLOW_CHANNELS + trust, 3, padding=1)
        self.head = nn.Sequential(first, nn.ReLU(inplace=True), last)
        # The untrained network relies only on the costs and the steps.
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
        steps: torch.Tensor,
        flow: torch.Tensor,
    ) -> tuple[torch.Tensor, torch.Tensor]:
        """Refine the state ``(B, hidden, h, w)`` and the flow ``(B, 2, h, w)``, in cells, once.

        `context` is from `prepare`. `steps` is from `GaussNewton`, or else has no channel.
        """
        # bfloat16 resolves a flow of a few cells only to a few hundredths of a cell.
        with torch.autocast(flow.device.type, enabled=False):
            flow_features = self.flow(torch.cat([flow, steps], dim=1))
        motion = self.motion(torch.cat([self.costs(costs), flow_features], dim=1))
        state = self._recur(state, context, torch.cat([motion, flow], dim=1))
        output = self.head(state).float()
        flow = flow + output[:, :FLOW_CHANNELS]
        if self.offers:
            # Weights of the windows' steps; the last one is the weight of no step.
            trust = output[:, FLOW_CHANNELS:].softmax(dim=1)
            offers = steps[:, : 2 * self.offers].unflatten(1, (self.offers, 2))
            flow = flow + (trust[:, :-1, None] * offers).sum(1)
        return state, flow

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
    inputs = FLOW_CHANNELS + 4 * config.steps
    layers: list[nn.Module] = [
        nn.Conv2d(inputs, first, side, padding=side // 2),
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


@torch.inference_mode()
@torch_in_float32()
def predict_flow(
    network: Raft,
    reference: npt.NDArray[np.floating],
    secondary: npt.NDArray[np.floating],
    tile: int | None = None,
) -> npt.NDArray[np.float32]:
    """Predict the displacement between two images.

    Parameters
    ----------
    network : Raft
        Network, on any device. It is evaluated and then returned to its previous mode.
    reference, secondary : ndarray, shape (H, W) or (C, H, W)
        Brightness on any scale. NaN and values of 1e15 or more are no data.
    tile : int, optional
        Predict overlapping tiles of about this side, in pixels, and keep their centres. Give the
        side of the training tiles for a network with instance normalisation.

    Returns
    -------
    ndarray, shape (2, H, W)
        Displacement from the reference to the secondary in pixels, along columns and along rows.
        It is finite everywhere, and arbitrary where an image has no data. For a network that
        predicts errors, the shape is ``(4, H, W)``, with the logarithm of the scale of each error.

    Raises
    ------
    ValueError
        If the shapes differ, or the images do not have as many bands as the network takes.

    Examples
    --------
    A texture that moves three pixels to the right and two up:

    >>> from gdiv.flow.raft.checkpoints import load_weights
    >>> from gdiv.images.textures import fractal_texture
    >>> texture = fractal_texture(256, slope=1.3, seed=3)
    >>> network, card = load_weights()
    >>> flow = predict_flow(network, texture[40:136, 40:136], texture[42:138, 37:133])
    >>> flow.shape
    (2, 96, 96)
    >>> [round(float(np.median(component))) for component in flow]
    [3, -2]
    """
    numbers = (np.asanyarray(image, np.float32) for image in (reference, secondary))
    images = np.stack([np.ma.filled(image, np.nan) for image in numbers])
    channels = network.config.channels
    if (images.shape[1:-2] or (1,)) != (channels,):
        raise ValueError(
            f"the network takes images ({channels}, H, W), got shape {images.shape[1:]}; "
            f"select its bands, and predict one pair at a time"
        )
    images = np.where(np.abs(images) < MAX_BRIGHTNESS, images, np.float32(np.nan))
    training = network.training
    predict = partial(_predict_block, network.eval())
    block, halo = BLOCK, HALO * network.config.stride
    if tile is not None:
        halo = TILE_HALO * max(tile // (8 * TILE_HALO), 1)
        block = max(tile - 2 * halo, TILE_HALO) // 8 * 8
    torch.get_num_threads()  # the first call of PyTorch in a thread would undo the limit
    with without_nested_threads():
        flow = predict_in_blocks(predict, images[0], images[1], block, halo)
    network.train(training)
    return flow


def _predict_block(
    network: Raft, reference: npt.NDArray[np.float32], secondary: npt.NDArray[np.float32]
) -> npt.NDArray[np.float32]:
    """Flow between two images of at most 1.5 blocks a side, as in `predict_flow`."""
    device = next(network.parameters()).device
    height, width = reference.shape[-2:]
    if np.isnan(reference).all():  # as in most tiles of a masked scene
        return np.zeros((4 if network.config.errors else 2, height, width), np.float32)
    pair = (
        torch.from_numpy(image.reshape(1, -1, height, width)).to(device)
        for image in (reference, secondary)
    )
    flow: npt.NDArray[np.float32] = network(*pair)[-1][0].cpu().numpy()
    return flow
