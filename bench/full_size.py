"""Train the preset `paper`, a RAFT of the original size, on Horn-Schunck labels with a CPU.

The network starts from random weights and sees only the labels of the demo's training pairs
(synthetic), split by space. Ice moves by less than one of its cells of 8 pixels, which its features
learn slowly. Three additions make better use of a core-hour:

- A second loss asks the cost volume to peak at the label. The first stage trains only the features
  with it, at a third of the time per step.
- Tiles are rotated and enlarged, and the secondary is moved, so that the network cannot recall the
  texture or the motion of a place.
- A step trains three of the 16 refinements: the first three, or later ones.

The learning rate of each stage falls to zero. After each, the network is also scored on images
enlarged twice, where its cells cover 4 pixels. The training ends after the first stage that
reaches `GOAL`, or after about eight core-hours.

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
from question import ROOT, open_twin, parse

from gdiv.catalog import Chain
from gdiv.files import write_json
from gdiv.flow.raft.checkpoints import save_weights
from gdiv.flow.raft.network import Raft, predict_flow
from gdiv.flow.training.checks import valid_pixels
from gdiv.flow.training.loop import Draw, Training
from gdiv.flow.training.losses import sequence_loss
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.flow.training.scores import Sample, score_flows, score_network, score_zero_motion
from gdiv.images.tensors import local_contrast, pixel_grid, sample

__all__ = ["cost_loss", "draw_moved", "main", "quarters", "score_enlarged"]

TARGET = ROOT / "results" / "published" / "bench-full-size.json"
#: Steps and largest learning rate of each stage.
STAGES = ((1800, 2e-3), (2000, 1e-3), (6000, 7e-4), (12000, 5e-4))
BATCH = 8
#: Distance from the labels at which the training ends, pixels: under twice the small RAFT's.
GOAL = 0.5
VALIDATE_EVERY = 250
#: Refinements that a step trains, and how many come before them in consecutive steps.
TRAINED = 3
SKIPPED = (0, 3, 0, 6, 0, 1, 0, 13)
#: Largest enlargement of a tile.
ZOOM = 2.5
#: Longest move of the secondary along each axis, pixels.
MOVE = 4
#: Factor of the costs before their softmax, and weight of their loss.
SHARPNESS = 3.0
COST_WEIGHT = 3.0


def _resample(layers: torch.Tensor, positions: torch.Tensor) -> torch.Tensor:
    """Interpolate ``(C, H, W)`` with gaps at positions ``(2, h, w)`` in pixels."""
    grid = ((2 * positions + 1) / layers.shape[-1] - 1).permute(1, 2, 0)[None]
    read = partial(F.grid_sample, grid=grid, align_corners=False)
    smooth = read(layers[None], mode="bicubic", padding_mode="border")
    nearest = read(layers[None], mode="nearest")
    is_inside = grid.abs().amax(-1) < 1
    return torch.where(is_inside, torch.where(smooth.isnan(), nearest, smooth), torch.nan)[0]


def draw_moved(draw: Draw, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
    """Draw a batch; rotate and enlarge it, move its secondaries, and invert every other."""
    pair, flow = draw(numbers)
    rng = np.random.default_rng(list(numbers))
    size = pair.shape[-1]
    around = pixel_grid(size, size).view(2, -1) - (size - 1) / 2
    for images, label in zip(pair, flow, strict=True):
        zoom, angle = ZOOM ** rng.random(), rng.uniform(-np.pi, np.pi)
        turn = torch.tensor([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
        turn = turn.float()
        centre = torch.tensor(
            (size - 1) / 2 + rng.uniform(-0.5, 0.5, (2, 1)) * (size - size / zoom)
        )
        move = torch.tensor(rng.uniform(-MOVE, MOVE, (2, 1)), dtype=torch.float32)
        first, second = (
            (turn @ (around - shift) / zoom + centre.float()).view(2, size, size)
            for shift in (0, move)
        )
        moved = torch.cat([_resample(images[:1], first), _resample(images[1:], second)])
        images[:] = rng.choice([-1, 1]).item() * moved
        label[:] = (zoom * turn.T @ _resample(label, first).flatten(1) + move).view_as(label)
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


def score_enlarged(network: Raft, tiles: Sequence[Sample], size: int, zoom: int) -> float:
    """Distance from the labels, in pixels of the tiles, if the network sees them enlarged."""
    flows = []
    for pair, _ in tiles:
        side = zoom * pair.shape[-1]
        images = _resample(torch.from_numpy(pair), (pixel_grid(side, side)[0] + 0.5) / zoom - 0.5)
        flow = torch.from_numpy(predict_flow(network, *images.numpy(), size))
        flows.append(F.avg_pool2d(flow, zoom).numpy() / zoom)
    return score_flows(flows, tiles)


def _train_stage(network: Raft, training: Training, only_features: bool) -> None:
    """Run the remaining steps of a stage."""
    latest: dict[str, torch.Tensor] = {}
    untrained: list[int] = []

    def detach(_: Any, __: Any, outputs: tuple[torch.Tensor, ...]) -> tuple[torch.Tensor, ...]:
        """Keep the gradient from the refinements that this step does not train."""
        if not untrained:
            return outputs
        untrained.pop()
        return tuple(each.detach() for each in outputs)

    hooks = (
        network.matching.register_forward_hook(lambda *call: latest.update(features=call[-1])),
        network.update.register_forward_hook(detach),
    )
    for pair, flow in training:
        valid = valid_pixels(pair, flow)
        images = pair.chunk(2, dim=1)
        loss = torch.zeros(())
        if only_features:
            network.matching(local_contrast(torch.cat(images), network.config.contrast))
        else:
            untrained[:] = range(SKIPPED[training.step % len(SKIPPED)])
            flows = network(*images, len(untrained) + TRAINED)
            loss = sequence_loss(flows[-TRAINED:], flow, valid)
        training.update(loss + COST_WEIGHT * cost_loss(latest["features"], flow, valid))
    for hook in hooks:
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
        config = replace(training_config(count, BATCH, stage), rate=rate, validate_every=every)
        path = arguments.folder / f"full-size-{stage}.safetensors"
        title = f"stage {stage + 1} of {len(STAGES)}"
        training = Training(network, draw, validation, config, path, title=title)
        training.report = lambda _, history=training.history: publish(history)
        _train_stage(network, training, only_features=not stage)
        curve += publish(training.history)
        if stage:
            save_weights(network, arguments.folder / "full-size.safetensors", **curve[-1])
            held_out = sets["validation"]
            enlarged = score_enlarged(network, held_out.spread(12), held_out.size, 2)
            scores = {"enlarged": enlarged, "tiles": score_network(network, test)}
            results["stages"].append(curve[-1] | scores)
            publish([])
        if curve[-1]["validation"] <= GOAL:
            break
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
