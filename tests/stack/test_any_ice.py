"""The stack on ice of any width and speed, without an option; and its warnings."""

import warnings

import numpy as np
import pandas as pd
import pytest
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from bench.tongues import Tongue
from gdiv.maps.flags import has_flag
from gdiv.stack.summary import format_stack, summarise_stack

pytestmark = pytest.mark.slow


def middle_speed(velocity):
    return float(velocity.vx.isel(MIDDLE).mean())


@pytest.mark.parametrize(
    ("tongue", "tolerance"),
    [
        (Tongue(half_width=7), 0.3),
        (Tongue(speed=0.35, life=20, summers=8, scenes=3, snow=0), 0.25),
        (Tongue(speed=90, half_width=45, life=0.2, summers=2, scenes=10, snow=0), 0.15),
        (Tongue(speed=1.6, half_width=15, pixel=30, scenes=4), 0.3),
    ],
    ids=["narrow", "slow", "fast", "landsat"],
)
def test_the_motion_is_found_and_its_errors_hold(tongue, tolerance):
    cube = tongue.render()
    velocity, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    truth = tongue.truth(velocity.travel_years)[:, ice]
    error = np.array([velocity.vx, velocity.vy])[:, ice] - truth
    sigma = np.array([velocity.vx_error, velocity.vy_error])[:, ice]
    assert np.sqrt((error**2).sum() / (truth**2).sum()) < tolerance
    silent = (abs(error) > 3 * sigma).any(0) & (velocity["flags"].values[ice] == 0)
    assert silent.mean() < 0.05 and 0.5 < (abs(error) < sigma).mean() < 0.96


@pytest.mark.parametrize("speed", [440, 480])
def test_the_search_widens_by_itself_with_one_scene_per_year(speed):
    dates = pd.to_datetime([f"{year}-08-15" for year in range(2016, 2022)])
    velocity = gdiv.velocity_from_stack(make_cube(speed, 0.3, dates, width=256, masked=False))
    assert middle_speed(velocity) == pytest.approx(speed, rel=0.05)
    assert velocity.max_speed > speed and velocity.solved_pixel == 20
    assert "surge" not in velocity.notes


def test_two_scenes_are_enough_for_clear_ice():
    velocity = gdiv.velocity_from_stack(make_cube(40, 0.3, masked=False).isel(scene=[0, 3]))
    assert middle_speed(velocity) == pytest.approx(40, abs=2)


def test_a_stack_of_noise_says_first_that_it_has_no_result():
    cube = make_cube(speed=0, masked=True)
    noise = np.random.default_rng(0).normal(size=cube.reflectance.shape)
    with pytest.warns(UserWarning, match=r"no motion .*add clear scenes"):
        velocity = gdiv.velocity_from_stack(cube.assign(reflectance=cube.reflectance * 1.3**noise))
    assert (velocity["flags"].values[cube.glacier] != 0).mean() > 0.95
    assert (velocity.v < 2 * velocity.v_error).values[cube.glacier].all()
    assert not has_flag(velocity["flags"], "stationary").any(), "unknown ice is not still"
    assert format_stack(summarise_stack(velocity)).startswith("no result: these scenes")


def test_slow_ice_in_few_summers_gives_a_note():
    cube = Tongue(speed=0.5, snow=0, standing=0.4, summers=3).render()
    with pytest.warns(UserWarning, match="less than 2.5 pixels .* add scenes of more years"):
        gdiv.velocity_from_stack(cube)


def test_ice_under_cloud_has_no_value_in_that_year():
    cube = make_cube(masked=False, width=200)
    is_hidden = (cube.time.dt.year == 2022) & cube.glacier & (cube.x < cube.x[120])
    cube["reflectance"] = cube.reflectance.where(~is_hidden)
    with pytest.warns(UserWarning, match="of the trusted ice is hidden in 2022"):
        velocity = gdiv.velocity_from_stack(cube)
    years = gdiv.annual_velocity(velocity).isel(MIDDLE | {"x": slice(30, 80)})
    seen, unseen = (years.sel(year=year) for year in (2021, 2022))
    assert float(seen.vx.mean()) == pytest.approx(40, abs=2) and (seen["count"] > 3).all()
    assert unseen.vx.isnull().all() and has_flag(unseen["flags"], "no_vector").all()


def test_a_year_that_the_mean_does_not_fit_is_measured_or_flagged_and_named():
    dates = DATES.append(DATES[6:] + pd.DateOffset(years=1))
    cube, surge = (make_cube(dates=dates, masked=False, later=later) for later in (1, 4))
    cube["reflectance"][9:] = surge.reflectance[9:]
    with pytest.warns(UserWarning, match=r"not steady in 2023.*surge.*use the years"):
        years = gdiv.annual_velocity(gdiv.velocity_from_stack(cube)).isel(MIDDLE)
    flagged = (years["flags"] != 0).mean(("y", "x"))
    last = years.sel(year=2023)
    is_right = abs(last.vx - 280) < 14  # the last scenes show two years of four times the speed
    assert (is_right | (last["flags"] != 0)).mean() > 0.9 and is_right.mean() > 0.5
    assert flagged.sel(year=2021) < 0.1


def test_another_orbit_in_each_summer_gives_a_note_and_errors_that_cover():
    cube = make_cube(dates=DATES[:6], masked=False).isel(scene=[0, 2, 3, 4])
    with pytest.warns(UserWarning, match="hardly share an orbit"):
        velocity = gdiv.velocity_from_stack(cube.assign_coords(orbit=("scene", [1, 1, 2, 2])))
    assert middle_speed(velocity) == pytest.approx(40, abs=3)
    assert float(velocity.vx_error.isel(MIDDLE).min()) >= 2


def test_a_neighbouring_glacier_is_not_used_as_stable_ground():
    cube = make_cube(standing=0.5, masked=False)
    rows = cube.glacier.copy(data=np.indices(cube.glacier.shape)[0])
    cube = cube.assign(glacier=cube.glacier & (rows < 52), stable=cube.stable | (rows > 54))
    with pytest.warns(UserWarning, match=r"stable ground .*file named unstable"):
        velocity = gdiv.velocity_from_stack(cube)
    assert float(velocity.vx[32:44, 30:-30].mean()) == pytest.approx(40, abs=3)


@pytest.mark.parametrize("offset", [0, 1], ids=["reflectance", "raw numbers"])
@pytest.mark.parametrize("is_lake", [True, False], ids=["lake", "shadow"])
def test_ice_that_turns_into_a_lake_gets_no_velocity_but_ice_in_shadow_does(is_lake, offset):
    cube = make_cube(masked=False)
    images = cube.reflectance.values
    noise = np.random.default_rng(0).normal(0.05, 0.002, images.shape)
    for scene, date in enumerate(DATES):
        if is_lake or (date.month > 7 and date.year == 2022):
            dark = np.s_[scene, 12:84, 100 - 10 * (date.year - 2020) :]
            images[dark] = noise[dark]
    images += offset * np.nanmedian(images)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        velocity = gdiv.velocity_from_stack(cube)
    years = gdiv.annual_velocity(velocity).isel(y=slice(30, 66))
    assert bool(velocity.vx[30:66, 82:].isnull().all()) == is_lake
    assert years.vx.sel(year=2021)[:, 60:84].notnull().all()
    assert float(years.vx[:, :, 40:70].mean()) == pytest.approx(40, abs=2)


def test_ice_without_texture_between_measured_ice_may_be_three_times_as_fast():
    cube = Tongue(snow=0, angle=0, noise=0.5).render()
    images, fall = cube.reflectance.values, cube.glacier.values.copy()
    fall[:, :72] = fall[:, 104:] = False
    noise = np.random.default_rng(0).normal(images.mean(), images.std(), images.shape)
    images[:, fall] = noise[:, fall]
    velocity = gdiv.velocity_from_stack(cube)
    relative = (velocity.v_error / velocity.v)[56:72].median("y")
    assert relative[76:100].min() > 0.6
    assert relative[16:48].max() < 0.05, "the ice around it keeps its small errors"


def test_fewer_and_noisier_scenes_state_a_coarser_resolution():
    tongues = Tongue(noise=0.5, snow=0), Tongue(noise=1.6, snow=0, scenes=3)
    sharp, blurred = (gdiv.velocity_from_stack(each.render()).resolution for each in tongues)
    assert 80 < float(sharp.median()) < 0.85 * float(blurred.median()) < 1500


def test_an_outlet_that_is_known_to_a_tenth_is_not_flagged_as_uncertain():
    tongue = Tongue(speed=100, half_width=40, life=0.4, snow=0, summers=2, scenes=12, pixel=30)
    velocity = gdiv.velocity_from_stack(tongue.render())
    uncertain, large = velocity.flags & 8 > 0, velocity.v_error > 50
    good, poor = velocity.v_error < 0.1 * velocity.v, velocity.v_error > 0.2 * velocity.v
    assert (large & good).any() and not (uncertain & good).any()
    assert (large & poor).any() and uncertain.where(large & poor, True).all()


def test_the_outermost_pixels_of_narrow_ice_have_errors_that_cover_their_shear():
    tongue = Tongue(half_width=7, slip=0, power=4, snow=0, noise=0.5)
    cube = tongue.render()
    velocity, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    edge = ice & ~(np.roll(ice, 1, 0) & np.roll(ice, -1, 0))
    beyond = abs(velocity.vx - tongue.truth(1)[0]) > 3 * velocity.vx_error
    assert beyond.values[edge].mean() < 0.1
