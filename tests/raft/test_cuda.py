"""On an NVIDIA GPU, both networks agree with the CPU, train, and resume."""

from concurrent.futures import ThreadPoolExecutor
from copy import deepcopy
from dataclasses import replace

import numpy as np
import pytest
import torch
import xarray as xr
from odc.geo.xr import assign_crs
from small_networks import MovedTextures, make_network
from texture_pairs import move_texture
from velocity_fields import make_pair_table

import gdiv
from gdiv.catalog import Chain
from gdiv.raft.layers import PRESETS
from gdiv.raft.pair_maps import _Matcher
from gdiv.raft.training import TrainConfig

pytestmark = [
    pytest.mark.cuda,
    pytest.mark.skipif(not torch.cuda.is_available(), reason="PyTorch finds no NVIDIA GPU"),
]

SIDE = 128
ICE = np.zeros((SIDE, SIDE), bool)
ICE[8:-8, 24:-24] = True
DRAW = MovedTextures(64).draw
EXACT = TrainConfig(steps=3, batch=2, rate=1e-3, bf16=False)


@pytest.fixture
def without_tf32():
    """Let convolutions compute in the full precision of float32, as on a CPU."""
    with torch.backends.cudnn.flags(enabled=True, allow_tf32=False):
        yield


@pytest.fixture(scope="module")
def frames():
    """Labels of three summers in which the ice moves by two pixels a year."""
    times = np.array([f"{y}-{m}-01" for y in (2019, 2020, 2021) for m in ("07", "09")], "M8[ns]")
    years = (times - times[0]) / np.timedelta64(365, "D")
    flow = np.array([2.0, 1.0])[:, None, None] * ICE
    images = np.stack([move_texture(flow * each, 0, SIDE)[1] + 10 for each in years])
    steps = 10.0 * np.arange(SIDE)
    cube = xr.Dataset(
        {"nir": (("time", "y", "x"), images), "glacier": (("y", "x"), ICE)},
        {"time": times, "y": 5_100_005 - steps, "x": 500_005 + steps},
    )
    return gdiv.label_frames(assign_crs(cube, "EPSG:32632"))


@pytest.fixture(scope="module")
def tiles():
    scenes = np.stack(move_texture(np.array([1.5, -1.0])[:, None, None], 7, SIDE))
    cube = xr.Dataset({"reflectance": (("scene", "y", "x"), scenes)}, {"scene": ["a", "b"]})
    chain, everywhere = Chain(shifts=3), np.ones_like(ICE)
    images = gdiv.prepare_images(cube, everywhere, chain)
    labels = gdiv.label_pairs(images, make_pair_table(0, 0), chain).compute()
    return gdiv.cut_tiles(images, labels, everywhere, chain, 64)["train"]


def make_raft(preset):
    return make_network(replace(PRESETS[preset], iterations=3))


def run(training, killed_at=None):
    losses = []
    for inputs, target in training:
        if training.step == killed_at:
            break
        loss = gdiv.sequence_loss(training.predict(inputs), target)
        training.update(loss)
        losses.append(loss.detach())
    return torch.stack(losses).cpu()


def flatten(tensors):
    return torch.cat([each.detach().flatten().cpu() for each in tensors])


def assert_near(found, expected, tolerance):
    assert expected.norm() > 0 and (found - expected).norm() < tolerance * expected.norm()


@pytest.mark.parametrize("preset", PRESETS)
def test_predictions_agree_with_the_cpu(preset, without_tf32):
    network, (pair, _) = make_raft(preset), MovedTextures(300).sample(0)
    pair[:, :140, :140] = np.nan
    on_cpu = gdiv.predict_flow(network, *pair, tile=128)
    on_gpu = gdiv.predict_flow(network.cuda(), *pair, tile=128)
    assert_near(torch.tensor(on_gpu), torch.tensor(on_cpu), 1e-3)


@pytest.mark.parametrize("preset", PRESETS)
def test_the_steps_of_a_training_agree_with_the_cpu(preset, tiles, without_tf32):
    initial = flatten(make_raft(preset).parameters())
    results = []
    for device in ("cuda", "cpu"):
        training = gdiv.Training(make_raft(preset), tiles.draw, EXACT, device=device, title="")
        results.append((run(training), flatten(training.network.parameters()) - initial))
    (losses, change), (expected_losses, expected_change) = results
    assert_near(losses, expected_losses, 1e-2)
    assert torch.cosine_similarity(change, expected_change, 0) > 0.95


def test_recorded_and_plain_passes_have_one_gradient_also_with_two_predictions(without_tf32):
    def loss_of(predict, pair, target):
        forwards, backwards = predict(pair), predict(pair.flip(1))
        return gdiv.sequence_loss(forwards, target) + gdiv.sequence_loss(backwards, -target)

    training = gdiv.Training(make_raft("paper"), DRAW, EXACT, device="cuda", title="")
    for pair, target in training:
        plain = deepcopy(training.network)
        expected = loss_of(lambda images, net=plain: net(*images.chunk(2, 1)), pair, target)
        loss = loss_of(training.predict, pair, target)
        assert is_recorded(training)
        found = torch.autograd.grad(loss, list(training.network.parameters()), retain_graph=True)
        assert_near(
            flatten(found), flatten(torch.autograd.grad(expected, plain.parameters())), 1e-2
        )
        training.update(loss)


def is_recorded(training):
    return any(training._forward._recorded.values())


def test_a_penalty_on_the_gradient_is_the_same_with_and_without_graphs(without_tf32, monkeypatch):
    gradients = {}
    for switch in "10":
        monkeypatch.setenv("GDIV_CUDA_GRAPHS", switch)
        training = gdiv.Training(make_raft("narrow"), DRAW, EXACT, device="cuda", title="")
        pair, target = next(iter(training))
        flows = training.predict(pair)
        assert is_recorded(training) == (switch == "1")
        head = list(training.network.update.head.parameters())
        slopes = torch.autograd.grad((flows[-1] - target).square().mean(), head, create_graph=True)
        penalty = sum(each.square().sum() for each in slopes)
        gradients[switch] = flatten(torch.autograd.grad(penalty, head))
    assert_near(gradients["1"], gradients["0"], 1e-2)


@pytest.mark.filterwarnings("ignore:Anomaly Detection")
def test_anomaly_detection_works_before_and_after_a_recording():
    training = gdiv.Training(make_raft("narrow"), DRAW, EXACT, device="cuda", title="")
    replayed = []
    for pair, target in training:
        with torch.autograd.set_detect_anomaly(training.step != 1):
            flows = training.predict(pair)
            replayed.append("Replay" in flows[-1].grad_fn.next_functions[0][0].name())
            training.update(gdiv.sequence_loss(flows, target))
    assert replayed == [False, True, False]


@pytest.mark.skipif(torch.cuda.device_count() < 2, reason="PyTorch finds no second GPU")
def test_a_training_on_the_second_gpu_equals_one_on_the_first(without_tf32):
    first, second = (
        run(gdiv.Training(make_raft("narrow"), DRAW, EXACT, device=device, title=""))
        for device in ("cuda:0", "cuda:1")
    )
    assert_near(second, first, 1e-2)


class LookingUp(torch.nn.Module):
    """Samples one plane for each cell of 2 x 2 pixels, with the call of torchvision's RAFT."""

    def __init__(self):
        super().__init__()
        self.gain = torch.nn.Parameter(torch.ones(()))

    def forward(self, reference, secondary):
        cells = reference.numel() // 4
        planes, places = reference.new_ones(cells, 1, 8, 8), reference.new_zeros(cells, 3, 3, 2)
        costs = torch.nn.functional.grid_sample(planes, places, align_corners=True)
        return [self.gain * costs.mean() * torch.cat([reference, secondary], 1)]


@pytest.mark.parametrize("tile", [128, 256])
def test_a_users_raft_maps_an_image_of_many_tiles(tile):
    images = np.random.default_rng(0).random((2, 1000, 1000), np.float32)
    flow = gdiv.predict_flow(LookingUp().cuda(), *images, tile=tile)
    np.testing.assert_allclose(flow, images, atol=1e-4)


def test_more_threads_need_no_more_memory_on_the_gpu(monkeypatch):
    monkeypatch.setenv("GDIV_DEVICE", "cuda")
    images = np.random.default_rng(0).random((2, 900, 900), np.float32)
    peaks = []
    for threads in (1, 8):
        matcher = _Matcher(make_raft("narrow").eval(), None)
        torch.cuda.reset_peak_memory_stats()
        before = torch.cuda.memory_allocated()
        with ThreadPoolExecutor(threads) as pool:
            list(pool.map(matcher, *([each] * 16 for each in images)))
        peaks.append(torch.cuda.max_memory_allocated() - before)
    assert peaks[1] < 1.5 * peaks[0]


def test_a_hook_that_is_added_during_the_training_is_called():
    training, calls = gdiv.Training(make_network(), DRAW, EXACT, device="cuda", title=""), []
    for pair, target in training:
        if training.step == 1:
            training.network.matching.register_forward_hook(lambda *_: calls.append(training.step))
        training.update(gdiv.sequence_loss(training.predict(pair), target))
    assert calls == [1, 2]


@pytest.mark.filterwarnings("ignore:Synchronization debug mode")
def test_a_usual_step_never_waits_for_the_gpu(tiles, tmp_path):
    config = TrainConfig(steps=8, batch=2)
    training = gdiv.Training(
        make_raft("paper"), tiles.draw, config, tmp_path / "state", device="cuda"
    )
    try:
        for pair, label in training:
            torch.cuda.set_sync_debug_mode("error" if 1 < training.step < 7 else "default")
            flows = training.predict(pair)
            training.update(gdiv.sequence_loss(flows, label, gdiv.valid_pixels(pair, label)))
    finally:
        torch.cuda.set_sync_debug_mode("default")
    assert training.step == 8


@pytest.mark.parametrize("preset", PRESETS)
def test_a_network_of_pairs_learns_in_mixed_precision_and_resumes(preset, tiles, tmp_path):
    def begin():
        network = gdiv.new_network(preset, refinements=4)
        config = replace(gdiv.training_config(1200, preset=preset), validate_every=100)
        return gdiv.Training(network, tiles.draw, config, tmp_path / "state", device="cuda")

    first, resumed = run(begin(), killed_at=250), begin()
    assert resumed.step == 200
    rest = run(resumed)
    assert len(rest) == 1000 and rest[0] == pytest.approx(first[200], rel=1e-3)
    assert rest[-20:].mean() < 0.4 * first[:20].mean()
    assert next(resumed.network.parameters()).is_cpu and not list(tmp_path.iterdir())


def test_the_joint_raft_learns_resumes_and_agrees_with_the_cpu(frames, tmp_path, monkeypatch):
    def begin():
        return gdiv.JointTraining(frames, tmp_path / "state", steps=100, device="cuda")

    first, resumed = run(begin(), killed_at=55), begin()
    assert resumed.step == 50
    assert run(resumed)[-10:].mean() < 0.4 * first[:3].mean()
    on_cpu = gdiv.predict_frames(frames, resumed.network)
    monkeypatch.setenv("GDIV_DEVICE", "cuda")
    on_gpu = gdiv.predict_frames(frames, resumed.network)
    assert float(on_gpu.vx.median()) == pytest.approx(20, abs=2)
    assert float(abs(on_gpu.vx - on_cpu.vx).max()) < 0.2
