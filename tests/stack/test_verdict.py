"""The verdict holds for every pixel, and still ice needs the evidence of every year."""

import json
import re

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from passing_things import crowded_dates
from real_sets import need_set
from two_layers import make_cube

import gdiv
from gdiv.jobs.solving import solve_into
from gdiv.maps.flags import FLAGS, has_flag, is_trusted
from gdiv.stack.summary import format_stack
from gdiv.stack.verdict import give_verdict

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def mostly_cloud(width):
    """A long glacier that shows its texture only at its head."""
    cube = make_cube(standing=0.3, width=width, masked=False)
    noise = 0.4 * 1.1 ** np.random.default_rng(0).normal(size=cube.reflectance.shape)
    hidden = cube.glacier & (cube.x > cube.x[30])
    return cube.assign(reflectance=cube.reflectance.where(~hidden, noise))


@pytest.mark.parametrize(("is_stored", "fill"), [(False, True), (True, False)])
def test_no_result_leaves_no_trusted_vector(tmp_path, monkeypatch, is_stored, fill):
    monkeypatch.setattr("gdiv.stack.verdict.USABLE", 1.01)
    store = tmp_path / "velocity.zarr" if is_stored else None
    cube = make_cube(masked=False)
    velocity = gdiv.velocity_from_stack(cube, store=store, fill=fill).load()
    assert velocity.verdict and velocity.v_trend.isnull().all()
    assert not is_trusted(velocity["flags"]).any()
    assert not is_trusted(gdiv.annual_velocity(velocity)["flags"]).any()
    assert velocity.vx[40:56, 40:70].notnull().all() == fill
    assert (has_flag(velocity["flags"], "no_vector") == velocity.vx.isnull()).all()


def test_a_little_confirmed_ice_is_withheld_with_the_rest():
    velocity = gdiv.velocity_from_stack(mostly_cloud(1120))
    assert float(velocity.vx[40:56, 8:20].mean()) == pytest.approx(40, abs=4)
    assert velocity.verdict and (velocity["flags"] != 0).all()


def test_a_twentieth_of_confirmed_ice_is_a_result():
    velocity = gdiv.velocity_from_stack(mostly_cloud(560))
    trusted = is_trusted(velocity["flags"])
    assert not velocity.verdict and not trusted[:, 60:].any()
    assert float(velocity.vx.where(trusted)[40:56].mean()) == pytest.approx(40, abs=4)


def test_still_ice_is_a_result_with_a_limit_of_its_speed(tmp_path):
    solved = solve_into(tmp_path, make_cube(0, 0.5, crowded_dates(), masked=False), {})
    summary = json.loads(json.dumps(solved.summary))
    headline = summary["trusted_ice"]
    assert "verdict" not in summary and headline["share"] > 0.9
    assert headline["speed"] < 3 * headline["error"] and 0 < headline["below"] < 2
    assert "still" in format_stack(summary) and "relative_trend" not in solved.shown.attrs


@pytest.mark.parametrize("lack", ["scenes", "ground", "bare ice"])
def test_a_pattern_that_stays_is_no_still_ice_if_the_scenes_could_not_show_motion(lack):
    cube = make_cube(0, 0.5, crowded_dates(), masked=lack == "ground")
    if lack == "scenes":
        cube = cube.isel(scene=slice(None, None, 4))
    if lack == "bare ice":
        cube["reflectance"] = cube.reflectance.where(cube.glacier, cube.reflectance / 4)
    velocity = gdiv.velocity_from_stack(cube)
    assert velocity.verdict and "still_below" not in velocity.attrs


@pytest.mark.parametrize("lack", ["masked", "one scene"])
def test_ice_without_data_is_named_as_the_cause(tmp_path, lack):
    cube = make_cube(masked=False)
    shown = abs(cube.y - cube.y.mean()) > 345
    shown = shown | (cube.scene == 4) if lack == "one scene" else shown
    cube["reflectance"] = cube.reflectance.where(shown)
    verdict = gdiv.velocity_from_stack(cube, store=tmp_path / "velocity.zarr").verdict
    assert "has no data" in verdict and "add clear scenes" not in verdict


def test_a_result_on_a_part_of_the_ice_names_the_rest():
    cube = make_cube(standing=0.3, masked=False, width=200)
    cube["reflectance"] = cube.reflectance.where(cube.x < cube.x[70])
    velocity = gdiv.velocity_from_stack(cube)
    assert not velocity.verdict and "has no data" in velocity.notes


@pytest.mark.parametrize(
    ("flag", "remedy"), [("against_slope", "elevation model"), ("uncertain", "further apart")]
)
def test_a_confirmed_motion_that_is_doubted_later_has_its_own_cure(flag, remedy):
    flags = xr.DataArray(np.full(100, FLAGS[flag]))
    verdict = give_verdict(xr.Dataset({"flags": flags, "vx": 40.0 + 0 * flags}), None)
    assert remedy in verdict and "no motion" not in verdict and "add clear scenes" not in verdict


def test_real_scenes_with_shuffled_dates_seldom_give_a_result():
    cube = gdiv.open_stack(need_set("unmasked/trient")).load()
    cube = cube.isel(scene=cube.time.dt.month.isin([7, 8, 9]).values)
    rng = np.random.default_rng(0)
    results = 0
    for _ in range(8):
        shuffled = cube.assign_coords(time=("scene", rng.permutation(cube.time.values)))
        results += not gdiv.velocity_from_stack(shuffled).verdict
    assert results <= 1


DATES = crowded_dates(scenes=10)


def solve_slip(metres, year):
    """Solve a slope that rests, but for one slip in the winter before a year."""
    clock = DATES[0] + pd.to_timedelta(365 * (DATES.year >= year), "D")
    cube = make_cube(metres, 0.4, clock, masked=False, second=1)
    return gdiv.velocity_from_stack(cube.assign_coords(time=("scene", DATES)))


@pytest.mark.parametrize(("metres", "year"), [(15, 2021), (120, 2022)])
def test_a_slope_that_slips_once_is_not_still_and_its_year_is_named(metres, year):
    velocity = solve_slip(metres, year)
    assert "still_below" not in velocity.attrs
    assert re.search(f"(not steady|moved) in {year}, as in a (slip|surge)", velocity.notes)


def test_a_slip_beyond_the_search_is_no_stillness_either():
    assert "still_below" not in solve_slip(450, 2023).attrs


def test_a_slip_of_a_third_of_a_pixel_lies_within_the_errors_of_its_year():
    year = gdiv.annual_velocity(solve_slip(3.5, 2023)).sel(year=2023)[["vx", "vx_error"]]
    middle = year.isel(y=slice(36, 60), x=slice(30, -30)).median()
    assert abs(middle.vx - 3.5) < 2.5 * middle.vx_error < 10


def test_a_snowy_summer_between_two_that_match_leaves_the_ice_still():
    cube = make_cube(0, 0.4, DATES, masked=False, second=1)
    snow = 0.4 * 1.1 ** np.random.default_rng(0).normal(size=cube.reflectance.shape)
    is_covered = (cube.time.dt.year == 2021) & cube.glacier
    cube["reflectance"] = cube.reflectance.where(~is_covered, snow)
    assert gdiv.velocity_from_stack(cube).still_below < 5


def test_still_ice_beside_moving_ice_has_a_small_error():
    cube, moving = (
        make_cube(n, 0.5, crowded_dates(), 240, masked=False, second=1) for n in (0, 30)
    )
    cube["reflectance"][..., 210:] = moving.reflectance[..., 210:]
    still = gdiv.velocity_from_stack(cube).isel(y=slice(36, 60), x=slice(20, 70))
    assert still.v.median() < 1 and still.vx_error.median() < 5
