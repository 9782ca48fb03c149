"""The costs of some frames as the input of the joint RAFT, and tiles of them for its training."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import default_collate

from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.cells import PATCH, number_cells, pool
from gdiv.pixels.windows import Window
from gdiv.raft.joint_costs import LONG, MAIN, SHORT, FramePair, Frames, sum_costs
from gdiv.raft.joint_network import FINE_STEP, Costs

#: Motions of slow ice, for which the stationary layer cannot be removed, pixels.
SLOW_MOTIONS = FINE_STEP * np.arange(-7, 8)
#: Side of a tile, cells; it holds the neighbourhood of its middle.
TILE = 16
#: Selections of frames beside all of them. From fewer pairs, the network learns to bear noise.
SELECTIONS = 5
#: Share of the tiles that have all pairs, as the map will.
COMPLETE = 0.5
#: Share of the tiles with a further motion, so that no place has a fixed one; its limit in pixels.
SHIFTED, MAX_SHIFT = 0.15, 3


class Volume:
    """The three kinds of `Costs` of the `wanted` cells with ice."""

    def __init__(self, frames: Frames, reach: int, wanted: Mask | bool = True) -> None:
        cells = pool(frames.ice & wanted, PATCH) > 0

        def average(images: Image, pairs: list[FramePair], motions: Series) -> Image:
            return sum_costs(images, pairs, cells, motions) / max(len(pairs), 1)

        moving = average(frames.weakened(), frames.pairs(0, MAIN), np.arange(-reach, reach + 1.0))
        if frames.within_summer:  # a pattern that stays fits the reverse motion equally well
            moving = moving - moving[:, ::-1, ::-1]
        main = average(frames.contrast, frames.pairs(SHORT, MAIN), SLOW_MOTIONS)
        long = average(frames.contrast, frames.pairs(MAIN, LONG), SLOW_MOTIONS)

        # Cells without ice have the number -1, and so get the appended plane of zeros.
        self.planes = [
            F.pad(torch.from_numpy(each).half(), (0, 0, 0, 0, 0, 1))
            for each in (moving, main, long)
        ]
        self.numbers = torch.from_numpy(number_cells(cells))
        self.ice = torch.from_numpy(frames.ice.copy())

    def cut(self, cells: Window) -> Costs:
        """Arrange the costs of a window of cells, which may reach beyond the frames."""
        numbers = _cut(self.numbers, cells, 1, -1)
        moving, main, long = (each[numbers] for each in self.planes)
        return Costs(moving, main, long, _cut(self.ice, cells, PATCH, 0))


def _cut(layers: Tensor, cells: Window, scale: int, void: float) -> Tensor:
    """Cut a window from layers that have `scale` values along the side of a cell."""
    rows, columns = cells
    height, width = layers.shape[-2:]
    across = -scale * columns.start, scale * columns.stop - width
    down = -scale * rows.start, scale * rows.stop - height
    return F.pad(layers, (*across, *down), value=void)


class Tiles:
    """Tiles of costs with their labels, turned, mirrored, reversed in time and shifted.

    Each of the `parts` has frames, and their labels with NaN where nothing is learned.
    """

    def __init__(self, parts: Iterable[tuple[Frames, Flow]], reach: int, seed: int = 0) -> None:
        self._seed = seed
        self._parts: list[tuple[list[Volume], Tensor]] = []
        self._places: list[tuple[int, int, int]] = []
        rng = np.random.default_rng(seed)
        for number, (frames, labels) in enumerate(parts):
            known = np.isfinite(labels[0])
            volumes = [Volume(frames, reach, known)]
            volumes += [
                Volume(_select_frames(frames, rng), reach, known) for _ in range(SELECTIONS)
            ]
            self._parts.append((volumes, torch.from_numpy(labels)))
            self._places += [(number, y, x) for y, x in np.argwhere(pool(known, PATCH)).tolist()]

    def spread(self, count: int) -> list[tuple[Costs, Tensor]]:
        """Cut unchanged tiles from all over the ice."""
        places = np.linspace(0, len(self._places) - 1, 2 * count + 1, dtype=int)[1::2]
        return [self._tile(place, 0) for place in places]

    def draw(self, numbers: Sequence[int]) -> tuple[Costs, Tensor]:
        """Draw a batch at random; it depends only on the numbers and the seed."""
        samples = []
        for number in numbers:
            rng = np.random.default_rng([self._seed, number])
            selection = 0 if rng.random() < COMPLETE else 1 + rng.integers(SELECTIONS)
            costs, labels = self._tile(int(rng.integers(len(self._places))), int(selection))
            variation = draw_variation(rng)
            samples.append((variation.of_costs(costs), variation.of_flow(labels)))
        return tuple(default_collate(samples))

    def _tile(self, place: int, selection: int) -> tuple[Costs, Tensor]:
        number, *middle = self._places[place]
        volumes, labels = self._parts[number]
        rows, columns = (slice(n - TILE // 2, n + TILE // 2) for n in middle)
        cells = rows, columns
        return volumes[selection].cut(cells), _cut(labels, cells, PATCH, torch.nan)


def _select_frames(frames: Frames, rng: np.random.Generator) -> Frames:
    """Keep one main pair, and at random either its two summers or half of the other frames."""
    pairs = frames.pairs(SHORT, MAIN)
    ends = list(pairs[rng.integers(len(pairs))][:2])
    if rng.random() < 0.5:
        return frames.select(abs(frames.time[:, None] - frames.time[ends]).min(1) < SHORT)
    chosen = rng.random(len(frames.time)) < 0.5
    chosen[ends] = True
    return frames.select(chosen)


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
    mirrored = [axis for axis in (0, 1) if rng.random() < 0.5]
    is_transposed, is_reversed = (rng.random(2) < 0.5).tolist()
    limit = MAX_SHIFT if rng.random() < SHIFTED else 0
    return Variation(
        mirrored, is_transposed, is_reversed, rng.integers(-limit, limit + 1, 2).tolist()
    )
