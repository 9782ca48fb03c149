"""Train the weights shipped with gdiv: ``make weights``.

Run ``torchrun --nproc-per-node N -m gdiv.pretraining`` on N GPUs. Interrupted training
resumes.

A network is trained in stages, each with its own checkpoint. Stage "drawn" uses textures moved by a
drawn flow; "twin" adds pairs of the synthetic twins of two glaciers, whose displacement is exact.
The weights of the preset "gdiv" are those after "twin". Stage "rest" trains the preset "refinement"
on the same sources, warped back by its start. The twin of Mer de Glace and all scenes of Mer de
Glace and Perito Moreno are reserved for scoring.
"""

import argparse
import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NoReturn

import torch
import torch.distributed as dist
from tqdm import tqdm

from gdiv.base.files import replacing
from gdiv.base.installation import code_hash
from gdiv.flow.raft.checkpoints import SHIPPED, load_weights, save_weights, transfer
from gdiv.flow.raft.config import PRESETS
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.device import choose_device, device_name
from gdiv.flow.training.loop import TrainConfig, train_network
from gdiv.flow.training.samples import prewarp
from gdiv.flow.training.scores import Sample, score_network, score_zero_motion
from gdiv.pretraining.sources import (
    GLACIERS,
    Sources,
    find_shipped_start,
    hash_scenes,
    held_out,
    render_glacier,
)

#: Seed of the first weights.
WEIGHTS_SEED = 1
#: Seeds of the held-out pairs: with differences between the dates, and without.
HARD_SEED = 10_001
CLEAN_SEED = 10_002
#: Sources that need the twins.
TWIN_SOURCES = {"twin", "twin_rest"}


@dataclass(frozen=True)
class Stage:
    """One stage of the training."""

    counts: dict[str, int]  # samples per batch, by attribute of `Sources`
    train: TrainConfig

    @property
    def refines(self) -> bool:
        """True if the network refines a start."""
        return any(source.endswith("_rest") for source in self.counts)


#: Stages by name, in their intended order.
STAGES = {
    "drawn": Stage(
        {"drawn": 8}, TrainConfig(steps=2000, batch=8, rate=1e-3, seed=1, validate_every=100)
    ),
    "twin": Stage(
        {"drawn": 5, "twin": 3},
        TrainConfig(steps=3000, batch=8, rate=5e-4, seed=2, validate_every=50),
    ),
    "rest": Stage(
        {"drawn_rest": 6, "twin_rest": 2},
        TrainConfig(steps=3800, batch=8, rate=5e-4, seed=5, validate_every=50),
    ),
}


def main() -> None:
    """Run the command line of ``python -m gdiv.pretraining``."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for_pairs = [name for name, sizes in PRESETS.items() if sizes.channels == 1]
    parser.add_argument("--preset", default="gdiv", choices=for_pairs, help="sizes of the network")
    parser.add_argument(
        "--folder",
        type=Path,
        default=Path("runs/pretrain"),
        help="folder of checkpoints, weights and twins",
    )
    parser.add_argument(
        "--scenes",
        type=Path,
        help="folder of an ItemCollection whose scenes provide additional textures",
    )
    parser.add_argument(
        "--stages", default="drawn,twin", help="comma-separated list of: " + ", ".join(STAGES)
    )
    parser.add_argument("--begin", type=Path, help="initial weights, instead of random ones")
    parser.add_argument(
        "--ship", action="store_true", help="replace the weights shipped with gdiv with the result"
    )
    arguments = parser.parse_args()
    stages = arguments.stages.split(",")
    unknown = [name for name in stages if name not in STAGES]
    if unknown:
        parser.error(f"no stage {', '.join(unknown)}; choose from: {', '.join(STAGES)}")
    device = choose_device()
    # torchrun sets RANK.
    if "RANK" in os.environ:
        dist.init_process_group("nccl" if device == "cuda" else "gloo")
    pretrain(
        arguments.preset,
        arguments.folder,
        arguments.scenes,
        stages,
        device,
        arguments.begin,
    )
    if arguments.ship and _is_first_process():
        weights = _weights_path(arguments.folder, arguments.preset, stages[-1])
        with replacing(SHIPPED.with_stem(arguments.preset)) as partial:
            shutil.copyfile(weights, partial)
    if dist.is_initialized():
        dist.destroy_process_group()


def pretrain(
    preset: str,
    folder: Path,
    scenes: Path | None,
    stages: Sequence[str],
    device: str,
    start_weights: Path | None = None,
) -> Raft:
    """Train a preset in `STAGES`, each from the weights of the previous one; resume from `folder`.

    `scenes` is the folder of an ItemCollection that provides textures besides the random ones.
    """
    torch.manual_seed(WEIGHTS_SEED)
    network = Raft(PRESETS[preset])
    begin_card = None
    if start_weights:
        earlier, begin_card = load_weights(start_weights)
        transfer(earlier, network)
    _render_twins(folder / "twin", stages)
    sources = Sources(folder, scenes, device)
    for number, name in enumerate(stages):
        stage = STAGES[name]
        hard, clean = _held_out_pairs(stage)
        draw = sources.mix(stage.counts)
        checkpoint = folder / f"{preset}-{name}.safetensors"
        silent = not _is_first_process()
        with tqdm(total=stage.train.steps, desc=name, unit="step", disable=silent) as bar:
            report = partial(show_progress, bar)
            train_network(network, draw, hard, stage.train, checkpoint, device, report)
        if _is_first_process():
            finished = stages[: number + 1]
            save_weights(
                network,
                _weights_path(folder, preset, name),
                stages=finished,
                steps={each: STAGES[each].train.steps for each in finished},
                begin=begin_card,
                scenes=scenes.name if scenes else "",
                scene_hashes=hash_scenes(scenes) if scenes else {},
                revision=code_hash(),
                device=device_name(device),
                error_px_hard=score_network(network, hard, device),
                error_px_clean=score_network(network, clean, device),
                zero_px_hard=score_zero_motion(hard),
                zero_px_clean=score_zero_motion(clean),
            )
    return network


def _is_first_process() -> bool:
    return not dist.is_initialized() or dist.get_rank() == 0


def _render_twins(folder: Path, stages: Sequence[str]) -> None:
    used = {source for name in stages for source in STAGES[name].counts}
    if _is_first_process() and used & TWIN_SOURCES:
        for glacier in tqdm(GLACIERS, desc="rendering twins", unit="glacier"):
            render_glacier(folder, glacier)
    if dist.is_initialized():
        dist.barrier()


def show_progress(bar: "tqdm[NoReturn]", row: Mapping[str, float]) -> None:
    """Show a row of the history of `train_network` on a bar that counts steps."""
    bar.update(int(row["step"]) - bar.n)
    bar.set_postfix(loss=f"{row['loss']:.3f}", error_px=f"{row['validation']:.3f}")


def _held_out_pairs(stage: Stage) -> tuple[list[Sample], list[Sample]]:
    """Held-out pairs with and without differences between dates, warped back by the start."""
    pairs = [held_out(1, HARD_SEED), held_out(0, CLEAN_SEED)]
    if stage.refines:
        pairs = [[prewarp(each, find_shipped_start) for each in part] for part in pairs]
    return pairs[0], pairs[1]


def _weights_path(folder: Path, preset: str, stage: str) -> Path:
    return folder / f"{preset}-{stage}-weights.safetensors"
