"""Time gdiv's and torchvision's networks.

`python bench/networks.py` takes three minutes on two cores and writes
`results/published/bench-networks.json`. It needs torchvision, installed without dependencies (`pip
install --no-deps`) for the existing torch. If there is a GPU, the networks are timed on it instead.
"""

import importlib
import platform
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import library
from tqdm import tqdm

from gdiv.base.files import write_json
from gdiv.flow.raft.network import PRESETS, Raft
from gdiv.flow.training.device import choose_device, device_name, supports_bfloat16, synchronise
from gdiv.flow.training.loop import sequence_loss

__all__ = ["NETWORKS", "ROOT", "TorchvisionRaft", "main", "time_call"]

ROOT = Path(__file__).parent.parent
TARGET = ROOT / "results" / "published" / "bench-networks.json"
#: Side of a tile in the paper, pixels.
TILE = 256
#: Refinements of torchvision's networks; the preset ``gdiv`` has its own number.
REFINEMENTS = 12
#: Training batch size on a GPU and on a CPU.
GPU_BATCH = 8
CPU_BATCH = 1
OPERATORS = library.Library("torchvision", "FRAGMENT")
DEVICE = choose_device()
#: Bits of the arithmetic, that of the training last. The CPU's bfloat16 is timed for comparison.
BITS = (32, 16) if DEVICE == "cpu" or supports_bfloat16(DEVICE) else (32,)


def _torchvision_raft(name: str) -> torch.nn.Module:
    """Untrained `raft_small` or `raft_large` of torchvision."""
    try:
        optical_flow = importlib.import_module("torchvision.models.optical_flow")
    except RuntimeError:
        # torchvision's compiled operators may not match this build of torch. RAFT does not use
        # them, but torchvision registers functions for these two, so they must be defined.
        for module in [module for module in sys.modules if module.startswith("torchvision")]:
            del sys.modules[module]
        for operator in ("nms", "qnms"):
            OPERATORS.define(
                f"{operator}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
            )
        optical_flow = importlib.import_module("torchvision.models.optical_flow")
    return getattr(optical_flow, name)()


class TorchvisionRaft(torch.nn.Module):
    """A RAFT of torchvision with the interface of `gdiv.flow.raft.network.Raft`.

    Parameters
    ----------
    name : {"raft_small", "raft_large"}
        Name in torchvision.
    """

    def __init__(self, name: str) -> None:
        super().__init__()
        self.network = _torchvision_raft(name)

    def forward(self, reference: torch.Tensor, secondary: torch.Tensor) -> list[torch.Tensor]:
        """Predict the flow between images of one band ``(B, 1, H, W)``, in 12 refinements."""
        flows = self.network(
            reference.expand(-1, 3, -1, -1),
            secondary.expand(-1, 3, -1, -1),
            num_flow_updates=REFINEMENTS,
        )
        return flows if self.training else flows[-1:]


class _ComparableRaft(Raft):
    """gdiv's network, with torchvision's number of refinements if it has the same stride."""

    def forward(
        self, reference: torch.Tensor, secondary: torch.Tensor, iterations: int | None = None
    ) -> list[torch.Tensor]:
        """Predict the flow from the reference to the secondary."""
        if iterations is None and self.config.stride == 8:
            iterations = REFINEMENTS
        return super().forward(reference, secondary, iterations)


#: Networks by their names in the published results.
NETWORKS: dict[str, Callable[[], torch.nn.Module]] = {
    "gdiv": lambda: _ComparableRaft(PRESETS["gdiv"]),
    "paper": lambda: _ComparableRaft(PRESETS["paper"]),
    "torchvision raft_small": lambda: TorchvisionRaft("raft_small"),
    "torchvision raft_large": lambda: TorchvisionRaft("raft_large"),
}


def time_call(call: Callable[[], object]) -> float:
    """Duration of a call in seconds."""
    synchronise(DEVICE)
    start = time.perf_counter()
    call()
    synchronise(DEVICE)
    return time.perf_counter() - start


def _time_inference(threads: int, repeats: int = 5) -> list[dict[str, Any]]:
    """Milliseconds per tile, batch 1, with the networks and both precisions interleaved."""
    torch.set_num_threads(threads)
    reference, secondary = torch.randn(2, 1, 1, TILE, TILE, device=DEVICE)
    networks = {name: make().to(DEVICE).eval() for name, make in NETWORKS.items()}
    seconds: dict[tuple[str, int], list[float]] = {
        (name, bits): [] for name in networks for bits in BITS
    }

    def infer(name: str, bits: int) -> float:
        network = networks[name]
        with torch.inference_mode(), torch.autocast(DEVICE, torch.bfloat16, enabled=bits == 16):
            return time_call(lambda: network(reference, secondary))

    for _ in tqdm(range(repeats + 1), desc=f"tiles, {threads} threads", leave=False):
        for (name, bits), durations in seconds.items():
            durations.append(infer(name, bits))
    rows = []
    for (name, bits), durations in seconds.items():
        # The first call is a warm-up and is not counted.
        time_per_tile = 1000 * float(np.median(durations[1:]))
        rows.append(
            {"network": name, "bits": bits, "threads": threads, "milliseconds": time_per_tile}
        )
    return rows


def _time_training(batch: int, repeats: int = 3) -> list[dict[str, Any]]:
    """Samples per second of forward pass, loss and backward pass on tiles."""
    pair, flow = torch.randn(2, batch, 2, TILE, TILE, device=DEVICE)
    reference, secondary = pair.chunk(2, dim=1)
    valid = torch.ones(batch, TILE, TILE, dtype=torch.bool, device=DEVICE)
    networks = {name: make().to(DEVICE).train() for name, make in NETWORKS.items()}
    seconds: dict[str, list[float]] = {name: [] for name in networks}

    def train_step(name: str) -> None:
        with torch.autocast(DEVICE, torch.bfloat16, enabled=16 in BITS):
            flows = networks[name](reference, secondary)
        sequence_loss(flows, flow, valid).backward()

    for _ in tqdm(range(repeats + 1), desc="training", leave=False):
        for name, durations in seconds.items():
            durations.append(time_call(lambda name=name: train_step(name)))
    rows = []
    for name, durations in seconds.items():
        # The first call prepares kernels and does not count.
        rate = batch / float(np.median(durations[1:]))
        rows.append({"network": name, "batch": batch, "samples_per_second": rate})
    return rows


def main() -> None:
    """Run all measurements and write the published file."""
    torch.set_num_threads(1)
    processor = platform.processor() or platform.machine()
    machine = processor if DEVICE == "cpu" else device_name(DEVICE)
    results = {
        "machine": machine,
        "inference": _time_inference(1) + (_time_inference(2) if DEVICE == "cpu" else []),
        "training": _time_training(CPU_BATCH if DEVICE == "cpu" else GPU_BATCH),
    }
    write_json(TARGET, results)
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the tables")


if __name__ == "__main__":
    main()
