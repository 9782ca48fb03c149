"""The encoder of the pretrained joint RAFT: features of a frame that last for a year.

Unlike the encoder of RAFT, it keeps the full resolution, because the moving texture is fine. Its
input is the contrast without most of the stationary layer. Given that layer too, an encoder matched
less well on one of two unseen glaciers, and no better on the other.
"""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from gdiv.flow.raft.planes import TINY
from gdiv.images.arrays import Image

#: Channels of the hidden layers. They are few, since few real glaciers have labels.
WIDTH = 16
#: Side of the squares in which the gates and the means are computed, pixels.
SQUARE = 4
#: Size of the first features; the costs of the pixels then dominate when the training begins.
INITIAL = 0.2


class Features(nn.Module):
    """Three convolutions, whose channels the texture of the surroundings turns up or down."""

    def __init__(self, channels: int, bands: int = 1) -> None:
        super().__init__()
        self.first = nn.Conv2d(bands, WIDTH, 5, padding=2)
        self.second = nn.Conv2d(WIDTH, WIDTH, 3, padding=1)
        self.third = nn.Conv2d(WIDTH, channels, 3, padding=1)
        self.linear = nn.Conv2d(bands, channels, 5, padding=2)
        self.gates = nn.Sequential(
            nn.Conv2d(WIDTH, WIDTH, 3, padding=1),
            nn.GELU(),
            nn.Conv2d(WIDTH, WIDTH + channels, 3, padding=1),
            nn.Sigmoid(),
        )
        with torch.no_grad():
            self.linear.weight.mul_(INITIAL)

    def forward(self, images: Tensor) -> Tensor:
        """Convert images ``(B, bands, H, W)`` to ``(B, channels, H, W)``; zero is no data."""
        images = images.contiguous(memory_format=torch.channels_last)  # much faster on a CPU
        responses = self.first(images)
        gates = 2 * _to_pixels(self.gates(F.avg_pool2d(responses.abs(), SQUARE)))
        hidden = F.gelu(self.second(F.gelu(responses) * gates[:, :WIDTH]))
        features = (self.third(hidden) + self.linear(images)) * gates[:, WIDTH:]

        # Features with a mean would match the outline, which stays in place.
        has_data = (images[:, :1] != 0).to(images.dtype)
        mean = _average_nearby(features * has_data) / (_average_nearby(has_data) + TINY)
        return has_data * (features - mean)

    @torch.no_grad()
    def encode(self, images: Image) -> Image:
        """Convert frames ``(n, H, W)`` to ``(channels, n, H, W)``, one at a time."""
        features = np.empty((self.third.out_channels, *images.shape), np.float32)
        for number, image in enumerate(images):
            batch = torch.from_numpy(image)[None, None].to(self.first.weight.device)
            features[:, number] = self(batch)[0].cpu().numpy()
        return features


def _to_pixels(squares: Tensor) -> Tensor:
    return F.interpolate(squares, scale_factor=SQUARE, mode="bilinear")


def _average_nearby(layers: Tensor) -> Tensor:
    return _to_pixels(F.avg_pool2d(layers, 3 * SQUARE, SQUARE, SQUARE))
