"""The benches count gaps, give the peers the right sign and scale, and time kernels fairly."""

import sys

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from places import ROOT

from bench.tongues import Tongue

sys.path.insert(0, str(ROOT / "bench"))
import change
import chips
import compared_methods
import gate
import site_scores
import summer_means


def test_a_gap_and_a_flag_cost_the_same():
    vx = xr.DataArray([[3, np.nan]], {"y": [0.0], "x": [0.0, 10]})
    sites = pd.DataFrame({"x": [0.0, 10], "y": 0.0, "vx": 3.0, "vy": 4.0})
    gap = xr.Dataset({"vx": vx, "vy": vx + 1})
    flag = gap.fillna({"vx": 3, "vy": 4}).assign(flags=vx.isnull())
    for velocity in (gap, flag):
        scores, _ = site_scores.score_sites([velocity, velocity], sites)
        assert (scores["error"][0], scores["trusted"][0], scores["withheld"]) == (0, 2.5, 1)


@pytest.mark.slow
@pytest.mark.parametrize("key", ["opencv-dis", "autorift-16", "composites-autorift-16"])
def test_a_peer_measures_an_easy_tongue(key):
    if "autorift" in key and not chips.AUTORIFT.is_file():
        pytest.skip("no environment of autoRIFT")
    tongue = Tongue(angle=0.7, half_width=60, snow=0, standing=0, noise=0.1, life=30)
    cube = tongue.render()
    found = compared_methods.METHODS[key].bind(compared_methods.annual_pairs(cube)[:4])(cube)
    assert [found.vx[64, 88], found.vy[64, 88]] == pytest.approx(tongue.truth(1)[:, 64, 88], abs=6)


@pytest.mark.slow
def test_the_means_of_summers_free_a_peer_from_a_stationary_pattern():
    tongue = Tongue(angle=0.7, half_width=60, scenes=10, snow=0, standing=1, noise=0.3, life=10)
    cube = tongue.render()
    pairs = compared_methods.METHODS["opencv-dis"].bind(compared_methods.annual_pairs(cube))(cube)
    means = summer_means.match_summers(compared_methods._dis, cube)

    def error(found):
        return np.hypot(*([found.vx, found.vy] - tongue.truth(1)))[cube.glacier.values].mean()

    assert error(means) < 0.5 * error(pairs)


def test_a_mosaic_ignores_an_outlier_and_keeps_its_gaps():
    speeds = np.array([[10, np.nan], [10.2, np.nan], [9.8, np.nan], [90, np.nan], [np.nan, np.nan]])
    velocities = np.stack([speeds, -speeds], 1)[:, :, None]
    mosaic = compared_methods._combine_robustly(velocities, np.ones(5))
    np.testing.assert_allclose(mosaic[:, 0], [[10, np.nan], [-10, np.nan]], atol=0.05)


def test_a_constant_error_is_no_error_of_change_but_a_gap_is():
    truth = xr.Dataset({"vx": ("year", [10.0, 30]), "vy": ("year", [0.0, 0])})
    assert change.score_years(truth + 5, truth)["change"] == 0
    scores = change.score_years(truth * np.nan, truth)
    assert (scores["error"], scores["change"], scores["gaps"]) == (20, 10, 1)


def test_the_gate_reports_only_kernels_that_are_slower_in_every_attempt(monkeypatch):
    ratios = {
        "before": [{"slower": 2.0, "disturbed": 2.0, "equal": 2.0}] * 3,
        "after": [{"slower": 2.3, "disturbed": each, "equal": 2.1} for each in (3.0, 2.0, 3.0)],
    }
    monkeypatch.setattr(gate, "_measure_version", lambda version: ratios[version].pop())
    assert gate.find_slower("before", "after") == {"slower"}
