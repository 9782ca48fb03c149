"""The verdict holds for every pixel, and still ice is a result."""

import json

import numpy as np
import pytest
import xarray as xr
from passing_things import crowded_dates
from two_layers import make_cube

import gdiv
from gdiv.jobs.solving import solve_into
from gdiv.maps.flags import FLAGS, has_flag, is_trusted
from gdiv.stack.summary import format_stack
from gdiv.stack.verdict import give_verdict

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def mostly_cloud():
    """A long glacier that shows its texture only at its head."""
    cube = make_cube(standing=0.3, width=560, masked=False)
    noise = 0.4 * 1.1 ** np.random.default_rng(0).normal(size=cube.reflectance.shape)
    hidden = cube.glacier & (cube.x > cube.x[30])
    return cube.assign(reflectance=cube.reflectance.where(~hidden, noise))


@pytest.mark.parametrize("fill", [True, False])
@pytest.mark.parametrize("is_stored", [False, True], ids=["in memory", "stored"])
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
    velocity = gdiv.velocity_from_stack(mostly_cloud())
    assert float(velocity.vx[40:56, 8:20].mean()) == pytest.approx(40, abs=4)
    assert velocity.verdict and (velocity["flags"] != 0).all()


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
    assert "of the ice has no data" in verdict and "add clear scenes" not in verdict


def test_a_result_on_a_part_of_the_ice_names_the_rest():
    cube = make_cube(standing=0.3, masked=False, width=200)
    cube["reflectance"] = cube.reflectance.where(cube.x < cube.x[70])
    velocity = gdiv.velocity_from_stack(cube)
    assert not velocity.verdict and "% of the ice has no data" in velocity.notes


@pytest.mark.parametrize(
    ("flag", "remedy"), [("against_slope", "elevation model"), ("uncertain", "further apart")]
)
def test_a_confirmed_motion_that_is_doubted_later_has_its_own_cure(flag, remedy):
    flags = xr.DataArray(np.full(100, FLAGS[flag]))
    verdict = give_verdict(xr.Dataset({"flags": flags, "vx": 40.0 + 0 * flags}), None)
    assert remedy in verdict and "no motion" not in verdict and "add clear scenes" not in verdict
