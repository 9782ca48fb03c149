"""The network and its parts: sizes, bands, missing data, precision."""

from dataclasses import replace

import numpy as np
import pytest
import torch
from small_networks import TINY, MovedTextures, make_network, train
from texture_pairs import shift_texture

from gdiv.raft import pair_prediction as prediction, pair_tiles as tiles
from gdiv.raft.layers import PRESETS, RaftConfig, Update, Upsampling
from gdiv.raft.pair_controls import predict_samples
from gdiv.raft.pair_prediction import predict_flow
from gdiv.raft.pair_samples import Samples
from gdiv.raft.paper_network import AllPairsCosts, Encoder, Raft, new_network
from gdiv.raft.training import sequence_loss, training_config


@pytest.fixture(scope="module")
def network(tmp_path_factory):
    """A network that has learned to follow a few pixels of motion."""
    network = new_network("narrow")
    checkpoint = tmp_path_factory.mktemp("network") / "state"
    train(network, MovedTextures(48, reach=4).draw, training_config(200), checkpoint)
    return network


@pytest.mark.slow
def test_blocks_agree_with_the_whole_image(network, monkeypatch):
    pair, flow = MovedTextures(200).sample(1)
    blended = predict_flow(network, *pair)
    assert np.median(np.hypot(*(blended - flow))) < 0.3 * np.median(np.hypot(*flow))
    monkeypatch.setattr(prediction, "BLOCK", (200, 32))
    difference = np.hypot(*(blended - predict_flow(network, *pair)))
    assert 0 < np.percentile(difference, 99) < 0.05


@pytest.mark.slow
def test_tiles_join_without_seams_and_those_without_data_have_no_motion(network):
    reference, secondary = (image[:96, :128].copy() for image in shift_texture(3, -2))
    reference[:, 80:] = np.nan
    u, v = predict_flow(network, reference, secondary, tile=64)
    assert np.hypot(u - 3, v + 2)[16:-16, 16:64].max() < 1
    assert not u[:, 96 + 16 :].any()  # beyond the halo of the last tile with data


def test_a_stride_without_an_encoder_is_refused():
    with pytest.raises(ValueError, match="stride must be 4 or 8"):
        RaftConfig(stride=2)


@pytest.mark.slow
@pytest.mark.parametrize("shape", [(64, 64), (70, 93), (33, 128)])
@pytest.mark.parametrize("preset", PRESETS)
def test_the_flow_has_the_size_of_the_images(preset, shape):
    torch.manual_seed(0)
    network = Raft(replace(PRESETS[preset], iterations=1)).eval()
    images = torch.randn(2, 1, network.config.channels, *shape)
    with torch.inference_mode():
        (flow,) = network(*images)
    assert flow.shape == (1, 2, *shape) and flow.isfinite().all()


def test_the_paper_preset_has_the_size_of_the_paper():
    network = Raft(PRESETS["paper"])
    assert sum(p.numel() for p in network.parameters()) == pytest.approx(5.3e6, rel=0.02)


@pytest.mark.slow
def test_padding_affects_nearby_pixels_only(network):
    """Widths that are not a multiple of a cell are padded with no data."""
    for pair, _ in MovedTextures(120).samples(6):
        whole = predict_flow(network, *pair)
        cut = predict_flow(network, *pair[:, :117, :115])
        assert cut.shape == (2, 117, 115)
        assert np.abs(whole[:, :60, :60] - cut[:, :60, :60]).max() < 0.05


def test_images_with_several_bands_are_learned_and_predicted():
    """Samples contain the bands of the reference, then those of the secondary."""
    ((pair, flow),) = MovedTextures().samples(1)
    images = np.stack([np.stack([image, 2 * image + 1, -image]) for image in pair])
    whole = np.ones((64, 64), bool)
    samples = Samples(images, [(0, 1)], flow[None], [tiles.Tile(0, 0, 0, 0, "train")], 64)
    assert samples[0][0].shape == (6, 64, 64) and np.array_equal(samples[0][0][3:], images[1])
    network = Raft(replace(TINY, channels=3))
    assert np.isfinite(predict_samples(network, [samples[0]])).all()
    assert predict_flow(network, *images)[:, whole].shape == (2, 64 * 64)


@pytest.mark.parametrize("shape", [(3, 64, 64), (64, 64, 3), (2, 1, 64, 64)])
def test_images_with_other_bands_raise_an_error(shape):
    image = np.zeros(shape, np.float32)
    with pytest.raises(ValueError, match=r"\(1, H, W\).*; select its bands"):
        predict_flow(make_network(), image, image)


def test_the_contrast_does_not_depend_on_autocast():
    """A bright ramp has differences of large numbers, which bfloat16 cannot resolve."""
    ((pair, _),) = MovedTextures().samples(1)
    pair = torch.from_numpy(pair + np.linspace(0, 50, 64, dtype=np.float32))[None]
    network = make_network().eval()
    recorded = []
    network.matching.register_forward_pre_hook(lambda _, inputs: recorded.append(inputs[0]))
    for enabled in (False, True):
        with torch.inference_mode(), torch.autocast("cpu", torch.bfloat16, enabled=enabled):
            network(*pair.chunk(2, dim=1))
    assert torch.equal(*recorded)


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


def test_the_flow_does_not_depend_on_the_scale_of_brightness():
    ((pair, _),) = MovedTextures().samples(1)
    network = make_network().eval()
    assert (
        np.abs(
            predict_flow(network, *pair)
            - predict_flow(network, 500 * pair[0] + 3000, 0.1 * pair[1])
        ).max()
        < 1e-2
    )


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


def test_gradients_reach_all_parameters():
    for config in (
        TINY,
        replace(PRESETS["paper"], features=16, narrow=8, hidden=16, iterations=2),
    ):
        torch.manual_seed(0)
        network = Raft(config).train()
        pair, flow = MovedTextures().draw(range(2))
        # The flow head starts at zero, which stops the gradients of all layers before it.
        for parameter in network.update.head[-1].parameters():
            torch.nn.init.normal_(parameter, std=0.1)
        sequence_loss(
            network(*pair.chunk(2, dim=1)), flow, torch.ones(2, 64, 64, dtype=bool)
        ).backward()
        idle = [
            name
            for name, p in network.named_parameters()
            if p.grad is None or not p.grad.abs().sum()
        ]
        # A bias before an instance norm has no effect, by construction.
        assert not [name for name in idle if not (config.norm and name.endswith("bias"))]


@pytest.mark.parametrize("stride", [4, 8])
@pytest.mark.parametrize("norm", [False, True])
def test_features_have_one_value_per_cell(stride, norm):
    encoder = Encoder(2, 12, narrow=8, stride=stride, blocks=1, norm=norm)
    features = encoder(torch.randn(3, 2, 64, 96))
    assert features.shape == (3, 12, 64 // stride, 96 // stride)
    assert features.isfinite().all()


def test_the_costs_have_their_maximum_at_the_motion():
    torch.manual_seed(1)
    second = torch.randn(1, 16, 12, 14)
    # 1 row down, 2 columns left: first(x) = second(x + flow).
    first = torch.roll(second, (-1, 2), dims=(2, 3))
    costs = AllPairsCosts(first, second, radius=3, levels=1)
    row, column = divmod(int(costs.lookup(costs.no_flow())[0, :, 5, 6].argmax()), 7)
    assert (column - 3, row - 3) == (-2, 1)


def test_an_untrained_update_predicts_no_change():
    update = Update(TINY)
    for parameter in update.head[-1].parameters():
        assert not parameter.any()


def test_upsampling_keeps_uniform_values():
    upsampling = Upsampling(TINY)
    flow = torch.ones(1, 2, 6, 7) * torch.tensor([1.5, -0.5]).view(1, 2, 1, 1)
    pixels = upsampling(flow, torch.zeros(1, TINY.hidden, 6, 7))
    assert pixels.shape == (1, 2, 6 * TINY.stride, 7 * TINY.stride)
    expected = torch.tensor([1.5, -0.5])
    assert (pixels - expected.view(1, 2, 1, 1)).abs().max() < 1e-4


def test_untrained_upsampling_is_approximately_bilinear():
    cells = TINY.stride * torch.arange(8.0).expand(1, 2, 8, 8)
    pixels = Upsampling(TINY)(cells, torch.zeros(1, TINY.hidden, 8, 8))
    inner = pixels[0, 0, 16, 8:-8]
    assert inner.detach().diff().numpy() == pytest.approx(1, abs=0.15)


def test_a_masked_image_is_matched_only_around_its_data():
    torch.manual_seed(0)
    network = Raft(PRESETS["narrow"])
    images = np.random.default_rng(0).normal(size=(2, 32, 40))
    masked = np.full((2, 128, 128), np.nan)
    masked[:, 48:80, 24:64] = images
    shapes = []
    network.register_forward_pre_hook(lambda _, pair: shapes.append(pair[0].shape[-2:]))
    flow = predict_flow(network, *masked)
    assert shapes == [(48, 56)]
    alone = predict_flow(network, *masked[:, 40:88, 16:72])
    np.testing.assert_allclose(flow[:, 40:88, 16:72], alone, atol=1e-5)
