"""Training samples that are cut from the scenes on demand.

Tiles are never stored. When the images are rotated or mirrored, the vectors are as well.
Batches have the form that `gdiv.raft.training` describes.
"""

from collections.abc import Sequence
from copy import copy
from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
import torch.nn.functional as F
from torch.utils.data import default_collate

from gdiv.raft.pair_scores import Sample
from gdiv.raft.pair_tiles import Tile

#: Weight of a label beside its length in pixels, so that a slow glacier has samples too.
MIN_WEIGHT = 0.02


class Samples:
    """Tiles of `size` pixels a side as pairs and flows.

    `images` are float32 ``(scene, H, W)`` or ``(scene, C, H, W)``, and `scenes` numbers the two of
    each pair. `labels` are ``(pair, 2, H, W)`` in pixels, NaN where nothing should be learned. A
    `margin` of pixels without labels lets a network match ice that leaves the tile.
    """

    def __init__(
        self,
        images: npt.NDArray[np.float32],
        scenes: Sequence[tuple[int, int]],
        labels: npt.NDArray[np.float32],
        tiles: list[Tile],
        size: int,
        seed: int = 0,
        margin: int = 0,
    ):
        self.images = torch.from_numpy(images)
        self.labels = torch.from_numpy(labels)
        self.scenes = scenes
        self.tiles = tiles
        self.size = size
        self.seed = seed
        self.margin = margin

    def __len__(self) -> int:
        return len(self.tiles)

    def __getitem__(self, index: int) -> Sample:
        """Cut one tile: the pair ``(2 C, size, size)`` and the flow ``(2, size, size)``."""
        pair, flow = self._cut(index)
        return pair.numpy(), flow.numpy()

    def spread(self, count: int) -> list[Sample]:
        """Cut about `count` tiles that are evenly spaced in the list, and over its places."""
        step = max(1, len(self) // count)
        order, places = list(range(len(self))), [tile[1:3] for tile in self.tiles]
        if 2 * len(set(places[::step])) <= min(count, len(set(places))):
            order.sort(key=places.__getitem__)  # the step meets the same places in every pair
        return [self[index] for index in order[::step]]

    def with_labels(self, labels: npt.NDArray[np.float32]) -> "Samples":
        """Make samples of the same images and tiles with other labels."""
        samples = copy(self)
        samples.labels = torch.from_numpy(labels)
        return samples

    def _cut(
        self, index: int, mirrored: bool = False, right: int = 0, down: int = 0
    ) -> tuple[torch.Tensor, torch.Tensor]:
        """Cut a tile whose secondary image lies further `right` and `down`, pixels."""
        tile = self.tiles[index]
        windows = tile, tile._replace(row=tile.row - down, column=tile.column - right)
        parts = zip(self.scenes[tile.pair], windows, strict=True)
        images = [self._crop(self.images[scene], window, self.margin) for scene, window in parts]
        pair = torch.stack(images).flatten(0, -3)
        flow = F.pad(self._crop(self.labels[tile.pair], tile), [self.margin] * 4, value=torch.nan)
        if right or down:
            # With a mask of its own, each image would give the shift away.
            pair = torch.where(pair.isfinite().all(0), pair, torch.nan)
            flow = flow + flow.new_tensor([right, down]).view(2, 1, 1)
        return rotate(pair, flow, tile.turns, mirrored)

    def _crop(self, layers: torch.Tensor, tile: Tile, margin: int = 0) -> torch.Tensor:
        """The window of a tile with a margin; NaN outside the frame."""
        height, width = layers.shape[-2:]
        end = self.size + margin
        # Negative padding crops.
        sides = (margin - tile.column, tile.column + end - width)
        return F.pad(layers, (*sides, margin - tile.row, tile.row + end - height), value=torch.nan)


class MovingSamples(Samples):
    """Samples that are drawn in proportion to their motion, from which a network learns most.

    Only the length of `reliable` labels ``(pair, H, W)`` counts, because failed matches are long
    too. All labels are learned. The secondary image moves further by up to `shifts` pixels along
    each axis, so that the look of a place does not tell its motion.
    """

    def __init__(
        self, *arguments: Any, reliable: npt.NDArray[np.bool_], mirror: bool = True, shifts: int = 0
    ):
        super().__init__(*arguments)
        self.mirror = mirror
        self.shifts = shifts

        @cache
        def weigh(pair: int, row: int, column: int) -> float:
            rows, columns = slice(row, row + self.size), slice(column, column + self.size)
            length = np.hypot(*self.labels[pair, :, rows, columns].numpy())
            return float(np.nansum(length * reliable[pair, rows, columns] + MIN_WEIGHT))

        self._cumulative_weights = np.cumsum([weigh(*tile[:3]) for tile in self.tiles])

    def draw(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw a batch at random; it depends only on the numbers and the seed."""
        weights = self._cumulative_weights
        samples = []
        for number in numbers:
            rng = np.random.default_rng([self.seed, number])
            position, coin = rng.random(2)
            shift = rng.integers(-self.shifts, self.shifts + 1, 2).tolist()
            index = int(np.searchsorted(weights, position * weights[-1]))
            samples.append(self._cut(index, self.mirror and coin < 0.5, *shift))
        return tuple(default_collate(samples))


def rotate(
    pair: torch.Tensor, flow: torch.Tensor, turns: int, mirrored: bool = False
) -> tuple[torch.Tensor, torch.Tensor]:
    """Mirror ``(C, H, W)`` and its flow left to right, then rotate by quarter turns.

    Turns are counter-clockwise: one rotates a displacement to the right into an upward one.
    """
    if mirrored:
        pair = pair.flip(-1)
        flow = flow.flip(-1) * flow.new_tensor([-1, 1]).view(2, 1, 1)
    pair = torch.rot90(pair, turns, dims=(1, 2))
    flow = torch.rot90(flow, turns, dims=(1, 2))
    for _ in range(turns % 4):
        flow = torch.stack([flow[1], -flow[0]])
    return pair.contiguous(), flow.contiguous()
