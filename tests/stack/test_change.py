"""Velocity in time and dead margins, on synthetic ice."""

from dataclasses import replace

import numpy as np
import pytest
import shapely

import gdiv
from bench.tongues import Tongue, draw_changing_tongue
from gdiv.stack.seasons import Kind, Timeline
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
    assert trend.quantile(0.1) < -1.4 and trend.quantile(0.9) > 1.4


def test_a_fast_summer_is_found_and_is_no_trend():
    velocity = solve(summer=0.3, speed=6, scenes=7)
    assert velocity.summer_ratio == pytest.approx(1.3, abs=0.1)
    assert velocity.change.startswith("no trend")


def test_waves_within_the_summer_change_neither_its_mean_nor_the_winter():
    seasons = np.repeat([0, 1, 2], 3)
    timeline = Timeline(seasons + np.tile([0, 0.1, 0.3], 3), seasons)
    leads = timeline.leads(np.array([1.1, 1.0, 1.3, 1.6]), np.ones(4, int))
    within, *outside = leads[:, timeline.kinds == Kind.WAVE]
    assert within[0] > 0.05 and np.abs(outside).max() < 1e-9


def test_two_summers_give_no_trend():
    velocity = solve(summers=2)
    assert velocity.v_trend.isnull().all() and "cannot show a trend" in velocity.change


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
