"""The parts of the joint RAFT with learned features, before any training."""

import numpy as np
import pytest
import torch
from gdiv.flow.raft.feature_raft import FeatureRaft

import gdiv
from gdiv.flow.raft.checkpoints import fingerprint
from gdiv.flow.raft.joint import Costs


@pytest.fixture
def network():
    torch.manual_seed(0)
    return FeatureRaft().eval()


@pytest.fixture
def costs():
    """Noise, with a faint peak at five pixels to the right and three up in every cell."""
    generator = torch.Generator().manual_seed(0)
    moving, main, long = (torch.randn(1, 16, 16, n, n, generator=generator) for n in (25, 15, 15))
    moving[..., 8:11, 16:19] += 2 * torch.outer(*[torch.tensor([0.5, 1, 0.5])] * 2)
    return Costs(moving, main, long, torch.ones(1, 128, 128))


@pytest.fixture
def guide():
    return 30 * torch.randn(1, 3, 128, 128, generator=torch.Generator().manual_seed(1))


def test_the_untrained_network_keeps_its_guide(network, costs, guide):
    torch.testing.assert_close(network(costs, guide)[-1], guide[:, :2])


def test_the_beliefs_find_a_peak_that_single_cells_miss(network, costs):
    _, odds = network.beliefs(costs.moving, torch.ones(1, 16, 16, 1))
    alone, together = (each.flatten(3).argmax(3) == 9 * 25 + 17 for each in (costs.moving, odds))
    assert alone.float().mean() < 0.2
    assert together.float().mean() > 0.7


def test_features_are_zero_without_data_and_have_no_mean(network):
    images = np.random.default_rng(0).normal(size=(1, 32, 48)).astype("f4")
    images[..., 24:] = 0
    features = network.features.encode(images)
    assert not features[..., 24:].any()
    assert abs(features[..., :24].mean((1, 2, 3))).max() < 0.1 * features[..., :24].std()


def test_the_flow_survives_autocast_and_follows_the_device(network, costs, guide):
    torch.nn.init.normal_(network.trust.weight, std=0.1)
    flow = network(costs, guide)[-1]
    with torch.autocast("cpu", torch.bfloat16):
        torch.testing.assert_close(network(costs, guide)[-1], flow)
    with torch.device("meta"):  # a tensor that is made without a device would be there
        torch.testing.assert_close(network(costs, guide)[-1], flow)


def test_its_weights_load_again(network, tmp_path):
    gdiv.save_weights(network, tmp_path / "weights")
    assert fingerprint(gdiv.load_weights(tmp_path / "weights")[0]) == fingerprint(network)


@pytest.mark.parametrize(("speed", "is_corrected"), [(8, True), (16, False)])
def test_only_ice_within_the_reach_of_the_costs_is_corrected(network, costs, speed, is_corrected):
    torch.nn.init.normal_(network.trust.weight, std=0.1)
    guide = torch.full((1, 3, 128, 128), float(speed))
    assert (network(costs, guide)[-1] != speed).any() == is_corrected


def test_slow_ice_is_corrected_alike_beside_any_ice_beyond_the_reach(network, costs):
    torch.nn.init.normal_(network.trust.weight, std=0.1)

    def correct_beside(speed):
        guide = torch.full((1, 3, 128, 128), 2.0)
        guide[:, 0, :, 96:], guide[:, 1] = speed, 0
        return network(costs, guide)[-1][..., :48]

    torch.testing.assert_close(correct_beside(20), correct_beside(80))
