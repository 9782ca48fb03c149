"""Choice of the device and its precision, with imitated GPUs."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from functools import cache
from itertools import islice
from types import SimpleNamespace

import pytest
import torch
import xarray as xr
from small_networks import MovedTextures, make_network, train
from torch.utils._python_dispatch import TorchDispatchMode
from velocity_fields import make_pair_table

from gdiv.catalog import Chain
from gdiv.raft import checkpoints, cuda_graphs, device, pair_maps, training as loop
from gdiv.raft.device import DeviceError, choose_device, supports_bfloat16
from gdiv.raft.joint_network import Costs, JointRaft
from gdiv.raft.loss import sequence_loss, valid_pixels
from gdiv.raft.optimiser import Muon
from gdiv.raft.pair_maps import predict_pairs
from gdiv.raft.pair_samples import MovingSamples, Tile
from gdiv.raft.paper_network import new_network


def imitate(monkeypatch, *gpus, broken=()):
    """Let PyTorch find GPUs; the trial step fails on the broken ones."""

    def trial(name):
        if name in broken:
            raise NotImplementedError("aten::grid_sampler_2d_backward is not implemented")

    monkeypatch.delenv("GDIV_DEVICE", raising=False)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: "cuda" in gpus)
    monkeypatch.setattr(torch.backends.mps, "is_available", cache(lambda: "mps" in gpus))
    monkeypatch.setattr(device, "_trial_step", trial)


@pytest.mark.parametrize(
    ("gpus", "chosen"), [((), "cpu"), (("mps",), "cpu"), (("mps", "cuda"), "cuda")]
)
def test_cuda_is_preferred_and_mps_is_never_chosen_unasked(monkeypatch, gpus, chosen):
    imitate(monkeypatch, *gpus)
    assert choose_device() == chosen


def test_a_gpu_that_cannot_train_is_skipped_with_the_reason(monkeypatch):
    imitate(monkeypatch, "cuda", broken=["cuda"])
    with pytest.warns(UserWarning, match="cuda .*aten::grid_sampler"):
        assert choose_device() == "cpu"


def test_the_environment_overrides_the_choice(monkeypatch):
    imitate(monkeypatch, "mps")
    monkeypatch.setenv("GDIV_DEVICE", "cpu")
    assert choose_device() == "cpu"
    monkeypatch.setenv("GDIV_DEVICE", "cuda")
    with pytest.raises(DeviceError, match="finds only mps, cpu"):
        choose_device()


def test_the_trial_step_does_not_change_random_numbers():
    before = torch.get_rng_state()
    device._trial_step.__wrapped__("cpu")
    assert torch.equal(torch.get_rng_state(), before)


@pytest.mark.parametrize(("capability", "native"), [(7, False), (8, True)])
def test_bfloat16_is_used_only_where_it_is_native(monkeypatch, capability, native):
    """A T4 or V100 has compute capability 7, and PyTorch can emulate bfloat16 on it."""
    imitate(monkeypatch, "cuda")
    card = SimpleNamespace(major=capability)
    monkeypatch.setattr(torch.cuda, "device", nullcontext)
    monkeypatch.setattr(torch.cuda, "current_device", lambda: 0)
    monkeypatch.setattr(torch.cuda, "get_device_properties", lambda _: card)
    assert supports_bfloat16("cuda") == native
    # The training believes in that card, but its tensors stay on the CPU.
    monkeypatch.setattr(loop, "supports_bfloat16", lambda _: supports_bfloat16("cuda"))
    network, types = make_network(), []
    network.update.head[0].register_forward_hook(lambda *call: types.append(call[-1].dtype))
    training = loop.Training(network, MovedTextures().draw, loop.TrainConfig(), device="cpu")
    training.predict(MovedTextures().draw([0])[0])
    assert set(types) == {torch.bfloat16 if native else torch.float32}
    assert not supports_bfloat16("mps") and not supports_bfloat16("cpu")


def test_drawing_and_training_need_no_float64_which_mps_lacks(tmp_path):
    doubles = set()

    class Watch(TorchDispatchMode):
        def __torch_dispatch__(self, operator, types, arguments=(), options=None):
            result = operator(*arguments, **(options or {}))
            if getattr(result, "dtype", None) == torch.float64 and result.ndim:
                doubles.add(str(operator))
            return result

    with Watch():
        config = loop.TrainConfig(steps=1, batch=2)
        train(make_network(), MovedTextures().draw, config, tmp_path / "state")
    assert not doubles


class Waits(TorchDispatchMode):
    """Lists the calls that would make Python wait for a GPU, and that no graph can record."""

    def __init__(self):
        super().__init__()
        self.calls = []

    def __torch_dispatch__(self, operator, types, arguments=(), options=None):
        name = operator.__name__.partition(".")[0]
        is_from_list = name == "lift_fresh" and arguments[0].ndim
        if is_from_list or name in ("_local_scalar_dense", "nonzero", "masked_select"):
            self.calls.append(name)
        return operator(*arguments, **(options or {}))


@pytest.mark.parametrize("preset", ["narrow", "paper"])
def test_a_usual_step_reads_no_value_and_makes_no_tensor_from_a_list(preset, tmp_path, monkeypatch):
    # AdamW reads its counters, but keeps them on the CPU.
    monkeypatch.setattr(torch.optim.AdamW, "step", lambda _: None)
    monkeypatch.setattr(checkpoints, "CHECKPOINT_SECONDS", 1e6)
    images, labels = torch.rand(2, 80, 80).numpy(), torch.ones(1, 2, 80, 80).numpy()
    tiles, chain = [Tile(0, 8, 8, 1, "train")], Chain(shifts=3)
    samples = MovingSamples(images, [(0, 1)], labels, tiles, 64, 0, labels[:, 0] > 0, chain, 0, {})
    samples.images, samples.labels = torch.tensor(images), torch.tensor(labels)  # as on a GPU
    network, config = new_network(preset, refinements=1), loop.TrainConfig(steps=3, batch=2)
    training = loop.Training(network, samples.draw, config, tmp_path / "state", title="")
    with Waits() as waits:
        for pair, label in islice(training, 2):
            training.update(sequence_loss(training.predict(pair), label, valid_pixels(pair, label)))
    assert training.step == 2 and waits.calls == []


def test_the_joint_raft_can_be_recorded():
    planes = (torch.rand(1, 4, 4, side, side) for side in (25, 15, 15))
    costs, network = Costs(*planes, torch.ones(1, 32, 32)), JointRaft()
    with Waits() as waits:
        torch.stack(network(costs)).sum().backward()
    assert waits.calls == [] and all(each.grad is not None for each in network.parameters())


def test_a_given_network_matches_on_the_gpu_and_stays_where_it_is(monkeypatch):
    used = []

    def predict(network, reference, secondary, tile):
        images = torch.empty(2, 1, 1, 64, 64, device="meta")
        used.append(network(*images)[-1].device.type)
        return reference, secondary

    monkeypatch.setattr(pair_maps, "evaluate_flow", predict)
    monkeypatch.setattr(torch, "autocast", lambda *_, **__: nullcontext())  # "meta" has none
    network = new_network("narrow")
    images = ("scene", "y", "x"), torch.rand(2, 64, 64).numpy()
    cube = xr.Dataset({"reflectance": images}, {"scene": ["a", "b"]}, {"spacing": 10.0})
    lazy = predict_pairs(cube, make_pair_table(0, 0), Chain(), network)
    monkeypatch.setattr(device, "choose_device", lambda: "meta")  # only the worker has this device
    lazy.compute()
    assert used == ["meta"] and next(network.parameters()).is_cpu


def test_a_network_runs_in_mixed_precision_and_muon_on_another_device():
    """The device "meta" has no data, but refuses tensors of the CPU as a GPU does."""
    images = torch.rand(2, 1, 1, 64, 64)
    with torch.autocast("cpu", torch.bfloat16):
        flow = new_network()(*images)[-1]
    assert flow.dtype == torch.float32 and flow.isfinite().all()
    weight = torch.nn.Parameter(torch.empty(16, 16, 3, 3, device="meta"))
    weight.grad = torch.empty_like(weight)
    optimiser = Muon([weight], 1e-3, 0)
    optimiser.step()
    assert optimiser.state[weight]["exp_avg"].is_meta


@pytest.mark.parametrize("gpus", [(), ("cuda",)])
def test_threads_take_turns_on_a_gpu_but_not_on_the_cpu(gpus, monkeypatch):
    imitate(monkeypatch, *gpus)
    network, running, counts = make_network(), [], []

    def predict(number):
        with device.one_thread_on_gpu(network):
            running.append(number)
            time.sleep(0.1)
            counts.append(len(running))
            running.remove(number)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(predict, range(4)))
    assert (max(counts) == 1) == bool(gpus)


def test_graphs_are_recorded_and_replayed_on_the_gpu_of_their_tensors(monkeypatch):
    """One card cannot show that, so PyTorch's calls are imitated."""
    current, calls = ["cuda:0"], []

    @contextmanager
    def select(name):
        current.append(name)
        yield
        current.pop()

    def record(graph, pool, stream, **_):
        calls.append((current[-1], stream.device))
        return nullcontext()

    monkeypatch.setattr(torch.cuda, "device", select)
    monkeypatch.setattr(torch.cuda, "graph", record)
    replaying = SimpleNamespace(replay=lambda: calls.append(current[-1]))
    monkeypatch.setattr(torch.cuda, "CUDAGraph", lambda: replaying)
    graph, _ = cuda_graphs._record(lambda: None, SimpleNamespace(device="cuda:1"))
    cuda_graphs._replay(graph, "cuda:1")
    assert calls == [("cuda:1", "cuda:1"), "cuda:1"]


@pytest.mark.filterwarnings("ignore:Anomaly Detection")
def test_graphs_are_not_used_in_anomaly_mode_or_if_they_are_switched_off(monkeypatch):
    on_gpu = SimpleNamespace(is_cuda=True)
    assert cuda_graphs.may_replay(on_gpu)
    with torch.autograd.detect_anomaly():
        assert not cuda_graphs.may_replay(on_gpu)
    monkeypatch.setenv("GDIV_CUDA_GRAPHS", "0")
    assert not cuda_graphs.may_replay(on_gpu)


def test_a_recorded_pass_gives_the_gradient_of_a_penalty_on_its_gradient(monkeypatch):
    for name in ("_warm_up", "_replay"):
        monkeypatch.setattr(cuda_graphs, name, lambda *_: None)
    graph = SimpleNamespace(pool=lambda: None)
    monkeypatch.setattr(cuda_graphs, "_record", lambda run, *_: (graph, run()))
    monkeypatch.setattr(torch.cuda, "Stream", lambda _: None)
    weight, inputs = torch.tensor(5.0, requires_grad=True), [torch.ones(1)]
    recorded = cuda_graphs.RecordedPass(
        lambda weights, given: [weights["w"] ** 3 * given[0]], {"w": weight}, inputs
    )
    (slope,) = torch.autograd.grad(recorded(inputs)[0], weight, create_graph=True)
    assert slope == 3 * 5**2 and torch.autograd.grad(slope, weight)[0] == 6 * 5
