"""Blend the predictions of blocks, with any default type of PyTorch."""

import numpy as np
import pytest
import torch
from small_networks import make_network
from texture_pairs import shift_texture

import gdiv
from gdiv.paper.displacement import block_windows
from gdiv.raft.pair_prediction import blend_blocks

IMAGES = shift_texture(2, 1, 64)
RAMP = np.indices((300, 410), np.float32).sum(0)


def test_blocks_that_agree_keep_their_values():
    blended = blend_blocks(lambda *both: np.stack(both), RAMP, -RAMP, 128, 32)
    np.testing.assert_allclose(blended, [RAMP, -RAMP], rtol=1e-5)


def test_blocks_that_disagree_leave_no_seam():
    def predict_mean(image, _):
        return np.full_like(image, image.mean())[None]

    blended = blend_blocks(predict_mean, RAMP, RAMP, 128, 32)[0]
    cut = np.empty_like(RAMP)
    for window in block_windows(RAMP.shape, 128, 32):
        cut[window.inner] = RAMP[window.outer].mean()
    for axis in (0, 1):
        assert abs(np.diff(blended, axis=axis)).max() < abs(np.diff(cut, axis=axis)).max() / 20


@pytest.mark.parametrize("default", [torch.float64, torch.float16])
def test_a_network_is_loaded_and_run_with_any_default_type_and_leaves_it(default, tmp_path):
    gdiv.save_weights(make_network(), tmp_path / "weights")
    expected = gdiv.predict_flow(make_network(), *IMAGES)
    torch.set_default_dtype(default)
    try:
        flow = gdiv.predict_flow(gdiv.load_weights(tmp_path / "weights")[0], *IMAGES)
        assert torch.get_default_dtype() == default
    finally:
        torch.set_default_dtype(torch.float32)
    assert flow.any() and np.array_equal(flow, expected)
