"""Check samples before training, which may take hours."""

import hashlib
from collections.abc import Sequence

import numpy as np
import torch

from gdiv.flow.training.scores import Sample
from gdiv.images.tensors import stays_inside

__all__ = ["as_samples", "hash_batch", "valid_pixels"]

#: Hexadecimal digits of the hash of a batch.
HASH_DIGITS = 16


def as_samples(samples: Sequence[Sample], bands: int) -> list[Sample]:
    """Convert validation samples to float32 arrays.

    Parameters
    ----------
    samples : sequence of (pair, flow)
        Images and displacements, as arrays or tensors.
    bands : int
        Bands of both images together.

    Returns
    -------
    list of (pair, flow)
        Arrays ``(bands, H, W)`` and ``(2, H, W)``.

    Raises
    ------
    ValueError
        If a sample has another form, or samples differ in size.
    """
    arrays = [
        (np.asarray(pair, np.float32), np.asarray(flow, np.float32)) for pair, flow in samples
    ]
    for pair, flow in arrays:
        size = arrays[0][0].shape[1:]
        if pair.shape != (bands, *size) or flow.shape != (2, *size):
            raise ValueError(
                f"validation must have images ({bands}, H, W) and displacements (2, H, W) of one "
                f"size, got {pair.shape} and {flow.shape}"
            )
    return arrays


def valid_pixels(pair: torch.Tensor, flow: torch.Tensor) -> torch.Tensor:
    """Mark the pixels that a network can learn from.

    Parameters
    ----------
    pair : torch.Tensor, shape (B, C, H, W)
        Bands of both images; NaN is no data.
    flow : torch.Tensor, shape (B, 2, H, W)
        Displacement in pixels; NaN where unknown.

    Returns
    -------
    torch.Tensor of bool, shape (B, H, W)
        True where both images have data and the displacement stays inside the frame.
    """
    return stays_inside(flow) & pair.isfinite().all(1)


def hash_batch(batch: Sequence[torch.Tensor], count: int, bands: int) -> str:
    """Check a batch and hash it, so that a changed source of samples is noticed.

    Parameters
    ----------
    batch : (pairs, flows)
        Images ``(count, bands, H, W)`` and displacements ``(count, 2, H, W)``.
    count : int
        Number of samples.
    bands : int
        Bands of both images together.

    Returns
    -------
    str
        Sixteen hexadecimal digits.

    Raises
    ------
    ValueError
        If the batch has another form, or no valid pixel.
    """
    shapes = [tuple(part.shape) for part in batch]
    size = shapes[0][2:]
    alike = shapes == [(count, bands, *size), (count, 2, *size)]
    if not alike or any(part.dtype != torch.float32 for part in batch):
        raise ValueError(
            f"draw must return float32 tensors, images (B, {bands}, H, W) and displacements "
            f"(B, 2, H, W) for B numbers, got {shapes} of "
            f"{', '.join(str(part.dtype) for part in batch)}"
        )
    if not valid_pixels(*batch).any():
        raise ValueError(
            "no pixel of the first batch has data in both images and a displacement, in pixels, "
            "that stays inside the frame"
        )
    content = b"".join(part.cpu().numpy().tobytes() for part in batch)
    return hashlib.sha256(content).hexdigest()[:HASH_DIGITS]
