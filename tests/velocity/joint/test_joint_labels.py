"""The joint labels find a known motion, whatever the chunks, and invent none."""

import dask
import numpy as np
import pandas as pd
import pytest
from passing_things import crowded_dates
from two_layers import MIDDLE, make_cube

from gdiv.imagery.local.own_data import StackError
from gdiv.velocity import joint
from gdiv.velocity.joint.contradiction import find_differing
from gdiv.velocity.joint.costs import sum_costs
from gdiv.velocity.joint.frames import Pair

pytestmark = [pytest.mark.push, pytest.mark.filterwarnings("ignore::UserWarning")]


def scenes(speed=40, **options):
    return make_cube(speed, 1.0, masked=False, second=1, **options)


def measure(cube):
    frames = joint.prepare_frames(cube).compute()
    return joint.assess_motion(frames, joint.label_frames(frames))


def test_the_costs_are_their_equation():
    images = np.random.default_rng(0).normal(size=(3, 40, 40)).astype("f4")
    cells = np.pad([[True]], 2)
    costs = sum_costs(images, [Pair(0, 1, 1.0), Pair(2, 0, -2.0)], cells, np.arange(-3.0, 4))
    forward = images[0, 16:24, 16:24] * images[1, 17:25, 14:22]
    back = images[2, 16:24, 16:24] * images[0, 14:22, 20:28]
    assert costs[0, 3 + 1, 3 - 2] == pytest.approx(forward.sum() + back.sum(), abs=1e-3)


@pytest.mark.parametrize("speed", [-40, 80, 200, 400])
def test_the_reach_follows_ice_under_a_pattern_that_stays(speed):
    middle = measure(scenes(speed, width=200)).isel(MIDDLE)
    assert np.hypot(middle.vx - speed, middle.vy).median() < 0.08 * abs(speed)
    assert (middle["flags"] == 0).mean() > 0.8


def test_down_in_the_image_is_south():
    cube = scenes(width=96)
    turned = cube.copy(data={name: each.values.swapaxes(-1, -2) for name, each in cube.items()})
    assert float(measure(turned).vy[48, 48]) == pytest.approx(-40, abs=4)


def test_ground_that_does_not_move_has_no_trusted_motion():
    assert (measure(scenes(0))["flags"] != 0).all()


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1])
def test_shuffled_dates_leave_no_trusted_motion(seed):
    cube = scenes(dates=crowded_dates())
    dates = np.random.default_rng(seed).permutation(cube.time.values)
    velocity = measure(cube.assign_coords(time=("scene", dates)))
    assert (velocity["flags"] != 0).all() and "check the dates" in velocity.notes


def test_pairs_of_days_measure_fast_ice():
    velocity = measure(scenes(1000, dates=pd.date_range("2021-07-01", periods=8, freq="10D")))
    assert float(velocity.vx.isel(MIDDLE).median()) == pytest.approx(1000, rel=0.08)
    assert "speeds are those of the season" in velocity.notes


def test_few_scenes_are_named_and_one_is_refused():
    cube = scenes().isel(scene=[0, 3])
    assert "2 scenes" in measure(cube).notes
    cube.reflectance[1] = np.nan
    with pytest.raises(StackError, match="scenes"):
        joint.prepare_frames(cube)


@pytest.mark.slow
def test_the_labels_are_lazy_and_the_same_in_chunks_on_two_workers():
    from distributed import Client

    frames = joint.prepare_frames(scenes(width=900)).compute()
    with dask.config.set(scheduler=lambda *_, **__: pytest.fail("computed")):
        parts = joint.label_frames(frames, chunks=300)
    assert parts.vx.data.npartitions == 3
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"):
        parts = parts.compute()
    np.testing.assert_allclose(parts.vx, joint.label_frames(frames).vx, atol=0.01)


def test_two_maps_differ_only_beyond_their_errors():
    labels = measure(scenes()).isel(MIDDLE)
    assert not find_differing(labels, labels.assign(vx=labels.vx + labels.vx_error), 2).any()
    assert find_differing(labels, labels.assign(vx=labels.vx / 5), 2).all()


@pytest.mark.parametrize("speed", [8, 40])
def test_single_years_of_slow_ice_have_a_note(speed):
    frames = joint.prepare_frames(scenes(speed)).compute()
    years = {year: joint.label_frames(each) for year, each in joint.split_years(frames).items()}
    velocity = joint.assess_motion(frames, joint.label_frames(frames), years=years)
    assert ("single years read too fast" in velocity.notes) == (speed < 10)


@pytest.mark.slow
def test_a_frame_without_texture_does_not_slow_the_second_step_of_the_ladder():
    cube = make_cube(15, 0.0, masked=False, second=1)
    frames = joint.prepare_frames(cube).compute()
    snow = np.random.default_rng(0).normal(size=frames.contrast.shape[1:])
    frames = frames.drop_dims("acquisition")
    frames.contrast[1] = frames.contrast.std().item() * snow
    middle = joint.climb_ladder(frames)["frames"].isel(MIDDLE).compute()
    assert float(middle.vx.median()) == pytest.approx(15, rel=0.1)
