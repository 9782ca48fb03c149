"""Outlines, brightness and metadata must not overrule the motion in the images."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from passing_things import crowded_dates
from real_sets import need_set
from scipy import ndimage
from two_layers import MIDDLE, make_cube, render_flow

import gdiv
from bench.tongues import Tongue
from gdiv.pixels.cells import Cells
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.cross_validation import FOLDS, score_against_chance
from gdiv.stack.false_motion import find_counterflow

pytestmark = pytest.mark.slow


@pytest.mark.filterwarnings("ignore:.*of the stable ground does not agree")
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


def test_dark_ice_above_bright_ice_keeps_its_motion():
    cube = make_cube(masked=False)
    darkened = cube.assign(reflectance=cube.reflectance * np.geomspace(0.3, 2, cube.x.size))
    plain, dark = (gdiv.velocity_from_stack(each).vx.isel(MIDDLE) for each in (cube, darkened))
    assert float(abs(dark - plain).max()) < 1


def test_a_lake_is_found_in_the_near_infrared_wherever_that_band_stands():
    cube = make_cube(masked=False)
    infrared = cube.reflectance.copy()
    infrared[:, 12:84, 90:] = np.random.default_rng(0).normal(0.05, 0.002, (9, 72, 22))
    blue = infrared.where(infrared > 0.1, infrared + 0.3)
    bands = xr.concat([blue, infrared], pd.Index(["B02", "B08"], name="band"))
    assert gdiv.velocity_from_stack(cube.assign(reflectance=bands)).vx[30:66, 94:].isnull().all()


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


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("baseline", [2.07, 2.14, 5.1]),
        ("s2:product_uri", ["S2A_N0207_R065", "S2B_N0214_R065", "S2A_N0511_R065"]),
        ("terrain", np.array(["a", "a", "b"], np.dtypes.StringDType())),
    ],
)
def test_terrain_models_are_read_from_the_metadata(name, values):
    cube = make_cube(masked=False).isel(scene=[0, 3, 6]).assign_coords({name: ("scene", values)})
    first, second, third = standardise_cube(cube).terrain.values
    assert first == second != third


def test_errors_that_belong_to_scenes_seldom_pass_the_check():
    rng = np.random.default_rng(0)
    first, second = np.triu_indices(12, 1)
    shared = rng.normal(size=(500, 12))
    gains = shared[:, first] + shared[:, second] + rng.normal(size=(500, 66))
    decoys = rng.normal(size=66)
    assert np.mean([score_against_chance(each, decoys, 12) > FOLDS.passed for each in gains]) < 0.05
    assert score_against_chance(gains[0] + 3, decoys, 12) > FOLDS.passed


def test_the_verdict_stands_without_the_filled_vectors():
    cube = make_cube()
    noise = np.random.default_rng(0).normal(size=cube.reflectance.shape)
    cube["reflectance"] = 0 * cube.reflectance + 1.3**noise
    with pytest.warns(UserWarning, match="add clear scenes"):
        assert gdiv.velocity_from_stack(cube, fill=False).verdict


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_real_scenes_with_shuffled_dates_seldom_give_a_result():
    cube = gdiv.open_stack(need_set("unmasked/trient")).load()
    cube = cube.isel(scene=cube.time.dt.month.isin([7, 8, 9]).values)
    rng = np.random.default_rng(0)
    results = 0
    for _ in range(8):
        shuffled = cube.assign_coords(time=("scene", rng.permutation(cube.time.values)))
        results += not gdiv.velocity_from_stack(shuffled).verdict
    assert results <= 1


def test_only_a_snout_that_runs_against_the_glacier_is_counterflow():
    ice = np.pad(np.ones((40, 280), bool), 20)
    cells = Cells(ice, ice)
    column = cells.places[:, 1]
    east = np.tile([1.0, 0], (cells.count, 1))
    snout = np.where(column > 55, -1, 1)[:, None]
    assert not find_counterflow(cells, 5 * east, 1.0).flagged.any()
    assert not find_counterflow(cells, -5 * snout * east, 1.0).flagged.any(), "a divide"
    found = find_counterflow(cells, 5 * snout * east, 1.0)
    np.testing.assert_array_equal(found.flagged, column > 55)


@pytest.mark.parametrize(("speed", "is_flagged"), [(1, True), (4, False)], ids=["cliffs", "lobe"])
def test_slow_motion_across_the_end_of_a_tongue_is_flagged(speed, is_flagged):
    ice = np.pad(np.ones((40, 280), bool), 20)
    cells = Cells(ice, ice)
    column = cells.places[:, 1]
    velocity = speed * np.where(column[:, None] > 66, [0.2, 1], [1.0, 0])
    found = find_counterflow(cells, velocity, 1.0)
    assert found.flagged[column > 68].all() == is_flagged and not found.flagged[column < 60].any()
    assert (found.error[column > 68, 1].min() > 0.5) == is_flagged


def test_a_new_terrain_model_does_not_hide_that_each_summer_has_its_own_orbit():
    cube = make_cube(masked=False)
    year = cube.time.dt.year
    cube = cube.assign_coords(orbit=1 + year % 2, baseline=xr.where(year < 2022, "02.14", "04.00"))
    with pytest.warns(UserWarning, match="."):
        assert "hardly share an orbit" in gdiv.velocity_from_stack(cube).notes
