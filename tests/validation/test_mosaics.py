"""Validate mosaics against truth and stable ground, with intervals."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage

from gdiv.validation import mosaics
from gdiv.velocity.filters import stable_ground_velocity

SIDE = 400


@pytest.fixture(scope="module")
def truth():
    coords = {"y": -10.0 * np.arange(SIDE), "x": 10.0 * np.arange(SIDE)}
    speeds = {name: (("y", "x"), np.full((SIDE, SIDE), v)) for name, v in (("vx", 0.0), ("vy", 30))}
    return xr.Dataset(speeds, coords)


def with_errors(truth, seed):
    """A mosaic whose errors of 2 m/yr are correlated over 100 m."""
    rng = np.random.default_rng(seed)
    noise = [ndimage.gaussian_filter(rng.normal(size=(SIDE, SIDE)), 10) for _ in range(2)]
    errors = [2 * part / part.std() for part in noise]
    moved = {name: truth[name] + error for name, error in zip(("vx", "vy"), errors, strict=True)}
    sigma = {f"{name}_error": xr.full_like(truth[name], 2.0) for name in ("vx", "vy")}
    return truth.assign(moved | sigma)


def test_the_interval_contains_the_score_and_is_not_that_of_independent_pixels(truth):
    ice = np.ones((SIDE, SIDE), bool)
    mosaic = with_errors(truth, 0)
    interval = mosaics.score_intervals(mosaic, truth, ice)
    score = mosaics.compare_with_truth(mosaic, truth, ice)
    assert interval["rmse_low"] < score["rmse"] < interval["rmse_high"]
    assert interval["rmse_high"] - interval["rmse_low"] > 10 * score["rmse"] / SIDE
    assert interval["along_low"] < 0.02
    assert interval["covered_low"] < 0.683 < interval["covered_high"]


def test_without_ice_or_stated_errors_there_is_no_interval(truth):
    empty = mosaics.score_intervals(truth, truth, np.zeros((SIDE, SIDE), bool))
    assert np.isnan(list(empty.values())).all()
    bare = mosaics.score_intervals(truth, truth, np.ones((SIDE, SIDE), bool))
    assert np.isnan(bare["covered_low"])
    assert bare["rmse_high"] == 0


@pytest.mark.slow
def test_an_error_that_both_mosaics_share_does_not_widen_the_interval_of_their_difference(truth):
    ice = np.ones((SIDE, SIDE), bool)
    first = with_errors(truth, 0)
    second = truth + 0.9 * (first - truth)
    difference, low, high = mosaics.compare_errors(first, second, truth, ice)
    interval = mosaics.score_intervals(first, truth, ice)
    assert 0 < low < difference < high
    assert high - low < 0.2 * (interval["rmse_high"] - interval["rmse_low"])


def test_compare_with_truth_reports_lost_motion():
    truth = xr.Dataset(
        {n: (("y", "x"), np.full((10, 10), value)) for n, value in (("vx", 30.0), ("vy", -40.0))}
    )
    result = mosaics.compare_with_truth(truth * 0.9, truth, np.ones((10, 10), bool))
    assert result["along"] == pytest.approx(-0.1)
    assert result["rmse"] == pytest.approx(5)
    assert result["valid"] == 1


def test_stable_ground_gives_bias_and_spread():
    rng = np.random.default_rng(1)
    data = xr.Dataset(
        {
            n: (("y", "x"), value + rng.normal(size=(80, 80)))
            for n, value in (("vx", 3.0), ("vy", 4.0))
        }
    )
    everywhere = np.ones((80, 80), bool)
    result = stable_ground_velocity(data, everywhere)
    assert result["bias"] == pytest.approx(5, abs=0.1)
    assert result["nmad"] == pytest.approx(1, abs=0.05)
    width = mosaics.glaft_metric(data, everywhere)
    # Two sigma of 1 m/yr, widened by the kernel of the density estimate.
    assert 1.9 < width < 3.2
    half = np.arange(6400).reshape(80, 80) % 2 == 0
    assert mosaics.glaft_metric(data, half) == pytest.approx(width, rel=0.2)
    assert mosaics.glaft_metric(data * 0, everywhere) == 0
