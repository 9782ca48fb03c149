"""Summary of the velocity of one pair."""

import numpy as np
import pytest
import xarray as xr

from gdiv.velocity.pair import format_dates, format_summary, summarise_pair

AXES = ("y", "x")


@pytest.fixture
def pair():
    ice = np.zeros((40, 40), bool)
    ice[:20] = True
    masks = {"glacier": (AXES, ice), "stable": (AXES, ~ice), "x": 10.0 * np.arange(40)}
    masks["map_scale"] = (AXES, np.ones((40, 40)))
    dates = {"reference_date": "2020-08-01T00:00:00", "secondary_date": "2021-08-01T00:00:00"}
    return xr.Dataset(masks).assign_attrs(dates)


@pytest.fixture
def velocity(pair):
    """Ice at 30 m/yr with an error of 4, half of it missing; ground at 1 m/yr."""
    east = np.where(pair.glacier, 30.0, 1.0)
    east[:10] = np.nan
    fields = {"vx": east, "vy": 0 * east, "v": east, "v_error": 0 * east + 4}
    attributes = {
        "matcher": "dis",
        "min_quality": 0.3,
        "shift_x": 0.25,
        "shift_y": -0.5,
        "registration_blocks": 9,
    }
    return xr.Dataset({n: (AXES, v) for n, v in fields.items()}).assign_attrs(attributes)


def test_ice_and_stable_ground_are_summarised(pair, velocity):
    summary = summarise_pair(pair, velocity)
    assert (summary["days"], summary["target"]) == (365, "ice")
    assert summary["with_velocity"] == 0.5
    assert (summary["median_speed"], summary["median_error"]) == (30, 4)
    assert (summary["gcos_goal"], summary["stable_bias"]) == (1, 1)
    rising = velocity.assign(v=(AXES, np.linspace(0, 200, 1600).reshape(40, 40)))
    assert summarise_pair(pair, rising)["speed_p95"] == pytest.approx(95, abs=1)
    text = format_summary(summary)
    assert "ice with a velocity: 50 %" in text and "(+0.25, -0.50) px from 9 blocks" in text
    assert "few vectors" not in text and "little motion" not in text
    assert "displacement, 0.50 px, is less" in format_summary(summary | {"median_speed": 5.0})
    assert "few vectors: new snow" in format_summary(summary | {"with_velocity": 0.02})
    times = {"reference_date": "2023-08-01T08:00:00", "secondary_date": "2023-08-01T20:00:00"}
    hourly = format_summary(summary | times | {"days": 0.5})
    assert hourly.startswith("2023-08-01 08:00 to 2023-08-01 20:00, 12 hours")


def test_unknown_values_are_reported_as_unknown(pair, velocity):
    nothing = velocity * np.nan
    summary = summarise_pair(
        pair.drop_vars(["glacier", "stable"]),
        nothing.assign_attrs(velocity.attrs | {"registration_blocks": 0}),
    )
    assert summary["median_speed"] is None and summary["stable_nmad"] is None
    text = format_summary(summary)
    assert (
        "speed: median unknown" in text
        and "each 0.1 px of shift between the images adds 1 m/yr" in text
    )


def test_the_speed_of_a_pixel_is_that_on_the_ground(pair, velocity):
    """A pixel of 10 m on a map that is twice as large as the ground is 5 m wide."""
    enlarged = pair.assign(map_scale=2 * pair.map_scale)
    full, half = (summarise_pair(each, velocity)["pixel_speed"] for each in (pair, enlarged))
    assert full == pytest.approx(10, rel=0.01) and half == full / 2


def test_dates_of_one_day_have_their_time():
    text = format_dates("2023-08-01T08:00:00", "2023-08-01T20:00:00")
    assert text == "2023-08-01 08:00 to 2023-08-01 20:00"
