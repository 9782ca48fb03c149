"""Surfaces, relief, light, clouds and classes of the twin."""

import numpy as np
import pytest

from gdiv.twin.surface import (
    BANDS,
    SCL,
    TEXTURE_SIZE,
    Clouds,
    Surface,
    classify_surface,
    confuse_classes,
    draw_clouds,
    draw_relief,
    draw_texture,
    illuminate,
    mix,
    spectrum,
)

SPACING = 10.0
SHAPE = (64, 64)


def test_periodic_textures_are_repeated():
    texture = draw_texture((TEXTURE_SIZE + 3, 5), 1.0, np.random.default_rng(0))
    assert texture.shape == (TEXTURE_SIZE + 3, 5)
    assert np.array_equal(texture[TEXTURE_SIZE:], texture[:3])


def test_mixtures_lie_between_their_surfaces():
    snow = np.array([[1.0, 0.0, 1.0]])
    rock = np.array([[0.0, 2.0, 1.0]])
    reflectance = mix({"snow": snow, "rock": rock})
    assert reflectance.shape == (len(BANDS), 1, 3)
    pure_snow = spectrum("snow")[:, 0, 0]
    pure_rock = spectrum("rock")[:, 0, 0]
    assert reflectance[:, 0, 0] == pytest.approx(pure_snow)
    assert reflectance[:, 0, 1] == pytest.approx(pure_rock)
    assert reflectance[:, 0, 2] == pytest.approx((pure_snow + pure_rock) / 2)


@pytest.mark.parametrize("cover", [0.2, 0.6])
def test_clouds_have_the_requested_cover(cover):
    clouds = draw_clouds((200, 200), cover, 10.0, 150, np.random.default_rng(0))
    assert (clouds.opacity > 0).mean() == pytest.approx(cover, abs=0.02)
    assert clouds.shadow.any()
    assert (clouds.shadow + clouds.opacity <= 1 + 1e-6).all()


def test_a_clear_sky_draws_no_random_numbers():
    rng = np.random.default_rng(0)
    state = rng.bit_generator.state
    clouds = draw_clouds((20, 20), 0, 10.0, 150, rng)
    assert not clouds.opacity.any()
    assert not clouds.shadow.any()
    assert rng.bit_generator.state == state


def test_relief_rises_from_the_margin_of_the_ice():
    distance = np.maximum(np.tile(SPACING * np.arange(-20.0, 80), (64, 1)), 0)
    ice = np.full(distance.shape, 2000.0)
    relief = draw_relief(distance, ice, 300.0, SPACING, np.random.default_rng(0))
    assert np.array_equal(relief[:, :20], ice[:, :20])
    assert relief[:, 60:].mean() > 2080


def test_flat_ground_has_unit_light():
    light, shadow = illuminate(np.full((40, 40), 500.0), SPACING, 150, 40)
    assert light == pytest.approx(1, abs=1e-5)
    assert not shadow.any()


def test_slopes_towards_the_sun_are_brighter():
    """Terrain that rises to the west faces the sun in the east; to the north, in the south."""
    rising_west = np.tile(4.0 * np.arange(60)[::-1], (60, 1))
    inner = (slice(None), slice(10, -10), slice(10, -10))  # of all bands
    assert (illuminate(rising_west, SPACING, 90, 45).light[inner] > 1.1).all()
    assert (illuminate(rising_west, SPACING, 270, 45).light[inner] < 0.9).all()
    assert (illuminate(rising_west.T, SPACING, 180, 45).light[inner] > 1.1).all()
    assert (illuminate(rising_west.T, SPACING, 0, 45).light[inner] < 0.9).all()


def test_ridges_cast_their_shadow_away_from_the_sun():
    ridge = np.zeros((60, 100))
    ridge[:, 48:52] = 200
    shadow = illuminate(ridge, SPACING, 90, 45).shadow
    # The sun is in the east at 45 degrees: the shadow extends 200 m to the west.
    assert shadow[:, 32:46].all()
    assert not shadow[:, :24].any()
    assert not shadow[:, 52:].any()


def test_later_classes_hide_earlier_ones_at_half_the_resolution():
    nothing = np.zeros(SHAPE)
    half = nothing.copy()
    half[:, 32:] = 1
    surface = Surface(nothing, half, nothing, nothing, nothing)
    clouds = Clouds(np.where(np.arange(64)[:, None] < 32, half, 0), nothing)
    classes = classify_surface(surface, clouds)
    assert classes.shape == (32, 32)
    assert (classes[:, :16] == SCL["ground"]).all()
    assert (classes[16:, 16:] == SCL["snow"]).all(), "clean ice is classed as snow"
    assert (classes[:16, 16:] == SCL["cloud"]).all()


def test_the_stated_fraction_of_ground_is_misclassified():
    ground = np.full(SHAPE, SCL["ground"], np.uint8)
    confused = confuse_classes(ground, 0.1, np.random.default_rng(0))
    assert (confused == SCL["shadow"]).mean() == pytest.approx(0.1, abs=0.01)
    assert confuse_classes(ground, 0, np.random.default_rng(0)) is ground
