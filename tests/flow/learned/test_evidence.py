"""Proposals and normal equations of the learned solver, without any network."""

import numpy as np
import pytest
from texture_pairs import move_texture, shift_texture

from gdiv.flow.learned.evidence import Evidence

INNER = (..., slice(12, -12), slice(12, -12))


@pytest.mark.parametrize("shift", [(0.3, 0), (0, -0.3), (5.2, 2.4)])
def test_every_band_points_to_the_remaining_motion(shift):
    shift = np.array(shift)[:, None, None]
    start = np.broadcast_to(np.round(shift), (2, 64, 64)).astype(np.float32)
    equations, features = Evidence(*move_texture(shift)).measure(start)
    for xx, xy, yy, xt, yt in equations[INNER].sum((2, 3)):
        step = -np.linalg.solve([[xx, xy], [xy, yy]], [xt, yt])
        np.testing.assert_allclose(step, (shift - np.round(shift)).ravel(), atol=0.07)
    assert np.isfinite(features).all()


def test_the_proposal_that_is_right_has_the_least_difference():
    proposals, cells, _ = Evidence(*shift_texture(22, -4)).propose()
    np.testing.assert_allclose(np.median(proposals[2][INNER], (1, 2)), (22, -4), atol=0.2)
    difference = cells[::4][INNER].mean((1, 2))
    assert difference.argmin() == 2 and difference[2] < -0.8 and difference[0] > 0.8


def test_gaps_add_no_equations():
    reference, secondary = (image.copy() for image in shift_texture(0, 0, 64))
    reference[:32], secondary[:, :32] = np.nan, np.inf
    equations, features = Evidence(reference, secondary).measure(np.zeros((2, 32, 32), "f4"))
    assert not equations[..., :16, :].any() and not equations[..., :16].any()
    assert (equations[:, 0, 16:-1, 16:-1] > 0).all() and np.isfinite(features).all()
