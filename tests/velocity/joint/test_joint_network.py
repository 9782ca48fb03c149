"""The joint RAFT learns to measure, resumes, and is fit for a GPU."""

import shutil
from itertools import islice

import numpy as np
import pandas as pd
import pytest
import torch
import xarray as xr
from two_layers import DATES, MIDDLE, make_cube

from gdiv.raft.joint_network import JointRaft
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint import learning, tiles
from gdiv.velocity.joint.areas import load_levels
from gdiv.velocity.joint.costs import sum_costs, window_of_cells
from gdiv.velocity.joint.prediction import list_refinements, predict_levels

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def prepare(speed):
    frames = joint.prepare_frames(make_cube(speed, 1.0, masked=False, second=1)).compute()
    return frames, joint.label_frames(frames).compute()


def learn(training, steps=None):
    for costs, label in islice(training, steps):
        training.update(training.loss(training.predict(costs), label))
    return training.network


@pytest.fixture(scope="module")
def taught():
    return prepare(40)


@pytest.fixture(scope="module")
def network(taught, tmp_path_factory):
    return learn(joint.JointTraining(*taught, tmp_path_factory.mktemp("joint") / "raft", 120))


def test_the_untrained_network_finds_nothing_and_says_so(taught):
    frames, labels = taught
    velocity = joint.assess_motion(frames, joint.predict_frames(frames, JointRaft().eval()), labels)
    assert velocity.v.max() < 1 and (velocity["flags"] != 0).all()
    assert "train it for more steps" in velocity.notes


def test_a_network_that_misses_a_surge_does_not_vouch_for_the_mean():
    dates = DATES.append(DATES[3:] + pd.DateOffset(years=2))
    quiet, surging = (
        make_cube(30, 1.0, dates, masked=False, second=1, later=later) for later in (1, 4)
    )
    frames, steady = (joint.prepare_frames(each).compute() for each in (surging, quiet))
    slow = joint.label_frames(steady).compute()
    years = dict.fromkeys(joint.split_years(frames), slow)
    middle = joint.assess_motion(frames, slow, slow, years).isel(MIDDLE)
    assert not is_trusted(middle["flags"]).any()
    assert (abs(middle.annual_vx[-1] - 120) < 3 * middle.annual_vx_error[-1]).all()


def test_the_network_measures_a_speed_that_no_label_had(network):
    middle = joint.predict_frames(prepare(-60)[0], network).isel(MIDDLE).compute()
    assert np.hypot(middle.vx + 60, middle.vy).mean() < 9


def test_the_network_passes_its_controls(taught, network):
    expected = {"share": 1, "identical": 0, "reversed": -1, "shifted": 1}
    assert joint.control_network(*taught, network) == pytest.approx(expected, abs=0.25)


def test_an_interrupted_training_ends_with_the_same_weights(taught, tmp_path):
    whole = learn(joint.JointTraining(*taught, tmp_path / "whole", 6))
    learn(joint.JointTraining(*taught, tmp_path / "parts", 6), 4)
    resumed = learn(joint.JointTraining(*taught, tmp_path / "parts", 6), 3)
    torch.testing.assert_close(resumed.state_dict(), whole.state_dict())


def test_a_checkpoint_resumes_where_costs_and_weights_are_rounded_differently(
    taught, tmp_path, monkeypatch
):
    frames, labels = taught
    learn(joint.JointTraining(frames, labels, tmp_path / "state", 6), 4)

    def initialise_differently():
        network = JointRaft()
        network.context[0].weight.data *= 1 + 1e-6
        return network

    monkeypatch.setattr(learning, "JointRaft", initialise_differently)
    monkeypatch.setattr(tiles, "sum_costs", lambda *inputs: 1.001 * sum_costs(*inputs))
    assert joint.JointTraining(frames, labels, tmp_path / "state", 6).step == 3

    for changed in (frames, 1.1 * labels), (frames.isel(frame=slice(1, None)), labels):
        copy = shutil.copy(tmp_path / "state", tmp_path / "copy")
        with pytest.warns(UserWarning, match="from another run"):
            assert joint.JointTraining(*changed, copy, 6).step == 0


def test_changed_labels_of_the_years_begin_a_new_training(taught, tmp_path):
    years = joint.label_frames(taught[0], by_year=True).compute()
    arguments = *taught, tmp_path / "state", 6
    learn(joint.JointTraining(*arguments, label_years=years), 4)
    assert joint.JointTraining(*arguments, label_years=years.chunk(year=1)).step == 3
    with pytest.warns(UserWarning, match="from another run"):
        assert joint.JointTraining(*arguments, label_years=years.assign(vx=3 * years.vx)).step == 0


def test_the_last_refinement_is_the_map(taught, network):
    levels = load_levels(taught[0])
    flows = list_refinements(network, levels)
    assert len(flows) == network.config.iterations
    np.testing.assert_allclose(flows[-1], predict_levels(network, levels), atol=1e-4)


def test_the_network_confirms_no_motion_on_still_ice(network):
    frames, labels = prepare(0)
    velocity = joint.assess_motion(frames, joint.predict_frames(frames, network), labels)
    assert not is_trusted(velocity["flags"]).any()


def test_chunks_change_the_map_of_the_network_far_less_than_its_errors(network):
    cube = xr.concat([make_cube(40, 1.0, masked=False, second=1)] * 5, "x", data_vars="minimal")
    cube["x"] = cube.x.values[0] + 10 * np.arange(cube.sizes["x"])
    frames = joint.prepare_frames(cube).compute()
    whole, parts = (joint.predict_frames(frames, network, side) for side in (1024, 288))
    assert parts.v.data.npartitions > whole.v.data.npartitions
    assert np.hypot(parts.vx - whole.vx, parts.vy - whole.vy).max() < 1


def test_the_flow_survives_autocast_and_follows_the_device(taught, network, tmp_path):
    costs, _ = next(iter(joint.JointTraining(*taught, tmp_path / "raft", 1)))
    with torch.autocast("cpu", torch.bfloat16):
        rounded = network(costs)[-1]
    assert rounded.dtype == torch.float32
    assert (rounded - network(costs)[-1]).abs().mean() < 0.05
    with torch.device("meta"):  # a tensor that is made without a device would be there
        assert network(costs)[-1].isfinite().all()


def test_windows_of_cells_survive_a_training_that_flushes_tiny_numbers():
    cells = np.zeros((20, 20), bool)
    cells[0, :12] = cells[19, 0] = True
    torch.set_flush_denormal(True)
    try:
        assert (window_of_cells(cells, 1).diagonal() == 1).all()
    finally:
        torch.set_flush_denormal(False)
