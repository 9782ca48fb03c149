"""Synthetic scenes with their true flow, rendered on the device that trains.

A scene is the local contrast of

    visibility * moving texture + stationary pattern + pattern of its summer + noise,

under clouds, and slightly misregistered. No real pixel is used. All ranges of values were chosen by
eye, to include the appearance of real scenes.
"""

import math

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from stack_raft.glaciers import CANVAS
from stack_raft.images import (
    Batch,
    Scenes,
    blur,
    count_tiles,
    displace,
    rotations,
    to_device,
    warp,
)


class Random:
    """Random values ``(B, count, 1, 1)`` and random fields ``(B, count, side, side)``."""

    def __init__(self, tiles: int, side: int, device: str) -> None:
        self.tiles, self.side, self.device = tiles, side, device

    def uniform(self, low: float, high: float, count: int = 1) -> Tensor:
        """Draw values evenly between two limits."""
        return low + (high - low) * torch.rand(self.tiles, count, 1, 1, device=self.device)

    def log_uniform(self, low: float, high: float, count: int = 1) -> Tensor:
        """Draw values whose logarithms lie evenly between those of two limits."""
        return self.uniform(math.log(low), math.log(high), count).exp()

    def white(self, count: int, side: int | None = None) -> Tensor:
        """Draw fields of independent normal values."""
        side = side or self.side
        return torch.randn(self.tiles, count, side, side, device=self.device)

    def smooth(self, count: int, length: int) -> Tensor:
        """Draw fields of about unit variance that change over `length` pixels."""
        coarse = self.white(count, self.side // length + 3)
        fine = F.interpolate(coarse, scale_factor=length, mode="bicubic")
        return 1.15 * fine[..., length : length + self.side, length : length + self.side]


class Simulator:
    """Draws batches from maps of `glaciers.invent_glacier`."""

    def __init__(self, glaciers: list[np.ndarray], device: str, side: int, seed: int) -> None:
        self._glaciers = torch.from_numpy(np.stack(glaciers)).to(device)
        self._interiors = [np.argwhere(each[0] > 1) for each in glaciers]
        self._device, self._side = device, side
        self._rng = np.random.default_rng(seed)

    @torch.no_grad()
    def draw(self, images: int, reach: int) -> Batch:
        """Render about so many images, of ice that is slower than `reach` pixels per year."""
        years, summers = self._draw_dates()
        random = Random(count_tiles(images, len(years)), self._side, self._device)
        ice, pattern, altitude = self._cut_glaciers(random)
        is_slow = random.uniform(0, 1) < 0.12
        slow, usual = random.log_uniform(0.05, 1.5), random.log_uniform(0.1 * reach, 0.8 * reach)
        flow = pattern * torch.where(is_slow, slow, usual)
        speed = flow.norm(dim=1, keepdim=True)
        flow = flow * (reach * torch.tanh(speed / reach) / (speed + 1e-6))
        rendered = Rendering(random, years, summers, flow).render(ice, altitude, speed)
        return Batch(Scenes(rendered, ice, years, summers), flow, ice)

    def _draw_dates(self) -> tuple[np.ndarray, np.ndarray]:
        """Draw two to five summers with at most 36 scenes."""
        rng = self._rng
        count = rng.choice([2, 3, 4, 5], p=[0.25, 0.25, 0.35, 0.15])
        expected = math.exp(rng.uniform(0.3, 2.2)) * rng.uniform(0.4, 1.6, count)
        scenes = np.clip(rng.poisson(expected), 1, 12)
        scenes = np.maximum(scenes * min(1, 36 / scenes.sum()), 1).astype(int)
        summers = np.repeat(np.arange(count), scenes)
        offsets = rng.uniform(0.12, 0.22) * rng.uniform(-1, 1, len(summers))
        return np.sort(summers + offsets), summers

    def _cut_glaciers(self, random: Random) -> tuple[Tensor, Tensor, Tensor]:
        """Cut, rotate and scale glaciers; return their ice, their flow and their altitude."""
        rng, tiles, side, device = self._rng, random.tiles, self._side, self._device
        chosen = rng.integers(len(self._interiors), size=tiles)
        middles = np.stack([rng.choice(self._interiors[each])[::-1] for each in chosen])
        middles = 2 * (middles + rng.uniform(-15, 15, middles.shape)) / CANVAS - 1
        rotation = rotations(rng.uniform(0, 2 * np.pi, tiles), rng.choice([-1, 1], tiles))
        scale = side / (2 * CANVAS) * np.exp(rng.uniform(-0.9, 0.3, (tiles, 1, 1)))
        matrix = to_device(np.concatenate([scale * rotation, middles[..., None]], 2), device)
        grid = F.affine_grid(matrix, [tiles, 1, side, side], align_corners=False)
        glaciers = self._glaciers[to_device(chosen, device).long()]
        maps = F.grid_sample(glaciers, grid, "bilinear", "border", align_corners=False)
        inside, flow, altitude = maps.split([1, 2, 1], 1)
        flow = torch.einsum("bji,bjhw->bihw", to_device(rotation, device), flow)
        # A real outline includes dead ice in some places, and cuts moving ice in others.
        slack = random.log_uniform(0.2, 2.5) * (random.smooth(1, 24) + random.uniform(-0.3, 1))
        return (inside + slack > 0).float(), flow, altitude


class Rendering:
    """The scenes of one batch."""

    def __init__(self, random: Random, years: np.ndarray, summers: np.ndarray, flow: Tensor):
        self._random, self._flow = random, flow
        self._scenes, self._summers = len(years), int(summers[-1]) + 1
        self._summer = to_device(summers, random.device).long()
        self._time_in_summer = to_device(years - summers, random.device).view(1, -1, 1, 1)
        self._summer_from_middle = self._summer.view(1, -1, 1, 1) - (self._summers - 1) / 2

        # The ice is faster in summer, and in some years. The clock is the time of a steady flow.
        ahead = random.uniform(0, 0.06) * random.white(self._summers, 1)
        ahead[:, 0] = ahead[:, -1] = 0
        seasonal = self._time_in_summer * random.uniform(0.9, 2)
        self._clock = self._summer_from_middle + ahead[:, self._summer] + seasonal
        self._misregistration = self._draw_misregistration()

    def render(self, ice: Tensor, altitude: Tensor, speed: Tensor) -> Tensor:
        """Compose the layers, and add noise, clouds and gaps."""
        random, count = self._random, self._scenes
        textures = self._draw_textures(2 * self._summers + 5)
        born, lasting, relief, shadows, patches = textures.split(
            [self._summers + 2, 1, 1, 1, self._summers], 1
        )
        visibility = self._draw_visibility(altitude)
        surface = visibility * self._move_textures(born, lasting, speed)
        surface = surface + self._draw_stationary(relief, shadows, patches)

        white = random.white(count)
        noise = 2.2 * blur(white, 0.55) + random.uniform(0, 3, count) * blur(white, 1.0)
        noise = noise * random.log_uniform(0.1, 0.9) * random.log_uniform(0.5, 2, count)
        lighting = 2.5 * random.log_uniform(0.15, 0.9) * blur(random.white(count), 0.65)
        noise = noise + visibility * lighting

        is_cloudy = random.uniform(0, 1, count) < random.uniform(0, 0.5)
        cloudiness = torch.where(is_cloudy, random.uniform(-1, 2.5, count), -9)
        cloud = torch.sigmoid(3 * (cloudiness + random.smooth(count, 48)))
        images = surface * (1 - 0.95 * cloud) + noise + 8 * cloud * blur(random.white(count), 1.8)
        gaps = random.smooth(count, 12) + 0.5 * random.smooth(count, 48)
        return _local_contrast(images, ice * (gaps < random.uniform(1.5, 4, count)))

    def _draw_misregistration(self) -> Tensor:
        """Draw the false displacements of all scenes, as ``(B scenes, 2, H, W)``."""
        random, count, side = self._random, self._scenes, self._random.side

        def vectors(values: Tensor) -> Tensor:
            return values.unflatten(1, (-1, 2))

        of_scene = vectors(random.uniform(0.03, 0.25) * random.white(2 * count, 1))
        of_summer = vectors(random.uniform(0, 0.12) * random.white(2 * self._summers, 1))
        # As the sun sinks, the shading shifts, which short pairs take for motion.
        shading = random.log_uniform(0.7, 7) * (random.smooth(2, 48) + random.uniform(-1, 1, 2))
        shading = self._time_in_summer[:, :, None] * shading[:, None]
        wobble = F.interpolate(random.white(2 * count, side // 32 + 1), side, mode="bilinear")
        wobble = vectors(random.uniform(0.02, 0.2) * wobble)
        is_other_orbit = random.uniform(0, 1, count)[:, :, None] < 0.5
        parallax = is_other_orbit * (random.uniform(0, 0.4) * random.smooth(2, 48))[:, None]
        return (of_scene + of_summer[:, self._summer] + shading + wobble + parallax).flatten(0, 1)

    def _observe(self, textures: Tensor, shift: Tensor | float = 0) -> Tensor:
        """Read one texture, or one for each scene, at the misregistered pixels plus a shift."""
        of_scenes = textures.expand(-1, self._scenes, -1, -1)
        shift = shift + self._misregistration
        read = warp(of_scenes.flatten(0, 1)[:, None], shift, "bicubic", "reflection")
        return read.view(of_scenes.shape)

    def _draw_textures(self, count: int) -> Tensor:
        """Mix spots, crevasses across the flow, and streaks along it."""
        random = self._random
        right, down = blur(self._flow, 3.0).split(1, 1)
        heading = torch.atan2(down, right + 1e-9)
        heading = heading + random.log_uniform(0.1, 1.5) * random.smooth(1, 48)

        def draw_spots() -> Tensor:
            white = random.white(count) * (random.uniform(0, 0.7) * random.smooth(count, 3)).exp()
            share = random.uniform(0, 1)
            return share * blur(white, 0.55) + (1 - share) * 1.8 * blur(white, 0.9)

        def draw_lines(angle: Tensor, step: Tensor) -> Tensor:
            along, spots = step * torch.cat([angle.cos(), angle.sin()], 1), draw_spots()
            weights = enumerate((0.4, 0.7, 1, 1, 1, 0.7, 0.4), start=-3)
            return sum(w * warp(spots, n * along, border="reflection") for n, w in weights)

        across = heading + math.pi / 2 + random.uniform(0.2, 1) * random.smooth(1, 32)
        crevasses = draw_lines(across, random.uniform(0.7, 1.8))
        spacing = random.uniform(1.8, 3.5) * torch.cat([across.sin(), -across.cos()], 1)
        neighbours = warp(crevasses, spacing) + warp(crevasses, -spacing)
        crevasses = crevasses - random.uniform(0, 0.6) * neighbours
        streaks = draw_lines(heading + 0.15 * random.smooth(1, 32), random.uniform(1, 3))

        kinds = torch.stack([draw_spots(), crevasses, streaks])
        kinds = kinds / (kinds - blur(kinds, 1.2)).std((3, 4), keepdim=True)
        shares = (random.uniform(-1.2, 1.2, 3) + 1.2 * random.smooth(3, 32)).softmax(1).sqrt()
        return (kinds * shares.transpose(0, 1)[:, :, None]).sum(0)

    def _move_textures(self, born: Tensor, lasting: Tensor, speed: Tensor) -> Tensor:
        """Carry along a lasting texture, and one of each summer that shows in the two beside it."""
        random, flow = self._random, self._flow

        def move(textures: Tensor, birth: Tensor | float) -> Tensor:
            return self._observe(textures, displace(flow, birth - self._clock))

        def move_summer(lag: int) -> Tensor:
            return move(born[:, self._summer + 1 + lag], self._summer_from_middle + lag)

        # Fast and strained ice forgets its texture sooner.
        vertical = flow[..., 2:, 1:-1] - flow[..., :-2, 1:-1]
        horizontal = flow[..., 1:-1, 2:] - flow[..., 1:-1, :-2]
        strain = (vertical.square() + horizontal.square()).sum(1, True).sqrt() / 2
        strain = blur(F.pad(strain, (1, 1, 1, 1)), 4.0)
        decay = random.uniform(0, 2) * strain + random.uniform(0, 0.15) * speed
        memory = (0.6 * random.smooth(1, 32) - decay).exp()
        of_neighbours = (random.log_uniform(0.05, 0.7) * memory).clamp(max=0.9)
        of_lasting = random.log_uniform(0.15, 1.3) * memory.sqrt()
        neighbours = move_summer(-1) + move_summer(1)
        return move_summer(0) + of_neighbours * neighbours + of_lasting * move(lasting, 0)

    def _draw_visibility(self, altitude: Tensor) -> Tensor:
        """Hide the texture above a snow line that differs from scene to scene."""
        random, count = self._random, self._scenes
        of_summer = 0.25 * random.white(self._summers, 1)[:, self._summer]
        snow_line = random.uniform(0.2, 1.6) + of_summer + random.uniform(-0.7, 0.4, count)
        bare = torch.sigmoid((snow_line - altitude + 0.1 * random.smooth(count, 24)) / 0.07)
        through_snow = random.log_uniform(0.1, 0.9) * random.uniform(0, 1, count)
        large = random.uniform(0.3, 1) * random.smooth(1, 32)
        small = random.uniform(0, 0.7) * random.smooth(1, 12)
        return (through_snow + (1 - through_snow) * bare) * (large + small).exp()

    def _draw_stationary(self, relief: Tensor, shadows: Tensor, patches: Tensor) -> Tensor:
        """Draw the shading of the relief, its wandering shadows, and the patches of each summer."""
        random, count, time = self._random, self._scenes, self._time_in_summer
        strength = 0.4 * random.uniform(-1, 1, count) + 3 * random.uniform(-1, 1) * time
        wandering = random.uniform(-12, 12, 2) * (random.uniform(0, 1) < 0.5)
        shifts = (wandering[:, None] * time[:, :, None]).flatten(0, 1)
        shading = strength.exp() * self._observe(relief)
        shading = shading + random.uniform(0, 0.8) * self._observe(shadows, shifts)
        of_shading = random.log_uniform(0.08, 1.3) * (0.7 * random.smooth(1, 24)).exp()
        of_patches = random.log_uniform(0.1, 0.9) * (0.6 * random.smooth(1, 24)).exp()
        return of_shading * shading + of_patches * self._observe(patches[:, self._summer])


def _local_contrast(images: Tensor, valid: Tensor) -> Tensor:
    """Normalise each neighbourhood, in about the way that the stack does."""
    cover = blur(valid, 1.2) + 1e-3
    mean = blur(images * valid, 1.2) / cover
    spread = (blur(images.square() * valid, 1.2) / cover - mean.square()).abs().sqrt()
    floor = 0.3 * (spread * valid).sum((2, 3), True) / (valid.sum((2, 3), True) + 1)
    return valid * ((images - mean) / (spread + floor + 1e-6)).clamp(-3, 3)
