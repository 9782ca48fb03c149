"""The frames and the costs that the joint RAFT reads."""

import numpy as np
import pytest
import torch
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.raft.joint_costs import MAIN, SHORT, FramePair, list_pairs, plan_frames, sum_costs
from gdiv.raft.joint_network import Costs
from gdiv.raft.joint_training import draw_variation


def test_the_costs_are_their_equation():
    images = np.random.default_rng(0).normal(size=(2, 32, 32)).astype(np.float32)
    cells = np.zeros((4, 4), bool)
    cells[1, 2] = True
    (costs,) = sum_costs(images, [FramePair(0, 1, 2.0)], cells, np.arange(-2.0, 3))
    for down, right in np.ndindex(5, 5):
        moved = np.roll(images[1], (4 - 2 * down, 4 - 2 * right), (0, 1))
        assert costs[down, right] == pytest.approx((images[0] * moved)[8:16, 16:24].sum(), abs=1e-3)


def test_close_scenes_of_one_orbit_form_a_frame_and_pairs_stay_within_their_orbit():
    years, orbits = np.array([0, 0.02, 0.04, 1, 1.02]), np.array([0, 1, 0, 0, 1])
    weights, time, geometry = plan_frames(years, orbits)
    assert (weights > 0).sum(1).tolist() == [2, 1, 1, 1]
    assert time == pytest.approx([0.02, 0.02, 1, 1.02])
    pairs = list_pairs(time, geometry, SHORT, MAIN)
    assert [sorted(pair[:2]) for pair in pairs] == [[0, 2], [1, 3]]


@pytest.mark.parametrize("seed", range(6))
def test_a_varied_tile_has_the_peak_of_its_costs_at_its_label(seed):
    planes = torch.zeros(4, 4, 15, 15)
    planes[:, :, 7 - 1, 7 + 2] = 1
    flow = torch.tensor([2.0, -1.0]).view(2, 1, 1).expand(2, 32, 32)
    variation = draw_variation(np.random.default_rng(seed))._replace(shift=[1, -3])
    costs = variation.of_costs(Costs(planes, planes, planes, torch.ones(32, 32)))
    down, right = divmod(int(costs.moving[0, 0].argmax()), 15)
    assert [right - 7, down - 7] == variation.of_flow(flow)[:, 0, 0].tolist()


def test_the_network_that_is_set_by_hand_finds_the_motion_of_the_frames():
    cube = make_cube(40, 0.3, masked=False, second=1)
    middle = gdiv.velocity_from_raft(cube, network=gdiv.set_by_hand()).isel(MIDDLE)
    assert [middle.vx.median(), middle.vy.median()] == pytest.approx([40, 0], abs=6)
