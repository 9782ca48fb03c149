"""Any module that maps two images to a list of flows trains, predicts, and is stored as itself."""

import time

import numpy as np
import pytest
import torch
import xarray as xr
from small_networks import TINY, MovedTextures, make_network, train
from texture_pairs import shift_texture
from torch import nn
from velocity_fields import make_pair_table

import gdiv
from gdiv.catalog import Chain
from gdiv.raft.joint_network import JointRaft
from gdiv.raft.paper_network import Raft
from gdiv.raft.training import TrainConfig

IMAGES = np.float32(shift_texture(2, 1, 64))


class Plain(nn.Module):
    """It bears neither NaN nor odd sides, and has a state and random numbers of its own."""

    def __init__(self, activation=nn.ReLU, width=12):
        super().__init__()
        torch.manual_seed(0)
        self.layers = nn.Sequential(
            nn.Conv2d(2, width, 8, 8),
            nn.BatchNorm2d(width),
            activation(),
            nn.Dropout(0.2),
            nn.ConvTranspose2d(width, 2, 8, 8),
        )

    def forward(self, reference, secondary):
        return [self.layers(torch.cat([reference, secondary], 1))]


class Function(nn.Module):
    def __init__(self, function):
        super().__init__()
        self.function = function

    def forward(self, reference, secondary):
        return self.function(reference, secondary)


def draw_with_gaps(numbers):
    pair, flow = MovedTextures(44).draw(numbers)
    pair[..., :9] = torch.nan
    return pair, torch.ones_like(flow)


def test_a_plain_module_learns_from_tiles_with_gaps_and_of_any_size():
    network, config = Plain(), TrainConfig(steps=40, batch=2, rate=0.05, validate_every=5)
    validation = [tuple(each[0] for each in draw_with_gaps([99]))]
    first, *_, last = train(network, draw_with_gaps, config, validation=validation)
    assert last["validation"] < 0.3 * first["validation"]


def test_a_module_with_dropout_and_running_means_resumes_exactly(tmp_path):
    config = TrainConfig(steps=6, batch=2, rate=0.01, validate_every=2)
    whole = Plain()
    train(whole, draw_with_gaps, config)
    training = gdiv.Training(Plain(), draw_with_gaps, config, tmp_path / "state", title="")
    for pair, flow in training:
        valid = gdiv.valid_pixels(pair, flow)
        training.update(gdiv.sequence_loss(training.predict(pair), flow, valid))
        if training.step == 5:
            break
    train(resumed := Plain(), draw_with_gaps, config, tmp_path / "state")
    torch.testing.assert_close(resumed.state_dict(), whole.state_dict(), rtol=0, atol=0)


@pytest.mark.parametrize("shape", [(20, 31), (300, 517)])
def test_tiles_return_to_their_places_and_gaps_are_zero(shape):
    shapes = []

    def repeat(reference, secondary):
        shapes.append(reference.shape[2:])
        return [torch.cat([reference, secondary], 1)]

    images = np.random.default_rng(0).normal(size=(2, *shape)).astype(np.float32)
    images[:, 3:8] = np.nan
    flow = gdiv.predict_flow(Function(repeat), *images)
    np.testing.assert_allclose(flow, np.nan_to_num(images), atol=1e-5)
    assert set(shapes) == {(64, 64) if shape[0] < 64 else (256, 256)}


def test_pairs_are_matched_in_evaluation_mode_with_the_weights_of_the_call():
    network = Plain().train()
    expected = gdiv.predict_flow(network, *IMAGES)
    network.activations = [2 * network.layers[0].weight]  # as a training can leave them
    cube = xr.Dataset({"reflectance": (("scene", "y", "x"), IMAGES)}, {"scene": ["a", "b"]})
    lazy = gdiv.predict_pairs(cube, make_pair_table(0, 0), Chain(), network)
    nn.init.zeros_(network.layers[0].weight)
    np.testing.assert_allclose(lazy.u[0, 8:-8, 8:-8], expected[0, 8:-8, 8:-8], atol=1e-5)
    assert network.training


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (lambda a, b: torch.cat([a, b], 1), "list of flows.*Tensor"),
        (lambda a, b: [torch.cat([a, b], 1)[..., ::8, ::8]], r"\(1, 2, 64, 64\).*\(1, 2, 8, 8\)"),
        (lambda a, b: [torch.cat([a, b], 1) * torch.nan], "NaN"),
    ],
)
def test_a_module_that_breaks_the_contract_is_told_how(function, message):
    with pytest.raises(ValueError, match=message):
        gdiv.predict_flow(Function(function), *IMAGES)


def test_weights_are_loaded_into_a_module_with_the_same_layers_only(tmp_path):
    network, path = Plain(nn.GELU), tmp_path / "mine.safetensors"
    train(network, draw_with_gaps, TrainConfig(steps=2, batch=2))
    gdiv.save_weights(network, path, data="textures")
    loaded, card = gdiv.load_weights(path, Plain(nn.GELU))
    assert card == {"data": "textures"}
    assert np.array_equal(gdiv.predict_flow(loaded, *IMAGES), gdiv.predict_flow(network, *IMAGES))
    with pytest.raises(ValueError, match=r"layers.2 is GELU .* ReLU in the given"):
        gdiv.load_weights(path, Plain())
    with pytest.raises(
        ValueError, match=r"layers.0.weight is \(12, 2, 8, 8\)|layers.0.bias is \(12"
    ):
        gdiv.load_weights(path, Plain(nn.GELU, width=10))


class Doubled(Raft):
    def forward(self, *images):
        return [2 * flow for flow in super().forward(*images)]


CHANGES = {
    "activation": lambda net: net.update.costs.__setitem__(1, nn.GELU()),
    "further layer": lambda net: net.matching.append(nn.Conv2d(TINY.features, TINY.features, 1)),
    "padding": lambda net: setattr(net.matching[0], "padding_mode", "reflect"),
    "hook": lambda net: net.upsampling.register_forward_hook(lambda *given: 2 * given[2]),
    "method": lambda net: setattr(net, "_to_contrast", torch.nan_to_num),
    "subclass": lambda net: setattr(net, "__class__", Doubled),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_changed_raft_never_opens_as_the_usual_one(change, tmp_path):
    network, rebuilt, path = make_network(), Raft(TINY), tmp_path / "weights"
    for each in (network, rebuilt):
        CHANGES[change](each)
    gdiv.save_weights(network, path)
    with pytest.raises(ValueError, match=r"load_weights\(path, network\)"):
        gdiv.load_weights(path)
    gdiv.load_weights(path, rebuilt)
    assert np.array_equal(gdiv.predict_flow(rebuilt, *IMAGES), gdiv.predict_flow(network, *IMAGES))


def test_a_changed_joint_raft_and_shared_weights_are_stored(tmp_path):
    network = JointRaft()
    network.alias = network.trust
    gdiv.save_weights(network, tmp_path / "weights")
    with pytest.raises(ValueError, match="own layers"):
        gdiv.load_weights(tmp_path / "weights")


class Stateful(nn.Module):
    """It keeps its input on itself while it works, as torchvision's RAFT keeps its costs."""

    def forward(self, reference, secondary):
        self.pair = torch.cat([reference, secondary], 1)
        time.sleep(0.1)
        return [self.pair]


def test_threads_do_not_share_the_state_of_a_network():
    images = np.float32([IMAGES[0] + number for number in range(4)])
    cube = xr.Dataset({"reflectance": (("scene", "y", "x"), images)}, {"scene": list("abcd")})
    pairs = make_pair_table(0, 0).iloc[[0] * 4].assign(reference=list("abcd"), secondary="a")
    lazy = gdiv.predict_pairs(cube, pairs, Chain(), Stateful())
    found = lazy.u.compute(scheduler="threads", num_workers=4)
    np.testing.assert_allclose(found[:, 20, 20], images[:, 20, 20], atol=1e-4)


@pytest.mark.parametrize(
    ("layer", "setting", "value"),
    [(0, "dilation", (2, 2)), (0, "padding_mode", "reflect"), (1, "eps", 0.1)],
)
def test_weights_open_only_into_layers_with_the_same_settings(layer, setting, value, tmp_path):
    changed = Plain()
    setattr(changed.layers[layer], setting, value)
    for saved, given in ((changed, Plain()), (Plain(), changed)):
        gdiv.save_weights(saved, tmp_path / "weights")
        with pytest.raises(ValueError, match=f"layers.{layer}.{setting} is"):
            gdiv.load_weights(tmp_path / "weights", given)


def test_another_dropout_opens_and_another_attribute_of_the_user_is_reported(tmp_path):
    saved, given = Plain(), Plain()
    saved.scale, given.scale, given.layers[3].p = 2, 4, 0.5
    gdiv.save_weights(saved, tmp_path / "weights")
    with pytest.warns(UserWarning, match="scale is 2 .* but 4") as notes:
        gdiv.load_weights(tmp_path / "weights", given)
    assert len(notes) == 1


@pytest.mark.parametrize("is_loaded", [False, True])
def test_frozen_layers_keep_their_statistics_and_the_others_train(is_loaded):
    network = Plain().train(not is_loaded)
    frozen = network.layers[1].requires_grad_(False).eval()
    modes = []
    network.layers[3].register_forward_hook(lambda layer, *_: modes.append(layer.training))
    config, textures = TrainConfig(steps=2, batch=2, validate_every=1), MovedTextures()
    train(network, textures.draw, config, validation=textures.samples(1))
    assert (frozen.running_mean == 0).all() and modes == [True, False, True, False]


def test_a_prediction_gives_each_layer_its_mode_back():
    network = Plain()
    network.layers[1].eval()
    gdiv.predict_flow(network, *IMAGES)
    assert [layer.training for layer in network.layers] == [True, False, True, True, True]


OTHER_SETTINGS = {
    "frozen": lambda network: network.layers[0].requires_grad_(False),
    "momentum": lambda network: setattr(network.layers[1], "momentum", 0.5),
    "mode": lambda network: network.layers[1].eval(),
}


def interrupt(network, checkpoint):
    config = TrainConfig(steps=4, batch=2, validate_every=1)
    training = gdiv.Training(network, MovedTextures().draw, config, checkpoint, title="")
    first = training.step
    for pair, flow in training:
        training.update(gdiv.sequence_loss(training.predict(pair), flow))
        if training.step == 3:
            return first


@pytest.mark.parametrize("change", OTHER_SETTINGS)
def test_a_training_with_changed_layers_does_not_resume(change, tmp_path):
    assert [interrupt(Plain(), tmp_path / "state") for _ in range(2)] == [0, 2]
    OTHER_SETTINGS[change](network := Plain())
    with pytest.warns(UserWarning, match="another run"):
        assert interrupt(network, tmp_path / "state") == 0


@pytest.mark.parametrize("size", [0, 20, 5000])
def test_a_checkpoint_that_was_cut_off_is_kept_and_the_training_starts_again(size, tmp_path):
    interrupt(Plain(), path := tmp_path / "raft.safetensors")
    path.write_bytes(path.read_bytes()[:size])
    with pytest.warns(UserWarning, match="damaged"):
        assert interrupt(Plain(), path) == 0
    assert (tmp_path / "raft-replaced.safetensors").stat().st_size == size


def test_checkpoints_replace_each_other_without_a_usable_cache(tmp_path, monkeypatch):
    monkeypatch.setattr("gdiv.base.ownership.locate_note", lambda *_: tmp_path / "none" / "note")
    interrupt(Plain(), tmp_path / "state")
    assert [path.name for path in tmp_path.iterdir()] == ["state"]


def test_each_glacier_is_asked_for_consecutive_samples():
    asked = [set() for _ in range(4)]

    def draw_from(own):
        return lambda numbers: own.update(numbers) or MovedTextures().draw(numbers)

    train(Plain(), list(map(draw_from, asked)), TrainConfig(steps=8, batch=2))
    assert asked == [{0, 1, 2, 3}] * 4
