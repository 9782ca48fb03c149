"""New networks: their seeds, their start, and their learning."""

import numpy as np
import pytest
import torch
from small_networks import MovedTextures, train

from gdiv.pixels.textures import fractal_texture
from gdiv.raft.pair_prediction import predict_flow
from gdiv.raft.paper_network import new_network
from gdiv.raft.training import training_config


def fingerprint(network):
    return b"".join(tensor.numpy().tobytes() for tensor in network.state_dict().values())


def test_the_seed_alone_determines_the_weights():
    state = torch.get_rng_state()
    first, again, other = (fingerprint(new_network("narrow", seed)) for seed in (1, 1, 2))
    assert first == again != other and torch.equal(state, torch.get_rng_state())


@pytest.mark.slow
def test_a_network_fits_a_batch():
    texture = fractal_texture(256, 1.3, seed=3)
    pair = np.stack([texture[8:56, 8:56], texture[10:58, 5:53]])
    flow = np.ones_like(pair) * np.float32([3, -2])[:, None, None]
    samples = [(pair, flow)]
    batch = torch.from_numpy(pair[None]), torch.from_numpy(flow[None])
    network = new_network("narrow")
    before = np.hypot(3, 2)
    history = train(network, lambda _: batch, training_config(24, 1), validation=samples)
    assert history[-1]["validation"] < 0.6 * before


def test_the_narrow_network_has_the_design_of_the_original_and_starts_from_zero():
    narrow, paper = new_network("narrow"), new_network("paper")
    assert narrow.config.levels > 1
    assert [name for name, _ in narrow.named_children()] == [n for n, _ in paper.named_children()]
    ((pair, _),) = MovedTextures().samples(1)
    assert not predict_flow(narrow, *pair).any()


@pytest.mark.parametrize(("right", "down"), [(1, 0), (-1, 0), (0, 1), (0, -1)])
def test_the_direction_of_a_peak_reaches_the_head_of_the_untrained_update(right, down):
    update = new_network("narrow").update
    costs, state, flow = torch.zeros(1, 50, 9, 9), torch.zeros(1, 24, 9, 9), torch.zeros(1, 2, 9, 9)
    costs[:, 5 * (2 + down) + 2 + right] = 2
    state, _ = update(state, update.prepare(state), costs, flow)
    signed = update.head[0](state)[0, [0, 2], 4, 4]
    assert (signed / signed.norm()).tolist() == pytest.approx([right, down], abs=0.2)
