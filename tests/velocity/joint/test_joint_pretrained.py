"""The shipped joint RAFT maps synthetic ice without training, and can be trained further."""

from itertools import islice

import numpy as np
import pandas as pd
import pytest
import torch
import xarray as xr
from gdiv.velocity.joint.guide import PRETRAINED, load_pretrained
from two_layers import MIDDLE, make_cube

from gdiv.flow.raft.checkpoints import fingerprint, load_weights
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.areas import load_levels
from gdiv.velocity.joint.prediction import list_refinements, predict_levels

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def prepare(speed):
    return joint.prepare_frames(make_cube(speed, 1.0, masked=False, second=1)).compute()


@pytest.fixture(scope="module")
def taught():
    frames = prepare(40)
    return frames, joint.label_frames(frames).compute()


def test_the_weights_are_small_and_have_not_seen_the_glaciers_of_the_test():
    assert PRETRAINED.stat().st_size < 1e6
    assert {"rhone", "zmutt", "ischmeer"}.isdisjoint(load_weights(PRETRAINED)[1]["glaciers"])


def test_loading_it_leaves_the_random_numbers_alone():
    state = torch.get_rng_state()
    load_pretrained()
    assert torch.equal(torch.get_rng_state(), state)


@pytest.mark.parametrize("speed", [20, -60, 110, 180])
def test_it_measures_slow_ice_and_ice_beyond_its_reach(speed):
    middle = joint.predict_frames(prepare(speed)).isel(MIDDLE).compute()
    assert np.hypot(middle.vx - speed, middle.vy).mean() < 0.15 * abs(speed)


def test_it_confirms_no_motion_on_still_ice():
    frames = prepare(0)
    velocity = joint.assess_motion(frames, joint.predict_frames(frames))
    assert velocity.v.mean() < 2
    assert not is_trusted(velocity["flags"]).any()


@pytest.mark.parametrize(
    "scenes",
    [
        {"speed": 120, "pixel": 30},
        {"speed": 900, "dates": pd.to_datetime(["2020-08-01", "2020-08-17"])},
    ],
)
def test_it_returns_its_guide_on_scenes_that_it_has_not_learned(scenes):
    frames = joint.prepare_frames(make_cube(standing=0, masked=False, second=1, **scenes)).compute()
    with pytest.warns(UserWarning, match="this map is its guide"):
        motion = joint.predict_frames(frames)
    xr.testing.assert_equal(motion.vx, joint.label_frames(frames).vx)
    assert motion.vx.isel(MIDDLE).mean() == pytest.approx(scenes["speed"], rel=0.05)
    with pytest.warns(UserWarning, match="this map is its guide"):
        given = joint.predict_frames(frames, labels=motion.assign(vx=motion.vx + 1))
    xr.testing.assert_equal(given.vx, motion.vx + 1)  # it is not solved again


def test_it_passes_the_controls(taught):
    expected = {"share": 1, "identical": 0, "reversed": -1, "shifted": 1}
    assert joint.control_network(*taught, load_pretrained()) == pytest.approx(expected, abs=0.2)


def test_chunks_change_its_map_far_less_than_its_errors():
    cube = xr.concat([make_cube(40, 1.0, masked=False, second=1)] * 5, "x", data_vars="minimal")
    cube["x"] = cube.x.values[0] + 10 * np.arange(cube.sizes["x"])
    frames = joint.prepare_frames(cube).compute()
    whole, parts = (joint.predict_frames(frames, chunks=side) for side in (1024, 288))
    assert parts.v.data.npartitions > whole.v.data.npartitions
    assert np.hypot(parts.vx - whole.vx, parts.vy - whole.vy).max() < 1


def test_the_last_refinement_is_the_map(taught):
    network, levels = load_pretrained(), load_levels(taught[0])
    flows = list_refinements(network, levels)
    assert len(flows) == network.config.iterations
    np.testing.assert_allclose(flows[-1], predict_levels(network, levels), atol=1e-4)


def test_a_training_starts_from_it_keeps_its_encoder_and_resumes(taught, tmp_path):
    def learn(name, steps):
        training = joint.JointTraining(*taught, tmp_path / name, 6, pretrained=True)
        for costs, label in islice(training, steps):
            training.update(training.loss(training.predict(costs), label))
        return training.network

    tuned, shipped = learn("whole", None), load_pretrained()
    assert fingerprint(tuned) != fingerprint(shipped)
    assert fingerprint(tuned.features) == fingerprint(shipped.features)
    assert abs(joint.predict_frames(taught[0], tuned).vx.isel(MIDDLE) - 40).mean() < 4
    learn("parts", 4)
    torch.testing.assert_close(learn("parts", 3).state_dict(), tuned.state_dict())
