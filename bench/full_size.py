"""Train the preset `paper`, a RAFT of the original size, on Horn-Schunck labels with a CPU.

The network starts from random weights and sees only the labels of the demo's training pairs
(synthetic), split by space. Ice moves by less than one of its cells of 8 pixels, which its features
learn slowly. Three additions make better use of a core-hour:

- A second loss asks the cost volume to peak at the label. The first stage trains only the features
  with it, at a third of the time per step.
- The secondary is moved by a few pixels, and the label with it, so that the network cannot recall
  the motion of a place.
- Most steps train three refinements; one in eight, and every validation, has all 16.

Each later stage is twice as long as the one before, and its learning rate falls to zero. The
training ends after the first stage that reaches `GOAL`, or after about eight core-hours.

`python bench/full_size.py` needs notebooks 01 and 02 of the demo run. An interrupted run resumes,
and `results/published/bench-full-size.json` is written after each validation.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from question import ROOT, open_twin, parse, score_maps

from gdiv.catalog import Chain
from gdiv.files import write_json
from gdiv.flow.raft.checkpoints import save_weights
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.checks import valid_pixels
from gdiv.flow.training.loop import Draw, Training
from gdiv.flow.training.losses import sequence_loss
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.flow.training.scores import Sample, score_network, score_zero_motion
from gdiv.images.tensors import local_contrast, pixel_grid, sample

__all__ = ["cost_loss", "draw_moved", "main", "quarters"]

TARGET = ROOT / "results" / "published" / "bench-full-size.json"
#: Steps and largest learning rate of each stage.
STAGES = ((3000, 2e-3), (1500, 1e-3), (3000, 1e-3), (6000, 7e-4), (12000, 5e-4))
#: Distance from the labels at which the training ends, pixels: under twice the small RAFT's.
GOAL = 0.5
VALIDATE_EVERY = 250
#: Refinements of most steps, and the steps between two with all refinements.
FEW_REFINEMENTS = 3
ALL_EVERY = 8
#: Longest move of the secondary along each axis, pixels.
MOVE = 4
#: Factor of the costs before their softmax, and weight of their loss.
SHARPNESS = 3.0
COST_WEIGHT = 3.0


def draw_moved(draw: Draw, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
    """Draw a batch, move its secondaries and labels, and invert the brightness of every other."""
    pair, flow = draw(numbers)
    rng = np.random.default_rng(list(numbers))
    for images, label in zip(pair, flow, strict=True):
        right, down = rng.integers(-MOVE, MOVE + 1, 2).tolist()
        images[1] = F.pad(images[1], (right, -right, down, -down), value=torch.nan)
        images *= rng.choice([-1, 1]).item()
        label += torch.tensor([right, down]).view(2, 1, 1)
    return pair, flow


def cost_loss(features: torch.Tensor, flow: torch.Tensor, valid: torch.Tensor) -> torch.Tensor:
    """Cross-entropy of the costs of all pairs of cells, at the mean label of each cell."""
    first, second = features.chunk(2)
    _, channels, rows, columns = first.shape
    stride = flow.shape[-1] // columns
    costs = torch.einsum("bchw,bcij->bhwij", first, second) / channels**0.5
    log_chance = (SHARPNESS * costs).flatten(3).log_softmax(3).view(-1, 1, rows, columns)
    weight = F.avg_pool2d(valid[:, None].float(), stride)
    mean = F.avg_pool2d(torch.where(valid[:, None], flow, 0), stride) / weight.clamp(min=1e-3)
    target = (pixel_grid(rows, columns) + mean / stride).movedim(1, -1).reshape(-1, 2, 1, 1)
    at_label = sample(log_chance, target, "border").flatten()
    return -(at_label * weight.flatten()).sum() / weight.sum().clamp(min=1)


def quarters(tiles: Sequence[Sample], size: int, margin: int) -> list[Sample]:
    """Cut held-out tiles with a margin into four of the training size, with the same labels."""
    parts = []
    for (pair, flow), row, column in product(tiles, *[(0, 2 * margin)] * 2):
        window = np.s_[:, row : row + size, column : column + size]
        inner = flow[window][:, margin:-margin, margin:-margin]
        label = np.pad(inner, [(0, 0), (margin, margin), (margin, margin)], constant_values=np.nan)
        parts.append((pair[window], label))
    return parts


def _train_stage(network: Raft, training: Training, only_features: bool) -> None:
    """Run the remaining steps of a stage."""
    latest: dict[str, torch.Tensor] = {}
    hook = network.matching.register_forward_hook(lambda *call: latest.update(features=call[-1]))
    for pair, flow in training:
        valid = valid_pixels(pair, flow)
        images = pair.chunk(2, dim=1)
        loss = torch.zeros(())
        if only_features:
            network.matching(local_contrast(torch.cat(images), network.config.contrast))
        else:
            refinements = FEW_REFINEMENTS if training.step % ALL_EVERY else None
            loss = sequence_loss(network(*images, refinements), flow, valid)
        training.update(loss + COST_WEIGHT * cost_loss(latest["features"], flow, valid))
    hook.remove()


def main() -> None:
    """Run the command line."""
    arguments = parse(__doc__)
    twin = open_twin(arguments.twin, arguments.folder)
    steps = Chain(split="space", network="paper")
    sets = twin.tiles(steps, 0, [twin.pairs.year.max()])
    validation, test = (
        quarters(sets[name].spread(12), sets[name].size, sets[name].margin)
        for name in ("validation", "test")
    )
    draw = partial(draw_moved, sets["train"].draw)
    network = new_network("paper")
    curve: list[dict[str, float]] = []
    results: dict[str, Any] = {"zero": score_zero_motion(validation), "goal": GOAL, "stages": []}

    def publish(history: list[dict[str, float]]) -> list[dict[str, float]]:
        """Write the curve, continued by the history of the current stage."""
        last = curve[-1] if curve else {"step": 0, "seconds": 0}
        sums = [row | {key: row[key] + last[key] for key in ("step", "seconds")} for row in history]
        write_json(TARGET, results | {"curve": curve + sums})
        return sums

    for stage, (count, rate) in enumerate(STAGES):
        every = VALIDATE_EVERY if stage else count
        config = replace(training_config(count, seed=stage), rate=rate, validate_every=every)
        path = arguments.folder / f"full-size-{stage}.safetensors"
        title = f"stage {stage + 1} of {len(STAGES)}"
        training = Training(network, draw, validation, config, path, title=title)
        training.report = lambda _, history=training.history: publish(history)
        _train_stage(network, training, only_features=not stage)
        curve += publish(training.history)
        if stage:
            scores = score_maps(twin, steps, network, [twin.pairs.year.min()])
            results["stages"].append(curve[-1] | scores | {"tiles": score_network(network, test)})
            save_weights(network, arguments.folder / "full-size.safetensors", **curve[-1])
            publish([])
        if curve[-1]["validation"] <= GOAL:
            break
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
