"""Stated errors: calibrated for every matcher, larger for worse matches, kept for a user's."""

import numpy as np
import pytest
from gdiv.validation.benchmark.scores import sparsification
from scipy import ndimage

import gdiv
from gdiv.flow.calibration import (
    FAILED,
    Calibration,
    calibrate,
    calibrated_errors,
    estimate_errors,
    local_rms,
)
from gdiv.flow.matching import local_correlation, match_images, rate_match
from gdiv.images.contrast import quick_contrast
from gdiv.images.textures import fractal_texture
from gdiv.images.warping import warp_back
from gdiv.velocity.filters import is_reliable

SHOWN = np.full((2, 16, 16), 0.1, np.float32)


class Stating:
    """A matcher that returns zero motion with a stated error of 0.75 pixels."""

    name = "stating"
    label = "Stating"
    colour = "#000000"
    cost = 0.1
    needs = ()

    def match(self, reference, secondary):
        zero = np.zeros(reference.shape, np.float32)
        return zero, zero, zero + 0.75, zero + 0.75


def test_a_user_matcher_keeps_its_stated_errors():
    texture = fractal_texture(64, 1.3, seed=0)
    match = match_images(texture, texture, Stating())
    assert np.nanmin(match.sigma_u) == np.nanmax(match.sigma_u) == np.float32(0.75)
    # Failed matches are detected from the images.
    assert np.nanmax(rate_match(texture, texture, Stating()).match_error) < 0.5


@pytest.mark.parametrize("matcher", ["horn-schunck", "dis", "correlation", "farneback", "other"])
def test_a_forward_backward_error_raises_the_stated_error(matcher):
    near, far = (calibrated_errors(matcher, SHOWN, residual=SHOWN[0] * k) for k in (0.1, 20))
    assert (near < far).all() and np.isfinite(near).all()


def test_a_pixel_without_a_forward_backward_error_gets_that_of_its_neighbours():
    residual = np.full((16, 16), 0.3, np.float32)
    residual[8, 8] = np.nan
    assert local_rms(residual) == pytest.approx(0.3)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("matcher", "check"),
    [
        ("horn-schunck", False),
        *((name, True) for name in ("horn-schunck", "raft", "raft-alone", "dis", "correlation")),
    ],
)
def test_two_thirds_of_errors_are_within_the_stated_error(matcher, check):
    """On a case of the test split, which was not used for calibration."""
    pair = gdiv.load_case("test-drawn-sliding-05")
    match = match_images(pair.reference, pair.secondary, matcher, check_consistency=check)
    counted = pair.counted & np.isfinite(match.u)
    found, stated = np.stack([match.u, match.v]), np.stack([match.sigma_u, match.sigma_v])
    covered = (np.abs(found - pair.flow) <= stated)[:, counted].mean()
    assert 0.5 < covered < 0.9
    assert sparsification(pair, found, stated) < 0.4


class Wrapped(Stating):
    """A user's matcher that returns the displacement and the errors of another one."""

    name = "wrapped"

    def match(self, reference, secondary):
        match = match_images(reference, secondary, "horn-schunck")
        return match.u, match.v, match.sigma_u, match.sigma_v


def test_equal_vectors_and_errors_are_kept_for_every_matcher():
    pair = gdiv.load_case("dev-drawn-sliding-05")
    own, users = (
        rate_match(pair.reference, pair.secondary, matcher).match_error <= 0.5
        for matcher in ("horn-schunck", Wrapped())
    )
    assert own.any() and (own <= users).all()


@pytest.mark.parametrize("error", [-2.3, np.nan])
def test_impossible_errors_are_rejected(error):
    class Wrong(Stating):
        def match(self, reference, secondary):
            zero = np.zeros(reference.shape, np.float32)
            return zero, zero, zero + error, zero + error

    texture = fractal_texture(64, 1.3, seed=0)
    with pytest.raises(
        ValueError, match=r"'stating' .*negative or missing.*; return standard errors"
    ):
        match_images(texture, texture, Wrong())


def test_motion_along_stripes_is_uncertain():
    """The brightness varies ten times as fast along rows as along columns."""
    rng = np.random.default_rng(0)
    stripes = ndimage.gaussian_filter(rng.normal(size=(128, 128)), (15, 1.5))
    images = stripes / stripes.std() + 0.05 * rng.normal(size=(2, 128, 128))
    match = gdiv.match_images(*images, "dis")
    assert np.nanmedian(match.sigma_u) < 0.5 * np.nanmedian(match.sigma_v)


def test_quality_is_the_local_correlation_even_where_the_match_has_failed():
    first, second = (fractal_texture(128, 1.3, seed) for seed in (1, 2))
    match = gdiv.match_images(first, second, "dis")
    moved, inside = warp_back(quick_contrast(second), match.u, match.v)
    correlation, _ = local_correlation(quick_contrast(first), moved, inside)
    inner = np.s_[40:-40, 40:-40]  # vectors that leave the image are NaN
    np.testing.assert_allclose(match.quality[inner], correlation[inner], atol=1e-3)
    assert (match.quality[match.match_error > FAILED] > 0.3).any()
    assert is_reliable(match).mean() < 0.1
    same = gdiv.match_images(first, first, "dis")
    assert same.quality.min() > 0.9 and np.nanmax(same.sigma_u) < np.nanmedian(match.sigma_u)


def test_equal_images_have_almost_no_error():
    texture = fractal_texture(64, 1.3, seed=0)
    zero, one = np.zeros((2, 64, 64), np.float32), np.ones((64, 64), np.float32)
    sigma_u, _ = estimate_errors(texture, texture, one > 0, *zero, one)
    assert sigma_u.max() < 0.01


def test_a_calibration_scales_the_error():
    calibration = Calibration(scale=2.0, image_error=1.0, second=0.0, least=0.0)
    assert calibrate(np.array([0.25, 0.5]), None, calibration).tolist() == [0.5, 1.0]


def test_a_zero_forward_backward_error_lowers_the_stated_error():
    agreeing = calibrated_errors("dis", SHOWN, residual=np.zeros_like(SHOWN[0]))
    assert (agreeing < calibrated_errors("dis", SHOWN)).all()
