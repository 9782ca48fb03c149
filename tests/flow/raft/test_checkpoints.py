"""Save and load weights."""

import json

import numpy as np
import pytest
import torch
from safetensors.torch import save_file
from small_networks import TINY, make_network

from gdiv.flow.raft import checkpoints
from gdiv.flow.raft.prediction import predict_flow


def test_saved_weights_load_unchanged(tmp_path):
    network = make_network().eval()
    checkpoints.save_weights(network, tmp_path / "w.safetensors", steps=1)
    loaded, card = checkpoints.load_weights(tmp_path / "w.safetensors")
    assert card == {"steps": 1} and loaded.config == TINY
    pair = np.random.default_rng(0).normal(size=(2, 40, 40)).astype(np.float32)
    assert np.array_equal(predict_flow(network, *pair), predict_flow(loaded, *pair))


def test_saved_weights_are_not_replaced_by_a_checkpoint(tmp_path):
    network = make_network()
    path = tmp_path / "new" / "mine.safetensors"
    checkpoints.save_weights(network, path)
    optimiser = torch.optim.AdamW(network.parameters())
    for other in (path, path.parent):
        with pytest.raises(ValueError, match=r"is not a gdiv.train_network checkpoint"):
            checkpoints.resume(network, optimiser, "run", other, "cpu")


@pytest.mark.parametrize(
    "fault", ["missing", "no safetensors", "other file", "truncated", "other sizes"]
)
def test_invalid_weights_raise_an_error(tmp_path, fault):
    path = tmp_path / "bad.safetensors"
    checkpoints.save_weights(make_network(), path)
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
    with pytest.raises(ValueError, match="holds no gdiv weights"):
        checkpoints.load_weights(path)


def test_damaged_progress_is_not_taken_for_a_new_training(tmp_path):
    from safetensors.torch import save_file

    network, path = make_network(), tmp_path / "state.safetensors"
    weights = {f"network.{name}": each.contiguous() for name, each in network.state_dict().items()}
    save_file(weights, path, {"run": "run", "history": "[]", "losses": "[0.3,"})
    with pytest.raises(ValueError, match="use another file"):
        checkpoints.resume(network, torch.optim.AdamW(network.parameters()), "run", path, "cpu")
