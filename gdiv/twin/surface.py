"""Appearance of the twin's surface: textures, spectra, relief, light, clouds and classes.

Random fields come from a ``numpy.random.Generator``, so the order of the calls matters. Lengths
and `spacing`, the size of a pixel, are in metres; azimuths are in degrees, clockwise from north.
"""

import cv2
import numpy as np
import numpy.typing as npt
from scipy import ndimage

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.textures import fractal_texture, smooth_field

#: Bands of a scene, in this order.
BANDS = ("blue", "green", "red", "nir")
#: Surface reflectance in the order of `BANDS`, rounded from Sentinel-2 scenes of Alpine tongues
#: in July.
SPECTRA = {
    "ice": (0.36, 0.36, 0.34, 0.29),
    "debris": (0.13, 0.145, 0.155, 0.185),
    "rock": (0.12, 0.135, 0.15, 0.19),
    "plants": (0.035, 0.06, 0.045, 0.30),
    "snow": (0.88, 0.87, 0.85, 0.76),
    "cloud": (0.66, 0.65, 0.64, 0.66),
}
#: Classes of the scene classification of Sentinel-2's level 2A (ESA, Sen2Cor).
SCL = {
    "shadow": 2,
    "cloud_shadow": 3,
    "plants": 4,
    "ground": 5,
    "cloud": 9,
    "cirrus": 10,
    "snow": 11,
}
#: Rows and columns of a periodic texture.
TEXTURE_SIZE = 512
# Clouds. All numbers were chosen by eye.
CLOUD_LENGTH = 2000  # m, correlation length of the largest clouds
CLOUD_OCTAVES = 6
MIN_CLOUD_LENGTH = 2  # pixels
MAX_COVER = 0.999  # fraction of a scene
CLOUD_EDGE = 0.35  # of the cloud field's spread, from clear to opaque
SHADOW_OFFSET = 700  # m from a cloud to its shadow: a base of about 1 km under a July sun
# Misclassifications most often reported for Sen2Cor, and the length of their patches in pixels of
# 20 m.
CONFUSIONS = {"snow": "cloud", "ground": "shadow", "cloud": "snow", "cirrus": "snow"}
CONFUSION_LENGTH = 6
# Relief and light, also chosen by eye; factors are relative to the height of the walls.
WALL_SCALE = 0.9  # distance over which a wall rises by 1 - 1/e of its height
WALL_LEVEL = 0.85  # height of the walls
BROAD_AMPLITUDE = 0.25  # of broad shoulders
BROAD_LENGTH = 1500  # m, correlation length of the shoulders
RIDGE_AMPLITUDE = 0.42  # of ridges and gullies
RIDGE_LENGTH = 700  # m, correlation length of the largest ridges
RIDGE_OCTAVES = 5
RIDGE_LEVEL = 0.8  # approximate mean of the absolute value of unit Gaussian noise
ROUGHNESS = 18  # m, of the smallest relief
ROUGHNESS_SLOPE = 1.7  # of its spectrum
# Light.
SHADOW_REACH = 60  # pixels, the farthest ridge that casts a shadow
SHADOW_STEP = 2  # pixels between the distances searched for ridges
# Fraction of the light from the sky: the same for all bands, or for blue, green, red and near
# infrared, since air scatters blue light most.
SKY_LIGHT = (0.16, 0.16, 0.16, 0.16)
BAND_SKY_LIGHT = (0.28, 0.20, 0.14, 0.08)
PENUMBRA = 0.6  # pixels, sigma
MAX_LIGHT = 1.9  # relative to flat ground


def draw_texture(
    shape: tuple[int, int],
    slope: float,
    rng: np.random.Generator,
    anisotropy: float = 1.0,
    angle: float = 0.0,
) -> Image:
    """Draw a `fractal_texture` that is repeated every `TEXTURE_SIZE` pixels."""
    texture = fractal_texture(TEXTURE_SIZE, slope, rng, anisotropy, angle)
    rows, columns = (np.arange(size) % TEXTURE_SIZE for size in shape)
    return texture[np.ix_(rows, columns)]


def spectrum(name: str) -> Image:
    """Reflectance ``(4, 1, 1)`` of a surface in `BANDS`, to multiply with an image."""
    return np.asarray(SPECTRA[name], np.float32)[:, None, None]


def mix(fractions: dict[str, Image]) -> Image:
    """Reflectance ``(4, H, W)`` of surfaces that share a pixel; areas need not sum to 1."""
    total = np.sum(list(fractions.values()), axis=0)
    parts = [spectrum(name) * (part / total) for name, part in fractions.items()]
    return np.sum(parts, axis=0)


def draw_relief(
    distance: Image, ice_elevation: Image, height: float, spacing: float, rng: np.random.Generator
) -> Image:
    """Elevation of valley walls, `height` above the ice, from the `distance` to the ice."""
    shape = distance.shape
    wall = 1 - np.exp(-np.maximum(distance, 0) / (WALL_SCALE * height))
    broad = smooth_field(shape, BROAD_LENGTH / spacing, rng)
    ridges: Image = np.zeros(shape, np.float32)
    for octave in range(RIDGE_OCTAVES):  # the absolute value of smooth noise has creases
        field = smooth_field(shape, RIDGE_LENGTH / spacing / 2**octave, rng)
        ridges = ridges + 2.0**-octave * (RIDGE_LEVEL - np.abs(field))
    rough = draw_texture(shape, ROUGHNESS_SLOPE, rng)
    return (
        ice_elevation
        + height * wall * (WALL_LEVEL + BROAD_AMPLITUDE * broad)
        + RIDGE_AMPLITUDE * height * wall * ridges
        + ROUGHNESS * np.sqrt(wall) * rough
    )


def illuminate(
    elevation: Image, spacing: float, sun_azimuth: float, sun_elevation: float, band_light: bool
) -> tuple[Image, Mask]:
    """Compute the light ``(4, H, W)`` relative to flat ground, and the shadows of ridges.

    With `band_light`, each band has its own sky light.
    """
    azimuth = np.radians(sun_azimuth)
    height = np.radians(sun_elevation)
    # Horizontal direction towards the sun, as (column, row).
    direction = (np.sin(azimuth), -np.cos(azimuth))
    slope_south, slope_east = np.gradient(elevation, spacing)
    # Cosine of the angle between the sun and the normal of the slope.
    rise = direction[0] * slope_east + direction[1] * slope_south
    normal = np.sqrt(1 + slope_east**2 + slope_south**2)
    cosine = (np.sin(height) - np.cos(height) * rise) / normal
    shadow = _cast_shadow(elevation, spacing, direction, height)
    direct = np.where(shadow, 0, np.maximum(cosine, 0)) / np.sin(height)
    sun = ndimage.gaussian_filter(direct, PENUMBRA)
    sky = np.array(BAND_SKY_LIGHT if band_light else SKY_LIGHT, np.float32)[:, None, None]
    light = sky + (1 - sky) * sun
    return light.clip(0, MAX_LIGHT), shadow


def _cast_shadow(
    elevation: Image, spacing: float, direction: tuple[float, float], height: float
) -> Mask:
    """Find the ground that a ridge shades from a sun at `height` (radian) in a direction."""
    shadow = np.zeros(elevation.shape, bool)
    ground, size = elevation.astype(np.float32), elevation.shape[::-1]
    for step in range(SHADOW_STEP, SHADOW_REACH, SHADOW_STEP):
        # The ground `step` pixels towards the sun from each pixel.
        centre = (np.array(size) - 1) / 2 + step * np.array(direction)
        ridge = cv2.getRectSubPix(ground, size, centre.tolist())
        shadow |= ridge - ground > float(step * spacing * np.tan(height))
    return shadow


def draw_clouds(
    shape: tuple[int, int], cover: float, spacing: float, azimuth: float, rng: np.random.Generator
) -> tuple[Image, Image]:
    """Draw the opacity of clouds over about the fraction `cover`, and of their visible shadows."""
    if cover <= 0:
        return np.zeros(shape, np.float32), np.zeros(shape, np.float32)
    field: Image = np.zeros(shape, np.float32)
    for octave in range(CLOUD_OCTAVES):
        length = max(CLOUD_LENGTH / spacing / 2**octave, MIN_CLOUD_LENGTH)
        field = field + 2.0**-octave * smooth_field(shape, length, rng)
    threshold = np.quantile(field, 1 - min(cover, MAX_COVER))
    opacity = np.clip((field - threshold) / CLOUD_EDGE, 0, 1)
    angle, distance = np.radians(azimuth), SHADOW_OFFSET / spacing
    # Direction away from the sun, as (row, column).
    offset = (distance * np.cos(angle), -distance * np.sin(angle))
    shadow = ndimage.shift(opacity, offset, order=1)
    return opacity.astype(np.float32), (shadow * (1 - opacity)).astype(np.float32)


def confuse_classes(
    classes: npt.NDArray[np.uint8], fraction: float, rng: np.random.Generator
) -> npt.NDArray[np.uint8]:
    """Misclassify patches that cover a fraction of the scene; without any, `rng` is not used."""
    if not fraction:
        return classes
    height, width = classes.shape
    patches = smooth_field((height, width), CONFUSION_LENGTH, rng)
    wrong = patches > np.quantile(patches, 1 - fraction)
    table = np.arange(max(SCL.values()) + 1, dtype=np.uint8)
    for own, other in CONFUSIONS.items():
        table[SCL[own]] = SCL[other]
    return np.where(wrong, table[classes], classes)
