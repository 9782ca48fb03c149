"""The world that all scenes of a twin show: ice, valley walls and textures.

Random fields come from a ``numpy.random.Generator``, so the order of the calls matters. Lengths
and `spacing`, the size of a pixel, are in metres.
"""

from datetime import date

import numpy as np
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.catalog import Glacier
from gdiv.pixels.arrays import Image
from gdiv.pixels.textures import fractal_texture, smooth_field
from gdiv.twin.acquisitions import STANDING_KEY, WORLD_KEY, Patterns, clock_of, twin_of
from gdiv.twin.ice import Ice, vary_branches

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
#: Rows and columns of a periodic texture.
TEXTURE_SIZE = 512
#: Textures of the ageing of the surface; one replaces the other every year.
AGEING_YEARS = 8
# All numbers were chosen by eye.
LATTICE_MARGIN = 12  # pixels beyond the farthest travel, for interpolation
MAX_PAD = 400  # pixels, so that the lattice of a very fast glacier fits into memory
RELIEF_SMOOTHING = 300  # m, sigma; errors of an elevation model are smooth
# Relief; factors are relative to the height of the walls.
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
# Stable ground.
PATCH_LENGTHS = (400, 90)  # m, correlation lengths of patches of snow and plants
PATCH_RATIO = 0.5  # amplitude of the small patches over that of the large
ROUGH_SLOPE = 1.1  # of the spectrum of rock
TREE_LINE = 0.45  # of the height of the walls, above the lowest ice
TREE_LINE_SPREAD = 120  # m by which patches raise and lower it
TREE_LINE_WIDTH = 150  # m from full to no cover
BARE_MARGIN = 60  # m beside the ice, without plants
PLANT_CONTRAST = 0.4
ROUGH_CONTRAST = 0.22  # of log-brightness
PATCH_CONTRAST = 0.12  # of log-brightness
TILL_CONTRAST = 0.25  # of log-brightness: fresh till is light
TILL_WIDTH = 90  # m, fading distance of the till left by the retreating ice
# Ice.
FINE_SLOPES = (1.2, 0.7)  # of the spectra of two textures
FINE_CONTRASTS = (0.12, 0.08)  # of log-brightness
DEBRIS_LENGTH = 300  # m, correlation length of patches of debris
DEBRIS_PATCHES = 0.12  # contrast of the patches
DEBRIS_GRAIN = 0.05  # contrast of single blocks
AGEING_SLOPE = 0.9  # of the spectrum of ageing
# Ogives. They are wider than today's annual motion, because the glacier was faster when they
# formed.
OGIVE_PERIOD = 2.1  # years of motion of today's ice
OGIVE_NUMBERS = (-80, 80)  # first and last ogive for which strength and width are drawn
OGIVE_STRENGTH = (0.4, 1.2)  # range, relative to the mean contrast
OGIVE_JITTER = 0.12  # of a period, sigma
OGIVE_CONTRAST = 0.42  # of log-brightness
OGIVE_SMOOTHING = 0.8  # pixels, sigma
OGIVE_MAX_AGE = 190  # yr; debris hides older ones
OGIVE_CLEAN = (1.3, 1.6)  # visibility without debris, and its loss per fraction of debris
# Crevasses.
CREVASSE_SLOPE = 0.4  # of the spectrum
CREVASSE_STRETCH = 2.2
CREVASSE_ANGLE = 0.3  # radian
CREVASSE_CONTRAST = 0.3  # of log-brightness
CREVASSE_SPEED = 0.7  # of the fastest ice; crevasses begin to open at half of this
# Patterns that stay in place while the ice moves through them; chosen by eye on Swiss glaciers.
BUMP_SLOPE = 2.1  # of the spectrum of the height
FIELD_LENGTH = 400  # m, correlation length of the fields in which crevasses open


class World:
    """Ice, valley walls and textures, with the appearance of the ice on the reference date `epoch`.

    Arrays are on a lattice, `grid`, that is `pad` pixels wider on each side than the scenes'
    `geobox`: material in a scene up to `span_years` from that date was then outside the frame.
    Textures of the ice and the `ground` are stored as spline coefficients. Lengths are in metres.
    """

    def __init__(
        self, glacier: Glacier, geobox: GeoBox, epoch: date, span_years: float, seed: int
    ) -> None:
        rng = np.random.default_rng([seed, WORLD_KEY])
        twin = twin_of(glacier)
        self.glacier = glacier
        self.geobox = geobox
        self.epoch = epoch
        self.spacing = abs(geobox.resolution.x)
        branches = vary_branches(twin.branches, seed)
        fastest = max(point[3] for branch in branches for point in branch.points)
        travel = np.ceil(fastest * span_years / self.spacing)
        self.pad = int(min(travel + LATTICE_MARGIN, MAX_PAD))
        self.grid = geobox.pad(self.pad, self.pad)
        self.shape = (self.grid.height, self.grid.width)
        self.conditions = twin.conditions
        self.clock = clock_of(glacier)
        self.ice = Ice(glacier, self.grid, seed)
        # The steps below draw from one generator, so a different order would change the world.
        self.elevation = draw_relief(
            self.ice.distance, self.ice.elevation, twin.relief, self.spacing, rng
        )
        large, small = (smooth_field(self.shape, m / self.spacing, rng) for m in PATCH_LENGTHS)
        #: Noise of about unit spread that makes the limits of snow and plants irregular.
        self.patchiness = large + PATCH_RATIO * small
        rough = draw_texture(self.shape, ROUGH_SLOPE, rng)
        self.plants = self._plants(rough, twin.relief)
        self.ground = np.stack([_spline(band) for band in self._ground(rough)])
        height = ndimage.gaussian_filter(self.cut(self.elevation), RELIEF_SMOOTHING / self.spacing)
        relief = (height - height.min()) / np.ptp(height)
        self.patterns = Patterns(relief, self.cut(self.ice.thinning_pattern))
        self._draw_ice_look(rng)
        # Textures of unit spread that appear and disappear year by year.
        self.ageing = [
            _spline(draw_texture(self.shape, AGEING_SLOPE, rng)) for _ in range(AGEING_YEARS)
        ]
        self.crevasses = [_spline(self._draw_crevasses(rng)) for _ in range(AGEING_YEARS)]
        self._draw_standing(np.random.default_rng([seed, STANDING_KEY]))

    def cut(self, lattice: Image) -> Image:
        """Cut a lattice to the grid of the scenes."""
        return lattice[self.pad : -self.pad, self.pad : -self.pad]

    def _plants(self, rough: Image, height: float) -> Image:
        """Fraction of vegetation: below a patchy tree line, and not beside the ice."""
        tree_line = self.ice.elevation.min() + TREE_LINE * height
        above = self.elevation + TREE_LINE_SPREAD * self.patchiness - tree_line
        cover = np.clip(0.5 - above / TREE_LINE_WIDTH, 0, 1)
        density = np.clip(1 + PLANT_CONTRAST * rough, 0, 1)
        return cover * (self.ice.distance > BARE_MARGIN) * density

    def _ground(self, rough: Image) -> Image:
        """Reflectance ``(4, H, W)`` of plants, rock and fresh till."""
        distance = self.ice.distance
        till = np.exp(-distance / TILL_WIDTH) * (distance > 0)
        tone = np.exp(
            ROUGH_CONTRAST * rough + PATCH_CONTRAST * self.patchiness + TILL_CONTRAST * till
        )
        return mix({"plants": self.plants, "rock": 1 - self.plants}) * tone

    def _draw_ice_look(self, rng: np.random.Generator) -> None:
        smooth, grain = (draw_texture(self.shape, slope, rng) for slope in FINE_SLOPES)
        patches = smooth_field(self.shape, DEBRIS_LENGTH / self.spacing, rng)
        ogives = self._draw_ogives(rng)
        crevasses = self._draw_crevasses(rng)
        smooth_contrast, grain_contrast = FINE_CONTRASTS
        brightness = smooth_contrast * smooth + grain_contrast * grain + ogives - crevasses
        cover = self.ice.debris
        debris = np.clip(cover + DEBRIS_PATCHES * patches * cover + DEBRIS_GRAIN * grain, 0, 1)
        self.ice_brightness = _spline(brightness)
        self.ice_debris = _spline(debris)

    def _draw_standing(self, rng: np.random.Generator) -> None:
        """Add bumps to the surface of the ice, and draw the crevasse fields that stay in place."""
        bumps = draw_texture(self.shape, BUMP_SLOPE, rng) * self.ice.fraction
        self.elevation = self.elevation + self.conditions.standing_bumps * bumps
        texture = draw_texture(self.shape, CREVASSE_SLOPE, rng, CREVASSE_STRETCH, CREVASSE_ANGLE)
        fields = np.clip(0.5 + smooth_field(self.shape, FIELD_LENGTH / self.spacing, rng), 0, 1)
        contrast = self.conditions.standing_crevasses * fields * self.ice.fraction
        self.standing_crevasses = _spline(contrast * texture)

    def _draw_ogives(self, rng: np.random.Generator) -> Image:
        """Draw a light and a dark band of varying strength and width per period of motion."""
        age = self.ice.age
        period = np.nan_to_num(age, nan=0.0) / OGIVE_PERIOD
        number = np.arange(*OGIVE_NUMBERS)
        strength = rng.uniform(*OGIVE_STRENGTH, number.size)
        jitter = rng.normal(0, OGIVE_JITTER, number.size)
        phase = period + np.interp(period, number, jitter)
        band = np.sin(2 * np.pi * phase) * np.interp(period, number, strength)
        clean, loss = OGIVE_CLEAN
        visibility = np.clip(clean - loss * self.ice.debris, 0, 1)
        visibility = visibility * np.isfinite(age) * (age < OGIVE_MAX_AGE)
        return OGIVE_CONTRAST * ndimage.gaussian_filter(band * visibility, OGIVE_SMOOTHING)

    def _draw_crevasses(self, rng: np.random.Generator) -> Image:
        """Draw dark crevasses on the fastest ice, in log-brightness."""
        texture = draw_texture(self.shape, CREVASSE_SLOPE, rng, CREVASSE_STRETCH, CREVASSE_ANGLE)
        # Only the peaks of the texture, above one standard deviation, are crevasses.
        crevasses = np.clip(texture - 1, 0, None)
        speed = np.hypot(self.ice.vx, self.ice.vy)
        fast = np.clip(speed / (CREVASSE_SPEED * speed.max()) - 0.5, 0, 1)
        return CREVASSE_CONTRAST * crevasses * fast


def _spline(lattice: Image) -> Image:
    """Cubic spline coefficients of a lattice."""
    return ndimage.spline_filter(lattice, mode="nearest").astype(np.float32)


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
