"""Train the network for a given time, on simulated and real tiles in turn."""

import json
import multiprocessing
import time
from collections import defaultdict
from copy import deepcopy
from dataclasses import asdict, dataclass
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from safetensors.torch import save_file
from torch import Tensor

from stack_raft.cases import read_case
from stack_raft.glaciers import invent_glacier
from stack_raft.images import Batch, to_cells
from stack_raft.network import Prediction, StackRaft
from stack_raft.real_tiles import RealTiles
from stack_raft.simulation import Simulator

#: Seconds between two reports, each of which also saves the weights.
REPORT_SECONDS = 30
#: The steps alternate between these reaches, pixels per year. The first is three times cheaper.
REACHES = (12, 22)
#: Steps over which the learning rate rises.
WARM_UP = 40


@dataclass(frozen=True)
class Recipe:
    """The settings of a training; the defaults suit a large GPU."""

    seconds: float = 1200.0
    seed: int = 0
    images: int = 192  # of a batch
    side: int = 192  # of a tile, pixels
    glaciers: int = 600  # that are simulated
    real_share: float = 0.6  # of the steps
    rate: float = 2e-3  # largest learning rate


def compute_loss(prediction: Prediction, batch: Batch) -> tuple[Tensor, Tensor]:
    """Return the loss, and for the log the first and the last error and the loss of the peaks."""
    flows, log_error, logits = prediction
    _, label, weight = batch

    def average(values: Tensor) -> Tensor:
        return (values * weight).sum() / (weight.sum() + 1)

    errors = [average(((flow - label).square().sum(1, True) + 0.05**2).sqrt()) for flow in flows]
    of_flows = sum(0.6**age * error for age, error in enumerate(reversed(errors)))
    # The stated error is the scale of a Laplace distribution.
    residual = (flows[-1].detach() - label).abs()
    of_error = average((residual * (-log_error).exp() + log_error).mean(1, True))
    of_peaks = _cross_entropy(logits, label, weight)
    log = torch.stack([errors[0], errors[-1], of_peaks]).detach()
    return of_flows + 0.1 * of_error + 0.3 * of_peaks, log


def _cross_entropy(logits: Tensor, label: Tensor, weight: Tensor) -> Tensor:
    """Average the negative log probability of each cell's label."""
    share, reach = to_cells(weight), logits.shape[-1] // 2
    target = to_cells(label * weight) / (share + 1e-6)
    grid = target.movedim(1, -1).reshape(-1, 1, 1, 2) / reach
    planes = logits.flatten(3).log_softmax(3).view(-1, 1, *logits.shape[3:])
    at_target = F.grid_sample(planes, grid, padding_mode="border", align_corners=True)
    return -(at_target.view_as(share) * share).sum() / (share.sum() + 0.01)


class Optimiser:
    """Muon (Jordan et al. 2024) for the hidden convolutions, and AdamW for the other weights."""

    def __init__(self, network: StackRaft) -> None:
        self._by_shape, others = defaultdict(list), []
        for weight in network.parameters():
            is_hidden = weight.ndim == 4 and 8 < weight.shape[0] <= 128 and weight.shape[1] > 8
            (self._by_shape[weight.shape] if is_hidden else others).append(weight)
        self._momenta: dict[torch.Size, Tensor | float] = defaultdict(float)
        self._adam = torch.optim.AdamW(others, betas=(0.9, 0.98))

    @torch.no_grad()
    def step(self, rate: float) -> None:
        """Update all weights."""
        self._adam.param_groups[0]["lr"] = rate
        self._adam.step()
        for shape, weights in self._by_shape.items():
            gradient = torch.stack([each.grad for each in weights]).flatten(2)
            self._momenta[shape] = 0.9 * self._momenta[shape] + gradient
            nesterov = gradient + 0.9 * self._momenta[shape]
            update = F.normalize(nesterov.flatten(1), dim=1).view_as(gradient)
            for _ in range(5):  # Newton-Schulz iterations
                gram = update @ update.mT
                update = 3.4445 * update + (-4.775 * gram + 2.0315 * gram @ gram) @ update
            update = update * (-0.3 * rate * update.shape[2] ** 0.5)
            torch._foreach_mul_(weights, 1 - 0.03 * rate)
            torch._foreach_add_(weights, list(update.view(-1, *shape)))


def train(recipe: Recipe, cases: list[Path], output: Path) -> None:
    """Train a new network, and save the moving average of its weights in half precision."""
    seeds = range(10**5 * recipe.seed, 10**5 * recipe.seed + recipe.glaciers)
    with multiprocessing.get_context("fork").Pool(min(6, multiprocessing.cpu_count())) as pool:
        glaciers = pool.map(invent_glacier, seeds)
    device = "cuda" if torch.cuda.is_available() else "cpu"
    torch.manual_seed(recipe.seed)
    torch.set_flush_denormal(True)
    torch.set_float32_matmul_precision("high")
    rng = np.random.default_rng([recipe.seed, 1])
    sources = {
        "simulated": Simulator(glaciers, device, recipe.side, recipe.seed),
        "real": RealTiles(map(read_case, cases), device, recipe.side, recipe.seed),
    }
    network = StackRaft().to(device, memory_format=torch.channels_last)
    average, optimiser = deepcopy(network).requires_grad_(False), Optimiser(network)

    began = reported = time.monotonic()
    steps, skipped, logs = 0, 0, defaultdict(list)
    while (progress := (time.monotonic() - began) / recipe.seconds) < 1:
        source = "real" if rng.random() < recipe.real_share else "simulated"
        reach = int(rng.choice(REACHES))
        batch = sources[source].draw(recipe.images, reach)
        with torch.autocast(device, torch.bfloat16, enabled=device == "cuda"):
            prediction = network(batch.scenes, reach)
        loss, log = compute_loss(prediction, batch)
        network.zero_grad()
        loss.backward()
        if torch.nn.utils.clip_grad_norm_(network.parameters(), 2.0).isfinite():
            steps += 1
            optimiser.step(recipe.rate * min(steps / WARM_UP, 1, 1.6 * (1 - progress) + 0.01))
            _update_average(average, network, steps)
            logs[source].append(log)
        else:
            skipped += 1
        if time.monotonic() - reported > REPORT_SECONDS:
            _report(f"{100 * progress:.0f} %, {steps} steps, {skipped} not finite", logs)
            _save(average, output, asdict(recipe) | {"steps": steps, "progress": progress})
            reported, logs = time.monotonic(), defaultdict(list)
    _save(average, output, asdict(recipe) | {"steps": steps, "progress": 1})


@torch.no_grad()
def _update_average(average: StackRaft, network: StackRaft, steps: int) -> None:
    share = max(0.002, 8 / (steps + 8))
    torch._foreach_lerp_(list(average.parameters()), list(network.parameters()), share)


def _report(title: str, logs: dict[str, list[Tensor]]) -> None:
    means = {name: torch.stack(logs[name]).mean(0).cpu().numpy() for name in sorted(logs)}
    print(title, *(f"{name} {mean.round(3)}" for name, mean in means.items()), sep="; ", flush=True)


def _save(network: StackRaft, path: Path, card: dict[str, float]) -> None:
    tensors = {name: each.half().cpu().contiguous() for name, each in network.state_dict().items()}
    save_file(tensors, path, {"card": json.dumps(card)})
