"""Synthetic series of scenes with an exact flow, from real textures. Ranges are chosen by eye.

One texture moves and fades, and snow hides it in some scenes. Shading, streaks along the flow and
a pattern of each summer stay in place. Every scene has its own noise and is slightly misplaced.
"""

import cv2
import numpy as np
from numpy.random import Generator
from scipy.special import expit

from gdiv.images.arrays import Flow, Image, Series
from gdiv.images.contrast import gaussian_blur, local_contrast
from gdiv.images.sampling import pixel_grid
from gdiv.velocity.joint.preparation import EDGE
from gdiv.velocity.stack.inputs.cells import distance_from
from gdiv.velocity.stack.inputs.scenes import DETAIL
from training.joint_raft.drawn_flow import SIDE, drain, draw_flow
from training.joint_raft.series import Lesson
from training.real_ice import TEXTURE, RealIce, log_uniform, patchwork, smooth_noise

#: Textures, and drained copies of each outline.
TEXTURES, BASINS = 150, 10
#: Shares of the glaciers that are still, that annual pairs can follow, and that need shorter ones.
KINDS = (0.12, 0.73, 0.15)
#: Speed that separates the last two, and the largest; pixels per year.
FAST, FASTEST = 14.0, 150.0
#: Length of a summer, and the time between two passes of the satellite; years.
SUMMER, REVISIT = 0.3, 5 / 365
GRID = np.dstack(list(pixel_grid((SIDE, SIDE), np.float32)))


class DrawnScenes:
    """Lessons with exact motion; each is a pure function of its number."""

    def __init__(self, glaciers: list[RealIce], seed: int, textures: int = TEXTURES) -> None:
        rng = np.random.default_rng(seed)
        self._seed = seed
        images = (patchwork(glaciers, TEXTURE, False, rng) for _ in range(textures))
        self._textures = [_even_out(image) for image in images]
        outlines = [np.isfinite(each.images).sum((0, 1)) > 0 for each in glaciers]
        self._basins = [drain(outline, rng) for outline in BASINS * outlines]

    def __getitem__(self, number: int) -> Lesson:
        """Draw one glacier and its scenes."""
        rng = np.random.default_rng([self._seed, number])
        ice, flow = draw_flow(self._basins[rng.integers(len(self._basins))], rng)
        speeds = 0, 0.3 + FAST * rng.random() ** 1.5, log_uniform(FAST, FASTEST, rng)
        speed = speeds[rng.choice(len(KINDS), p=KINDS)]
        flow *= np.float32(speed)
        years = _draw_dates(speed > FAST, rng)
        scenes = self._draw_scenes(flow, years, rng) * (distance_from(~ice) > EDGE)
        flow = np.where(ice, flow, np.float32("nan"))
        return Lesson(scenes[None], years, np.zeros(len(years), int), ice, flow)

    def _draw_scenes(self, flow: Flow, years: Series, rng: Generator) -> Image:
        def strength(low: float, high: float) -> Image:
            return np.asarray(log_uniform(low, high, rng) * np.exp(0.4 * noise(32)), np.float32)

        def noise(length: float) -> Image:
            return smooth_noise(SIDE, length, rng)

        def texture() -> Image:
            return self._cut_texture(rng)

        field = np.dstack(list(flow))
        # Crevasses renew the surface of fast ice sooner.
        life = strength(0.7, 5) / (1 + np.hypot(*flow) / log_uniform(5, 40, rng))
        stays, weather = strength(0.3, 1.4), strength(0.45, 1.3)
        altitude = noise(80) + 0.3 * noise(16) + rng.normal(-0.5, 0.6)
        streaks = strength(0.1, 0.9) * _streak(texture(), field)
        east, south, *summers = (texture() for _ in range(3 + int(years[-1])))
        moving, misplaced = texture(), rng.uniform(0.05, 0.3)

        scenes = []
        for year, step in zip(years.tolist(), np.diff(years, prepend=years[0]), strict=True):
            middle = _read(field, -step / 2 * field, cv2.INTER_LINEAR)
            moved = _read(moving, -step * rng.normal(1, 0.05) * middle, cv2.INTER_LANCZOS4)
            kept = np.exp(-np.float32(step) / life)
            moving = kept * moved + np.sqrt(1 - kept**2) * texture()
            bare = 1 - 0.85 * expit(3 * (altitude + rng.normal(0, 0.8)))
            sun = 5 * (year % 1)
            shading = np.cos(sun) * east + np.sin(sun) * south + 0.6 * summers[int(year)]
            surface = bare * (moving + streaks) + stays * shading
            error = misplaced * (rng.normal(size=2) + 0.6 * np.dstack([noise(64), noise(64)]))
            image = _read(surface, error, cv2.INTER_CUBIC) + weather * texture()
            scenes.append(local_contrast(image, DETAIL))
        return np.array(scenes, np.float32)

    def _cut_texture(self, rng: Generator) -> Image:
        """Cut a turned square, without the blur of an interpolation."""
        top, left = rng.integers(TEXTURE - SIDE, size=2)
        texture = self._textures[rng.integers(len(self._textures))]
        return np.rot90(texture[top : top + SIDE, left : left + SIDE], int(rng.integers(4)))


def _draw_dates(is_fast: bool, rng: Generator) -> Series:
    """Draw two to four summers of one to six scenes; fast ice has more."""
    most = 7 if is_fast else rng.choice([3, 4, 6])
    counts = rng.integers(1 + is_fast, most, rng.choice([2, 2, 3, 4]))
    passes = [rng.permutation(int(SUMMER / REVISIT))[:count] for count in counts]
    return np.sort(np.concatenate([year + REVISIT * days for year, days in enumerate(passes)]))


def _read(image: Image, offset: Image, method: int) -> Image:
    places = (GRID + offset).astype(np.float32)
    x, y = np.moveaxis(places, -1, 0)
    moved = cv2.remap(image.astype(np.float32), x, y, method, borderMode=cv2.BORDER_REFLECT)
    return np.asarray(moved, np.float32)


def _streak(texture: Image, field: Image) -> Image:
    """Smear a texture along the flow, like moraines."""
    direction = field / (np.linalg.norm(field, axis=-1, keepdims=True) + 1e-6)
    for length in (1, -2, 4, -8, 16):
        texture = texture + _read(texture, length * direction, cv2.INTER_CUBIC)
    return texture / texture.std()


def _even_out(image: Image) -> Image:
    """Keep the detail of an image, with a variance of about one in each neighbourhood."""
    detail = image - gaussian_blur(image, 2)
    return np.asarray(detail / np.sqrt(gaussian_blur(detail**2, 10) + 1e-6), np.float32)
