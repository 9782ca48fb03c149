"""The joint recipe as one call, and the preparation that it shares with the stack; synthetic."""

import numpy as np
import pytest
import xarray as xr
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def test_one_call_trains_a_network_and_maps_every_year(tmp_path):
    cube, checkpoint = make_cube(masked=False), tmp_path / "joint.safetensors"
    velocity = gdiv.velocity_from_raft(cube, steps=80, checkpoint=checkpoint)
    middle = velocity.isel(MIDDLE)
    assert float(middle.vx.median()) == pytest.approx(40, rel=0.1)
    assert is_trusted(middle["flags"]).mean() > 0.9
    assert list(gdiv.annual_velocity(velocity).year) == [2021, 2022]
    assert checkpoint.exists()


def test_one_call_refuses_a_training_without_steps():
    with pytest.raises(ValueError, match="at least one step"):
        gdiv.velocity_from_raft(make_cube(), steps=0)


def test_enlarged_images_are_flagged_and_the_stack_is_named():
    coarse = make_cube(120, masked=False, pixel=30)
    cube = coarse.isel({axis: np.arange(coarse.sizes[axis]).repeat(3) for axis in "yx"})
    cube["y"] = coarse.y.values[0] + 10 - 10 * np.arange(cube.sizes["y"])
    cube["x"] = coarse.x.values[0] - 10 + 10 * np.arange(cube.sizes["x"])
    frames = joint.prepare_frames(cube).compute()
    with pytest.warns(UserWarning, match="enlarged from pixels of about 30 m.*velocity_from_stack"):
        velocity = joint.assess_motion(frames, joint.label_frames(frames), label_years={})
    assert not is_trusted(velocity["flags"]).any()


def test_ice_around_the_outline_is_not_taken_for_stable_ground():
    cube = make_cube(masked=False, standing=0.5, width=176)
    cube["glacier"] = cube.glacier & (abs(cube.x - cube.x.mean()) < 300)
    cube["stable"] = ~cube.glacier
    frames = joint.prepare_frames(cube).compute()
    assert "stable ground does not agree" in frames.attrs["notes"]
    assert float(joint.label_frames(frames).compute().vx[36:60, 70:106].median()) > 35


def test_without_the_stationary_layer_only_the_motion_joins_two_summers():
    frames = joint.prepare_frames(make_cube()).compute()
    first, second = (
        frames.isel(frame=frames.season == year).mean("frame") for year in (2020, 2021)
    )

    def correlate(one, other):
        return float(xr.corr(one.isel(MIDDLE), other.isel(MIDDLE)))

    before, after = (each.contrast - each.stationary for each in (first, second))
    assert correlate(first.contrast, second.contrast) > 0.5
    assert correlate(before, after) < 0.1
    assert correlate(before, after.shift(x=-4)) > 0.4
