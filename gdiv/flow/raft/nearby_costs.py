"""Costs of small displacements only, for the shipped networks.

Ice moves a few pixels per year, not hundreds. With these costs, memory grows linearly with the
image, and the best match gives a first flow.
"""

import torch
import torch.nn.functional as F

from gdiv.flow.raft.config import RaftConfig
from gdiv.flow.raft.costs import AllPairsCosts, unit_features
from gdiv.images.tensors import box_mean

#: Side of the chip over which one of the planes of costs is averaged, in cells.
CHIP = 5
#: The same side for costs in half steps, and their factor, which keeps the GRU from saturating.
HALF_STEP_CHIP = 3
HALF_STEP_SCALE = 0.3
#: Factor of the mean product of two contrasts, with which a usual match reaches one.
PIXEL_SCALE = 5.0
#: Cells of a row that are compared in one matrix product.
RUN = 16


class CostVolume(AllPairsCosts):
    """Similarity of each cell of the reference with cells of the secondary, from their features.

    With `reach` above zero, each cell has two planes with the similarities of displacements of up
    to `reach` cells. Similarity is the cosine of the mean-free features times ``exp(sharpness)``:
    like the correlation of image chips, but with learned features. The first plane is its mean
    over 5 x 5 cells, similar to a chip, and the second the similarity of the cell alone.

    With ``reach = 0``, these are the costs of all pairs.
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
        self.reach = reach
        if not reach:
            super().__init__(first, second, radius, levels)
            return
        assert sharpness is not None, "costs near zero displacement need a sharpness"
        batch, _, rows, columns = first.shape
        self.radius, self.shape = radius, (batch, rows // self.steps, columns // self.steps)
        self.planes = [_compare_nearby(first, second, reach, sharpness, self.steps)]

    def _origin(self) -> torch.Tensor:
        if not self.reach:
            return super()._origin()
        batch, rows, columns = self.shape
        device = self.planes[0].device
        return torch.full((batch, 2, rows, columns), float(self.reach), device=device)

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
        in_steps = mean.view(batch, h, w, 2).permute(0, 3, 1, 2) - self._origin()
        return in_steps / self.steps


class HalfStepCosts(CostVolume):
    """Costs near zero displacement, from features with twice the resolution of the cells.

    `reach` and `radius` count steps of half a cell; flows are in cells.
    """

    steps = 2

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
        return self._expect(self.sharpness.exp() * self.planes[0][:, 0])

    def lookup(self, flow: torch.Tensor) -> torch.Tensor:
        """Read the costs around a flow in cells, in steps of a pixel."""
        return super().lookup(self.steps * flow)


def _compare_nearby(
    first: torch.Tensor, second: torch.Tensor, reach: int, sharpness: torch.Tensor, steps: int
) -> torch.Tensor:
    """Planes of nearby displacements, ``(B h w, 2, 2 reach + 1, 2 reach + 1)``."""
    side = 2 * reach + 1
    plane = sharpness.exp() * _cosines(unit_features(first), unit_features(second), reach, steps)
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
