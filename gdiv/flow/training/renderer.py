"""Endless training pairs with exactly known displacement, drawn on the training device.

A texture is a cubic B-spline. The spline *is* the scene, so sampling it at displaced positions adds
no interpolation error. The flow is defined on the grid of the reference, which is sampled at the
displaced positions; the secondary is sampled in place. Differences between real dates (sun, shadow,
snow, cloud, ageing, noise, voids) are added on purpose: without them a network learns brightness
constancy and fails on real scenes.
"""

import math
from collections.abc import Sequence

import numpy as np
import numpy.typing as npt
import torch
from scipy import ndimage

from gdiv.flow.training.draws import RandomDraws, degrade, draw_motion
from gdiv.flow.training.scores import Sample
from gdiv.images.arrays import Image
from gdiv.images.tensors import pixel_grid, sample
from gdiv.images.textures import fractal_texture

# Ranges of the draws, chosen by eye.
#: Exponent of the amplitude spectrum of a texture: rough to smooth.
SLOPES = (0.5, 2.2)
#: Stretching of a texture, as flow stretches ice.
STRETCHES = (1, 1.8)
#: Texture pixels per image pixel.
SCALES = (0.75, 1.15)
#: Wave number of bands that resemble ogives, radians per pixel, and their probability.
WAVE_NUMBERS = (-0.7, 0.7)
BANDED = 0.25
#: Spread of the change in solar azimuth between the dates at full difficulty, radians, and the
#: brightness of a slope that faces the sun.
SUN_TURN = 0.5
SLOPE_LIGHT = 2.0
#: Textures of a pair: surface, bed, and one for each date.
TEXTURES_PER_PAIR = 4


def fractal_textures(count: int, seed: int, side: int = 512) -> npt.NDArray[np.float32]:
    """Draw spline coefficients ``(count, side, side)``; another `count` gives other textures."""
    rng = np.random.default_rng([seed, count])
    textures = []
    for _ in range(count):
        slope = rng.uniform(*SLOPES)
        # The texture draws from the same generator, after its stretching is drawn.
        stretch = rng.uniform(*STRETCHES)
        angle = rng.uniform(0, np.pi)
        textures.append(spline_coefficients(fractal_texture(side, slope, rng, stretch, angle)))
    return np.stack(textures)


class PairRenderer:
    """Pairs drawn from spline coefficients; a pair is a pure function of its number and the seed.

    `size` is their side and `reach` their longest displacement, in pixels. The difference between
    the dates of each pair is drawn up to `difficulty`: 0 for equal dates, 1 for real ones.
    """

    def __init__(
        self,
        textures: npt.NDArray[np.float32],
        size: int,
        reach: float,
        seed: int = 0,
        difficulty: float = 1.0,
        device: str = "cpu",
    ):
        if len(textures) < TEXTURES_PER_PAIR:
            raise ValueError(f"at least four textures are needed, got {len(textures)}")
        if SCALES[1] * size * 2**0.5 > textures.shape[-1]:
            raise ValueError(
                f"textures of {textures.shape[-1]} pixels are too small for rotated pairs of {size}"
                "; draw smaller pairs"
            )
        self.textures = torch.from_numpy(textures).to(device)[:, None]
        self.size = size
        self.reach = reach
        self.seed = seed
        self.difficulty = difficulty

    def draw(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw images and flows ``(B, 2, size, size)``; flows are NaN where the surface folds."""
        device = self.textures.device
        generators = [np.random.default_rng([self.seed, number]) for number in numbers]
        draws = RandomDraws(generators, device)
        flow = draw_motion(self.size, self.reach, draws)
        difficulty = self.difficulty * draws.uniform(0, 1)
        scene = _Scene(self.textures, self.size, self.reach, difficulty, draws)
        grid = pixel_grid(self.size, self.size, device).expand(len(numbers), -1, -1, -1)
        reference = degrade(scene.read(grid + flow, 0), difficulty, draws)
        secondary = degrade(scene.read(grid, 1), difficulty, draws)
        down, along = torch.gradient(flow, dim=(2, 3))
        area = (1 + along[:, :1]) * (1 + down[:, 1:]) - along[:, 1:] * down[:, :1]
        known_flow = torch.where(area <= 0, float("nan"), flow)
        return torch.cat([reference, secondary], dim=1), known_flow

    def samples(self, count: int) -> list[Sample]:
        """Draw the first pairs as arrays."""
        pairs, flows = self.draw(range(count))
        return list(zip(pairs.cpu().numpy(), flows.cpu().numpy(), strict=True))


class _Scene:
    """The surface of each pair of a batch: mixed textures, bands and shading.

    Shaded bumps of the bed stay in place while the ice moves over them. The position of the sun
    differs between the dates.
    """

    def __init__(
        self,
        textures: torch.Tensor,
        size: int,
        reach: float,
        difficulty: torch.Tensor,
        draws: RandomDraws,
    ):
        self.size = size
        # Rotate, scale and shift the texture, so that no two crops are alike.
        angle = draws.uniform(0, 2 * math.pi)
        scale = draws.uniform(*SCALES)
        rotation = torch.cat([angle.cos(), -angle.sin(), angle.sin(), angle.cos()], dim=1)
        self.transform = (scale * rotation).view(-1, 2, 2)
        half_side = textures.shape[-1] / 2
        room = half_side - 1 - SCALES[1] * (size / 2**0.5 + reach)
        self.center = half_side + max(room, 0) * draws.uniform(-1, 1, 2)
        surface, bed, reference_own, secondary_own = draws.choice(len(textures), TEXTURES_PER_PAIR)
        self.surface = textures[surface]
        self.own_textures = (textures[reference_own], textures[secondary_own])
        self.ageing = difficulty * draws.uniform(0, 1)  # amplitude of each date's own texture
        grid = pixel_grid(size, size, textures.device).expand(len(difficulty), -1, -1, -1)
        shading_amplitude = difficulty * draws.uniform(0, 1)
        height = read_spline(textures[bed], self._to_texture(grid))
        down, along = torch.gradient(height, dim=(2, 3))
        azimuth = draws.uniform(0, 2 * math.pi)
        turn = difficulty * draws.normal(0, SUN_TURN)
        self.shadings = [
            shading_amplitude * SLOPE_LIGHT * (angle.cos() * along + angle.sin() * down)
            for angle in (azimuth, azimuth + turn)
        ]
        self.wave = draws.uniform(*WAVE_NUMBERS, 2)
        self.banded = draws.likely(BANDED)

    def read(self, points: torch.Tensor, date: int) -> torch.Tensor:
        """Brightness ``(B, 1, H, W)`` of a date whose pixels show the surface at `points`."""
        positions = self._to_texture(points)
        light = read_spline(self.surface, positions)
        light = light + self.ageing * read_spline(self.own_textures[date], positions)
        bands = torch.sin((self.wave * points).sum(1, keepdim=True) + light)
        return light + self.banded * bands + self.shadings[date]

    def _to_texture(self, points: torch.Tensor) -> torch.Tensor:
        centered = points - (self.size - 1) / 2
        return torch.einsum("bij,bjhw->bihw", self.transform, centered) + self.center


def spline_coefficients(texture: Image) -> npt.NDArray[np.float32]:
    """Cubic B-spline coefficients of a finite texture, scaled to zero mean and unit spread."""
    texture = (texture - texture.mean()) / texture.std()
    return ndimage.spline_filter(texture.astype(np.float64), mode="mirror").astype(np.float32)


def read_spline(coefficients: torch.Tensor, points: torch.Tensor) -> torch.Tensor:
    """Evaluate a cubic B-spline ``(B, C, h, w)`` at (column, row) points ``(B, 2, H, W)``.

    Coefficients at the edge are repeated outside. Four bilinear reads replace sixteen taps (Sigg
    and Hadwiger 2005, GPU Gems 2, chapter 20).
    """
    value = torch.zeros((), device=points.device)
    reads = _bilinear_reads(points)
    for row, row_weight in reads:
        for column, column_weight in reads:
            taps = torch.stack([column[:, 0], row[:, 1]], dim=1)
            weight = column_weight[:, :1] * row_weight[:, 1:]
            value = value + weight * sample(coefficients, taps, "border")
    return value


def _bilinear_reads(points: torch.Tensor) -> list[tuple[torch.Tensor, torch.Tensor]]:
    """Positions and weights of the two bilinear reads along each axis, ``(B, 2, H, W)`` each."""
    whole = points.floor()
    f = points - whole
    first = (1 - f) ** 3 / 6
    second = 2 / 3 - f**2 + f**3 / 2
    last = f**3 / 6
    lower = first + second
    # A bilinear read between two taps weights them by its position. These positions give the ratio
    # of the spline weights, both for the two lower and for the two upper taps.
    return [
        (whole - 1 + second / lower, lower),
        (whole + 1 + last / (1 - lower), 1 - lower),
    ]
