"""The small RAFT and its recipe: learning from random weights, and resuming."""

import numpy as np
import pytest
import torch
from small_networks import TEXTURES, make_renderer

from gdiv.flow.raft.checkpoints import fingerprint
from gdiv.flow.training.loop import Training, sequence_loss, train_network, valid_pixels
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.flow.training.scores import score_network, score_zero_motion


def test_the_seed_alone_determines_the_weights():
    state = torch.get_rng_state()
    first, again, other = (fingerprint(new_network("small", seed)) for seed in (1, 1, 2))
    assert first == again != other and torch.equal(state, torch.get_rng_state())


@pytest.mark.slow
def test_the_small_network_fits_a_batch(tmp_path):
    texture = TEXTURES[0].astype(np.float32)
    pair = np.stack([texture[8:56, 8:56], texture[10:58, 5:53]])
    flow = np.ones_like(pair) * np.float32([3, -2])[:, None, None]
    samples = [(pair, flow)]
    batch = torch.from_numpy(pair[None]), torch.from_numpy(flow[None])
    network = new_network("small")
    before = min(score_network(network, samples), score_zero_motion(samples))
    history = train_network(
        network, lambda _: batch, samples, training_config(24, 1), tmp_path / "state"
    )
    assert history[-1]["validation"] < 0.6 * before


def test_an_interrupted_loop_of_ones_own_resumes_and_equals_train_network(tmp_path):
    draw, config = make_renderer().draw, training_config(4, 2)
    whole = new_network("small")
    train_network(whole, draw, [], config, tmp_path / "whole")
    for batches in (3, 4):
        network = new_network("small")
        training = Training(network, draw, [], config, tmp_path / "parts")
        for _, (pair, flow) in zip(range(batches), training, strict=False):
            training.update(sequence_loss(training.predict(pair), flow, valid_pixels(pair, flow)))
    assert fingerprint(network) == fingerprint(whole) and not network.training
    seconds = [row["seconds"] for row in training.history]
    assert len(seconds) == 4 and seconds == sorted(set(seconds))


def test_a_loop_without_an_update_is_refused(tmp_path):
    training = Training(
        new_network("small"), make_renderer().draw, [], training_config(2), tmp_path / "s"
    )
    with pytest.raises(RuntimeError, match="call training.update"):
        list(training)
