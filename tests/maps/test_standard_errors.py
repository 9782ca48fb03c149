"""Standard errors of means over an area."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.maps import standard_errors


@pytest.mark.parametrize("sigma", [2.0, 5.0])
def test_the_error_of_a_mean_matches_blurred_noise(sigma):
    """Noise blurred by a Gaussian of s pixels has the correlation exp(-d^2 / 4 s^2)."""
    size = 240
    white = np.random.default_rng(6).normal(size=(80, size, size))
    noise = ndimage.gaussian_filter(white, (0, sigma, sigma))
    means = (noise / noise.std()).mean((1, 2))
    error = standard_errors.error_of_mean(np.ones((size, size)), spacing=10.0, length=20 * sigma)
    # These errors have no part that is common to all pixels.
    random = error.random / np.sqrt(1 - standard_errors.COMMON)
    assert random == pytest.approx(means.std(), rel=0.4)


def test_the_systematic_part_does_not_decrease_with_the_area():
    near, far = (
        standard_errors.error_of_mean(np.ones((side, side)), 10.0, 100.0) for side in (100, 400)
    )
    assert far.systematic == near.systematic and far.random < near.random / 3


def test_the_error_of_a_mean_has_a_random_and_a_systematic_part():
    error = standard_errors.error_of_mean(np.full((100, 100), 2.0), spacing=10.0, length=100.0)
    assert (*error, error.total) == pytest.approx((0.34, 0.63, 0.72), abs=0.005)
