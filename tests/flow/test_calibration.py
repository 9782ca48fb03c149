"""Every matcher has a shipped calibration, and user matchers keep their stated errors."""

import numpy as np
import pytest

import gdiv
from gdiv.flow.calibration import calibrated_errors, local_rms
from gdiv.flow.matching import match_images, rate_match
from gdiv.images.textures import fractal_texture
from gdiv.validation.benchmark.scores import sparsification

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
    with pytest.raises(ValueError, match="'stating' returned negative or missing errors"):
        match_images(texture, texture, Wrong())
