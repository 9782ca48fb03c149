"""The frames and the costs that the joint RAFT reads."""

import numpy as np
import pytest

from gdiv.raft.joint_costs import MAIN, SHORT, FramePair, list_pairs, plan_frames, sum_costs


@pytest.mark.slow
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
