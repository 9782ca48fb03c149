"""Shadows, parallax and fronts move steadily too, and must not pass for ice."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from passing_things import crowded_dates, with_front, with_parallax, with_shadow, with_thin_shadows
from two_layers import DATES, MIDDLE, make_cube

import gdiv

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
#: Speed of the ice, m/yr; less than a pixel per year.
SLOW = 8


def archive(speed, **options):
    return make_cube(speed, 0.5, crowded_dates(), masked=False, second=1, **options)


def largest_error(velocity, truth, window=MIDDLE):
    part = velocity.isel(window)
    return float(np.hypot(part.vx - truth, part.vy).max())


def test_the_shadow_of_a_ridge_is_no_ice():
    velocity = gdiv.velocity_from_stack(with_shadow(archive(SLOW)))
    assert largest_error(velocity, SLOW) < 2 and not velocity["flags"].isel(MIDDLE).any()


def test_thin_shadows_that_return_in_each_year_are_no_fast_ice(monkeypatch):
    cube = with_thin_shadows(archive(SLOW))
    assert gdiv.velocity_from_stack(cube).v.isel(MIDDLE).max() < 3 * SLOW
    monkeypatch.setattr("gdiv.stack.reach.across_years", lambda *_: [])
    assert gdiv.velocity_from_stack(cube).v.isel(MIDDLE).max() > 100


@pytest.mark.parametrize("speed", [0, SLOW])
def test_parallax_between_orbits_moves_neither_rock_nor_ice(speed):
    cube = with_parallax(archive(speed), 1.5)
    velocity = gdiv.velocity_from_stack(cube)
    assert largest_error(velocity, speed) < 2 and not velocity.verdict
    assert np.nanpercentile(velocity.v.values[cube.stable], 95) < 2


def test_a_retreating_front_does_not_flow_up_the_glacier(monkeypatch):
    cube = with_front(archive(SLOW), start=100, rate=4)
    velocity, above = gdiv.velocity_from_stack(cube), MIDDLE | {"x": slice(30, 84)}
    assert largest_error(velocity, SLOW, above) < 2
    assert (velocity["flags"].isel(above) == 0).mean() > 0.8
    assert velocity.vx.where(velocity["flags"] == 0).min() > -1
    monkeypatch.setattr("gdiv.stack.one_block.mask_passing_edges", lambda _: None)
    assert gdiv.velocity_from_stack(cube).vx.min() < -20


def test_a_faint_front_that_creeps_for_decades_is_flagged(monkeypatch):
    dates = pd.to_datetime([f"{year}-08-20" for year in range(2000, 2024)])
    cube = make_cube(0, 0.5, dates, masked=False, second=1)
    noise = np.random.default_rng(0).normal(0.4, 0.002, cube.reflectance.shape)
    cube["reflectance"] = cube.reflectance.where(~cube.glacier, noise)
    cube = with_front(cube, start=70, rate=0.3)
    monkeypatch.setattr("gdiv.stack.one_block.mask_passing_edges", lambda _: None)
    monkeypatch.setattr("gdiv.stack.false_motion.OPPOSED", -2)
    monkeypatch.setattr("gdiv.stack.false_motion.MELT", 0)
    assert (gdiv.velocity_from_stack(cube)["flags"] != 0).all()
    monkeypatch.setattr("gdiv.stack.assessment.find_slow_edges", lambda *_: np.False_)
    assert (gdiv.velocity_from_stack(cube)["flags"] == 0).any()


def test_a_fast_patch_does_not_spoil_the_slow_ice_far_from_it():
    cube, fast = archive(SLOW, width=240), archive(900, width=240)
    cube["reflectance"][..., 190:] = fast.reflectance[..., 190:]
    velocity, far = gdiv.velocity_from_stack(cube), MIDDLE | {"x": slice(30, 110)}
    assert float(velocity.vx.isel(far).mean()) == pytest.approx(SLOW, abs=1)
    assert float(velocity.v_error.isel(far).median()) < SLOW / 2


@pytest.mark.parametrize("factor", [1, 1.8])
def test_a_surge_within_one_season_is_named(factor):
    dates = pd.date_range("2021-06-01", periods=12, freq="10D")
    days = (dates - dates[0]).days.to_numpy()
    clock = dates[0] + pd.to_timedelta(days + (factor - 1) * (days - 55).clip(0), "D")
    cube = make_cube(900, 0.3, clock, masked=False, second=1).assign_coords(time=("scene", dates))
    assert ("not steady within 2021" in gdiv.velocity_from_stack(cube).notes) == (factor > 1)


@pytest.mark.parametrize(("is_lake", "offset"), [(True, 0), (True, 1), (False, 1)])
def test_ice_that_turns_into_a_lake_gets_no_velocity_but_ice_in_shadow_does(is_lake, offset):
    cube = make_cube(masked=False)
    images = cube.reflectance.values
    noise = np.random.default_rng(0).normal(0.05, 0.002, images.shape)
    for scene, date in enumerate(DATES):
        if is_lake or (date.month > 7 and date.year == 2022):
            dark = np.s_[scene, 12:84, 100 - 10 * (date.year - 2020) :]
            images[dark] = noise[dark]
    images += offset * np.nanmedian(images)
    velocity = gdiv.velocity_from_stack(cube)
    years = gdiv.annual_velocity(velocity).isel(y=slice(30, 66))
    assert bool(velocity.vx[30:66, 82:].isnull().all()) == is_lake
    assert years.vx.sel(year=2021)[:, 60:84].notnull().all()
    assert float(years.vx[:, :, 40:70].mean()) == pytest.approx(40, abs=2)


def test_a_lake_is_found_in_the_near_infrared_wherever_that_band_stands():
    cube = make_cube(masked=False)
    infrared = cube.reflectance.copy()
    infrared[:, 12:84, 90:] = np.random.default_rng(0).normal(0.05, 0.002, (9, 72, 22))
    blue = infrared.where(infrared > 0.1, infrared + 0.3)
    bands = xr.concat([blue, infrared], pd.Index(["B02", "B08"], name="band"))
    assert gdiv.velocity_from_stack(cube.assign(reflectance=bands)).vx[30:66, 94:].isnull().all()
