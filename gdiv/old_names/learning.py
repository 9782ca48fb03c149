"""Adapters of the network and the training of version 0.1.0."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import torch

from gdiv.flow.blocks import predict_in_blocks
from gdiv.flow.raft import update
from gdiv.flow.raft.network import Raft
from gdiv.flow.raft.prediction import predict_flow
from gdiv.flow.training.tiles import Tile, list_tiles
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.tensors import pixel_grid, sample, stays_inside


class Upsampling(update.Upsampling):
    """Upsampling that also converts a flow from cells to pixels."""

    def forward(self, flow: torch.Tensor, state: torch.Tensor) -> torch.Tensor:
        """Interpolate a flow in cells to one in pixels."""
        return super().forward(self.stride * flow.float(), state)


def raft_blocks(
    network: Raft, reference: Image, secondary: Image, block: int = 1024, halo: int = 128
) -> Flow:
    """Predict the flow of a large pair block by block."""
    if reference.shape != secondary.shape or block % 8 or halo % 8:
        raise ValueError("the images must have one shape, and block and halo be multiples of 8")
    return predict_in_blocks(partial(predict_flow, network), reference, secondary, block, halo)


def invert(flow: torch.Tensor, iterations: int = 8) -> torch.Tensor:
    """Find the position in the reference that moves to each pixel of the secondary."""
    grid = pixel_grid(flow.shape[-2], flow.shape[-1], flow.device)
    points = grid - flow
    for _ in range(iterations):
        points = grid - sample(flow, points, "border")
    return points


def torn(flow: torch.Tensor, came_from: torch.Tensor, least: float = 0.1) -> torch.Tensor:
    """Mark the pixels to which the inverse of a flow does not return within `least` pixels."""
    grid = pixel_grid(flow.shape[-2], flow.shape[-1], flow.device)
    residual = sample(came_from, grid + flow, "zeros") - grid
    return (stays_inside(flow) & (residual.square().sum(1) > least**2))[:, None]


def every_split(
    scenes: Sequence[tuple[int, int]], glacier: Mask, size: int, seed: int = 0
) -> dict[str, list[Tile]]:
    """List the tiles of each split; that by date is missing if there are too few scenes."""
    splits = {name: list_tiles(scenes, glacier, size, name, seed) for name in ("random", "space")}
    with suppress(ValueError):
        splits["date"] = list_tiles(scenes, glacier, size, "date", seed)
    return splits
