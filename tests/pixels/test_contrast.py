"""Local contrast and gradients of images."""

import numpy as np
import pytest

from gdiv.pixels.contrast import local_contrast, quick_contrast, sobel_gradient
from gdiv.pixels.textures import fractal_texture


def test_sobel_gradient_of_a_ramp_equals_its_slope():
    y, x = np.mgrid[0:8, 0:8].astype(float)
    gradient_x, gradient_y = sobel_gradient(x + 2 * y)
    assert gradient_x[2:-2, 2:-2] == pytest.approx(1)
    assert gradient_y[2:-2, 2:-2] == pytest.approx(2)
    falling, _ = sobel_gradient((200 - 3 * x).astype(np.uint8))
    assert falling[2:-2, 2:-2] == pytest.approx(-3)


def test_local_contrast_removes_smooth_illumination():
    texture = fractal_texture(128, 1.0, 3)
    y, x = np.mgrid[0:128, 0:128] / 128
    lit = 3000 + 500 * (1 + x) * texture + 2000 * y
    difference = np.abs(local_contrast(lit) - local_contrast(texture))
    assert np.median(difference) < 0.05


def test_local_contrast_is_limited_and_keeps_missing_data():
    image = fractal_texture(64, 1.0, 3)
    image[30, 30] = 1000
    image[5:10, 5:10] = np.nan
    contrast = local_contrast(image)
    assert contrast.dtype == np.float32
    assert np.array_equal(np.isnan(contrast), np.isnan(image))
    assert np.nanmax(np.abs(contrast)) == 3
    assert np.isnan(local_contrast(np.full((8, 8), np.nan))).all()


def test_an_undeclared_fill_value_affects_only_its_own_pixel():
    image = np.random.default_rng(0).normal(size=(64, 64)).astype(np.float32)
    filled = image.copy()
    filled[30, 30] = np.finfo(np.float32).min
    contrast = local_contrast(filled)
    assert np.isnan(contrast[30, 30]) and np.isnan(contrast).sum() == 1
    assert np.nanmax(np.abs(contrast - local_contrast(image))) < 0.5


def test_local_contrast_does_not_depend_on_gain_and_offset():
    image = np.random.default_rng(0).normal(size=(64, 64))
    assert np.allclose(local_contrast(image), local_contrast(7 * image + 100), atol=1e-3)


def test_quick_contrast_is_near_local_contrast_also_beside_gaps():
    image = fractal_texture(128, 1.3, seed=0)
    image[40:60, 30:90] = np.nan
    quick, exact = quick_contrast(image), local_contrast(image)
    assert (np.isnan(quick) == np.isnan(exact)).all()
    assert np.sqrt(np.nanmean((quick - exact) ** 2)) < 0.01
