"""Augmentation of the tiles of the joint networks: mirrors, reversed time and a further motion."""

from typing import NamedTuple

import numpy as np
import torch.nn.functional as F
from torch import Tensor

from gdiv.raft.joint_network import FINE_STEP, Costs

#: Share of the tiles with a further motion, so that no place has a fixed one; its limit in pixels.
SHIFTED, SHIFT = 0.15, 3


class Variation(NamedTuple):
    """Changes of one tile, in the order in which they are applied."""

    mirrored: list[int]  # axes; 0 exchanges top and bottom
    is_transposed: bool
    is_reversed: bool  # time runs backwards
    shift: list[int]  # pixels to the right and down

    def of_map(self, layers: Tensor) -> Tensor:
        """Change layers ``(..., H, W)`` that have no direction."""
        layers = layers.flip([axis - 2 for axis in self.mirrored])
        return layers.mT if self.is_transposed else layers

    def of_flow(self, flow: Tensor) -> Tensor:
        """Change a flow ``(2, H, W)``."""
        signs = [-1 if (axis in self.mirrored) != self.is_reversed else 1 for axis in (1, 0)]
        flow = self.of_map(flow * flow.new_tensor(signs).view(2, 1, 1))
        if self.is_transposed:
            flow = flow.flip(0)
        return flow + flow.new_tensor(self.shift).view(2, 1, 1)

    def of_costs(self, costs: Costs) -> Costs:
        """Change the costs of a tile."""
        return Costs(
            moving=self._of_planes(costs.moving, 1),
            main=self._of_planes(costs.main, FINE_STEP),
            long=self._of_planes(costs.long, FINE_STEP),
            ice=self.of_map(costs.ice),
        )

    def _of_planes(self, planes: Tensor, step: float) -> Tensor:
        for axis in self.mirrored:
            planes = planes.flip(axis, axis + 2)
        if self.is_transposed:
            planes = planes.permute(1, 0, 3, 2)
        if self.is_reversed:
            planes = planes.flip(2, 3)
        right, down = (round(each / step) for each in self.shift)
        return F.pad(planes, (right, -right, down, -down)) if right or down else planes


def draw_variation(rng: np.random.Generator) -> Variation:
    """Choose each change at random."""
    return Variation(
        mirrored=[axis for axis in (0, 1) if rng.random() < 0.5],
        is_transposed=rng.random() < 0.5,
        is_reversed=rng.random() < 0.5,
        shift=rng.integers(-SHIFT, SHIFT + 1, 2).tolist() if rng.random() < SHIFTED else [0, 0],
    )
