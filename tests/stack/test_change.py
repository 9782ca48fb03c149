"""Velocity in time and dead margins, on synthetic ice."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
import rasterio
import shapely
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from bench.tongues import Tongue, draw_changing_tongue
from gdiv.jobs.solving import Solved
from gdiv.maps.flags import has_flag
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.years import select_year
from gdiv.stack.summary import format_stack, summarise_stack

pytestmark = pytest.mark.slow


def solve(**settings):
    return gdiv.velocity_from_stack(Tongue(snow=0, **settings).render())


def test_a_slowdown_is_measured_and_stated():
    kind, tongue = draw_changing_tongue(0)
    velocity = gdiv.velocity_from_stack(tongue.render())
    assert kind == "trend" and velocity.relative_trend == pytest.approx(tongue.trend, rel=0.2)
    speeds = gdiv.annual_velocity(velocity).glacier_speed
    assert velocity.change.startswith("slowed by") and (speeds.diff("year") < 0).all()
    assert set(velocity.dims) == {"y", "x"}


def test_two_sides_change_in_opposite_ways():
    trend = solve(contrast=0.08, summers=6).v_trend
    assert trend.quantile(0.1) < -1.5 and trend.quantile(0.9) > 1.5


def test_a_fast_summer_is_found_and_is_no_trend():
    velocity = solve(summer=0.3, speed=6, scenes=7)
    assert velocity.summer_ratio == pytest.approx(1.3, abs=0.1)
    assert velocity.change.startswith("no trend")


def test_two_summers_give_no_trend():
    velocity = solve(summers=2)
    assert velocity.v_trend.isnull().all() and "cannot show a trend" in velocity.change


def test_a_series_states_no_bound_on_a_trend_that_the_stack_cannot_show():
    with pytest.warns(UserWarning, match="more years"):
        velocity = solve(speed=0.7, summers=3, scenes=2)
    assert velocity.v_trend.isnull().all() and "too slow" in velocity.change
    # Stores of format 4 hold this verdict, and must be recognised even if gdiv rewords it.
    stored = "these scenes cannot show a trend: the ice is too slow, or its texture too faint"
    for each in (velocity, velocity.assign_attrs(change=stored)):
        series = each.gdiv.series()
        assert series.value.notna().all() and (series.change == velocity.change).all()
        assert series[["trend", "trend_error", "unseen"]].isna().all(axis=None)


def test_dead_ice_inside_the_outline_reads_as_slow():
    tongue = Tongue(snow=0, dead=0.25)
    cube = tongue.render()
    dead = cube.glacier.values & (np.hypot(*tongue.truth(1)) < 0.01)
    assert np.nanmedian(gdiv.velocity_from_stack(cube).v.values[dead]) < 6


def test_the_years_of_a_faint_surge_are_found_or_flagged():
    tongue = Tongue(seed=3, speed=2, surge=5, summers=6, scenes=6, noise=1.6)
    cube = tongue.render()
    with pytest.warns(UserWarning):
        years = gdiv.annual_velocity(gdiv.velocity_from_stack(cube))
    true = np.array([np.hypot(*tongue.truth(1, start)) for start in years.start.to_series()])
    silent = (abs(years.v - true) > np.maximum(3 * years.v_error, 0.2 * true)) & (years.flags == 0)
    assert silent.values[:, cube.glacier].mean() < 0.05
    assert np.nanmean(years.v[2].values[cube.glacier]) > 0.6 * true[2][cube.glacier].mean()


def test_a_surge_that_few_scenes_cannot_find_is_not_called_steady():
    options = {"life": 2.6, "standing": 0.6, "noise": 1.3, "snow": 0.55, "half_width": 38}
    tongue = Tongue(seed=232, speed=2.7, surge=5.5, summers=6, scenes=3, angle=2.8, **options)
    with pytest.warns(UserWarning):
        velocity = gdiv.velocity_from_stack(tongue.render())
        series = velocity.gdiv.series().set_index("year")
    assert not (series.value[[2019, 2020]] < 2 * series.value[2022]).any()
    assert series.value[[2018, 2021, 2022]].notna().all()


def test_the_summary_the_map_of_the_trend_and_a_series_agree():
    velocity = solve(seed=5, trend=-0.08)
    whole = velocity.gdiv.series()
    assert velocity.change.startswith(whole.change[0]) and whole.significant[0]
    pixel = velocity.isel(x=88, y=64)
    row = velocity.gdiv.series(shapely.Point(pixel.x, pixel.y)).iloc[0]
    stated = pixel[["v_2018", "v_change_error_2018", "v_trend", "v_trend_error"]].to_dataarray()
    found = row[["value", "change_error", "trend", "trend_error"]]
    assert list(found) == pytest.approx(stated.values, rel=1e-3)


class Pulsing(Tongue):
    def _clock(self, year, across):
        return year + 0.3 * np.sin(4 * np.pi * year) / (4 * np.pi)


def test_fast_ice_beside_stable_ground_has_a_speed_for_each_month():
    tongue = Pulsing(speed=100, half_width=40, life=0.4, snow=0, summers=2, scenes=12)
    with pytest.warns(UserWarning, match="not steady within"):
        velocity = gdiv.velocity_from_stack(tongue.render())
    months = np.array(velocity.month)
    true = tongue._clock(months / 12, 0) - tongue._clock((months - 1) / 12, 0)
    assert {7, 8, 9} <= set(months) <= set(range(6, 11))
    np.testing.assert_allclose(velocity.monthly_ratio, true / true.mean(), atol=0.1)
    assert f"months: {velocity.months}" in format_stack(summarise_stack(velocity))
    with pytest.warns(UserWarning, match="not steady within"):
        assert "months" not in gdiv.velocity_from_stack(replace(tongue, masked=True).render()).attrs


def test_ice_under_cloud_has_no_value_in_that_year():
    cube = make_cube(masked=False, width=200)
    is_hidden = (cube.time.dt.year == 2022) & cube.glacier & (cube.x < cube.x[120])
    cube["reflectance"] = cube.reflectance.where(~is_hidden)
    with pytest.warns(UserWarning, match="% .*hidden in 2022"):
        velocity = gdiv.velocity_from_stack(cube)
    years = gdiv.annual_velocity(velocity).isel(MIDDLE | {"x": slice(30, 80)})
    seen, unseen = (years.sel(year=year) for year in (2021, 2022))
    assert float(seen.vx.mean()) == pytest.approx(40, abs=2) and (seen["count"] > 3).all()
    assert unseen.vx.isnull().all() and has_flag(unseen["flags"], "no_vector").all()


def test_a_year_that_the_mean_does_not_fit_is_measured_or_flagged_and_named():
    dates = DATES.append(DATES[6:] + pd.DateOffset(years=1))
    cube, surge = (make_cube(dates=dates, masked=False, later=later) for later in (1, 4))
    cube["reflectance"][9:] = surge.reflectance[9:]
    with pytest.warns(UserWarning, match=r"not steady in 2023.*surge.*annual maps"):
        years = gdiv.annual_velocity(gdiv.velocity_from_stack(cube)).isel(MIDDLE)
    flagged = (years["flags"] != 0).mean(("y", "x"))
    last = years.sel(year=2023)
    is_right = abs(last.vx - 280) < 14  # the last scenes show two years of four times the speed
    assert (is_right | (last["flags"] != 0)).mean() > 0.9 and is_right.mean() > 0.5
    assert flagged.sel(year=2021) < 0.1


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_one_summer_is_named_in_every_statement(tmp_path):
    dates = pd.date_range("2017-06-26", "2017-10-14", periods=6).round("D")
    velocity = gdiv.velocity_from_stack(make_cube(200, 0.3, dates, masked=False, second=1))
    summary = Solved.of(velocity, None).summary
    words = "the summer from 2017-06-26 to 2017-10-14"
    assert summary["part_of_year"] == "summer" and summary["trusted_ice"]["during"] == words
    assert f"speed: in {words}, the trusted ice" in format_stack(summary)
    assert gdiv.annual_velocity(velocity).title.startswith("Summer surface velocity")
    velocity.gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "v.tif") as file:
        assert file.tags()["PART_OF_YEAR"] == "summer"


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_ice_too_fast_for_annual_pairs_names_the_summers_that_are_selected():
    days = ("07-20", "07-30", "08-10", "08-20")
    dates = pd.to_datetime([f"{year}-{day}" for year in (2020, 2021) for day in days])
    velocity = gdiv.velocity_from_stack(make_cube(900, 0.3, dates, masked=False, second=1))
    assert state_part_of_year(velocity.attrs) == "the summers from 2020-07-20 to 2021-08-20"
    last = select_year(velocity, 2021)
    assert state_part_of_year(last.attrs) == "the summer from 2021-07-20 to 2021-08-20"
