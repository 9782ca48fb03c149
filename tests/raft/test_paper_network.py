"""The paper's RAFT: its start, its predictions, and its controls."""

import numpy as np
import pytest
import torch
from small_networks import TINY, MovedTextures, make_network, train
from texture_pairs import shift_texture

import gdiv
from gdiv import solve_horn_schunck
from gdiv.raft.controls import control_on_tiles
from gdiv.raft.layers import Upsampling
from gdiv.raft.pair_flow import predict_flow
from gdiv.raft.paper_network import AllPairsCosts, new_network
from gdiv.raft.training import training_config


def fingerprint(network):
    return b"".join(tensor.numpy().tobytes() for tensor in network.state_dict().values())


def test_the_seed_alone_determines_the_weights():
    state = torch.get_rng_state()
    first, again, other = (fingerprint(new_network("narrow", seed)) for seed in (1, 1, 2))
    assert first == again != other and torch.equal(state, torch.get_rng_state())


@pytest.mark.parametrize(("right", "down"), [(1, 0), (0, -1)])
def test_the_direction_of_a_peak_reaches_the_head_of_the_untrained_update(right, down):
    update = new_network("narrow").update
    costs, state, flow = torch.zeros(1, 50, 9, 9), torch.zeros(1, 24, 9, 9), torch.zeros(1, 2, 9, 9)
    costs[:, 5 * (2 + down) + 2 + right] = 2
    state, _ = update(state, update.prepare(state), costs, flow)
    signed = update.head[0](state)[0, [0, 2], 4, 4]
    assert (signed / signed.norm()).tolist() == pytest.approx([right, down], abs=0.2)


@pytest.fixture(scope="module")
def network():
    """A network that has learned to follow a few pixels of motion."""
    network = new_network("narrow")
    train(network, MovedTextures(48, reach=4).draw, training_config(200))
    return network


@pytest.mark.slow
def test_blocks_agree_with_the_whole_image(network, monkeypatch):
    pair, flow = MovedTextures(200).sample(1)
    blended = predict_flow(network, *pair)
    assert np.median(np.hypot(*(blended - flow))) < 0.3 * np.median(np.hypot(*flow))
    monkeypatch.setattr(f"{predict_flow.__module__}.BLOCK", (200, 32))
    difference = np.hypot(*(blended - predict_flow(network, *pair)))
    assert 0 < np.percentile(difference, 99) < 0.05


@pytest.mark.slow
def test_tiles_join_without_seams_and_those_without_data_have_no_motion(network):
    reference, secondary = (image[:96].copy() for image in shift_texture(3, -2, 160))
    reference[:, 80:] = np.nan
    u, v = predict_flow(network, reference, secondary, tile=64)
    assert np.hypot(u - 3, v + 2)[16:-16, 16:64].max() < 1
    assert not u[:, 128:].any()  # beyond the last tile with data


@pytest.mark.parametrize("shape", [(3, 64, 64), (2, 1, 64, 64)])
def test_images_with_other_bands_raise_an_error(shape):
    image = np.zeros(shape, np.float32)
    with pytest.raises(ValueError, match=r"\(1, H, W\).*; select its bands"):
        predict_flow(make_network(), image, image)


def test_fill_values_count_as_no_data():
    ((pair, _),) = MovedTextures().samples(1)
    pair = np.round(1000 * pair)  # as digital numbers
    filled = pair.copy()
    filled[:, :10] = 1e20
    masked = np.ma.array(pair.astype(np.int32), mask=filled > 1e15)
    void = pair.copy()
    void[:, :10] = np.nan
    expected = predict_flow(make_network(), *void)
    assert np.array_equal(predict_flow(make_network(), *filled), expected)
    assert np.array_equal(predict_flow(make_network(), *masked), expected)


@pytest.mark.slow
def test_missing_data_does_not_affect_other_pixels(network):
    """Voids leave the flow around them unchanged, and the flow has no NaN."""
    pair = MovedTextures(96).samples(1)[0][0]
    degraded = pair.copy()
    degraded[1, 40:60, 40:60] = np.nan
    result = predict_flow(network, *degraded)
    beside = np.ones((96, 96), bool)
    beside[28:72, 28:72] = False
    assert np.isfinite(result).all()
    assert np.abs(result - predict_flow(network, *pair))[:, beside].mean() < 0.05


def test_the_costs_have_their_maximum_at_the_motion():
    torch.manual_seed(1)
    second = torch.randn(1, 16, 12, 14)
    # 1 row down, 2 columns left: first(x) = second(x + flow).
    first = torch.roll(second, (-1, 2), dims=(2, 3))
    costs = AllPairsCosts(first, second, radius=3, levels=1)
    row, column = divmod(int(costs.lookup(torch.zeros(1, 2, 12, 14))[0, :, 5, 6].argmax()), 7)
    assert (column - 3, row - 3) == (-2, 1)


def test_untrained_upsampling_is_approximately_bilinear():
    cells = TINY.stride * torch.arange(8.0).expand(1, 2, 8, 8)
    pixels = Upsampling(TINY)(cells, torch.zeros(1, TINY.hidden, 8, 8))
    inner = pixels[0, 0, 16, 8:-8]
    assert inner.detach().diff().numpy() == pytest.approx(1, abs=0.15)


def test_the_preset_paper_has_the_size_of_the_original_and_takes_any_images():
    network = new_network("paper", refinements=1)
    assert sum(each.numel() for each in network.parameters()) == pytest.approx(5.3e6, rel=0.02)
    flow = predict_flow(network, *np.array(shift_texture(3, -2))[:, :70, :93])
    assert flow.shape == (2, 70, 93) and not flow.any(), "it starts without motion"


def test_the_flow_does_not_depend_on_the_scale_of_brightness():
    first, second = shift_texture(2, 1, 64)
    scaled = predict_flow(make_network(), 500 * first + 3000, 0.1 * second)
    np.testing.assert_allclose(scaled, predict_flow(make_network(), first, second), atol=1e-2)


IMAGES = shift_texture(2, 1, 64)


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


class Measuring(torch.nn.Module):
    def forward(self, reference, secondary):
        flow = solve_horn_schunck(reference[0, 0].numpy(), secondary[0, 0].numpy())
        return [torch.from_numpy(np.stack(flow))[None]]


class Remembering(torch.nn.Module):
    def forward(self, reference, secondary):
        return [torch.tensor([3.0, -2.0]).view(1, 2, 1, 1) * torch.ones_like(reference)]


@pytest.mark.parametrize(
    ("make", "expected"), [(Measuring, [1, 0, -1, 1]), (Remembering, [1, 1, 1, 0])]
)
def test_only_the_controls_tell_the_two_apart(make, expected):
    pair = np.float32(shift_texture(3, -2))[:, :96, :96]
    label = np.full_like(pair, np.nan)
    label[:, 16:-16, 16:-16] = np.reshape([3, -2], (2, 1, 1))
    scores = control_on_tiles(make(), [(pair, label)])
    assert list(scores.values()) == pytest.approx(expected, abs=0.1)
