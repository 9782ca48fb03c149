"""Operations on batches of images that the network and its training data share."""

from functools import cache
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

#: Side of the cells for which the network estimates the flow, pixels.
CELL = 8


class Scenes(NamedTuple):
    """The input of the network: tiles of co-registered scenes that share their dates."""

    images: Tensor  # (B, scenes, H, W), local contrast; 0 without data
    ice: Tensor  # (B, 1, H, W)
    years: np.ndarray  # time of each scene, in rising order
    summers: np.ndarray  # summer of each scene, counted from 0


class Batch(NamedTuple):
    """Scenes with their labels."""

    scenes: Scenes
    flow: Tensor  # (B, 2, H, W), pixels per year
    weight: Tensor  # (B, 1, H, W), of each label in the loss


def count_tiles(images: int, scenes: int) -> int:
    """Choose the tiles of a batch of about so many images; a tile counts as ten or more."""
    return int(np.clip(images // scenes, 1, images // 10 + 1))


def to_device(values: Any, device: str | torch.device) -> Tensor:
    """Copy a small array to a device in float32, without waiting for the device."""
    return torch.tensor(np.asarray(values), dtype=torch.float32).to(device, non_blocking=True)


def rotations(angle: np.ndarray, mirror: np.ndarray) -> np.ndarray:
    """Make matrices ``(B, 2, 2)`` that rotate, and that also reflect where `mirror` is -1."""
    cosine, sine = np.cos(angle), np.sin(angle)
    return np.moveaxis([[cosine, -mirror * sine], [sine, mirror * cosine]], 2, 0)


def to_cells(images: Tensor) -> Tensor:
    """Average images ``(..., H, W)`` within each cell."""
    *batch, height, width = images.shape
    means = F.avg_pool2d(images.flatten(0, -3)[:, None], CELL)
    return means.view(*batch, height // CELL, width // CELL)


def to_pixels(cells: Tensor) -> Tensor:
    """Interpolate cells ``(B, C, h, w)`` to pixels."""
    return F.interpolate(cells, scale_factor=CELL, mode="bilinear")


def combine_scenes(matrix: Any, images: Tensor) -> Tensor:
    """Form weighted sums of the scenes of ``(B, N, H, W)``, with weights ``(M, N)``."""
    sums = to_device(matrix, images.device) @ images.flatten(2)
    return sums.view(len(images), -1, *images.shape[2:])


@cache
def gaussian_matrix(side: int, sigma: float, device: torch.device, dtype: torch.dtype) -> Tensor:
    """Make the matrix that smooths along one axis; its weights end at five sigma."""
    positions = torch.arange(side, device=device, dtype=torch.float32)
    squares = ((positions[:, None] - positions) / sigma).square()
    weights = torch.exp(-0.5 * squares.clamp(max=25)) * (squares < 25)
    return (weights / weights.sum(1, keepdim=True)).to(dtype)


def blur(images: Tensor, sigma: float) -> Tensor:
    """Smooth images ``(..., H, W)`` with a Gaussian."""
    down, right = (
        gaussian_matrix(side, sigma, images.device, images.dtype) for side in images.shape[-2:]
    )
    return down @ images @ right.T


def warp(images: Tensor, shift: Tensor, mode: str = "bilinear", border: str = "border") -> Tensor:
    """Read images ``(B, C, H, W)`` at each pixel plus a shift ``(B, 2, H, W)``."""
    height, width = images.shape[-2:]
    columns = shift[:, 0] + torch.arange(width, device=shift.device)
    rows = shift[:, 1] + torch.arange(height, device=shift.device)[:, None]
    grid = torch.stack([(2 * columns + 1) / width - 1, (2 * rows + 1) / height - 1], -1)
    return F.grid_sample(images, grid, mode, border, align_corners=False)


def displace(flow: Tensor, times: Tensor) -> Tensor:
    """Follow a flow for times ``(B, n, 1, 1)`` by the midpoint rule; return ``(B n, 2, H, W)``."""
    flow = flow.repeat_interleave(times.shape[1], 0)
    times = times.flatten(0, 1)[:, None]
    return times * warp(flow, times / 2 * flow)
