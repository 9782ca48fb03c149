"""Samples and training of the RAFT for composites."""

import numpy as np
import pytest
import torch
from two_layers import make_cube

import gdiv
from gdiv.flow.raft.checkpoints import SHIPPED
from gdiv.flow.training.recipe import new_network
from gdiv.flow.training.scores import score_network, score_zero_motion
from training import composite_raft
from training.drawn_summers import DrawnSummers, label_summers
from training.real_ice import RealIce

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def batches():
    cube = make_cube()
    velocity = np.zeros((2, *cube.glacier.shape), np.float32)
    velocity[0] = 4 * np.clip((36 - abs(np.arange(96) - 47.5)) / 16, 0, 1)[:, None]
    images = cube.reflectance.values[:, None].repeat(2, 1)
    glacier = RealIce(images, None, None, velocity, cube.glacier.values)
    return composite_raft.SummerBatches(DrawnSummers([glacier], 12), [label_summers(cube, glacier)])


@pytest.mark.parametrize(("first", "left"), [(0, 0.3), (1, 0.7)], ids=["labelled", "drawn"])
def test_the_shipped_network_finds_the_motion_of_both_kinds_of_sample(batches, first, left):
    """Many drawn samples show no motion at all, so that the network learns its errors."""
    network, card = gdiv.load_weights(SHIPPED.with_stem("composites"))
    samples = list(zip(*(each.numpy() for each in batches(range(first, 48, 4))), strict=True))
    assert score_network(network, samples) < left * score_zero_motion(samples)
    assert not {"rhone", "zmutt"} & set(card["glaciers"])


def test_a_finished_training_is_not_repeated(batches, tmp_path, monkeypatch):
    monkeypatch.setattr(composite_raft, "HELD_OUT", range(2))
    first = gdiv.load_weights(composite_raft.train_on_summers(batches, 2, tmp_path))
    monkeypatch.setattr(torch.Tensor, "backward", None)
    again = gdiv.load_weights(composite_raft.train_on_summers(batches, 2, tmp_path))
    assert first[1] == again[1] and first[1]["history"][-1]["step"] == 2


def test_the_network_follows_its_device_and_half_precision():
    images = torch.rand(2, 1, 2, 64, 64)
    network = new_network("composites")
    with torch.autocast("cpu", torch.bfloat16):
        assert network(*images)[-1].isfinite().all()
    with torch.device("meta"):  # a tensor that is made on the default device would not fit
        assert network(*images)[-1].device.type == "cpu"
