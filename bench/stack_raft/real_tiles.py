"""Tiles of a few real scenes, labelled by the stack of all scenes of their glacier."""

import math
from collections.abc import Iterable

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from stack_raft.cases import Case
from stack_raft.images import Batch, Scenes, count_tiles, rotations, to_device

#: Error of a label at which it has half of the weight, pixels per year.
HALF_WEIGHT = 0.6
#: Least weight of a label on which a tile is centred.
GOOD_LABEL = 0.3
#: Fast ice is rare, so a label of this speed is drawn twice as often as still ice; pixels per year.
FAST = 5.0


class Block:
    """A case on the device that trains."""

    def __init__(self, case: Case, device: str) -> None:
        weight = 1 / (1 + (case.error / HALF_WEIGHT) ** 2)
        self.years, self.summers = case.years, case.summers
        self.images = to_device(case.images[:, None], device)
        self.maps = to_device([[*case.flow, case.ice, weight]], device)
        is_good = weight > GOOD_LABEL
        #: Column and row of each good label, and the running sum of their odds.
        self.positions = np.argwhere(is_good)[:, ::-1]
        self.odds = np.cumsum(1 + np.hypot(*case.flow)[is_good] / FAST)


class RealTiles:
    """Draws batches from the blocks of real glaciers."""

    def __init__(self, cases: Iterable[Case], device: str, side: int, seed: int) -> None:
        self._side, self._device = side, device
        self._rng = np.random.default_rng(seed)
        blocks = (Block(case, device) for case in cases)
        self._blocks = [block for block in blocks if len(block.positions)]
        # Large blocks with many scenes are drawn more often, but less than in proportion.
        sizes = np.array([each.odds[-1] * math.sqrt(len(each.years)) for each in self._blocks])
        self._shares = sizes**0.7 / (sizes**0.7).sum()

    def draw(self, images: int, reach: int) -> Batch:
        """Cut about so many images from one block; labels beyond `reach` get no weight."""
        block = self._blocks[self._rng.choice(len(self._blocks), p=self._shares)]
        kept = self._choose_scenes(block.summers)
        pixels, transform = self._place_tiles(block, count_tiles(images, len(kept)))

        # A stack of a few scenes is registered less well than that of all.
        shifts = self._sometimes(0.6, 0.2, len(pixels))[:, None, None, None]
        shifts = shifts * torch.randn(len(kept), len(pixels), 1, 1, 2, device=self._device)
        chosen = block.images[to_device(kept, self._device).long()]
        tiles = _read(chosen, pixels + shifts, "bicubic")[:, 0].transpose(0, 1)
        maps = _read(block.maps, pixels[None], "bilinear")[0].transpose(0, 1)
        flow, ice, weight = maps.split([2, 1, 1], 1)
        inverse = to_device(np.linalg.inv(transform), self._device)
        flow = torch.einsum("bij,bjhw->bihw", inverse, flow / ice.clamp(min=0.1))
        ice = (ice > 0.5).float()
        tiles = self._degrade(tiles) * ice

        years, summers = block.years[kept], block.summers[kept]
        if self._rng.random() < 0.25:  # backwards in time
            tiles, flow, years, summers = tiles.flip(1), -flow, -years[::-1], -summers[::-1]
        weight = weight * ice * (flow.abs().amax(1, True) < reach)
        scenes = Scenes(tiles.contiguous(), ice, years - years[0], summers - summers[0])
        return Batch(scenes, flow, weight)

    def _choose_scenes(self, summers: np.ndarray) -> np.ndarray:
        """Keep up to 32 scenes, of all summers or of some in a row, with an annual pair."""
        rng = self._rng
        while True:
            first, last = np.sort(rng.integers(summers[-1] + 1, size=2))
            if rng.random() < 0.5:
                first, last = summers[0], summers[-1]
            within = np.flatnonzero((summers >= first) & (summers <= last))
            count = min(len(within), round(math.exp(rng.uniform(math.log(4), math.log(32)))))
            kept = np.sort(rng.choice(within, count, replace=False))
            if count >= 3 and (np.diff(summers[kept]) == 1).any():
                return kept

    def _place_tiles(self, block: Block, count: int) -> tuple[Tensor, np.ndarray]:
        """Rotate, mirror and scale tiles; return their pixels ``(B, H, W, 2)`` and matrices."""
        rng, side = self._rng, self._side
        is_exact = rng.random(count) < 0.35  # these keep the scenes' own pixels
        right_angle = rng.integers(4, size=count) * np.pi / 2
        angle = np.where(is_exact, right_angle, rng.uniform(0, 2 * np.pi, count))
        scale = np.where(is_exact, 1, np.exp(rng.uniform(-0.3, 0.25, count)))
        transform = scale[:, None, None] * rotations(angle, rng.choice([-1, 1], count))

        drawn = np.searchsorted(block.odds, rng.uniform(0, block.odds[-1], count))
        middles = block.positions[drawn] + rng.integers(-side // 4, side // 4, (count, 2)) + 0.5
        steps = torch.arange(side, device=self._device) - (side - 1) / 2
        offsets = torch.stack(torch.meshgrid(steps, steps, indexing="xy"), -1)
        # A matrix product would round the positions to the ten bits of TF32.
        rotated = (to_device(transform, self._device)[:, None, None] * offsets[:, :, None]).sum(-1)
        return rotated + to_device(middles, self._device)[:, None, None], transform

    def _degrade(self, tiles: Tensor) -> Tensor:
        """Add the noise of other bands, and the holes of cloud masks."""
        batch, count, side, _ = tiles.shape
        noise = self._sometimes(0.4, 0.45, batch)[:, None, None, None]
        noisy = (tiles + noise * torch.randn_like(tiles)) * (1 + noise.square()).rsqrt()
        clouds = torch.randn(batch, count, side // 24, side // 24, device=self._device)
        limits = to_device(self._rng.uniform(0, 8, (batch, count, 1, 1)), self._device)
        return noisy * (tiles != 0) * (F.interpolate(clouds, side, mode="bilinear") < limits)

    def _sometimes(self, share: float, largest: float, count: int) -> Tensor:
        """Draw values up to a limit for a share of the tiles, and zero for the others."""
        values = self._rng.uniform(0, largest, count) * (self._rng.random(count) < share)
        return to_device(values, self._device)


def _read(layers: Tensor, pixels: Tensor, mode: str) -> Tensor:
    """Read layers ``(N, C, H, W)`` at pixels ``(N, B, h, w, 2)``, as ``(N, C, B, h, w)``."""
    grid = (2 * pixels + 1) / to_device(layers.shape[:1:-1], layers.device) - 1
    values = F.grid_sample(layers, grid.flatten(1, 2), mode, align_corners=False)
    return values.unflatten(2, pixels.shape[1:3])
