"""Local contrast, gradients, merged bands, and the quick match."""

import numpy as np
import pytest
from texture_pairs import shift_texture
from two_layers import make_cube

from gdiv.pixels.contrast import local_contrast, merge_bands, quick_contrast, sobel_gradient
from gdiv.pixels.matching import rate_match, search_patches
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
    image[5:10, 5:10], image[50, 50] = np.nan, np.finfo(np.float32).min
    contrast = local_contrast(image)
    assert contrast.dtype == np.float32
    assert np.array_equal(np.isnan(contrast), ~(image > -1e30))
    assert np.nanmax(np.abs(contrast)) == 3
    assert np.isnan(local_contrast(np.full((8, 8), np.nan))).all()


def test_quick_contrast_is_near_local_contrast_also_beside_gaps():
    image = fractal_texture(128, 1.3, seed=0)
    image[40:60, 30:90] = np.nan
    quick, exact = quick_contrast(image), local_contrast(image)
    assert (np.isnan(quick) == np.isnan(exact)).all()
    assert np.sqrt(np.nanmean((quick - exact) ** 2)) < 0.01


def test_noise_and_enlarged_bands_get_no_weight():
    image = make_cube().reflectance.values
    noise = np.random.default_rng(2).uniform(0.3, 0.5, image.shape)
    enlarged = image[:, ::2, ::2].repeat(2, 1).repeat(2, 2)
    merged, weights = merge_bands(np.stack([noise, image, enlarged], 1))
    assert weights[1] > 0.98 and weights[2] == 0
    assert np.corrcoef(merged[0, 20:70].ravel(), image[0, 20:70].ravel())[0, 1] > 0.99


def test_the_quick_match_finds_a_shift_and_rates_it_only_where_there_are_data():
    reference, secondary = (image.copy() for image in shift_texture(3, -2))
    reference[60:80, 60:80] = np.nan
    secondary[90:140, 90:140] = secondary[:50, :50]
    flow = search_patches(quick_contrast(reference), quick_contrast(secondary))
    u, v, quality = rate_match(reference, secondary, flow)
    assert np.nanmedian([u, v], axis=(1, 2)) == pytest.approx([3, -2], abs=0.1)
    assert np.median(quality[100:130, 100:130]) < 0.5 < 0.9 < np.median(quality[24:50, 24:-24])
    assert np.isnan(u[60:80, 60:80]).all() and not quality[np.isnan(u)].any()
    assert np.isfinite(u[24:40, 24:-24]).all()
