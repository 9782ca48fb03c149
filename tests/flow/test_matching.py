"""The displacement of a pair and its quality: shifts, signs and missing data."""

import numpy as np
import pytest
from texture_pairs import shift_texture

from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.flow.inverse_search import search_patches
from gdiv.flow.matching import local_correlation, rate_match
from gdiv.pixels.textures import fractal_texture

SOLVERS = [solve_horn_schunck, search_patches]
TEXTURE = fractal_texture(64, 1.3, seed=0)


@pytest.mark.parametrize("solve", SOLVERS)
def test_a_shift_is_recovered_with_its_sign(solve):
    match = rate_match(*shift_texture(3, -2), solve)
    inner = (slice(24, -24),) * 2
    assert np.median(match.u[inner]) == pytest.approx(3, abs=0.1)
    assert np.median(match.v[inner]) == pytest.approx(-2, abs=0.1)
    assert match.u.dtype == match.v.dtype == match.quality.dtype == np.float32
    assert match.quality.min() >= 0 and match.quality.max() <= 1
    assert np.median(match.quality[inner]) > 0.9
    assert not match.quality[np.isnan(match.u)].any()


@pytest.mark.parametrize("solve", SOLVERS)
def test_missing_data_stays_missing_and_does_not_spread(solve):
    reference, secondary = shift_texture(2, 1)
    hole = reference.copy()
    hole[60:80, 60:80] = np.nan
    match = rate_match(hole, secondary, solve)
    assert np.isnan(match.u[60:80, 60:80]).all() and (match.quality[60:80, 60:80] == 0).all()
    assert np.isfinite(match.u[24:40, 24:-24]).all()


def test_masked_elements_are_no_data():
    images = shift_texture(2, 0)
    void = np.zeros(images[0].shape, bool)
    void[30:60, 30:60] = True
    masked = rate_match(*(np.ma.array(each, mask=void) for each in images), solve_horn_schunck)
    plain = rate_match(*(np.where(void, np.nan, each) for each in images), solve_horn_schunck)
    assert np.array_equal(masked.u, plain.u, equal_nan=True)
    assert np.isnan(masked.u[void]).all()


def test_a_vector_that_the_solver_lacks_has_no_quality():
    flow = np.zeros((2, *TEXTURE.shape), np.float32)
    flow[1, 30, 30] = np.nan
    match = rate_match(TEXTURE, TEXTURE, lambda *_: flow)
    assert np.isnan(match.u[30, 30]) and match.quality[30, 30] == 0
    assert np.isnan(match.u).sum() == 1


def test_images_without_texture_give_zero_motion_and_quality():
    flat = np.full((70, 50), 0.3)
    match = rate_match(flat, flat + 0.1, solve_horn_schunck)
    assert not match.u.any() and not match.v.any() and not match.quality.any()


def test_images_that_are_too_small_are_rejected():
    with pytest.raises(ValueError, match="at least 12 pixels per side"):
        rate_match(np.ones((8, 8)), np.ones((8, 8)), search_patches)


def test_the_quality_reveals_a_changed_surface(clean_pairs):
    degraded = clean_pairs[3][0].copy()
    degraded[1, 40:70, 40:70] = clean_pairs[0][0][0][40:70, 40:70]
    quality = rate_match(*degraded, solve_horn_schunck).quality
    assert np.median(quality[45:65, 45:65]) < 0.5 < np.median(quality[80:110, 80:110])


def test_an_inverted_image_does_not_correlate():
    everywhere = np.ones(TEXTURE.shape, bool)
    assert local_correlation(TEXTURE, TEXTURE, everywhere)[0].min() > 0.99
    assert not local_correlation(TEXTURE, -TEXTURE, everywhere)[0].any()
