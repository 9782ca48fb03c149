"""Levels of the pyramid and their features."""

import numpy as np
import pytest

from gdiv.flow.horn_schunck import pyramid
from gdiv.pixels.textures import fractal_texture


@pytest.fixture
def image():
    image = fractal_texture(128, 1.3, 3)[:70, :90] + 100
    image[10:20, 30:50] = np.nan
    return image


def test_the_finest_level_is_centred_and_padded(image):
    level = pyramid.finest_level(image, 16)
    assert level.shape == (80, 96)
    assert not level.full
    assert level.image[level.valid > 0].mean() == pytest.approx(0, abs=1e-4)
    assert not level.valid[70:].any()
    assert not level.valid[10:20, 30:50].any()


def test_halving_keeps_the_gap(image):
    level = pyramid.halve(pyramid.finest_level(image, 16))
    assert level.shape == (40, 48)
    assert not level.valid[5:10, 15:25].any()
    assert level.valid[:5, :45].all()


def test_masks_are_halved_by_majority():
    mask = np.zeros((4, 4), np.float32)
    mask[:2, :2] = 1
    mask[2:, 2] = 1
    assert pyramid.halve_mask(mask).tolist() == [[1, 0], [0, 0]]


@pytest.fixture
def level():
    """An image with a gap."""
    image = 500 * fractal_texture(128, 1.3, 3)[:80, :112] + 3000
    image[20:30, 40:60] = np.nan
    return pyramid.finest_level(image, 16)


def test_grain_is_the_mean_difference_of_neighbours(level):
    image = np.where(level.valid > 0, level.image, np.nan)
    expected = np.nanmean(np.abs(np.diff(image, axis=1)))
    assert pyramid.measure_grain(level.image, level.valid) == pytest.approx(expected, rel=1e-5)


@pytest.mark.parametrize("sigma", [2.0, 4.0])
def test_local_contrast_is_limited(level, sigma):
    contrast = pyramid.level_contrast(level, sigma, 5.0)
    assert np.abs(contrast.image).max() <= pyramid.CONTRAST_LIMIT
    assert contrast.image[contrast.valid > 0].std() == pytest.approx(1, abs=0.2)
