"""Train the preset `paper`, a RAFT of the original size, on Horn-Schunck labels with a CPU.

The network starts from random weights and sees only the labels of the demo's training pairs
(synthetic), split by space. Ice moves by less than one of its cells of 8 pixels, and a CPU cannot
teach it fractions of a cell in hours. It therefore sees the images enlarged `ZOOM` times, so that a
cell covers as much of the scene as a step of the small RAFT's costs. Three additions make better
use of a core-hour:

- A second loss asks the cost volume to peak at the label. The first stage trains only the features
  with it, at a third of the time per step.
- Crops are rotated and the secondary is moved, so that the network cannot recall the texture or the
  motion of a place. They are small at first.
- A step trains three of the 16 refinements: the first three, or later ones.

The learning rate of each stage falls to zero. The training ends after the first stage that reaches
`GOAL`, or after about eight core-hours.

`python bench/full_size.py` needs notebooks 01 and 02 of the demo run. An interrupted run resumes,
and `results/published/bench-full-size.json` is written after each validation.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from question import ROOT, open_twin, parse
from scipy import ndimage

from gdiv.base.files import write_json
from gdiv.catalog import Chain
from gdiv.flow.raft.checkpoints import save_weights
from gdiv.flow.raft.network import PRESETS, Raft
from gdiv.flow.training.loop import Draw, Training, sequence_loss, valid_pixels
from gdiv.flow.training.recipe import training_config
from gdiv.flow.training.scores import Sample, predict_samples, score_flows, score_zero_motion
from gdiv.images.tensors import local_contrast, pixel_grid, sample


class Stage(NamedTuple):
    """Part of the training; crops have a side of `size` enlarged pixels."""

    steps: int
    rate: float
    batch: int
    size: int


TARGET = ROOT / "results" / "published" / "bench-full-size.json"
STAGES = (
    Stage(600, 2e-3, 8, 64),
    Stage(900, 1e-3, 8, 64),
    Stage(1500, 6e-4, 3, 128),
    Stage(900, 2e-4, 3, 128),
    Stage(10000, 4e-4, 3, 128),
)
#: Distance from the labels at which the training ends, pixels: under twice the small RAFT's.
GOAL = 0.55
VALIDATE_EVERY = 300
#: The curve is measured on one in this many windows, and the end of a stage on all.
THINNED = 5
#: Refinements that a step trains, and how many come before them in consecutive steps.
TRAINED = 3
SKIPPED = (0, 3, 0, 6, 0, 1, 0, 13)
#: Enlargement of the images.
ZOOM = 4
#: Side of the windows in which held-out tiles are matched, pixels of the scene.
WINDOW = STAGES[-1].size // ZOOM
#: Largest mean motion of a crop along each axis, as a fraction of its side.
MOVE = 0.2
#: Factor of the costs before their softmax, and weight of their loss.
SHARPNESS = 3.0
COST_WEIGHT = 3.0


class Enlarging(Raft):
    """RAFT that enlarges its images, except in training, whose crops come enlarged."""

    def forward(
        self, reference: torch.Tensor, secondary: torch.Tensor, iterations: int | None = None
    ) -> list[torch.Tensor]:
        """Predict flows, in pixels of the given images."""
        if self.training:
            return super().forward(reference, secondary, iterations)
        side = ZOOM * reference.shape[-1]
        positions = (pixel_grid(side, side)[0] + 0.5) / ZOOM - 0.5
        flows = []
        for pair in zip(reference, secondary, strict=True):
            enlarged = (_resample(image, positions)[None] for image in pair)
            flows.append(super().forward(*enlarged, iterations)[-1])
        return [F.avg_pool2d(torch.cat(flows), ZOOM) / ZOOM]


def _resample(layers: torch.Tensor, positions: torch.Tensor) -> torch.Tensor:
    """Interpolate ``(C, H, W)`` with gaps at positions ``(2, h, w)`` in pixels."""
    grid = ((2 * positions + 1) / layers.shape[-1] - 1).permute(1, 2, 0)[None]
    read = partial(F.grid_sample, grid=grid, align_corners=False)
    smooth = read(layers[None], mode="bicubic", padding_mode="border")
    nearest = read(layers[None], mode="nearest")
    is_inside = grid.abs().amax(-1) < 1
    return torch.where(is_inside, torch.where(smooth.isnan(), nearest, smooth), torch.nan)[0]


def draw_crops(draw: Draw, size: int, numbers: Sequence[int]) -> tuple[torch.Tensor, torch.Tensor]:
    """Cut a rotated, enlarged crop around labelled ice from each tile, and move its secondary."""
    rng = np.random.default_rng(list(numbers))
    around = pixel_grid(size, size).view(2, -1) - (size - 1) / 2
    pairs, flows = [], []
    for images, label in zip(*draw(numbers), strict=True):
        zoom, angle = ZOOM * rng.uniform(0.9, 1.1), rng.uniform(-np.pi, np.pi)
        turn = torch.tensor([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
        turn = turn.float()
        labelled = valid_pixels(images[None], label[None])[0].nonzero().flip(1)
        centre = labelled[rng.integers(len(labelled))] if len(labelled) else torch.zeros(2)
        centre = centre.clamp(size / zoom / 2, label.shape[-1] - 1 - size / zoom / 2)[:, None]
        first = (turn @ around / zoom + centre).view(2, size, size)
        flow = zoom * turn.T @ _resample(label, first).flatten(1)
        mean = torch.tensor(size * rng.uniform(-MOVE, MOVE, (2, 1)), dtype=torch.float32)
        move = mean - flow.nanmean(1, keepdim=True).nan_to_num()
        second = (turn @ (around - move) / zoom + centre).view(2, size, size)
        flow += move
        flow[:, (around + flow).abs().amax(0) > size / 2] = torch.nan  # leaves the crop
        moved = torch.cat([_resample(images[:1], first), _resample(images[1:], second)])
        pairs.append(rng.choice([-1, 1]).item() * moved)
        flows.append(flow.view(2, size, size))
    return torch.stack(pairs), torch.stack(flows)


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


def cut_windows(tiles: Sequence[Sample], size: int) -> list[Sample]:
    """Cut tiles into overlapping windows of the training size; each keeps its middle's labels."""
    edge = size // 4
    windows = []
    for pair, flow in tiles:
        starts = range(edge, pair.shape[-1] - size + 1, 2 * edge)
        for row, column in product(starts, starts):
            window = np.s_[:, row : row + size, column : column + size]
            inner = flow[window][:, edge:-edge, edge:-edge]
            label = np.pad(inner, [(0, 0), (edge, edge), (edge, edge)], constant_values=np.nan)
            windows.append((pair[window], label))
    return [(pair, label) for pair, label in windows if np.isfinite(label).any()]


def score_tiles(network: Raft, tiles: Sequence[Sample]) -> float:
    """Mean distance from the labels of tiles, weighted as if they were not cut into windows.

    Both images get the gaps of either: a cloud in one alone misleads the network. A window has a
    reach of only six pixels, so a second pass moves the secondary back by the first one's median.
    """
    means = []
    for images, labels in tiles:
        shared = np.where(np.isfinite(images).all(0), images, np.nan)
        windows = cut_windows([(shared, labels)], WINDOW)
        shift = np.median(predict_samples(network, windows[::3]), axis=(0, 2, 3)).round()
        moved = ndimage.shift(shared[1], -shift[::-1], order=0, cval=np.nan)
        second_pass = cut_windows([(np.stack([shared[0], moved]), labels)], WINDOW)
        flow = np.concatenate(predict_samples(network, second_pass), -1) + shift[:, None, None]
        pair, label = (np.concatenate(each, -1) for each in zip(*windows, strict=True))
        means.append(score_flows([flow], [(pair, label)]))
    return float(np.nanmean(means))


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
    validation, test = (sets[name].spread(12) for name in ("validation", "test"))
    windows = cut_windows(validation, WINDOW)[::THINNED]
    torch.manual_seed(0)
    network = Enlarging(PRESETS["paper"])
    curve: list[dict[str, float]] = []
    results: dict[str, Any] = {"zero": score_zero_motion(validation), "goal": GOAL, "zoom": ZOOM}

    def publish(history: list[dict[str, float]]) -> list[dict[str, float]]:
        """Write the curve, continued by the history of the current stage."""
        last = curve[-1] if curve else {"step": 0, "seconds": 0}
        sums = [row | {key: row[key] + last[key] for key in ("step", "seconds")} for row in history]
        write_json(TARGET, results | {"curve": curve + sums})
        return sums

    for number, stage in enumerate(STAGES):
        config = training_config(stage.steps, stage.batch, number)
        config = replace(config, rate=stage.rate, validate_every=VALIDATE_EVERY if number else 0)
        draw = partial(draw_crops, sets["train"].draw, stage.size)
        path = arguments.folder / f"full-size-{number}.safetensors"
        title = f"stage {number + 1} of {len(STAGES)}"
        training = Training(network, draw, windows, config, path, title=title)
        training.report = lambda _, history=training.history: publish(history)
        _train_stage(network, training, only_features=not number)
        curve += publish(training.history)
        if stage.size == STAGES[-1].size:
            save_weights(network, arguments.folder / "full-size.safetensors", **curve[-1])
            results["final"] = curve[-1] | {"validation": score_tiles(network, validation)}
            publish([])
            if results["final"]["validation"] <= GOAL:
                break
    results["final"]["test"] = score_tiles(network, test)
    publish([])
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
