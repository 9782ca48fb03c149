"""The matcher of a network alone."""

import numpy as np
import torch
from small_networks import make_network
from texture_pairs import shift_texture

from gdiv.flow.matchers.raft_alone import MATCHER
from gdiv.flow.raft.checkpoints import load_weights, save_weights
from gdiv.flow.raft.prediction import predict_flow


def test_the_flow_is_that_of_the_shipped_or_the_given_network(tmp_path):
    images = shift_texture(3, -2)
    assert np.array_equal(MATCHER.match(*images), predict_flow(load_weights()[0], *images))
    save_weights(make_network(), tmp_path / "mine")
    own = MATCHER.match(*images, network=tmp_path / "mine")
    assert np.array_equal(own, predict_flow(make_network(), *images))


def test_tiles_join_without_seams_and_those_without_data_have_no_motion():
    reference, secondary = (image[:96, :128].copy() for image in shift_texture(3, -2))
    reference[:, 80:] = np.nan
    u, v = MATCHER.match(reference, secondary, tile=64)
    assert np.hypot(u - 3, v + 2)[16:-16, 16:64].max() < 0.5
    assert not u[:, 96 + 16 :].any()  # beyond the halo of the last tile with data


def test_a_network_is_loaded_and_run_whatever_the_default_type_of_torch():
    images = shift_texture(3, -2)
    expected = predict_flow(load_weights()[0], *images)
    torch.set_default_dtype(torch.float64)
    try:
        assert np.array_equal(predict_flow(load_weights()[0], *images), expected)
    finally:
        torch.set_default_dtype(torch.float32)
