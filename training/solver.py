"""Train the learned solver on real ice: ``python -m training.solver SCENES``.

SCENES has a folder of Sentinel-2 scenes for each Swiss glacier of `training.real_ice`. The
first stage learns from exact motion: moved real textures, and the synthetic twins of two glaciers.
Three further stages each continue it on the same budget, with one source in a third of each batch:

- exact: more exact motion,
- stack: real pairs, labelled by the solution of their stack,
- photometric: the same pairs without labels, with the losses of UnFlow (Meister et al. 2018,
  doi:10.1609/aaai.v32i1.12276): the warped images agree, and the backward flow undoes the forward.

Two stages continue the best of these, exact motion, and also learn not to miss fast motion:

- hard: hard pairs,
- last: the same with real pairs, without which the network guesses where real scenes show nothing.

Each stage writes its networks to a folder of its name, and an interrupted one resumes.
"""

import argparse
import shutil
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from tqdm import tqdm

from gdiv.flow.learned.network import LearnedSolver, enlarge
from gdiv.flow.learned.solver import FILES, SHIPPED, Solution
from gdiv.flow.training.loop import Draw, TrainConfig, Training, valid_pixels
from gdiv.flow.training.samples import Samples
from gdiv.images.tensors import local_contrast, pixel_grid, sample
from gdiv.pretraining import sources
from training import real_ice
from training.real_ice import MovedIce

BATCH = 6
SOURCES = ("exact", "stack", "photometric")
FIRST = TrainConfig(6000, BATCH, 2.5e-3, validate_every=500, bf16=False, muon=True)
FURTHER = TrainConfig(500, BATCH, 3e-4, seed=1, validate_every=250, bf16=False, muon=True)
HARD = TrainConfig(13000, BATCH, 1.5e-3, seed=2, validate_every=500, bf16=False, muon=True)
LAST = TrainConfig(1200, BATCH, 4e-4, seed=3, validate_every=600, bf16=False, muon=True)
#: Side and reach of most pairs, and of those of one step in `FAST_EVERY`; pixels.
USUAL, FAST = (112, 20.0), (176, 64.0)
FAST_EVERY = 10
#: From this step on, one in `FAR_EVERY` has wide ice that only the coarse searches can follow.
FAR_FROM, FAR_EVERY, FAR_SIDE = 3800, 5, 160
#: Weight of the flow after the blend, the first solve, and each refinement.
STEP_WEIGHTS = (0.1, 0.3, 0.2, 0.3, 1.0)
#: Added to the mean error of a pair before its logarithm, pixels: the error that is good enough.
GOOD_ENOUGH = 0.05
#: Weights of stable ground, of stated errors, of the choice, and of the two losses without labels.
GROUND, ERRORS, CHOICE, PHOTOMETRIC, CONSISTENCY = 0.25, 0.1, 0.5, 2.0, 0.4
#: Weight of the bias along flow, and the shortest motion that counts in it, pixels.
BIAS, SHORTEST = 1.5, 1.5


def _windows(
    images: np.ndarray, pairs: list[tuple[int, int]], flows: np.ndarray, ice: np.ndarray
) -> Samples:
    return Samples(images, pairs, flows, sources.list_windows(ice, len(pairs), USUAL[0]), USUAL[0])


class Batches:
    """Batches of each source; the last of a batch is a twin, and the first two may be real."""

    def __init__(self, scenes: Path, folder: Path, hard: bool = False) -> None:
        names = tqdm(real_ice.GLACIERS, "real glaciers", unit="glacier")
        self._glaciers = [
            real_ice.open_real_ice(scenes / name, folder / "stacks") for name in names
        ]
        self.hard, self.moved = hard, MovedIce(self._glaciers, int(hard), hard)
        self._twins = [_windows(*sources.twin_pairs(folder / "twin", n)) for n in sources.GLACIERS]

    @cached_property
    def real(self) -> list[Samples]:
        """Cut windows from the labelled pairs of each glacier that has any."""
        parts = [_windows(*real_ice.label_pairs(g), g.reliable) for g in self._glaciers]
        return [part for part in parts if len(part)]

    def draw(self, source: str) -> Draw:
        """The batches of a source."""

        far_from = 0 if self.hard and source != "exact" else FAR_FROM

        def draw(numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
            step = numbers[0] // BATCH
            if step % FAST_EVERY == FAST_EVERY - 1:
                return self.moved.draw(numbers, *FAST)
            if step >= far_from and step % FAR_EVERY == 2:
                return self.moved.draw(numbers, FAR_SIDE, FAST[1], far=True)
            parts = []
            if source != "exact":
                sizes = np.array([len(each) for each in self.real]) ** 0.5
                glacier = np.random.default_rng(step).choice(len(sizes), p=sizes / sizes.sum())
                pairs, flows = self.real[glacier].draw(numbers[:2])
                if source == "photometric":
                    pairs, flows = torch.stack([pairs[0], pairs[0].flip(0)]), flows * torch.nan
                parts.append((pairs, flows))
            moved = self.moved.draw(numbers[2 * len(parts) : -1], *USUAL)
            parts += [moved, self._twins[step % len(self._twins)].draw([step // 2])]
            pairs, flows = (torch.cat(each) for each in zip(*parts, strict=True))
            return pairs, flows

        return draw


def label_loss(solution: Solution, truth: torch.Tensor, valid: torch.Tensor) -> torch.Tensor:
    """Logarithm of each pair's mean error, so that easy pairs count as much as hopeless ones.

    The stated errors learn from their likelihood under a Laplace distribution.
    """
    truth = truth.nan_to_num()
    is_ice = torch.cat(torch.gradient(truth, dim=(2, 3)), 1).abs().sum(1) > 2e-4
    weight = valid * torch.where(is_ice, 1, GROUND)
    weight = weight / weight.sum((1, 2), keepdim=True).clamp(min=1)
    on_cells = F.avg_pool2d(truth, 2), 4 * F.avg_pool2d(weight, 2)
    last, stated = enlarge(solution.flows[-1]), enlarge(solution.errors)
    misfit = (last.detach() - truth).abs() / stated + stated.log()
    loss = ERRORS * (weight * misfit.sum(1)).sum()
    for flow, factor in zip([*solution.flows[:-1], last], STEP_WEIGHTS, strict=True):
        target, weights = (truth, weight) if flow is last else on_cells
        error = (weights * ((flow - target).square().sum(1) + 1e-5).sqrt()).sum((1, 2))
        loss = loss + factor * (error + GOOD_ENOUGH).log().sum()
    return loss / len(truth)


def choice_loss(solution: Solution, truth: torch.Tensor) -> torch.Tensor:
    """Cross-entropy of choosing a proposal near the truth, in the cells that have one.

    The error of the blend gives no gradient to a proposal whose share is nearly zero.
    """
    target = F.avg_pool2d(truth, 2)[:, None]
    distance = torch.hypot(*(solution.proposals - target).unbind(2))
    is_near = distance < 1 + 0.1 * torch.hypot(*target.unbind(2))
    return -(solution.shares * is_near).sum(1)[is_near.any(1)].log().mean()


def bias_loss(flows: torch.Tensor, truth: torch.Tensor, valid: torch.Tensor) -> torch.Tensor:
    """Fraction of each pair's fast motion that is missed or added.

    Where the images are in doubt, the error alone is least with too little motion.
    """
    truth = truth.nan_to_num()
    length = torch.hypot(*truth.unbind(1))
    is_fast = valid & (length > SHORTEST)
    along = ((flows - truth) * truth).sum(1) / length.clamp(min=SHORTEST)
    # A few fast pixels count less than a glacier.
    return ((is_fast * along).sum((1, 2)) / ((is_fast * length).sum((1, 2)) + 100)).abs().mean()


def photometric_loss(pairs: torch.Tensor, flows: torch.Tensor) -> torch.Tensor:
    """Difference of local contrast after the warp, and forward-backward error, of a pair.

    The second of the two pairs is the first in reverse order.
    """
    first, second = (local_contrast(each, (3.0,)) for each in pairs.chunk(2, dim=1))
    points = pixel_grid(*flows.shape[-2:]) + flows
    seen = pairs[:, :1].isfinite() & (
        sample(pairs[:, 1:].isfinite().float(), points, "zeros") > 0.9
    )
    difference = ((sample(second, points, "border") - first).square() + 0.01).sqrt()
    back = sample(flows.flip(0), points, "border")
    residual = ((flows + back).square().sum(1, keepdim=True) + 0.01).sqrt()
    losses = PHOTOMETRIC * difference + CONSISTENCY * residual
    return (seen * losses).sum() / seen.sum().clamp(min=1)


def train_stage(
    network: LearnedSolver, batches: Batches, source: str, config: TrainConfig, folder: Path
) -> None:
    """Train a network in place, or resume, and export it to a folder."""
    pairs, flows = batches.moved.draw(range(10**12, 10**12 + 48), *USUAL)
    validation = list(zip(pairs.numpy(), flows.numpy(), strict=True))
    checkpoint = folder / "checkpoint.safetensors"
    draw = batches.draw(source)
    training = Training(network, draw, validation, config, checkpoint, title=folder.name)
    for pair, truth in training:
        solution = network.solve(*pair.chunk(2, dim=1))
        valid = valid_pixels(pair, truth)
        loss = label_loss(solution, truth, valid)
        if batches.hard:
            loss = loss + BIAS * bias_loss(enlarge(solution.flows[-1]), truth, valid)
        if pair.shape[-1] == FAR_SIDE:
            loss = loss + CHOICE * choice_loss(solution, truth)
        if source == "photometric" and truth[:2].isnan().all():
            loss = loss + 2 / BATCH * photometric_loss(pair[:2], enlarge(solution.flows[-1][:2]))
        training.update(loss)
    network.export(folder)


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
    parser.add_argument("--folder", type=Path, default=Path("runs/solver"), help="of the results")
    parser.add_argument("--sources", nargs="*", choices=SOURCES, default=SOURCES)
    parser.add_argument("--ship", choices=(*SOURCES, "last"), help="ship this stage's networks")
    arguments = parser.parse_args()
    arguments.scenes = arguments.scenes or real_ice.fetch_glaciers()
    batches = Batches(arguments.scenes, arguments.folder)
    for source in arguments.sources or [None]:
        torch.manual_seed(0)
        network = LearnedSolver()
        train_stage(network, batches, "exact", FIRST, arguments.folder / "first")
        if source:
            train_stage(network, batches, source, FURTHER, arguments.folder / source)
        if source == "exact":
            hard = Batches(arguments.scenes, arguments.folder, hard=True)
            train_stage(network, hard, "exact", HARD, arguments.folder / "hard")
            train_stage(network, hard, "stack", LAST, arguments.folder / "last")
    for name in FILES if arguments.ship else ():
        shutil.copyfile(arguments.folder / arguments.ship / name, SHIPPED / name)


if __name__ == "__main__":
    main()
