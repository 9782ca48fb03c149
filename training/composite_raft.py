"""Train the RAFT for composites: ``python -m training.composite_raft SCENES``.

SCENES has a folder of Sentinel-2 scenes for each Swiss glacier of `training.real_ice`.
The network trains on a GPU where there is one, and resumes.
"""

import argparse
import shutil
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import torch
from torch.utils.data import default_collate
from tqdm import tqdm

from gdiv.flow.raft.checkpoints import SHIPPED, save_weights
from gdiv.flow.training.device import choose_device, device_name
from gdiv.flow.training.loop import TrainConfig, train_network
from gdiv.flow.training.recipe import new_network
from gdiv.flow.training.samples import Samples
from gdiv.imagery.local.stack import open_stack
from training.drawn_summers import DrawnSummers, label_summers
from training.real_ice import GLACIERS, fetch_glaciers, open_real_ice

PRESET = "composites"
TRAINING = TrainConfig(steps=15000, batch=4, rate=1.5e-3, validate_every=500, muon=True)
#: One sample in this many is real. The few real glaciers would otherwise be learned by heart.
REAL_EVERY = 4
#: Numbers of the synthetic samples that are scored, and never learned.
HELD_OUT = range(10**12, 10**12 + 64)


@dataclass
class SummerBatches:
    """Synthetic and real pairs of composites, by number."""

    drawn: DrawnSummers
    real: list[Samples]

    def __call__(self, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw images (B, 4, H, W) and their flows."""
        return tuple(default_collate([self._sample(number) for number in numbers]))

    def _sample(self, number: int) -> list[torch.Tensor]:
        if number % REAL_EVERY:
            return [torch.from_numpy(each) for each in self.drawn[number]]
        own, glacier = divmod(number // REAL_EVERY, len(self.real))
        return [each[0] for each in self.real[glacier].draw([own])]


def open_batches(scenes: Path, folder: Path) -> SummerBatches:
    """Read the real glaciers, and solve their stacks unless `folder` has them."""
    glaciers = {
        name: open_real_ice(scenes / name, folder / "stacks")
        for name in tqdm(GLACIERS, "real glaciers", unit="glacier")
    }
    real = [
        label_summers(open_stack(scenes / name), glacier)
        for name, glacier in glaciers.items()
        if glacier.reliable.any()
    ]
    return SummerBatches(DrawnSummers(list(glaciers.values())), real)


def train_on_summers(batches: SummerBatches, steps: int, folder: Path) -> Path:
    """Train the network or resume, and return the file of its weights."""
    network, device = new_network(PRESET), choose_device()
    held_out = [batches.drawn[number] for number in HELD_OUT]
    config, state = replace(TRAINING, steps=steps), folder / "checkpoint.safetensors"
    history = train_network(network, batches, held_out, config, state, device, title="RAFT")
    path = folder / f"{PRESET}.safetensors"
    # Half precision halves the file; the network still computes in float32.
    save_weights(
        network.half(), path, glaciers=GLACIERS, device=device_name(device), history=history
    )
    return path


def main() -> None:
    """Run the command line."""
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=formatter)
    parser.add_argument(
        "scenes",
        type=Path,
        nargs="?",
        help="one folder per glacier; by default they are downloaded",
    )
    parser.add_argument("--folder", type=Path, default=Path("runs/summers"), help="of the results")
    parser.add_argument("--steps", type=int, default=TRAINING.steps, help="of four samples")
    parser.add_argument("--ship", action="store_true", help="replace the shipped weights")
    arguments = parser.parse_args()
    arguments.scenes = arguments.scenes or fetch_glaciers()
    if missing := [name for name in GLACIERS if not (arguments.scenes / name).is_dir()]:
        parser.error(f"{arguments.scenes} needs a folder of scenes for {', '.join(missing)}")
    torch.set_flush_denormal(True)  # a sharp softmax gives tiny numbers, which slow a CPU
    batches = open_batches(arguments.scenes, arguments.folder)
    weights = train_on_summers(batches, arguments.steps, arguments.folder)
    if arguments.ship:
        shutil.copyfile(weights, SHIPPED.with_stem(PRESET))


if __name__ == "__main__":
    main()
