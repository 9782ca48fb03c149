"""The stack on ice of any width and speed, with any outline, and without an option."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from passing_things import crowded_dates
from scipy import ndimage
from two_layers import DATES, MIDDLE, make_cube, render_flow

import gdiv
from bench.tongues import Tongue, draw_tongue
from gdiv.maps.flags import has_flag, is_trusted
from gdiv.stack.summary import format_stack, summarise_stack

pytestmark = pytest.mark.slow


def middle_speed(velocity):
    return float(velocity.vx.isel(MIDDLE).mean())


@pytest.mark.parametrize(
    ("tongue", "tolerance", "max_coverage"),
    [
        (Tongue(half_width=7), 0.3, 0.95),
        (Tongue(speed=0.35, life=20, summers=8, scenes=3, snow=0), 0.25, 0.95),
        (Tongue(speed=90, half_width=45, life=0.2, summers=2, scenes=10, snow=0), 0.15, 0.95),
        (Tongue(speed=1.6, half_width=15, pixel=30, scenes=4), 0.3, 0.95),
    ],
    ids=["narrow", "slow", "fast", "landsat"],
)
def test_the_motion_is_found_and_its_errors_hold(tongue, tolerance, max_coverage):
    cube = tongue.render().assign_coords(baseline="05.00")  # one terrain model
    velocity, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    truth = tongue.truth(velocity.travel_years)[:, ice]
    error = np.array([velocity.vx, velocity.vy])[:, ice] - truth
    sigma = np.array([velocity.vx_error, velocity.vy_error])[:, ice]
    assert np.sqrt((error**2).sum() / (truth**2).sum()) < tolerance
    silent = (abs(error) > 3 * sigma).any(0) & (velocity["flags"].values[ice] == 0)
    assert silent.mean() < 0.05 and 0.5 < (abs(error) < sigma).mean() < max_coverage


@pytest.mark.filterwarnings("ignore:the scenes of 2018")  # its only pair joins two orbits
def test_the_search_widens_by_itself_with_one_scene_per_year():
    speed = 480
    dates = pd.to_datetime([f"{year}-08-15" for year in range(2016, 2022)])
    velocity = gdiv.velocity_from_stack(make_cube(speed, 0.3, dates, width=256, masked=False))
    assert middle_speed(velocity) == pytest.approx(speed, rel=0.05)
    assert velocity.max_speed > speed and velocity.solved_pixel == 20
    assert "surge" not in velocity.notes


def test_a_stack_of_noise_says_first_that_it_has_no_result():
    cube = make_cube(speed=0, masked=True)
    noise = np.random.default_rng(0).normal(size=cube.reflectance.shape)
    with pytest.warns(UserWarning, match=r"no motion .*add clear scenes"):
        velocity = gdiv.velocity_from_stack(cube.assign(reflectance=cube.reflectance * 1.3**noise))
    assert (velocity["flags"].values[cube.glacier] != 0).mean() > 0.95
    assert (velocity.v < 2 * velocity.v_error).values[cube.glacier].all()
    assert not has_flag(velocity["flags"], "stationary").any(), "unknown ice is not still"
    text = format_stack(summarise_stack(velocity) | {"held_out_score": np.inf})
    assert text.startswith("no result: these scenes") and "held-out" not in text


@pytest.mark.filterwarnings("ignore:most of the ice seems still")
def test_slow_ice_in_few_summers_gives_a_note():
    cube = Tongue(speed=0.5, snow=0, standing=0.4, summers=3).render()
    with pytest.warns(UserWarning, match="less than 2.5 pixels .*more years"):
        gdiv.velocity_from_stack(cube)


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


def test_ice_without_texture_between_measured_ice_is_flagged_and_may_be_three_times_as_fast():
    cube = Tongue(snow=0, angle=0, noise=0.5).render()
    images, fall = cube.reflectance.values, cube.glacier.values.copy()
    fall[:, :72] = fall[:, 104:] = False
    noise = np.random.default_rng(0).normal(images.mean(), images.std(), images.shape)
    images[:, fall] = noise[:, fall]
    velocity = gdiv.velocity_from_stack(cube)
    relative = (velocity.v_error / velocity.v)[56:72].median("y")
    assert relative[76:100].min() > 0.6
    is_trusted = gdiv.is_trusted(velocity["flags"])[56:72]
    assert not is_trusted[:, 76:100].any() and is_trusted[:, 16:48].all()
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


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_the_errors_cover_dead_ice_within_a_narrow_outline():
    tongue = draw_tongue(5)
    assert tongue.half_width < 8 and tongue.dead > 0.25
    cube = tongue.render()
    velocity, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    misses = [velocity.vx, velocity.vy] - tongue.truth(velocity.travel_years)
    is_wrong = (abs(misses) > 3 * np.array([velocity.vx_error, velocity.vy_error])).any(0)
    is_trusted = velocity["flags"].values == 0
    assert is_trusted[ice].mean() > 0.5 and (is_wrong & is_trusted)[ice].mean() < 0.05


def test_slow_ice_beside_the_outline_does_not_slow_the_glacier():
    rows, columns = np.indices((128, 160))
    ice = abs(rows - 63.5) < 26
    neighbour = ~ice * (1 - (columns / 56 - 1) ** 4).clip(0)
    speed = 30 * (1 - ((rows - 63.5) / 26) ** 4) * ice + 8 * neighbour
    with pytest.warns(UserWarning, match="stable ground .*not agree"):
        velocity = gdiv.velocity_from_stack(render_flow(speed, ice))
    middle = velocity.isel(y=slice(56, 72), x=slice(30, -30))
    assert float(middle.vx.mean()) == pytest.approx(30, abs=2)


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_stationary_layer_under_fast_ice_lets_slow_ice_be_trusted_without_ground():
    """By their geolocation alone, two scenes could be misplaced by the slower motion."""
    cube, slow = (make_cube(speed, 0.7, DATES[[0, 3]], width=240, second=1) for speed in (50, 22))
    cube["reflectance"][..., 120:] = slow.reflectance[..., 120:]
    part = gdiv.velocity_from_stack(cube).isel(MIDDLE | {"x": slice(160, 220)})
    assert float(part.vx.mean()) == pytest.approx(22, abs=3)
    assert is_trusted(part["flags"]).mean() > 0.8


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("speed", [750, 1050])
def test_ice_that_only_pairs_of_days_show_is_found_within_its_errors(speed):
    """The ice has a new texture in the second summer, and moves by 1 or 1.4 pixels in five days."""
    dates = pd.date_range("2020-08-01", periods=6, freq="5D")
    dates = dates.append(dates + pd.DateOffset(years=1))
    cube, later = (make_cube(speed, 0, dates, masked=False, second=1, seed=n) for n in (1, 7))
    cube["reflectance"][6:] = later.reflectance[6:]
    middle = gdiv.velocity_from_stack(cube).isel(MIDDLE)
    assert float(middle.vx.mean()) == pytest.approx(speed, rel=0.15)
    assert (abs(middle.vx - speed) < 2 * middle.vx_error).mean() > 0.9


@pytest.mark.filterwarnings("ignore:.*stable ground .*not agree")
@pytest.mark.parametrize("is_cropped", [False, True], ids=["with rock", "ice all around"])
def test_a_rectangle_in_the_middle_of_the_ice_moves_up_to_its_edge(is_cropped):
    cube = make_cube(standing=0.5, width=160, masked=False).drop_vars("stable")
    cube.glacier[:] = False
    cube.glacier[38:58, 65:95] = True
    cube = cube.isel(y=slice(26, 70)) if is_cropped else cube
    velocity = gdiv.velocity_from_stack(cube)
    assert velocity.vx.values[cube.glacier] == pytest.approx(40, abs=4)
    assert not velocity["flags"].values[cube.glacier].any()


def test_the_errors_cover_a_margin_that_is_free_instead_of_sheared():
    cube = make_cube(standing=0.5)
    cube.glacier[58:] = False
    cube["reflectance"] = cube.reflectance.where(cube.glacier)
    across = gdiv.velocity_from_stack(cube).isel(y=slice(40, 58), x=slice(30, -30)).mean("x")
    assert (abs(across.vx - 40) < 2.5 * across.vx_error).all() and across.vx_error[0] < 3


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_ice_keeps_its_speed_up_to_a_front():
    rows, columns = np.indices((96, 200))
    ice = (abs(rows - 47.5) < 28) & (columns < 160)
    cube = render_flow(60 * (1 - ((rows - 47.5) / 28) ** 4) * ice, ice)
    centre = gdiv.velocity_from_stack(cube).vx[44:52].mean("y")
    assert centre[150:160].values == pytest.approx(60, rel=0.12)


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_vectors_span_the_interval_of_the_fast_ice_although_most_is_slow():
    cube, fast = (
        make_cube(n, 0.5, crowded_dates(3), 240, masked=False, second=1) for n in (30, 900)
    )
    cube["reflectance"][..., 180:] = fast.reflectance[..., 180:]
    assert gdiv.velocity_from_stack(cube).travel_years < 0.3


def test_a_new_terrain_model_is_no_motion_and_its_year_is_flagged():
    cube = Tongue(snow=0, speed=2.5, noise=0.5).render()
    before, ice = gdiv.velocity_from_stack(cube), cube.glacier.values
    is_new = cube.time.dt.year.values >= 2019
    rows, columns = np.indices(ice.shape)
    displaced = [rows, columns + ndimage.gaussian_filter(0.8 * ice, 4)]
    for scene in np.flatnonzero(is_new):
        cube.reflectance[scene] = ndimage.map_coordinates(
            cube.reflectance[scene], displaced, mode="nearest"
        )
    cube.coords["s2:processing_baseline"] = "scene", np.where(is_new, "03.01", "02.14")
    with pytest.warns(UserWarning, match="changes in 2019.*one processing baseline"):
        after = gdiv.velocity_from_stack(cube)
    assert abs(np.nanmean((after.vx - before.vx).values[ice])) < 1  # the change imitates 2.7
    flagged = (gdiv.annual_velocity(after)["flags"].values[:, ice] != 0).mean(1)
    assert flagged == pytest.approx([0, 1, 0], abs=0.15)


def test_a_year_that_a_new_terrain_model_hides_stays_out_of_the_mean():
    cube = Tongue(snow=0, speed=2, summers=3, scenes=9).render()
    is_new = cube.time.dt.year.values == 2019
    cube.coords["s2:processing_baseline"] = "scene", np.where(is_new, "03.01", "02.14")
    with pytest.warns(UserWarning, match="changes in 2019"):
        velocity = gdiv.velocity_from_stack(cube)
    measured = gdiv.annual_velocity(velocity).sel(year=2018)
    assert float(abs(velocity.v - measured.v).where(cube.glacier).max()) < 0.01


def test_a_new_terrain_model_does_not_hide_that_each_summer_has_its_own_orbit():
    cube = make_cube(masked=False)
    year = cube.time.dt.year
    cube = cube.assign_coords(orbit=1 + year % 2, baseline=xr.where(year < 2022, "02.14", "04.00"))
    with pytest.warns(UserWarning, match="."):
        assert "hardly share an orbit" in gdiv.velocity_from_stack(cube).notes
