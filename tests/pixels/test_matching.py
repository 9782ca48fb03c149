"""The displacement of a pair and its quality: shifts, signs and missing data."""

from types import SimpleNamespace

import numpy as np
import pytest
from texture_pairs import shift_texture

from gdiv.paper import solve_horn_schunck
from gdiv.pixels.contrast import quick_contrast
from gdiv.pixels.matching import rate_match, search_patches, warp_back
from gdiv.pixels.textures import fractal_texture

TEXTURE = fractal_texture(64, 1.3, seed=0)


def match_quickly(reference, secondary):
    return search_patches(quick_contrast(reference), quick_contrast(secondary))


SOLVERS = [solve_horn_schunck, match_quickly]


def match_with(reference, secondary, solve):
    u, v, quality = rate_match(reference, secondary, np.array(solve(reference, secondary)))
    return SimpleNamespace(u=u, v=v, quality=quality)


@pytest.mark.parametrize("solve", SOLVERS)
def test_a_shift_is_recovered_with_its_sign(solve):
    match = match_with(*shift_texture(3, -2), solve)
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
    match = match_with(hole, secondary, solve)
    assert np.isnan(match.u[60:80, 60:80]).all() and (match.quality[60:80, 60:80] == 0).all()
    assert np.isfinite(match.u[24:40, 24:-24]).all()


def test_a_vector_that_the_solver_lacks_has_no_quality():
    flow = np.zeros((2, *TEXTURE.shape), np.float32)
    flow[1, 30, 30] = np.nan
    match = match_with(TEXTURE, TEXTURE, lambda *_: flow)
    assert np.isnan(match.u[30, 30]) and match.quality[30, 30] == 0
    assert np.isnan(match.u).sum() == 1


def test_images_without_texture_give_zero_motion_and_quality():
    flat = np.full((70, 50), 0.3)
    match = match_with(flat, flat + 0.1, solve_horn_schunck)
    assert not match.u.any() and not match.v.any() and not match.quality.any()


def test_the_quality_reveals_a_changed_surface(clean_pairs):
    degraded = clean_pairs[3][0].copy()
    degraded[1, 40:70, 40:70] = clean_pairs[0][0][0][40:70, 40:70]
    quality = match_with(*degraded, solve_horn_schunck).quality
    assert np.median(quality[45:65, 45:65]) < 0.5 < np.median(quality[80:110, 80:110])


def test_an_inverted_image_does_not_correlate():
    no_flow = np.zeros((2, *TEXTURE.shape))
    assert rate_match(TEXTURE, TEXTURE, no_flow)[2].min() > 0.99
    assert not rate_match(TEXTURE, -TEXTURE, no_flow)[2].any()


def test_whole_pixels_are_moved_exactly():
    image = TEXTURE[:40, :56].copy()
    image[10, 10] = np.nan
    moved, has_data = warp_back(image, np.full(image.shape, 3), np.full(image.shape, -2))
    np.testing.assert_allclose(np.where(has_data, moved, np.nan)[2:, :-3], image[:-2, 3:], 0, 1e-6)
    assert not has_data[:2].any() and not has_data[:, -3:].any()
