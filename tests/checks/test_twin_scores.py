"""Compare maps with the truth, with intervals."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage

from gdiv.checks import twin_scores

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
    return truth.assign(moved)


def test_the_interval_contains_the_score_and_is_not_that_of_independent_pixels(truth):
    ice = np.ones((SIDE, SIDE), bool)
    mosaic = with_errors(truth, 0)
    interval = twin_scores.score_intervals(mosaic, truth, ice)
    score = twin_scores.compare_with_truth(mosaic, truth, ice)
    assert interval["rmse_low"] < score["rmse"] < interval["rmse_high"]
    assert interval["rmse_high"] - interval["rmse_low"] > 10 * score["rmse"] / SIDE


def test_without_ice_there_is_no_interval(truth):
    empty = twin_scores.score_intervals(truth, truth, np.zeros((SIDE, SIDE), bool))
    assert np.isnan(list(empty.values())).all()
    exact = twin_scores.score_intervals(truth, truth, np.ones((SIDE, SIDE), bool))
    assert exact["rmse_high"] == 0


def test_compare_with_truth_reports_lost_motion():
    truth = xr.Dataset(
        {n: (("y", "x"), np.full((10, 10), value)) for n, value in (("vx", 30.0), ("vy", -40.0))}
    )
    result = twin_scores.compare_with_truth(truth * 0.9, truth, np.ones((10, 10), bool))
    assert result["along"] == pytest.approx(-0.1)
    assert result["rmse"] == pytest.approx(5)
    assert result["valid"] == 1


def test_maps_on_different_grids_are_not_compared(truth):
    shifted = truth.assign_coords(y=truth.y + 5)
    with pytest.raises(ValueError, match="exact"):
        twin_scores.compare_with_truth(shifted, truth, np.ones((SIDE, SIDE), bool))
