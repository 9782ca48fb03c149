"""The device that trains and runs networks, and the precision that it supports."""

import os
import warnings
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import cache
from threading import RLock

import torch

from gdiv.base.errors import FixableError
from gdiv.raft.any_network import copy_network, find_device
from gdiv.raft.paper_network import Raft

#: Environment variable that overrides the choice of the device.
DEVICE_VARIABLE = "GDIV_DEVICE"
#: Side of the images of the trial step, pixels.
TRIAL_SIDE = 64
#: Share of the free memory of a GPU that the scenes and labels of one glacier may take.
DATA_SHARE = 0.25
#: Channels of the first layer from which a RAFT trains faster on a CPU with its channels first.
MANY_CHANNELS = 64
_GPU = RLock()


class DeviceError(FixableError, RuntimeError):
    """A requested device cannot be used."""


def choose_device() -> str:
    """Choose "cuda" if a trial step runs there, else "cpu"; ``GDIV_DEVICE`` overrides that.

    Many releases of PyTorch lack kernels for older NVIDIA cards. Apple's MPS is used only on
    request, since some releases compute wrong gradients on it.
    """
    present = {"cuda": torch.cuda.is_available(), "mps": torch.backends.mps.is_available()}
    gpus = [name for name, is_present in present.items() if is_present]
    if requested := os.environ.get(DEVICE_VARIABLE):
        if requested not in (*gpus, "cpu"):
            raise DeviceError(
                f"{DEVICE_VARIABLE} is {requested!r}, but PyTorch {torch.__version__} finds only "
                f"{', '.join([*gpus, 'cpu'])}; unset it, or choose one of these"
            )
        return requested
    if present["cuda"]:
        try:
            _trial_step("cuda")
            return "cuda"
        except (RuntimeError, TypeError) as error:
            warnings.warn(f"the device cuda cannot train RAFT: {error}", stacklevel=2)
    return "cpu"


def one_thread_on_gpu(network: torch.nn.Module) -> AbstractContextManager[object]:
    """Let one thread at a time run a network, unless it runs on the CPU.

    Each thread would hold its own batch of up to 1 GB on the GPU. On Apple's GPU, two threads end
    the process (PyTorch's issue 197805).
    """
    is_on_cpu = find_device(network).type == "cpu" and choose_device() == "cpu"
    return nullcontext() if is_on_cpu else _GPU


@contextmanager
def one_thread() -> Iterator[None]:
    """Let PyTorch compute with one thread within a block."""
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    try:
        yield
    finally:
        torch.set_num_threads(threads)


def copy_to_fastest_device[Module: torch.nn.Module](network: Module) -> Module:
    """Copy a network for one thread; one on the CPU goes to the device of `choose_device`."""
    own = copy_network(network)
    return own.to(choose_device()) if find_device(own).type == "cpu" else own


def move_for_training(network: torch.nn.Module, device: str) -> None:
    """Move a network to a device, in the order of memory in which it trains fastest there."""
    network.to(device)
    if isinstance(network, Raft) and network.config.narrow >= MANY_CHANNELS:
        is_cpu = torch.device(device).type == "cpu"
        network.to(memory_format=torch.contiguous_format if is_cpu else torch.channels_last)


@cache  # every pair that is matched asks again
def _trial_step(device: str) -> None:
    """Run a forward and a backward pass, without changing the state of random numbers."""
    with torch.random.fork_rng(devices=[]):
        network = Raft().to(device)
        images = torch.rand(2, 1, 1, TRIAL_SIDE, TRIAL_SIDE).to(device)
    with torch.enable_grad():
        network(*images)[-1].sum().backward()
    getattr(torch, device).synchronize()  # a GPU reports its errors late


def has_room(device: str, size: int) -> bool:
    """Check whether a device is an NVIDIA GPU that can spare `size` bytes for training data."""
    if torch.device(device).type != "cuda":
        return False
    free, _ = torch.cuda.mem_get_info(device)
    return size < DATA_SHARE * free


def supports_bfloat16(device: str | torch.device) -> bool:
    """Check whether a device trains faster in bfloat16 than in float32.

    NVIDIA cards below compute capability 8, such as the T4 and V100, only emulate bfloat16. Most
    CPUs are ten times slower in it, and on MPS it depends on the release of macOS.
    """
    if torch.device(device).type != "cuda":
        return False
    with torch.cuda.device(device):
        return torch.cuda.is_bf16_supported(including_emulation=False)
