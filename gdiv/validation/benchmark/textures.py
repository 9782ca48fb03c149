"""Textures of the benchmark's pairs, drawn or cut from real scenes, and their change with time.

Images have no unit; all amplitudes are relative to `brightness_range`.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import rasterio
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.images.textures import fractal_texture, smooth_field

#: Ranges of the exponent of the spectrum of drawn textures, and of their stretch.
SLOPES = (0.9, 1.8)
STRETCHES = (1.0, 2.0)
#: Number of windows drawn from a scene; the one with the most texture is used.
WINDOW_DRAWS = 6
#: Width of the neighbourhood whose spread measures texture, pixels.
TEXTURE_SIGMA = 3
MAX_DRAWS = 500
#: Fraction of the texture's power on ice, below `RENEWED_SCALE` pixels, that another texture
#: replaces.
RENEWED_FRACTION = 0.15
RENEWED_SCALE = 4.0
#: Relative spread and correlation length (pixels) of a smooth gain field, mean gain and offset of
#: the secondary, and noise of both images.
GAIN_SPREAD = 0.10
GAIN_LENGTH = 70
GAIN = 1.05
OFFSET = 0.05
NOISE = 0.01
# Conditions; chosen by eye on Sentinel-2 and Landsat scenes of glaciers.
SHADOW_LENGTH = 45  # pixels, correlation length of the ridges
SHADOW_LEVEL = 0.9  # threshold of unit noise above which shadow lies: a fifth of the image
SHADOW_LIGHT = 0.35  # light that is left in the shadow
SHADOW_SHIFT = (4.0, 14.0)  # pixels by which a shadow moves between the dates
SHADOW_EDGE = 0.7  # pixels, sigma
SNOW_SHIFT = (10.0, 40.0)  # pixels by which the snow line moves
SNOW_WAVE = 12.0  # pixels, spread of its position
SNOW_COVER = 0.7  # fraction of the texture that snow hides
SNOW_BRIGHTNESS = 0.95  # brightness of snow, as a quantile of the image
SNOW_EDGE = 6.0  # pixels from bare to covered
CLOUD_LENGTHS = (60, 25, 10)  # pixels
CLOUD_COVER = 0.35  # fraction of the image
CLOUD_OPACITY = 0.45
STRIPE = 0.025  # amplitude of stripes
STRIPE_PERIOD = (7.0, 23.0)  # pixels


class MissingSceneError(FileNotFoundError):
    """A scene that a case needs is absent."""


def require_folder(scenes: Path | None) -> Path:
    """Return the folder of real scenes, or raise a MissingSceneError if none is given."""
    if scenes is None:
        raise MissingSceneError(
            "real scenes are needed; give their folder with --scenes (in Python: scenes), or "
            "choose the cases smooth, drawn and twin"
        )
    return scenes


class Texture(NamedTuple):
    """One band of one scene."""

    folder: str
    band: str
    date: str
    max_reach: float = 40.0  # pixels, the longest displacement that fits into the scene


def read_items(folder: Path) -> list[dict[str, Any]]:
    """Read the STAC items in the folder of one site."""
    file = folder / "items.json"
    if not file.is_file():
        raise MissingSceneError(f"{folder.name}/items.json is missing")
    return json.loads(file.read_text(encoding="utf-8"))["features"]


def read_band(folder: Path, band: str, date: str) -> Image:
    """Read the digital numbers of an asset on a date such as "2020-07-18"; NaN is no data."""
    for item in read_items(folder):
        asset = item["assets"].get(band)
        if item["properties"]["datetime"].startswith(date) and asset:
            with rasterio.open(folder / asset["href"]) as file:
                image = file.read(1).astype(np.float32)
            return np.where(image == 0, np.float32(np.nan), image)
    raise MissingSceneError(f"{folder.name} has no scene of {date} with band {band}")


def read_window(folder: Path, texture: Texture, side: int, rng: np.random.Generator) -> Image:
    """Draw `WINDOW_DRAWS` windows without gaps from a scene, and return the most textured one."""
    scene = read_band(folder / texture.folder, texture.band, texture.date)
    height, width = scene.shape
    windows: list[Image] = []
    for _ in range(MAX_DRAWS if min(height, width) >= side else 0):
        row = rng.integers(0, height - side + 1)
        column = rng.integers(0, width - side + 1)
        window = scene[row : row + side, column : column + side]
        if np.isfinite(window).all():
            windows.append(window)
        if len(windows) == WINDOW_DRAWS:
            break
    if not windows:
        raise MissingSceneError(f"{texture.folder} has no window of {side} px without gaps")
    return max(windows, key=_local_spread)


def _local_spread(image: Image) -> float:
    """Median spread of the fine texture, relative to the range of the image."""
    fine = image - ndimage.gaussian_filter(image, TEXTURE_SIGMA)
    spread = np.sqrt(ndimage.gaussian_filter(fine**2, TEXTURE_SIGMA))
    return float(np.median(spread) / max(brightness_range(image), 1e-6))


def draw_texture(side: int, rng: np.random.Generator) -> Image:
    """Draw a band-limited fractal texture of zero mean and unit spread, stretched at random."""
    slope = rng.uniform(*SLOPES)
    stretch = rng.uniform(*STRETCHES)
    return fractal_texture(side, slope, rng, stretch, rng.uniform(0, np.pi))


def brightness_range(image: Image) -> float:
    """Compute the range from the 1 % to the 99 % quantile of the pixels with data."""
    low, high = np.nanpercentile(image, [1, 99])
    return float(high - low)


def renew_texture(image: Image, ice: Mask, other: Image) -> Image:
    """Replace part of the fine texture on ice with that of another image, at constant power."""
    fine = _fine(image)
    new = _fine(other)
    new = new * (fine[ice].std() / max(new[ice].std(), 1e-9)) if ice.any() else new
    changed = image - fine + np.sqrt(1 - RENEWED_FRACTION) * fine + np.sqrt(RENEWED_FRACTION) * new
    ice_weight = ndimage.gaussian_filter(ice.astype(np.float32), 1.0)
    return image * (1 - ice_weight) + changed * ice_weight


def _fine(image: Image) -> Image:
    """Image detail finer than `RENEWED_SCALE` pixels."""
    return image - ndimage.gaussian_filter(image, RENEWED_SCALE / 2)


def change_light(
    reference: Image, secondary: Image, rng: np.random.Generator
) -> tuple[Image, Image]:
    """Change gain and offset of the secondary, and add noise to both images."""
    scale = brightness_range(reference)
    gain = 1 + GAIN_SPREAD * smooth_field(secondary.shape, GAIN_LENGTH, rng)
    secondary = secondary * gain * GAIN + OFFSET * scale
    noise = NOISE * scale
    noisy = [image + noise * rng.normal(size=image.shape) for image in (reference, secondary)]
    return noisy[0].astype(np.float32), noisy[1].astype(np.float32)


def _none(reference: Image, secondary: Image, rng: np.random.Generator) -> tuple[Image, Image]:
    return reference, secondary


def _shadow(reference: Image, secondary: Image, rng: np.random.Generator) -> tuple[Image, Image]:
    ridges = smooth_field(reference.shape, SHADOW_LENGTH, rng)
    distance = rng.uniform(*SHADOW_SHIFT)
    angle = rng.uniform(0, 2 * np.pi)
    offset = (distance * np.sin(angle), distance * np.cos(angle))
    moved = ndimage.shift(ridges, offset, order=1, mode="nearest")
    images = []
    for image, field in ((reference, ridges), (secondary, moved)):
        dark = ndimage.gaussian_filter((field > SHADOW_LEVEL).astype(np.float32), SHADOW_EDGE)
        # Shadow scales the brightness above the darkest pixel, so it also reduces contrast.
        floor = np.nanpercentile(image, 0.5)
        images.append(floor + (image - floor) * (1 - (1 - SHADOW_LIGHT) * dark))
    return images[0], images[1]


def _snow_line(reference: Image, secondary: Image, rng: np.random.Generator) -> tuple[Image, Image]:
    height, width = reference.shape
    rows, columns = np.mgrid[:height, :width]
    angle = rng.uniform(0, 2 * np.pi)
    along = np.cos(angle) * (columns - width / 2) + np.sin(angle) * (rows - height / 2)
    along = along + SNOW_WAVE * smooth_field(reference.shape, GAIN_LENGTH / 2, rng)
    line = rng.uniform(-0.2, 0.2) * width
    shift = rng.choice([-1, 1]) * rng.uniform(*SNOW_SHIFT)
    images = []
    for image, position in ((reference, line), (secondary, line + shift)):
        cover = SNOW_COVER * np.clip((along - position) / SNOW_EDGE, 0, 1)
        white = np.nanquantile(image, SNOW_BRIGHTNESS)
        images.append(image * (1 - cover) + white * cover)
    return images[0], images[1]


def _cloud(reference: Image, secondary: Image, rng: np.random.Generator) -> tuple[Image, Image]:
    field: Image = np.zeros(secondary.shape, np.float32)
    for number, length in enumerate(CLOUD_LENGTHS):
        field = field + 2.0**-number * smooth_field(secondary.shape, length, rng)
    threshold = np.quantile(field, 1 - CLOUD_COVER)
    opacity = CLOUD_OPACITY * np.clip((field - threshold) / field.std(), 0, 1)
    white = np.nanquantile(secondary, 0.99)
    return reference, secondary * (1 - opacity) + white * opacity


def _stripes(reference: Image, secondary: Image, rng: np.random.Generator) -> tuple[Image, Image]:
    height, width = reference.shape
    rows, columns = np.mgrid[:height, :width]
    angle = rng.uniform(-0.3, 0.3)
    across = np.cos(angle) * columns + np.sin(angle) * rows
    images = []
    for image in (reference, secondary):
        period = rng.uniform(*STRIPE_PERIOD)
        wave = np.sin(2 * np.pi * (across / period + rng.uniform()))
        images.append(image + STRIPE * brightness_range(image) * wave)
    return images[0], images[1]


#: Conditions by name: functions of both images and a random generator.
CONDITIONS: dict[str, Callable[[Image, Image, np.random.Generator], tuple[Image, Image]]] = {
    "none": _none,
    "shadow": _shadow,
    "snow-line": _snow_line,
    "cloud": _cloud,
    "stripes": _stripes,
}
