"""Random motion of drawn pairs, and the differences between their dates that are not motion.

Ice is wide and of any shape, or a narrow tongue that follows a wavy centreline across the frame.
The speed of a tongue falls from the centreline to the margins as
``slip + (1 - slip) (1 - |across|^n)``, from a parabola to a plug (Cuffey and Paterson 2010, The
Physics of Glaciers, section 8.5), and to zero over a few pixels at the margins. The dates differ by
sun, shadow, snow, cloud, noise and voids.

`size` is the side of the frame and `reach` the longest displacement, both in pixels.
"""

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F

from gdiv.images.tensors import pixel_grid

#: Coefficients along each side of a smooth field.
FIELD_SIDE = 16
#: Extra coefficients outside the frame for a cubic spline, both sides together.
FIELD_MARGIN = 5
#: Approximate spread of a cubic B-spline surface whose coefficients have unit spread.
FIELD_SPREAD = 0.45
#: Largest seed of torch's generators.
MAX_SEED = 2**62

# Narrow tongues. Lengths are fractions of the frame's side unless a unit is given.
#: Half-width, pixels.
HALF_WIDTHS = (4.0, 60.0)
#: Largest distance of a tongue from the middle of the frame.
OFFSET = 0.3
#: Waves of a centreline: their number, the spread of their height, and their length.
WAVES = 2
WAVE_HEIGHT = 0.06
WAVE_LENGTHS = (0.5, 1.5)
#: Relative changes of half-width and speed along a tongue.
WIDTH_CHANGE = 0.2
SPEED_CHANGE = 0.3
#: Exponent of the speed profile across a tongue. The speed at the margins relative to the maximum
#: is the square of a uniform number, so that most tongues hardly slide.
EXPONENTS = (2.0, 12.0)
#: Distance over which speed falls to zero at a margin, pixels.
EDGES = (0.5, 4.0)
#: Probability of an icefall, its additional speed relative to its surroundings, and its length.
FALL = 0.25
FALL_GAINS = (1.0, 3.0)
FALL_LENGTHS = (0.08, 0.2)
#: Probability of a tributary, and its speed relative to the trunk's.
TRIBUTARY = 0.35
TRIBUTARY_SPEEDS = (0.1, 0.9)
#: Range of the longest displacement: minimum in pixels, and maximum relative to the half-width. In
#: nature, narrow ice is not faster.
MIN_REACH = 0.02
REACH_PER_WIDTH = 1.5
#: Roughness of the motion relative to its speed, and the spacing of its bumps, pixels.
ROUGHNESS = 0.12
#: Maximum roughness in pixels; larger values would fold the surface.
MAX_ROUGHNESS = 0.3
ROUGH_STEPS = (3, 6)

# Wide ice, chosen by eye. Lengths are fractions of the frame's side unless a unit is given.
#: Spread of the direction within a pair, radians.
DIRECTION_SPREAD = 0.5
#: Width of the bumps of direction and speed.
MOTION_LENGTHS = (0.3, 1.2)
#: Exponent of the distribution of speeds, above 1 for more slow pairs than fast ones.
SPEED_EXPONENT = 1.5
#: Relative spread of the speed within a pair.
SPEED_SPREAD = 0.3
#: Probability that a pair has stable ground.
STABLE_GROUND = 0.5
#: Width of a glacier tongue.
TONGUE_LENGTHS = (0.3, 0.8)
#: Mean and spread of the threshold of a smooth field above which ice lies.
TONGUE_LEVEL = (-0.3, 0.3)
#: Width of a shear margin, pixels.
MARGIN_WIDTHS = (1, 8)
#: Probability that a tongue slides along its margins.
SLIDING = 0.5
#: Spread of the mis-registration, pixels.
MISREGISTRATION = 0.25
#: Probability of narrow tongues instead of wide ice.
NARROW = 0.6


class Patch(NamedTuple):
    """Patches that cover at most about a sixth of the frame if they occur."""

    probability: float  # at full difficulty
    min_length: float
    max_length: float


# Differences between dates, chosen by eye. The scene has about unit spread; lengths are pixels.
SHADOW = Patch(0.5, 20, 60)
SNOW = Patch(0.4, 8, 30)
CLOUD = Patch(0.3, 20, 60)
VOID = Patch(0.15, 20, 60)
#: Threshold of a smooth field above which a patch lies.
PATCH_LEVELS = (0.8, 2.0)
#: Spread of the logarithm of the illumination, and the width of its bumps.
SUN_SPREAD = 0.35
SUN_LENGTHS = (20, 80)
#: Amplitude of added brightness, and the width of its bumps.
HAZE_AMPLITUDES = (0, 1.5)
HAZE_LENGTHS = (25, 80)
#: Depth of black below the mean brightness; full shadow reaches it.
BLACK_DEPTH = 2.5
#: Fraction of the brightness above black that shadow removes.
SHADOW_DEPTHS = (0.3, 0.9)
#: Opacity of snow and cloud.
COVER_OPACITIES = (0.6, 1)
#: Brightness of snow and cloud, and the spread and width of their own texture.
COVER_BRIGHTNESSES = (1, 4)
COVER_SPREAD = 0.3
COVER_LENGTH = 6
#: Spread of the sensor noise at full difficulty, and of the minimum noise of every image.
NOISE_SPREADS = (0, 0.3)
MIN_NOISE = 0.01
#: Gain of an image.
GAINS = (0.2, 5)


class RandomDraws:
    """Random draws for each pair from its own generator, independent of the rest of its batch."""

    def __init__(self, generators: Sequence[np.random.Generator], device: torch.device | str):
        self.generators = generators
        self.device = device
        self._noise_generators = [
            torch.Generator(device).manual_seed(int(rng.integers(MAX_SEED))) for rng in generators
        ]

    def _draw_each(self, draw: Callable[[np.random.Generator], Any]) -> torch.Tensor:
        values = np.stack([draw(rng) for rng in self.generators]).astype(np.float32)
        return torch.from_numpy(values).to(self.device)

    def uniform(self, low: float, high: float, count: int = 1) -> torch.Tensor:
        """Draw uniform numbers, ``(B, count, 1, 1)``."""
        return self._draw_each(lambda rng: rng.uniform(low, high, (count, 1, 1)))

    def normal(self, mean: float, spread: float, count: int = 1) -> torch.Tensor:
        """Draw normal numbers with the standard deviation `spread`, ``(B, count, 1, 1)``."""
        return self._draw_each(lambda rng: rng.normal(mean, spread, (count, 1, 1)))

    def likely(self, probability: float | torch.Tensor) -> torch.Tensor:
        """Draw True with a given probability, ``(B, 1, 1, 1)``."""
        return self.uniform(0, 1) < probability

    def choice(self, options: int, count: int) -> torch.Tensor:
        """Draw distinct integers below `options`, ``(count, B)``."""
        choices = [rng.choice(options, count, replace=False) for rng in self.generators]
        return torch.from_numpy(np.stack(choices, axis=1)).to(self.device)

    def field(self, size: int, length: float | torch.Tensor) -> torch.Tensor:
        """Draw a random cubic B-spline of unit spread, ``(B, 1, size, size)``.

        Its bumps are about `length` pixels wide, but at least an eleventh of `size`.
        """
        coefficients = self._draw_each(
            lambda rng: rng.normal(0, 1 / FIELD_SPREAD, (FIELD_SIDE, FIELD_SIDE))
        )
        cells = torch.as_tensor(size / length, dtype=torch.float32, device=self.device)
        cells = cells.clamp(max=FIELD_SIDE - FIELD_MARGIN)
        pixels = torch.arange(size, device=self.device)
        positions = pixels / size * cells.view(-1, 1, 1) + 2  # (B or 1, 1, size)
        knots = torch.arange(FIELD_SIDE, device=self.device)
        distance = (positions.movedim(-1, 1) - knots).abs()  # (B or 1, size, FIELD_SIDE)
        near = 2 / 3 - distance**2 + distance**3 / 2
        far = (2 - distance).clamp(min=0) ** 3 / 6
        basis = torch.where(distance < 1, near, far)
        return (basis @ coefficients @ basis.mT)[:, None]

    def noise(self, size: int) -> torch.Tensor:
        """Draw white noise of unit spread, ``(B, 1, size, size)``."""
        choices = [
            torch.randn(1, size, size, generator=generator, device=self.device)
            for generator in self._noise_generators
        ]
        return torch.stack(choices)


def draw_motion(size: int, reach: float, draws: RandomDraws) -> torch.Tensor:
    """Draw motion of the whole frame, of wide ice or of tongues; ``(B, 2, size, size)`` in pixels.

    Half of the wide ice slides along its margins, which may be sharp because the ice neither opens
    gaps nor overruns the ground. The other half moves in any direction, and is not invertible where
    it meets stable ground too abruptly. A mis-registration is added, and may exceed `reach`.
    """
    angle = draws.uniform(0, 2 * math.pi)
    angle = angle + DIRECTION_SPREAD * draws.field(size, draws.uniform(*MOTION_LENGTHS) * size)
    speed = reach * draws.uniform(0, 1) ** SPEED_EXPONENT
    variation = draws.field(size, draws.uniform(*MOTION_LENGTHS) * size)
    varied_speed = (speed * (1 + SPEED_SPREAD * variation)).clamp(0, reach)
    length = draws.uniform(*TONGUE_LENGTHS) * size
    level = draws.field(size, length) - draws.normal(*TONGUE_LEVEL)
    inside = torch.sigmoid(2 * level * length / draws.uniform(*MARGIN_WIDTHS))
    tongue = draws.likely(STABLE_GROUND)
    direction = torch.cat([angle.cos(), angle.sin()], dim=1)
    free = torch.where(tongue, inside, 1) * varied_speed * direction
    sliding = _slide_along_contours(level, inside, speed)
    wide = torch.where(tongue & draws.likely(SLIDING), sliding, free)
    motion = torch.where(draws.likely(NARROW), draw_tongues(size, reach, draws), wide)
    return motion + draws.normal(0, MISREGISTRATION, 2)


def _slide_along_contours(
    level: torch.Tensor, inside: torch.Tensor, speed: torch.Tensor
) -> torch.Tensor:
    """Motion along the contours of a field within a tongue, `speed` where it is fastest."""
    down, along = torch.gradient(level, dim=(2, 3))
    contour = torch.cat([down, -along], dim=1)
    square = (inside * contour).square().sum(1, keepdim=True)
    fastest = square.amax((2, 3), keepdim=True).sqrt().clamp(min=1e-6)
    return speed * inside * contour / fastest


class Tongue(NamedTuple):
    """Speed of one tongue relative to its maximum, ``(B, 1, H, W)``, and its direction."""

    speed: torch.Tensor
    direction: torch.Tensor


def draw_tongues(size: int, reach: float, draws: RandomDraws) -> torch.Tensor:
    """Draw a narrow tongue, or two that join, in stable ground; ``(B, 2, size, size)`` in pixels.

    In half of the pairs, the displacement is below about one pixel. Roughness may exceed `reach`.
    """
    half_width = _draw_log_uniform(*HALF_WIDTHS, draws)
    fastest = (REACH_PER_WIDTH * half_width).clamp(max=reach)
    longest = MIN_REACH * (fastest / MIN_REACH) ** draws.uniform(0, 1).sqrt()
    trunk = _draw_tongue(size, half_width, draws)
    branch = _draw_tongue(size, (half_width * draws.uniform(0.4, 0.8)).clamp(min=3), draws)
    slower = draws.likely(TRIBUTARY) * draws.uniform(*TRIBUTARY_SPEEDS)
    branch = branch._replace(speed=slower * branch.speed)
    # At the confluence, the ice takes the larger speed and an intermediate direction.
    total = (trunk.speed + branch.speed).clamp(min=1e-6)
    weight = torch.maximum(trunk.speed, branch.speed) / total
    motion = weight * (trunk.speed * trunk.direction + branch.speed * branch.direction)
    rough = (longest * draws.uniform(0, ROUGHNESS)).clamp(max=MAX_ROUGHNESS)
    speed = torch.linalg.vector_norm(motion, dim=1, keepdim=True)
    return longest * motion + rough * speed * _draw_roughness(size, draws)


def _draw_tongue(size: int, half_width: torch.Tensor, draws: RandomDraws) -> Tongue:
    angle = draws.uniform(0, 2 * math.pi)
    cosine, sine = angle.cos(), angle.sin()
    centred = (pixel_grid(size, size, draws.device) - (size - 1) / 2) / size
    column, row = centred[:, :1], centred[:, 1:]
    along = cosine * column + sine * row
    across = -sine * column + cosine * row
    line = draws.uniform(-OFFSET, OFFSET)
    slope = torch.zeros((), device=draws.device)
    for _ in range(WAVES):
        number = 2 * math.pi / draws.uniform(*WAVE_LENGTHS)
        height = draws.normal(0, WAVE_HEIGHT)
        phase = number * along + draws.uniform(0, 2 * math.pi)
        line = line + height * phase.sin()
        slope = slope + height * number * phase.cos()
    length = (1 + slope**2).sqrt()
    distance = size * (across - line).abs() / length
    width = half_width * (1 - WIDTH_CHANGE * _draw_wave(along, draws))
    speed = 1 - SPEED_CHANGE * _draw_wave(along, draws)
    step = (along - draws.uniform(-0.4, 0.4)) / draws.uniform(*FALL_LENGTHS)
    fall = draws.likely(FALL) * draws.uniform(*FALL_GAINS)
    speed = speed * (1 + fall * torch.exp(-(step**2) / 2)) / (1 + fall)
    slip = draws.uniform(0, 1) ** 2
    exponent = _draw_log_uniform(*EXPONENTS, draws)
    profile = slip + (1 - slip) * (1 - (distance / width).clamp(max=1) ** exponent)
    edge = ((width - distance) / draws.uniform(*EDGES)).clamp(0, 1)
    direction = torch.cat([cosine - slope * sine, sine + slope * cosine], dim=1) / length
    return Tongue(speed * profile * edge, direction)


def _draw_wave(along: torch.Tensor, draws: RandomDraws) -> torch.Tensor:
    phase = 2 * math.pi * along / draws.uniform(*WAVE_LENGTHS) + draws.uniform(0, 2 * math.pi)
    return (1 + phase.sin()) / 2


def _draw_log_uniform(low: float, high: float, draws: RandomDraws) -> torch.Tensor:
    return torch.exp(draws.uniform(math.log(low), math.log(high)))


def _draw_roughness(size: int, draws: RandomDraws) -> torch.Tensor:
    """Draw bumps of about unit spread in both components, a few pixels wide."""
    weight = draws.uniform(0, 1)
    parts = []
    for step in ROUGH_STEPS:
        side = -(-size // step)
        noise = torch.cat([draws.noise(side), draws.noise(side)], dim=1)
        parts.append(F.interpolate(noise, (size, size), mode="bicubic", align_corners=False))
    return weight * parts[0] + (1 - weight) * parts[1]


def degrade(scene: torch.Tensor, difficulty: torch.Tensor, draws: RandomDraws) -> torch.Tensor:
    """Add the effects of one date to square scenes ``(B, 1, H, H)``; NaN in voids.

    `difficulty` ``(B, 1, 1, 1)`` is 0 for gain and minimum noise alone, and 1 for the maximum.
    """
    size = scene.shape[-1]
    sun = draws.field(size, draws.uniform(*SUN_LENGTHS))
    light = scene * torch.exp(SUN_SPREAD * difficulty * sun)
    haze_amplitude = difficulty * draws.uniform(*HAZE_AMPLITUDES)
    light = light + haze_amplitude * draws.field(size, draws.uniform(*HAZE_LENGTHS))
    black = light.mean((2, 3), keepdim=True) - BLACK_DEPTH
    shadow = _draw_patches(SHADOW, size, difficulty, draws) * draws.uniform(*SHADOW_DEPTHS)
    light = black + (light - black) * (1 - shadow)
    for patch in (SNOW, CLOUD):
        cover = _draw_patches(patch, size, difficulty, draws) * draws.uniform(*COVER_OPACITIES)
        brightness = draws.uniform(*COVER_BRIGHTNESSES)
        texture = COVER_SPREAD * draws.field(size, COVER_LENGTH)
        light = (1 - cover) * light + cover * (brightness + texture)
    noise_spread = draws.uniform(*NOISE_SPREADS) * difficulty + MIN_NOISE
    light = light + noise_spread * draws.noise(size)
    void = _draw_patches(VOID, size, difficulty, draws) > 0.5
    return torch.where(void, float("nan"), draws.uniform(*GAINS) * light)


def _draw_patches(
    patch: Patch, size: int, difficulty: torch.Tensor, draws: RandomDraws
) -> torch.Tensor:
    """Opacity from 0 to 1 of patches with edges about a pixel wide, ``(B, 1, size, size)``."""
    length = draws.uniform(patch.min_length, patch.max_length)
    field = draws.field(size, length) - draws.uniform(*PATCH_LEVELS)
    return draws.likely(patch.probability * difficulty) * torch.sigmoid(field * length)
