"""All matchers: shifts, signs and missing data."""

from functools import partial

import numpy as np
import pytest
from skimage.registration import optical_flow_ilk, optical_flow_tvl1
from texture_pairs import make_clean_pairs, shift_texture

import gdiv
from gdiv.flow.registry import get_matcher
from gdiv.images.contrast import local_contrast

#: All except the baseline.
MATCHERS = [name for name in gdiv.list_matchers() if name != "zero"]
#: Tolerance of the median of a whole-pixel shift.
TOLERANCE = {"raft": 0.35, "phase-correlation": 0.3}


@pytest.mark.slow
@pytest.mark.parametrize("name", MATCHERS)
def test_matchers_recover_a_shift_with_its_sign(name):
    reference, secondary = shift_texture(3, -2)
    result = gdiv.match_images(reference, secondary, name)
    inner = (slice(24, -24),) * 2
    tolerance = TOLERANCE.get(name, 0.1)
    assert np.median(result.u[inner]) == pytest.approx(3, abs=tolerance)
    assert np.median(result.v[inner]) == pytest.approx(-2, abs=tolerance)
    assert result.u.dtype == result.v.dtype == result.quality.dtype == np.float32
    assert result.quality.min() >= 0 and result.quality.max() <= 1
    assert np.median(result.quality[inner]) > 0.9
    assert not result.quality[np.isnan(result.u)].any()


@pytest.mark.slow
@pytest.mark.parametrize("name", MATCHERS)
def test_missing_data_stays_missing_and_does_not_spread(name):
    reference, secondary = shift_texture(2, 1)
    hole = reference.copy()
    hole[60:80, 60:80] = np.nan
    result = gdiv.match_images(hole, secondary, name)
    assert np.isnan(result.u[60:80, 60:80]).all() and (result.quality[60:80, 60:80] == 0).all()
    assert np.isfinite(result.u[24:40, 24:-24]).all()


def test_the_baseline_has_zero_motion():
    result = gdiv.match_images(*shift_texture(3, 2), "zero")
    valid = np.isfinite(result.u)
    assert valid.mean() > 0.95 and not result.u[valid].any() and (result.quality[valid] == 1).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "original"),
    [
        ("ilk", partial(optical_flow_ilk, radius=12, gaussian=True)),
        ("tv-l1", partial(optical_flow_tvl1, attachment=5)),
    ],
)
def test_ilk_and_tv_l1_give_the_flow_of_scikit_image(name, original):
    pair, _ = make_clean_pairs()[0]
    noisy = pair[:, :101, :123] + np.random.default_rng(0).normal(0, 0.3, (2, 101, 123))
    images = noisy.astype(np.float32)
    expected = original(*map(local_contrast, images))[::-1]
    difference = np.abs(get_matcher(name).match(*images) - expected)
    assert np.percentile(difference, 99) < 0.005 < expected.std()
