"""Save and load weights."""

import json
from dataclasses import asdict, replace

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file
from small_networks import TINY, make_network

from gdiv import predict_flow, predict_pairs
from gdiv.catalog import Chain
from gdiv.raft import weights
from gdiv.raft.joint_network import JointRaft
from gdiv.raft.training import TrainConfig, Training

#: Sizes that earlier releases stored with every RAFT, with the values of a network that still runs.
FORMER = {"fine": 0, "windows": [3, 5, 9], "reach": 0, "first_flow": False, "errors": False}
#: Tensors of layers that gdiv no longer has.
TENSORS = {"sharpness": torch.tensor(2.7), "update.head.0.weight": torch.arange(6.0).view(2, 3)}


def test_saved_weights_load_unchanged(tmp_path):
    network = make_network().eval()
    weights.save_weights(network, tmp_path / "w.safetensors", steps=1)
    loaded, card = weights.load_weights(tmp_path / "w.safetensors")
    assert card == {"steps": 1} and loaded.config == TINY
    pair = np.random.default_rng(0).normal(size=(2, 40, 40)).astype(np.float32)
    assert np.array_equal(predict_flow(network, *pair), predict_flow(loaded, *pair))


@pytest.mark.parametrize(
    "fault", ["missing", "no safetensors", "other file", "truncated", "other sizes"]
)
def test_invalid_weights_raise_an_error(tmp_path, fault):
    path = tmp_path / "bad.safetensors"
    weights.save_weights(make_network(), path)
    whole = path.read_bytes()
    if fault == "missing":
        path.unlink()
    elif fault == "no safetensors":
        path.write_bytes(b"not weights")
    elif fault == "other file":
        save_file({"weight": torch.zeros(2)}, path)
    elif fault == "truncated":
        path.write_bytes(whole[: len(whole) // 2])
    else:
        metadata = {"config": json.dumps({**make_network().config.__dict__, "hidden": 24})}
        save_file(
            {k: v.contiguous() for k, v in make_network().state_dict().items()}, path, metadata
        )
    message = "build that network" if fault == "other sizes" else "holds no gdiv weights"
    with pytest.raises(ValueError, match=message):
        weights.load_weights(path)


def test_a_changed_raft_that_was_stored_with_the_usual_sizes_opens_into_its_module(tmp_path):
    """Release 1.0.0 stored any RAFT in this way."""
    saved, given = make_network(), make_network()
    for network in (saved, given):
        network.update.head.append(torch.nn.Conv2d(2, 2, 1))
    torch.nn.init.ones_(saved.update.head[-1].weight)
    tensors = {name: each.contiguous() for name, each in saved.state_dict().items()}
    save_file(tensors, tmp_path / "old", {"config": json.dumps(saved.config.__dict__)})
    assert (weights.load_weights(tmp_path / "old", given)[0].update.head[-1].weight == 1).all()


def store(path, sizes, tensors):
    """Write weights as earlier releases did."""
    metadata = {"config": json.dumps(sizes), "card": json.dumps({"data": "a glacier"})}
    save_file({key: tensor.contiguous() for key, tensor in tensors.items()}, path, metadata)
    return path


def test_stored_networks_whose_layers_remain_still_run(tmp_path):
    network = make_network(replace(TINY, cosines=False))
    sizes = asdict(network.config) | FORMER
    del sizes["cosines"]
    loaded, _ = weights.load_weights(store(tmp_path / "pairs", sizes, network.state_dict()))
    pair = np.random.default_rng(0).normal(size=(2, 40, 40))
    assert np.array_equal(predict_flow(loaded, *pair), predict_flow(network, *pair))

    network = JointRaft()
    sizes = asdict(network.config) | FORMER | {"reach": 4, "first_flow": True}
    loaded, _ = weights.load_weights(store(tmp_path / "joint", sizes, network.state_dict()))
    assert isinstance(loaded, JointRaft) and loaded.config == network.config


@pytest.fixture(params=[{"reach": 4}, {"stride": 2}, None])
def retired(request, tmp_path):
    """A loaded network whose layers are gone; without a change of sizes, the pretrained one."""
    sizes = {"channels": 1, "learned_features": 3, "hidden": 32, "iterations": 5}
    if request.param:
        sizes = asdict(TINY) | FORMER | request.param
    with pytest.warns(UserWarning, match="cannot predict.*state_dict") as caught:
        network, card = weights.load_weights(store(tmp_path / "retired", sizes, TENSORS))
    assert [each.filename for each in caught] == [__file__] and card == {"data": "a glacier"}
    return network


def test_a_network_whose_layers_are_gone_keeps_its_tensors_and_sizes(retired, tmp_path):
    torch.testing.assert_close(dict(retired.state_dict()), TENSORS)
    weights.save_weights(retired, tmp_path / "again")
    torch.testing.assert_close(load_file(tmp_path / "again"), TENSORS)
    with pytest.warns(UserWarning, match="cannot predict"):
        assert weights.load_weights(tmp_path / "again")[0].sizes == retired.sizes


def test_a_network_whose_layers_are_gone_refuses_to_run_and_names_the_remedy(retired, tmp_path):
    images = torch.zeros(2, 32, 32)
    uses = [
        lambda: retired(*images),
        lambda: predict_flow(retired, *images.numpy()),
        lambda: predict_pairs(None, None, Chain(), retired),
        lambda: Training(retired, None, TrainConfig(), tmp_path / "state"),
    ]
    for use in uses:
        with pytest.raises(ValueError, match="no longer .*layers.*velocity_from_raft"):
            use()


def test_weights_replace_only_weights_of_gdiv(tmp_path):
    path = tmp_path / "w.safetensors"
    save_file({"a": torch.ones(1)}, path, {"config": "{}", "card": "{}"})  # before format 2
    for _ in range(2):
        weights.save_weights(make_network(), path)
    save_file({"a": torch.ones(1)}, path)
    with pytest.raises(FileExistsError, match="choose another name"):
        weights.save_weights(make_network(), path)
