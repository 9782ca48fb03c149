"""Train both presets at a large scale on one GPU: ``python -m gdiv.pretraining.gpu``.

The paper has 14,871 training tiles of 256 x 256 pixels, and does not state how long it trains. This
script draws 100 times as many samples from drawn pairs and from the synthetic twins of two
glaciers. Each call trains until the first validation after `--seconds`, and the next call resumes
from the folder. The results are the weights of each preset and ``gpu.json`` with the device, the
learning curves, and the training samples per second compared with torchvision's RAFT, if it is
installed.

``--reduced`` runs all steps at a small scale, in one minute on a CPU.
"""

import argparse
import importlib
import json
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import torch
from torch.utils.benchmark import Timer
from tqdm import tqdm

from gdiv.base.files import write_json
from gdiv.base.installation import code_hash
from gdiv.flow.raft.checkpoints import load_weights, save_weights
from gdiv.flow.raft.config import PRESETS
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.device import choose_device, device_name, supports_bfloat16, synchronise
from gdiv.flow.training.loop import TrainConfig, sequence_loss, train_network
from gdiv.pretraining.sources import Sources, held_out
from gdiv.pretraining.stages import HARD_SEED, STAGES, show_progress

#: Presets that are trained, the smaller one first.
TRAINED = ("gdiv", "paper")
#: Seconds of one call, and of the measurement of each loop.
SLICE = 500.0
MEASURED = 5.0
#: Seed of the first weights.
SEED = 1


@dataclass(frozen=True)
class Scale:
    """Size of a training run."""

    samples: int  # in total
    batch: int  # samples per step
    size: int  # side of a sample, pixels
    stage: str  # key in `STAGES`, which defines the mixture of sources

    @property
    def train(self) -> TrainConfig:
        """Configuration of the training loop."""
        steps = self.samples // self.batch
        return TrainConfig(
            steps=steps,
            batch=self.batch,
            rate=5e-4,
            seed=SEED,
            validate_every=max(steps // 100, 1),
            compact=True,
        )


#: The paper's size and number of tiles; 100 passes and the batch are gdiv's choice.
PAPER_SCALE = Scale(samples=14_871 * 100, batch=64, size=256, stage="twin")
REDUCED = Scale(samples=8, batch=2, size=64, stage="drawn")


def train_slices(folder: Path, scale: Scale, device: str, seconds: float) -> dict[str, Any]:
    """Train or resume each preset, for `seconds` in all; return its ``done`` and ``history``."""
    draw = Sources(folder, None, device, scale.size).mix(STAGES[scale.stage].counts)
    validation = held_out(1, HARD_SEED, 8)
    begun = time.monotonic()
    results: dict[str, Any] = {}
    trained = False
    for name in TRAINED:
        weights = folder / f"{name}-weights.safetensors"
        if weights.exists():
            results[name] = {"done": True, "history": load_weights(weights)[1]["history"]}
            continue
        left = seconds - (time.monotonic() - begun)
        # The first unfinished preset trains at least one step, so that every call makes progress.
        if left <= 0 and trained:
            results[name] = {"done": False, "history": []}
            continue
        trained = True
        torch.manual_seed(SEED)
        network = Raft(PRESETS[name])
        state = folder / f"{name}-state.safetensors"
        with tqdm(total=scale.train.steps, desc=name, unit="step") as bar:
            report = partial(show_progress, bar)
            history = train_network(
                network, draw, validation, scale.train, state, device, report, left
            )
        done = history[-1]["step"] == scale.train.steps
        if done:
            # Half precision halves the file, and is the arithmetic of most GPUs in training.
            save_weights(
                network.bfloat16(),
                weights,
                stages=["gpu"],
                steps={"gpu": scale.train.steps},
                batch=scale.batch,
                size=scale.size,
                device=device_name(device),
                revision=code_hash(),
                history=history,
            )
            state.unlink()
        results[name] = {"done": done, "history": history}
    return results


def measure_speed(scale: Scale, device: str, seconds: float = MEASURED) -> list[dict[str, Any]]:
    """Measure samples per second of forward pass, loss and backward pass, for `seconds` each."""
    loops: list[tuple[str, torch.nn.Module, int]] = [
        (name, Raft(PRESETS[name]), 1) for name in TRAINED
    ]
    try:
        optical_flow = importlib.import_module("torchvision.models.optical_flow")
    except (ImportError, RuntimeError):
        pass  # torchvision is optional
    else:
        for name in ("raft_small", "raft_large"):
            loops.append((f"torchvision {name}", getattr(optical_flow, name)(), 3))
    compiles = (False, True) if device == "cuda" else (False,)
    rows = []
    for name, network, bands in tqdm(loops, desc="speed"):
        network.to(device).train()
        for bits in (32, 16) if device == "cpu" or supports_bfloat16(device) else (32,):
            for compiled in compiles:
                runner = torch.compile(network) if compiled else network
                step = _training_step(runner, bands, bits, scale, device)
                timer = Timer("step()", globals={"step": step}, num_threads=torch.get_num_threads())
                duration = timer.blocked_autorange(min_run_time=seconds).median
                row = {"network": name, "bits": bits, "compiled": compiled}
                rows.append({**row, "samples_per_second": scale.batch / duration})
        network.cpu()
    return rows


def _training_step(
    network: Callable[..., Any], bands: int, bits: int, scale: Scale, device: str
) -> Callable[[], None]:
    images = torch.randn(2, scale.batch, 1, scale.size, scale.size, device=device)
    reference, secondary = images.expand(-1, -1, bands, -1, -1).unbind(0)
    flow = torch.zeros(scale.batch, 2, scale.size, scale.size, device=device)
    valid = torch.ones(scale.batch, scale.size, scale.size, dtype=torch.bool, device=device)

    def step() -> None:
        with torch.autocast(device, torch.bfloat16, enabled=bits == 16):
            flows = network(reference, secondary)
        sequence_loss(flows, flow, valid).backward()
        synchronise(device)

    return step


def main() -> None:
    """Run the command line of ``python -m gdiv.pretraining.gpu``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--folder", type=Path, default=Path("runs/gpu"), help="folder of checkpoints and results"
    )
    parser.add_argument("--reduced", action="store_true", help="run at a small scale, for a CPU")
    parser.add_argument("--seconds", type=float, default=SLICE, help="time limit of this call")
    arguments = parser.parse_args()
    device = choose_device()
    if device == "cpu" and not arguments.reduced:
        parser.error("no GPU was found; use --reduced to run all steps on a CPU")
    scale = REDUCED if arguments.reduced else PAPER_SCALE
    target = arguments.folder / "gpu.json"
    arguments.folder.mkdir(parents=True, exist_ok=True)
    results = json.loads(target.read_text("utf-8")) if target.exists() else {}
    begun = time.monotonic()
    if "speed" not in results:
        seconds = 0 if device == "cpu" else MEASURED
        results = {"device": device_name(device), "speed": measure_speed(scale, device, seconds)}
    left = arguments.seconds - (time.monotonic() - begun)
    results["training"] = train_slices(arguments.folder, scale, device, left)
    write_json(target, results)
    waiting = [name for name, each in results["training"].items() if not each["done"]]
    print(f"wrote {target}")
    if waiting:
        print(f"not finished: {', '.join(waiting)}; the same command resumes")
        sys.exit(3)


if __name__ == "__main__":
    main()
