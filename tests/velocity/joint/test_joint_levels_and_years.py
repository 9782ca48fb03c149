"""Fast and slow ice in one map, years that differ, and errors that cover them; all synthetic."""

from unittest.mock import Mock

import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from two_layers import DATES, MIDDLE, make_cube

from gdiv.imagery.local.own_data import StackError
from gdiv.velocity import joint
from gdiv.velocity.flags import has_flag, is_trusted
from gdiv.velocity.joint import chunks

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
#: Middle of the second of two streams.
SECOND = MIDDLE | {"y": slice(96 + 36, 96 + 60)}


def stream(speed, standing=0.7, **options):
    return make_cube(speed, standing, masked=False, second=1, **options)


def side_by_side(*streams):
    cube = xr.concat(streams, "y")
    return cube.assign_coords(y=cube.y.values[0] - 10.0 * np.arange(cube.sizes["y"]))


def measure(cube, **options):
    frames = joint.prepare_frames(cube, **options).compute()
    years = {year: joint.label_frames(each) for year, each in joint.split_years(frames).items()}
    return joint.assess_motion(frames, joint.label_frames(frames), years=years)


@pytest.mark.parametrize("speed", [160, 700])
def test_fast_ice_beside_slow_ice_is_mapped_within_its_errors(speed, tmp_path):
    velocity = measure(side_by_side(stream(30), stream(speed)))
    for window, true in ((MIDDLE, 30), (SECOND, speed)):
        middle = velocity.isel(window)
        assert is_trusted(middle["flags"]).mean() > 0.8
        assert (abs(middle.vx - true) < 2 * middle.vx_error).mean() > 0.9
        assert middle.vx_error.median() < 0.15 * true
        assert middle.of_summer.median() == (true > 500)
    assert velocity.travel_years < 1
    assert ("that of the summers" in velocity.notes) == (speed > 500)

    velocity.gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "v.tif") as file:
        assert float(file.tags()["TRAVEL_YEARS"]) == velocity.travel_years
    if speed > 500:
        with rasterio.open(tmp_path / "of_summer.tif") as file:
            np.testing.assert_array_equal(file.read(1), velocity.of_summer)


def test_ice_beyond_the_search_is_neither_still_nor_precise():
    middle = measure(side_by_side(stream(30), stream(500)), max_speed=100).isel(SECOND)
    assert not is_trusted(middle["flags"]).any()
    assert not has_flag(middle["flags"], "stationary").any()
    assert middle.v_error.min() > 100 / 3


@pytest.mark.parametrize("speed", [17, 45])
def test_dead_ice_is_still_and_does_not_condemn_the_rest(speed):
    velocity = measure(side_by_side(stream(speed), *[stream(0)] * 5))
    assert is_trusted(velocity["flags"].isel(MIDDLE)).all()
    assert has_flag(velocity["flags"].isel(SECOND), "stationary").all()
    assert "% is too slow to measure" in velocity.notes
    assert "texture" not in velocity.notes


def test_the_levels_do_not_depend_on_the_chunks():
    frames = joint.prepare_frames(
        side_by_side(*map(stream, [30, 30, 500, 30, 500, 160, 30]))
    ).load()
    parts = joint.label_frames(frames, chunks=300)
    assert parts.vx.data.npartitions == 3
    np.testing.assert_allclose(parts.vx, joint.label_frames(frames).vx, atol=0.5, rtol=0.01)


@pytest.mark.parametrize("later", [1, 0.5, 1.5, 2])
def test_the_map_is_the_mean_of_its_years_and_only_a_real_change_is_significant(later):
    middle = measure(stream(40, later=later)).isel(MIDDLE).median(["y", "x"])
    assert middle.annual_vx.values == pytest.approx([40, 40 * later], abs=4)
    assert float(middle.vx) == pytest.approx(20 + 20 * later, abs=3)
    sigmas = np.ptp(middle.annual_v.values) / np.hypot(*middle.annual_v_change_error.values)
    assert sigmas < 1 if later == 1 else sigmas > 3


@pytest.mark.parametrize("has_years", [True, False])
def test_ice_that_stops_does_not_keep_its_speed_without_a_flag(has_years):
    frames = joint.prepare_frames(stream(40, standing=0.3, later=0)).compute()
    parts = joint.split_years(frames).items() if has_years else ()
    years = {year: joint.label_frames(each) for year, each in parts}
    velocity = joint.assess_motion(frames, joint.label_frames(frames), years=years)
    middle = velocity.isel(MIDDLE)
    assert not is_trusted(middle["flags"]).any()
    assert (abs(middle.vx - 20) < 2 * middle.vx_error).all()
    assert "stand still in 2022" in velocity.notes


@pytest.fixture(scope="module")
def doubling():
    """Frames of 40 and then 80 m/yr, their labels, and those of each year."""
    frames = joint.prepare_frames(stream(40, later=2)).compute()
    parts = joint.split_years(frames).items()
    years = {year: joint.label_frames(each).compute() for year, each in parts}
    return frames, joint.label_frames(frames).compute(), years


def test_solved_years_give_the_same_map_and_are_not_solved_again(doubling, monkeypatch):
    frames, labels, years = doubling
    expected = joint.assess_motion(frames, labels)
    monkeypatch.setattr(chunks, "refine", Mock(side_effect=AssertionError))
    found = joint.assess_motion(frames, labels, labels, label_years=years)
    xr.testing.assert_identical(found, expected)


def test_labels_become_the_mean_of_their_years_also_without_attributes(doubling):
    frames, labels, years = doubling
    middle = joint.assess_motion(frames, labels.drop_attrs(), label_years=years).isel(MIDDLE)
    assert float(middle.vx.median()) == pytest.approx(60, abs=3)
    assert is_trusted(middle["flags"]).mean() > 0.8


@pytest.mark.parametrize("factor", [0, 0.5])
@pytest.mark.parametrize("attributes", [{}, {"solver": "horn-schunck"}, {"solver": "raft"}])
def test_any_other_motion_keeps_its_values_and_is_flagged(doubling, factor, attributes):
    frames, labels, years = doubling
    edited = xr.Dataset(labels.assign(factor * labels[["vx", "vy"]]).data_vars, attrs=attributes)
    middle = joint.assess_motion(frames, edited, label_years=years).isel(MIDDLE)
    np.testing.assert_allclose(middle.vx.median(), edited.vx.isel(MIDDLE).median(), atol=1)
    assert not is_trusted(middle["flags"]).any()


def test_years_under_other_keys_are_refused_and_further_ones_are_named(doubling):
    frames, labels, years = doubling
    for rename in (str, lambda year: year - 1):
        with pytest.raises(StackError, match="use the keys of split_years"):
            joint.assess_motion(frames, labels, years={rename(n): years[n] for n in years})
    with pytest.warns(UserWarning, match="but not 2021, so those are left out"):
        last = joint.assess_motion(joint.split_years(frames)[2022], years[2022], years=years)
    assert last.year.values.tolist() == [2022]


def test_ice_without_a_match_beside_fast_ice_does_not_fall_to_zero():
    cube = stream(200, width=200)
    lost = cube.x > cube.x[-40]
    noise = np.random.default_rng(0).normal(0.4, 0.05, cube.reflectance.shape).astype("f4")
    cube["reflectance"] = cube.reflectance.where(~lost | ~cube.glacier, noise)
    front = measure(cube).isel(y=MIDDLE["y"], x=slice(-15, None))
    assert not is_trusted(front["flags"]).any()
    assert front.vx.median() > 100
    assert (abs(front.vx - 200) < 3 * front.vx_error).all()


def test_the_dates_are_those_of_the_measured_years():
    velocity = measure(stream(40, dates=DATES[:6].append(DATES[6:] + pd.DateOffset(years=3))))
    assert (velocity.date_start, velocity.date_end) == ("2020-07-20", "2021-09-10")
    assert "no pair measures 2025" in velocity.notes


def test_frames_are_read_by_their_coordinates():
    frames = joint.split_years(joint.prepare_frames(stream(40)).compute())[2022]
    labels = joint.label_frames(frames).compute()
    assert labels.v.rio.crs == 32632
    turned = frames.sortby("y").sortby("x", ascending=False).transpose("x", ...)
    velocity = joint.assess_motion(turned, joint.label_frames(turned))
    xr.testing.assert_allclose(velocity, joint.assess_motion(frames, labels))
    assert velocity.date_start == "2021-07-20"
    with pytest.raises(StackError, match="frames were resampled"):
        joint.label_frames(frames.thin(x=2, y=2))


def test_an_edit_of_the_contrast_also_holds_for_the_single_scenes():
    frames = joint.prepare_frames(stream(700)).compute()
    assert joint.label_frames(frames).vx.isel(MIDDLE).mean() == pytest.approx(700, rel=0.1)
    first = np.repeat(frames.contrast.values[:1], frames.sizes["frame"], 0)
    same = frames.assign(
        contrast=frames.contrast.copy(data=first), stationary=0 * frames.stationary
    )
    with pytest.warns(UserWarning, match="contrast was edited"):
        assert joint.label_frames(same).v.isel(MIDDLE).max() < 5


@pytest.mark.filterwarnings("error:contrast or scene_contrast")
def test_a_selection_of_frames_or_scenes_is_no_edit():
    frames = joint.prepare_frames(stream(700)).compute()
    for selection in ({"frame": slice(1, None)}, {"acquisition": slice(1, None)}):
        labels = joint.label_frames(frames.isel(selection))
        assert labels.vx.isel(MIDDLE).mean() == pytest.approx(700, rel=0.1)
