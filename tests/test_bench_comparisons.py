"""The benches of whole methods count gaps, and give the peers the right sign and scale."""

import sys

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from places import ROOT

from gdiv.twin.tongues import Tongue

sys.path.insert(0, str(ROOT / "bench"))
import change
import chips
import compared_methods
import site_scores


def test_a_gap_and_a_flag_cost_the_same():
    vx = xr.DataArray([[3, np.nan]], {"y": [0.0], "x": [0.0, 10]})
    sites = pd.DataFrame({"x": [0.0, 10], "y": 0.0, "vx": 3.0, "vy": 4.0})
    gap = xr.Dataset({"vx": vx, "vy": vx + 1})
    flag = gap.fillna({"vx": 3, "vy": 4}).assign(flags=vx.isnull())
    for velocity in (gap, flag):
        scores = site_scores.score_sites([velocity, velocity], sites)
        assert (scores["error"][0], scores["trusted"][0], scores["withheld"]) == (0, 2.5, 1)


@pytest.mark.slow
@pytest.mark.parametrize("key", ["opencv-dis", "autorift-16"])
def test_a_peer_measures_an_easy_tongue(key):
    if "autorift" in key and not chips.AUTORIFT.is_file():
        pytest.skip("no environment of autoRIFT")
    tongue = Tongue(angle=0.7, half_width=60, snow=0, standing=0, noise=0.1, life=30)
    cube = tongue.render()
    found = compared_methods.METHODS[key].solve(cube, compared_methods.annual_pairs(cube)[:4])
    assert [found.vx[64, 88], found.vy[64, 88]] == pytest.approx(tongue.truth(1)[:, 64, 88], abs=6)


def test_a_series_is_averaged_over_the_years_that_it_covers():
    def periods(axis, days):
        dates = pd.Timestamp("2020") + pd.to_timedelta(days, "D")
        return xr.Dataset(coords={"start": (axis, dates[:-1]), "end": (axis, dates[1:])})

    speeds = ("interval", [10.0, 30])
    series = periods("interval", [0, 100, 500]).assign(vx=speeds, vy=speeds)
    found = change.mean_velocity(series, periods("year", [0, 400, 800]))
    np.testing.assert_allclose(found.vx, [25, np.nan])


def test_a_constant_error_is_no_error_of_change_but_a_gap_is():
    truth = xr.Dataset({"vx": ("year", [10.0, 30]), "vy": ("year", [0.0, 0])})
    assert change.score_years(truth + 5, truth)["change"] == 0
    scores = change.score_years(truth * np.nan, truth)
    assert (scores["error"], scores["change"], scores["gaps"]) == (20, 10, 1)
