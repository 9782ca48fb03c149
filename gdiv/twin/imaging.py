"""Images of the twin's world at one acquisition: light, ice, snow, clouds, sensor and classes.

Texture moves with the ice. A scene samples the lattice of the reference date at the material point
that has moved to each pixel, so the displacement between two scenes is exact, regardless of the
interpolation of the texture. Azimuths are in degrees, clockwise from north.
"""

from datetime import date
from typing import NamedTuple

import cv2
import numpy as np
import numpy.typing as npt
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.catalog import TwinConditions
from gdiv.pixels.arrays import Component, Image, Mask, pixel_grid
from gdiv.pixels.splines import interpolate, interpolate_spline
from gdiv.pixels.textures import smooth_field
from gdiv.twin.acquisitions import SCENE_KEY, Acquisition, Distortion, twin_of
from gdiv.twin.ice import advect
from gdiv.twin.world import AGEING_YEARS, World, draw_texture, mix, spectrum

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
# All further numbers were chosen by eye.
# Sun at the time of Sentinel-2's pass, about 10:30 local time; it is highest early in the season.
SUN_ELEVATION = 62  # degrees, the highest of the season
SUN_DESCENT = 28  # degrees, times a power of the fraction of the season from the peak
SUN_PEAK = 0.15  # fraction of the season at which the sun is highest
SUN_EXPONENT = 1.2
NORTHERN_AZIMUTH = 150  # degrees at the beginning of the season
SOUTHERN_AZIMUTH = 30
AZIMUTH_DRIFT = 12  # degrees over the season
# Ice.
MIN_FRACTION = 0.01  # minimum ice fraction of a pixel for which material is sampled
YEAR_ZERO = 4  # index of the ageing texture of the reference date, in the middle of `AGEING_YEARS`
DAILY_FRACTION = 0.5  # daily change of the ice relative to the change from year to year
DAILY_SLOPE = 0.9  # of the spectrum of daily changes: melt and wetness
# Snow.
EARLY_LINE_DROP = 700  # m by which the snow line is lower when the season begins
EARLY_FRACTION = 0.3  # of the season, after which the snow line is at its final elevation
FRESH_LINE_DROP = 900  # m by which fresh snow lowers the line
LINE_SPREAD = 90  # m by which patches raise and lower the line
LINE_WIDTH = 60  # m from bare to covered
STEEPNESS_LOSS = 0.8  # loss of cover on a slope of 45 degrees
FRESH_COVER = 0.92  # of a scene with fresh snow
FRESH_GAPS = 0.3  # cover that patches remove
SNOW_PATCHES = 0.05  # of log-brightness
SNOW_GRAIN = 0.03  # of log-brightness
SNOW_HIDES = 0.75  # fraction of the contrast of standing crevasses
# Light.
SHADOW_REACH = 60  # pixels, the farthest ridge that casts a shadow
SHADOW_STEP = 2  # pixels between the distances searched for ridges
# Fraction of the light from the sky: the same for all bands, or for blue, green, red and near
# infrared, since air scatters blue light most.
SKY_LIGHT = (0.16, 0.16, 0.16, 0.16)
BAND_SKY_LIGHT = (0.28, 0.20, 0.14, 0.08)
PENUMBRA = 0.6  # pixels, sigma
MAX_LIGHT = 1.9  # relative to flat ground
# Clouds.
CLOUD_LENGTH = 2000  # m, correlation length of the largest clouds
CLOUD_OCTAVES = 6
MIN_CLOUD_LENGTH = 2  # pixels
MAX_COVER = 0.999  # fraction of a scene
CLOUD_EDGE = 0.35  # of the cloud field's spread, from clear to opaque
SHADOW_OFFSET = 700  # m from a cloud to its shadow: a base of about 1 km under a July sun
# Atmosphere and sensor.
CLOUD_SHADOW = 0.65  # fraction of the light that a cloud blocks
GAIN_SPREAD = 0.04  # sigma of the gain between scenes
HAZE_SPREAD = 0.006  # reflectance, sigma
NOISE = (0.003, 0.003, 0.003, 0.003)  # reflectance, sigma, in the order of the bands
BAND_NOISE = (0.004, 0.003, 0.003, 0.0035)  # the same where bands differ
REFLECTANCE_RANGE = (0.0001, 1.5)  # 0 would be no data
# Thresholds of the classification.
PLANTS_MIN = 0.5  # fraction of plants
ICE_MIN = 0.5  # fraction of ice
CLEAN_DEBRIS_MAX = 0.45  # fraction of debris on ice that is classed as snow
SNOW_MIN = 0.4  # fraction of snow
SHADOW_MIN = 0.5  # fraction of the pixel in shadow
CLOUD_SHADOW_MIN = 0.25  # opacity
CIRRUS_MIN = 0.06  # opacity
CLOUD_MIN = 0.3  # opacity
# Misclassifications most often reported for Sen2Cor, and the length of their patches in pixels of
# 20 m.
CONFUSIONS = {"snow": "cloud", "ground": "shadow", "cloud": "snow", "cirrus": "snow"}
CONFUSION_LENGTH = 6


class TwinImage(NamedTuple):
    """One rendered acquisition."""

    reflectance: Image  # (4, H, W), in the order of BANDS
    classes: npt.NDArray[np.uint8]  # (H/2, W/2), scene classification
    sun_azimuth: float  # degrees, clockwise from north
    sun_elevation: float  # degrees


class _View:
    """Positions on the world's lattice that the pixels of one scene show."""

    def __init__(self, world: World, distortion: Distortion, day: date) -> None:
        pixels = pixel_grid(world.geobox.shape.yx, np.float64)
        columns, rows = distortion.to_world(world.patterns, *pixels)
        self.columns, self.rows = columns + world.pad, rows + world.pad
        self.ice_fraction = self.sample(world.ice.fraction)
        self.on_ice = self.ice_fraction > MIN_FRACTION
        # For scenes after the reference date, the material was upstream of its pixel.
        years = world.clock.ice_years(world.epoch.toordinal(), day.toordinal())
        points = np.stack([self.columns, self.rows])[:, self.on_ice]
        self.material = advect(world.ice.vx, world.ice.vy, world.spacing, points, -years)

    def sample(self, lattice: Component) -> Image:
        """Sample a lattice of light or snow."""
        return interpolate(lattice, self.columns, self.rows)

    def sample_ground(self, coefficients: Image) -> Image:
        """Sample spline textures ``(layers, H, W)`` that stay in place."""
        return interpolate_spline(coefficients, self.columns, self.rows)

    def sample_material(self, coefficients: Image) -> Image:
        """Sample a spline texture that moves with the ice; 0 where there is no ice."""
        field = np.zeros(self.rows.shape, np.float32)
        field[self.on_ice] = interpolate_spline(coefficients[None], *self.material)[0]
        return field


def image_world(
    world: World, acquisition: Acquisition, distortion: Distortion, seed: int
) -> TwinImage:
    """Render one acquisition of the twin's world; `seed` is that of weather and noise."""
    # The steps below draw from `rng`, so a different order would give different scenes.
    rng = np.random.default_rng([seed, SCENE_KEY, acquisition.day.toordinal()])
    day, season, conditions = acquisition.day, world.glacier.season, world.conditions
    first, last = season.dates(season.year_of(day) or day.year)
    progress = (day - first).days / (last - first).days
    view = _View(world, distortion, day)
    shape, ice_fraction = world.geobox.shape.yx, view.ice_fraction

    # 1. The ice ages, which decorrelates the images of a pair, and has a new texture each day.
    years = (day - world.epoch).days / DAYS_PER_YEAR
    aged = conditions.ice_change * _fade(world.ageing, view, years)
    aged += DAILY_FRACTION * conditions.ice_change * draw_texture(shape, DAILY_SLOPE, rng)
    if conditions.opening_crevasses:
        aged -= _fade(world.crevasses, view, years)
    debris = np.clip(view.sample_material(world.ice_debris), 0, 1)
    texture = view.sample_material(world.ice_brightness) + aged
    ice = mix({"ice": 1 - debris, "debris": debris}) * np.exp(texture)

    # 2. Stable ground changes from day to day: wet rock, melting snow and plants.
    daily = draw_texture(shape, DAILY_SLOPE, rng)
    ground = view.sample_ground(world.ground) * np.exp(conditions.ground_change * daily)
    reflectance: Image = ground * (1 - ice_fraction) + ice * ice_fraction

    # 3. Snow has an uneven brightness, and the texture of the ice may show through it.
    snow = _snow_cover(world, view, progress, is_fresh=acquisition.kind == "snow")
    uneven = SNOW_PATCHES * view.sample(world.patchiness) + SNOW_GRAIN * rng.normal(size=shape)
    white = spectrum("snow") * np.exp(uneven + conditions.firn_texture * texture * ice_fraction)
    reflectance = reflectance * (1 - snow) + white * snow
    if conditions.standing_crevasses:
        contrast = view.sample_ground(world.standing_crevasses[None]) * (1 - SNOW_HIDES * snow)
        reflectance = reflectance * np.exp(contrast)

    # 4. Sun, clouds and sensor.
    elevation = SUN_ELEVATION - SUN_DESCENT * abs(progress - SUN_PEAK) ** SUN_EXPONENT
    drift = AZIMUTH_DRIFT * progress
    azimuth = NORTHERN_AZIMUTH + drift if world.glacier.bbox[1] > 0 else SOUTHERN_AZIMUTH - drift
    light, shadow = illuminate(
        world.elevation, world.spacing, azimuth, elevation, conditions.band_light
    )
    reflectance = reflectance * np.stack([view.sample(band) for band in light])
    cloud, cloud_shadow = draw_clouds(shape, acquisition.cover, world.spacing, azimuth, rng)
    shaded = reflectance * (1 - CLOUD_SHADOW * cloud_shadow)
    reflectance = _measure(shaded * (1 - cloud) + spectrum("cloud") * cloud, conditions, rng)
    if conditions.masked:
        reflectance = np.where(world.cut(world.ice.distance) > 0, 0, reflectance)

    # 5. Later classes replace earlier ones. Sentinel-2 has none for ice, so clean ice is snow.
    classes = np.full(shape, SCL["ground"], np.uint8)
    classes[view.sample(world.plants) > PLANTS_MIN] = SCL["plants"]
    is_clean_ice = (ice_fraction > ICE_MIN) & (debris < CLEAN_DEBRIS_MAX)
    classes[is_clean_ice | (snow > SNOW_MIN)] = SCL["snow"]
    classes[view.sample(shadow.astype(np.float32)) > SHADOW_MIN] = SCL["shadow"]
    classes[cloud_shadow > CLOUD_SHADOW_MIN] = SCL["cloud_shadow"]
    classes[cloud > CIRRUS_MIN] = SCL["cirrus"]
    classes[cloud > CLOUD_MIN] = SCL["cloud"]
    classes = confuse_classes(classes[::2, ::2], conditions.class_errors, rng)
    return TwinImage(reflectance, classes, azimuth, elevation)


def _fade(textures: list[Image], view: _View, years: float) -> Image:
    """Blend the textures of two successive years, one fading into the other."""
    season, phase = divmod(years + YEAR_ZERO, 1)
    fading = view.sample_material(textures[int(season) % AGEING_YEARS])
    emerging = view.sample_material(textures[(int(season) + 1) % AGEING_YEARS])
    # Cosine and sine keep the variance constant during the transition.
    return np.cos(phase * np.pi / 2) * fading + np.sin(phase * np.pi / 2) * emerging


def _snow_cover(world: World, view: _View, progress: float, is_fresh: bool) -> Image:
    """Fraction of each pixel under snow, once the fraction `progress` of the season is over."""
    line = (
        twin_of(world.glacier).snow_line
        - EARLY_LINE_DROP * (1 - min(progress / EARLY_FRACTION, 1)) ** 2
        - (FRESH_LINE_DROP if is_fresh else 0)
    )
    above = (world.elevation + LINE_SPREAD * world.patchiness - line) / LINE_WIDTH
    slope = np.hypot(*np.gradient(world.elevation, world.spacing))
    # Snow stays on ice regardless of the slope of the interpolated surface.
    shed = STEEPNESS_LOSS * (world.ice.distance > 0) * slope
    snow = np.clip(view.sample(above - shed), 0, 1)
    if is_fresh:
        gaps = FRESH_GAPS * np.clip(view.sample(world.patchiness), 0, 1)
        snow = np.clip(snow + FRESH_COVER - gaps, 0, 1)
    return snow


def _measure(reflectance: Image, conditions: TwinConditions, rng: np.random.Generator) -> Image:
    """Add the gain, haze, stripes and noise of one acquisition."""
    gain = 1 + GAIN_SPREAD * rng.normal()
    haze = HAZE_SPREAD * abs(rng.normal())
    bands, _, width = reflectance.shape
    stripes = conditions.stripes * rng.normal(size=(bands, 1, width))
    level = np.array(BAND_NOISE if conditions.band_light else NOISE)[:, None, None]
    noise = level * rng.normal(size=reflectance.shape)
    return np.clip(gain * reflectance + haze + stripes + noise, *REFLECTANCE_RANGE)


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
