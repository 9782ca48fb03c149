"""Training samples that are cut from the scenes on demand.

Tiles are never stored. When the images are rotated or mirrored, the vectors are as well.
Batches have the form that `gdiv.raft.training` describes.
"""

import warnings
from collections.abc import Sequence
from functools import cache
from typing import Any, TypeAlias

import numpy as np
import torch
import torch.nn.functional as F
import xarray as xr
from torch.utils.data import default_collate

from gdiv.base.formats import STATED_CHAIN, with_scene_ids
from gdiv.catalog import Chain
from gdiv.pixels.arrays import Flow, Image, Layers, Mask
from gdiv.raft.pair_tiles import SETS, Tile, largest_tile_size, list_tiles

#: Weight of a label beside its length in pixels, so that a slow glacier has samples too.
MIN_WEIGHT = 0.02
#: Pixels of the images around a held-out tile that the network sees, as it does in a whole scene.
MARGIN = 16
#: Minimum quality of a label whose length counts in the weight of a training tile.
MIN_RELIABLE = 0.5
#: A pair ``(2 C, H, W)``, the bands of the reference and then of the secondary, NaN no data; and
#: its flow ``(2, H, W)`` in pixels, NaN where unknown.
Sample: TypeAlias = tuple[Image, Flow]


def cut_tiles(
    images: xr.Dataset, labels: xr.Dataset, ice: Mask, chain: Chain, tile: int, seed: int = 0
) -> dict[str, "Samples"]:
    """Cut overlapping tiles, and divide them into training, validation and test.

    Parameters
    ----------
    images, labels : xarray.Dataset
        From `gdiv.prepare_images` and `gdiv.label_pairs`.
    ice : ndarray of bool, shape (H, W)
        True on the glacier. A small glacier gets smaller tiles.
    chain : gdiv.catalog.Chain
        Settings; ``split``, ``mask``, ``rotations`` and ``shifts`` apply.
    tile, seed : int
        Side of a tile in pixels, and seed of the split and of the training's samples.

    Returns
    -------
    dict of str to Samples
        ``"train"``, ``"validation"`` and ``"test"``. Training draws tiles in proportion to their
        reliable motion. The others have labels only on ice, and 16 pixels of images around them.
    """
    position = {str(name): index for index, name in enumerate(with_scene_ids(images).scene.values)}
    names = zip(labels.reference.values.tolist(), labels.secondary.values.tolist(), strict=True)
    scenes = [(position[reference], position[secondary]) for reference, secondary in names]
    split = chain.split
    try:
        size = largest_tile_size(scenes, ice, tile, split)
    except ValueError:
        split, size = "random", largest_tile_size(scenes, ice, tile, "random")
        warnings.warn(
            f"the ice or the scenes do not suffice for the split {chain.split}, so "
            "the tiles are divided at random; those of the test then show ice that was learned",
            stacklevel=2,
        )
    tiles = list_tiles(scenes, ice, size, split, seed)
    tiles = [each for each in tiles if chain.rotations or not each.turns]
    train, *held_out = ([each for each in tiles if each.set == name] for name in SETS)

    pixels, flows = images.reflectance.values, _with_shifts(labels)
    reliable = labels.quality.values >= MIN_RELIABLE
    arguments = pixels, scenes, flows, train, size, seed
    moving = MovingSamples(
        *arguments, reliable=reliable, mirror=chain.rotations, shifts=chain.shifts
    )
    moving.card = {
        STATED_CHAIN: labels.attrs.get(STATED_CHAIN, chain.model_dump_json()),
        "tile": size,
    }
    on_ice = flows if chain.mask == "before" else np.where(ice, flows, np.float32("nan"))
    others = (Samples(pixels, scenes, on_ice, part, size, margin=MARGIN) for part in held_out)
    return dict(zip(SETS, [moving, *others], strict=True))


def _with_shifts(displacement: xr.Dataset) -> Layers:
    """Load the displacement between the images as a network gets them, ``(pair, 2, H, W)``."""
    u = displacement.u + displacement.shift_x
    v = displacement.v + displacement.shift_y
    return np.stack([u.values, v.values], axis=1, dtype=np.float32)


class Samples:
    """Tiles of `size` pixels a side as pairs and flows.

    `images` are float32 ``(scene, H, W)`` or ``(scene, C, H, W)``, and `scenes` numbers the two of
    each pair. `labels` are ``(pair, 2, H, W)`` in pixels, NaN where nothing should be learned. A
    `margin` of pixels without labels lets a network match ice that leaves the tile.
    """

    def __init__(
        self,
        images: Layers,
        scenes: Sequence[tuple[int, int]],
        labels: Layers,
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

    def __init__(self, *arguments: Any, reliable: Mask, mirror: bool = True, shifts: int = 0):
        super().__init__(*arguments)
        self.mirror = mirror
        self.shifts = shifts
        self.card: dict[str, Any] = {}  # for the network that learns from these samples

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
