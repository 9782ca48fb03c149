"""Training samples cut on demand from images in memory or on the GPU, and mixtures of sources.

Tiles are never stored. When the images are rotated or mirrored, the vectors are as well.

Training samples whose secondary has been warped back by an initial displacement (the start).

A network that refines another displacement learns the residual motion; see
`gdiv.flow.raft.hybrid`.
"""

from collections.abc import Callable, Sequence
from copy import copy
from functools import cache
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import torch
import torch.nn.functional as F
from torch.utils.data import default_collate

from gdiv.flow.training.loop import Draw
from gdiv.flow.training.scores import Sample
from gdiv.flow.training.tiles import SETS, Tile
from gdiv.images.arrays import Flow, Image
from gdiv.images.sampling import compose_flows, stays_inside
from gdiv.images.warping import remove_motion

#: Weight of a label beside its length in pixels, so that a slow glacier has samples too.
MIN_WEIGHT = 0.02
#: Function that returns the displacement ``(2, H, W)`` between two images, in pixels and finite.
FindStart: TypeAlias = Callable[[Image, Image], Flow]
#: Fixed-point iterations for the residual displacement, damping of each step, and maximum error of
#: a solution in pixels.
STEPS = 12
STEP_FRACTION = 0.6
MAX_ERROR = 0.05


class Samples:
    """Tiles as pairs and flows, for `gdiv.flow.training.loop.train_network`.

    Parameters
    ----------
    images : ndarray, shape (scene, H, W) or (scene, C, H, W)
        Brightness on any scale, float32; NaN is no data.
    scenes : sequence of (int, int)
        Numbers of the reference and the secondary scene of each pair.
    labels : ndarray, shape (pair, 2, H, W)
        Displacement in pixels; NaN where it is unknown or should not be learned.
    tiles : list of Tile
        Tiles to cut, from `gdiv.flow.training.tiles.list_tiles`.
    size : int
        Side of a tile, in pixels.
    seed : int, optional
        Seed of the order in which tiles are drawn.
    device : str, optional
        Device on which images and labels are stored and samples are cut.
    margin : int, optional
        Pixels of the images that are added around each tile, without labels. Ice that leaves the
        tile can then still be matched.
    """

    def __init__(
        self,
        images: npt.NDArray[np.float32],
        scenes: Sequence[tuple[int, int]],
        labels: npt.NDArray[np.float32],
        tiles: list[Tile],
        size: int,
        seed: int = 0,
        device: str = "cpu",
        margin: int = 0,
    ):
        self.images = torch.from_numpy(images).to(device)
        self.labels = torch.from_numpy(labels).to(device)
        self.scenes = scenes
        self.tiles = tiles
        self.size = size
        self.seed = seed
        self.margin = margin

    def __len__(self) -> int:
        """Number of tiles."""
        return len(self.tiles)

    def __getitem__(self, index: int) -> Sample:
        """Cut one tile: the pair ``(2 C, size, size)`` and the flow ``(2, size, size)``."""
        pair, flow = self._cut(index)
        return pair.cpu().numpy(), flow.cpu().numpy()

    def spread(self, count: int) -> list[Sample]:
        """Cut tiles that are evenly spaced in the list.

        Parameters
        ----------
        count : int
            Approximate number of tiles.

        Returns
        -------
        list of (pair, flow)
            One sample per tile.
        """
        step = max(1, len(self) // count)
        return [self[index] for index in range(0, len(self), step)]

    def with_labels(self, labels: npt.NDArray[np.float32]) -> "Samples":
        """Replace the labels, and keep the images and tiles.

        Parameters
        ----------
        labels : ndarray, shape (pair, 2, H, W)
            New displacement in pixels.

        Returns
        -------
        Samples
            New samples of the same tiles.
        """
        samples = copy(self)
        samples.labels = torch.from_numpy(labels).to(self.labels.device)
        return samples

    def _cut(self, index: int, mirrored: bool = False) -> tuple[torch.Tensor, torch.Tensor]:
        """Images and flow of one tile, rotated."""
        tile = self.tiles[index]
        scenes = self.scenes[tile.pair]
        images = [self._crop(self.images[scene], tile, self.margin) for scene in scenes]
        flow = F.pad(self._crop(self.labels[tile.pair], tile), [self.margin] * 4, value=torch.nan)
        return rotate(torch.stack(images).flatten(0, -3), flow, tile.turns, mirrored)

    def _crop(self, layers: torch.Tensor, tile: Tile, margin: int = 0) -> torch.Tensor:
        """The window of a tile with a margin; NaN outside the frame."""
        height, width = layers.shape[-2:]
        end = self.size + margin
        # Negative padding crops.
        sides = (margin - tile.column, tile.column + end - width)
        return F.pad(layers, (*sides, margin - tile.row, tile.row + end - height), value=torch.nan)

    def draw(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw samples of an endless shuffled sequence, of which half are mirrored.

        Parameters
        ----------
        numbers : sequence of int
            Numbers of the samples; the result depends only on them and the seed.

        Returns
        -------
        pairs : torch.Tensor, shape (B, 2 C, size, size)
            Reference and secondary of each sample.
        flows : torch.Tensor, shape (B, 2, size, size)
            Displacement in pixels.
        """
        samples = []
        for number in numbers:
            epoch, position = divmod(number, len(self.tiles))
            rng = np.random.default_rng([self.seed, epoch])
            order = rng.permutation(len(self.tiles))
            mirrored = rng.random(len(self.tiles)) < 0.5
            samples.append(self._cut(int(order[position]), bool(mirrored[position])))
        return tuple(default_collate(samples))


class MovingSamples(Samples):
    """Samples that are drawn in proportion to their motion, from which a network learns most.

    Parameters
    ----------
    *arguments
        As for `Samples`.
    reliable : ndarray of bool, shape (pair, H, W)
        Labels whose length counts; failed matches are long, too. All labels are learned.
    mirror : bool, optional
        Mirror half of the samples.
    """

    def __init__(self, *arguments: Any, reliable: npt.NDArray[np.bool_], mirror: bool = True):
        super().__init__(*arguments)
        self.mirror = mirror

        @cache
        def weigh(pair: int, row: int, column: int) -> float:
            rows, columns = slice(row, row + self.size), slice(column, column + self.size)
            length = np.hypot(*self.labels[pair, :, rows, columns].cpu().numpy())
            return float(np.nansum(length * reliable[pair, rows, columns] + MIN_WEIGHT))

        self._cumulative_weights = np.cumsum([weigh(*tile[:3]) for tile in self.tiles])

    def draw(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw samples at random.

        Parameters
        ----------
        numbers : sequence of int
            Numbers of the samples; the result depends only on them and the seed.

        Returns
        -------
        pairs, flows : torch.Tensor
            As in `Samples.draw`.
        """
        weights = self._cumulative_weights
        samples = []
        for number in numbers:
            position, coin = np.random.default_rng([self.seed, number]).random(2)
            index = int(np.searchsorted(weights, position * weights[-1]))
            samples.append(self._cut(index, self.mirror and coin < 0.5))
        return tuple(default_collate(samples))


def split_samples(
    images: npt.NDArray[np.float32],
    scenes: Sequence[tuple[int, int]],
    labels: npt.NDArray[np.float32],
    tiles: Sequence[Tile],
    size: int,
    seed: int = 0,
) -> dict[str, Samples]:
    """Make samples from the tiles of each set.

    Parameters
    ----------
    images : ndarray, shape (scene, H, W) or (scene, C, H, W)
        Brightness, as for `Samples`.
    scenes : sequence of (int, int)
        Numbers of the reference and the secondary scene of each pair.
    labels : ndarray, shape (pair, 2, H, W)
        Displacement in pixels.
    tiles : sequence of Tile
        Tiles, from `gdiv.flow.training.tiles.list_tiles`.
    size : int
        Side of a tile, in pixels.
    seed : int, optional
        Seed of the order in which tiles are drawn.

    Returns
    -------
    dict of str to Samples
        Samples by set: ``"train"``, ``"validation"``, ``"test"``.
    """
    return {
        name: Samples(
            images, scenes, labels, [tile for tile in tiles if tile.set == name], size, seed
        )
        for name in SETS
    }


class Mixture:
    """Samples from several sources, each with a fixed number of samples per batch.

    Parameters
    ----------
    sources : list of (callable, int)
        Functions that draw samples by number, and the number of samples per batch from each. Each
        function is called with its own consecutive numbers.
    """

    def __init__(self, sources: list[tuple[Draw, int]]):
        self.sources = sources
        self.slots = [
            (source, position)
            for source, (_, count) in enumerate(sources)
            for position in range(count)
        ]

    def __call__(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw samples by number; the number determines the source.

        Parameters
        ----------
        numbers : sequence of int
            Numbers of the samples.

        Returns
        -------
        pairs : torch.Tensor, shape (B, 2 C, H, W)
        flows : torch.Tensor, shape (B, 2, H, W)
        """
        # For each source: the numbers to draw, and their positions in the requested batch.
        requests: dict[int, dict[int, int]] = {}
        for index, number in enumerate(numbers):
            batch, slot = divmod(number, len(self.slots))
            source, position = self.slots[slot]
            own_number = batch * self.sources[source][1] + position
            requests.setdefault(source, {})[index] = own_number
        samples: dict[int, tuple[torch.Tensor, torch.Tensor]] = {}
        for source, own_numbers in requests.items():
            draw = self.sources[source][0]
            pairs, flows = draw(list(own_numbers.values()))
            for index, pair, flow in zip(own_numbers, pairs, flows, strict=True):
                samples[index] = (pair, flow)
        return tuple(default_collate([samples[index] for index in range(len(numbers))]))


def rotate(
    pair: torch.Tensor, flow: torch.Tensor, turns: int, mirrored: bool = False
) -> tuple[torch.Tensor, torch.Tensor]:
    """Mirror images and their flow left to right, then rotate them counter-clockwise.

    Parameters
    ----------
    pair : torch.Tensor, shape (C, H, W)
        Images.
    flow : torch.Tensor, shape (2, H, W)
        Displacement in pixels.
    turns : int
        Quarter turns. One turn rotates a displacement to the right into an upward one.
    mirrored : bool, optional
        Mirror before rotating.

    Returns
    -------
    pair : torch.Tensor, shape (C, H, W) or (C, W, H)
        The rotated images.
    flow : torch.Tensor, shape (2, H, W) or (2, W, H)
        The rotated displacement; its components are rotated as well.
    """
    if mirrored:
        pair = pair.flip(-1)
        flow = flow.flip(-1) * flow.new_tensor([-1, 1]).view(2, 1, 1)
    pair = torch.rot90(pair, turns, dims=(1, 2))
    flow = torch.rot90(flow, turns, dims=(1, 2))
    for _ in range(turns % 4):
        flow = torch.stack([flow[1], -flow[0]])
    return pair.contiguous(), flow.contiguous()


def draw_prewarped(
    draw: Draw, find_start: FindStart, numbers: Sequence[int]
) -> tuple[torch.Tensor, torch.Tensor]:
    """Draw samples from another source, and warp them back by a start.

    Parameters
    ----------
    draw : callable
        Returns samples of one band by number, as for `gdiv.flow.training.loop.train_network`.
    find_start : callable
        Returns the displacement by which the secondary of a sample is warped back.
    numbers : sequence of int
        Numbers of the samples.

    Returns
    -------
    pairs : torch.Tensor, shape (B, 2, H, W)
        Reference and moved secondary, NaN no data.
    flows : torch.Tensor, shape (B, 2, H, W)
        Residual displacement in pixels; NaN where the start folds, and where the ice leaves the
        frame.
    """
    pairs, flows = draw(numbers)
    samples = zip(pairs.cpu().numpy(), flows.cpu().numpy(), strict=True)
    moved_pairs, residual_flows = default_collate([prewarp(each, find_start) for each in samples])
    return moved_pairs.to(pairs.device), residual_flows.to(pairs.device)


def prewarp(sample: Sample, find_start: FindStart) -> Sample:
    """Warp the secondary of a sample back by a start.

    Parameters
    ----------
    sample : (pair, flow)
        Images ``(2, H, W)``, NaN no data, and displacement ``(2, H, W)`` in pixels.
    find_start : callable
        Returns the displacement by which the secondary is warped back.

    Returns
    -------
    pair : ndarray, shape (2, H, W)
        Reference and warped secondary.
    rest : ndarray, shape (2, H, W)
        Residual displacement; NaN where the start folds, and where the ice leaves the frame.
    """
    (reference, secondary), flow = sample
    start = find_start(reference, secondary)
    pair = np.stack([reference, remove_motion(start, secondary)])
    residual_flow = np.where(stays_inside(flow), remaining_flow(flow, start), np.float32(np.nan))
    return pair, residual_flow


def remaining_flow(flow: Flow, start: Flow) -> Flow:
    """Compute the residual displacement after removing a start.

    Parameters
    ----------
    flow : ndarray, shape (2, H, W)
        Displacement in pixels; NaN where it is unknown.
    start : ndarray, shape (2, H, W)
        Displacement by which the secondary is warped back.

    Returns
    -------
    ndarray, shape (2, H, W)
        float32, the residual ``r`` that solves ``r(x) + start(x + r(x)) = flow(x)``; NaN where
        `flow` is NaN, and where the start varies too strongly for a solution.

    Examples
    --------
    >>> start = np.ones((2, 8, 8), np.float32)
    >>> float(remaining_flow(1.5 * start, start)[0, 4, 4])
    0.5
    """
    residual_flow = flow - start
    for _ in range(STEPS):
        residual_flow = residual_flow + STEP_FRACTION * (flow - compose_flows(residual_flow, start))
    residual_error = np.abs(flow - compose_flows(residual_flow, start)).max(axis=0)
    return np.where(residual_error < MAX_ERROR, residual_flow, np.float32(np.nan)).astype(
        np.float32
    )
