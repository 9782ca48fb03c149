"""Summary of the velocity of one pair."""

import numpy as np
import pytest
import xarray as xr

from gdiv.maps.flags import FLAGS
from gdiv.maps.summaries import format_summary, stable_ground_velocity, summarise_pair
from gdiv.scenes.grid import with_crs

AXES = ("y", "x")
GRID = {"y": 5e6 - 100.0 * np.arange(40), "x": 5e5 + 100.0 * np.arange(40)}


@pytest.fixture
def pair():
    ice = np.zeros((40, 40), bool)
    ice[:20] = True
    layers = {"glacier": (AXES, ice), "stable": (AXES, ~ice), "map_scale": (AXES, 1.0 + 0 * ice)}
    return xr.Dataset(layers, GRID, {"spacing": 100.0})


@pytest.fixture
def velocity(pair):
    """Ice at 30 m/yr with an error of 4; a half is missing, and an eighth is filled with 3."""
    east = np.where(pair.glacier, 30.0, 1.0)
    flags = np.where(pair.glacier, 0, FLAGS["outside_outline"])
    east[:10], flags[:10] = np.nan, FLAGS["no_vector"]
    east[10:20, :10], flags[10:20, :10] = 3, FLAGS["filled"]
    fields = {"vx": east, "vy": 0 * east, "v": east, "flags": flags, "resolution": 0 * east + 200}
    fields |= dict.fromkeys(["v_error", "vx_error", "vy_error"], 0 * east + 4)
    attributes = {
        "matcher": "stack",
        "date_start": "2020-08-01T00:00:00",
        "date_end": "2021-08-01T00:00:00",
        "relative_orbits": "108 108",
    }
    layers = {name: (AXES, values) for name, values in fields.items()}
    return with_crs(xr.Dataset(layers, GRID, attributes), "EPSG:32632")


def test_ice_and_stable_ground_are_summarised(pair, velocity):
    summary = summarise_pair(pair, velocity)
    assert (summary["days"], summary["target"], summary["with_velocity"]) == (365, "ice", 0.5)
    assert (summary["median_speed"], summary["median_error"]) == (30, 4)
    assert (summary["gcos_goal"], summary["stable_bias"]) == (1, 1)
    assert summary["trusted_ice"]["speed"] == pytest.approx(30)
    text = format_summary(summary)
    assert "ice with a velocity: 50 %" in text and "25 % filled" in text
    assert "moves at 30.0 ± " in text and "108 for both images" in text


def test_a_pair_of_hours_states_its_times(pair, velocity):
    hourly = velocity.assign_attrs(date_start="2023-08-01T08:00:00", date_end="2023-08-01T20:00:00")
    text = format_summary(summarise_pair(pair, hourly))
    assert text.startswith("2023-08-01 08:00 to 2023-08-01 20:00, 12 hours")


def test_a_pair_without_a_result_states_no_mean_speed(pair, velocity):
    text = format_summary(summarise_pair(pair, velocity.assign_attrs(verdict="no motion")))
    assert text.startswith("no result: no motion") and "moves at" not in text


def test_the_speed_of_a_pixel_is_that_on_the_ground(pair, velocity):
    """A pixel of 100 m on a map that is twice as large as the ground is 50 m wide."""
    enlarged = pair.assign(map_scale=2 * pair.map_scale)
    full, half = (summarise_pair(each, velocity)["pixel_speed"] for each in (pair, enlarged))
    assert full == pytest.approx(100, rel=0.01) and half == full / 2


def test_stable_ground_gives_bias_and_spread():
    noise = np.random.default_rng(1).normal(size=(2, 80, 80))
    velocity = xr.Dataset({"vx": (AXES, 3 + noise[0]), "vy": (AXES, 4 + noise[1])})
    everywhere = np.ones((80, 80), bool)
    ground = stable_ground_velocity(velocity, everywhere)
    assert ground["bias"] == pytest.approx(5, abs=0.1)
    assert ground["nmad"] == pytest.approx(1, abs=0.05)
    assert np.isnan(list(stable_ground_velocity(velocity, ~everywhere).values())).all()
