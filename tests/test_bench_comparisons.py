"""The benches count gaps, and give the peers the right sign and scale."""

import sys

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from places import ROOT

from bench.tongues import Tongue

sys.path.insert(0, str(ROOT / "bench"))
import chips
import methods
import scoring
import summer_means


def test_a_gap_and_a_flag_cost_the_same():
    vx = xr.DataArray([[3, np.nan]], {"y": [0.0], "x": [0.0, 10]})
    sites = pd.DataFrame({"x": [0.0, 10], "y": 0.0, "vx": 3.0, "vy": 4.0})
    gap = xr.Dataset({"vx": vx, "vy": vx + 1})
    flag = gap.fillna({"vx": 3, "vy": 4}).assign(flags=vx.isnull())
    for velocity in (gap, flag):
        scores, _ = scoring.score_sites([velocity, velocity], sites)
        assert (scores["error"][0], scores["trusted"][0], scores["withheld"]) == (0, 2.5, 1)


@pytest.mark.slow
@pytest.mark.parametrize("key", ["opencv-dis", "autorift-16", "composites-autorift-16"])
def test_a_peer_measures_an_easy_tongue(key):
    if "autorift" in key and not chips.AUTORIFT.is_file():
        pytest.skip("no environment of autoRIFT")
    tongue = Tongue(angle=0.7, half_width=60, snow=0, standing=0, noise=0.1, life=30)
    cube = tongue.render()
    found = methods.METHODS[key].bind(methods.annual_pairs(cube)[:4])(cube)
    assert [found.vx[64, 88], found.vy[64, 88]] == pytest.approx(tongue.truth(1)[:, 64, 88], abs=6)


@pytest.mark.slow
def test_the_means_of_summers_free_a_peer_from_a_stationary_pattern():
    tongue = Tongue(angle=0.7, half_width=60, scenes=10, snow=0, standing=1, noise=0.3, life=10)
    cube = tongue.render()
    pairs = methods.METHODS["opencv-dis"].bind(methods.annual_pairs(cube))(cube)
    means = summer_means.match_summers(methods._dis, cube)

    def error(found):
        return np.hypot(*([found.vx, found.vy] - tongue.truth(1)))[cube.glacier.values].mean()

    assert error(means) < 0.5 * error(pairs)


def test_a_mosaic_ignores_an_outlier_and_keeps_its_gaps():
    speeds = np.array([[10, np.nan], [10.2, np.nan], [9.8, np.nan], [90, np.nan], [np.nan, np.nan]])
    velocities = np.stack([speeds, -speeds], 1)[:, :, None]
    mosaic = methods._combine_robustly(velocities, np.ones(5))
    np.testing.assert_allclose(mosaic[:, 0], [[10, np.nan], [-10, np.nan]], atol=0.05)
