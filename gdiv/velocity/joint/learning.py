"""Train the joint RAFT on the labels of a glacier, apply it, and check that it measures."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
import xarray as xr
from scipy import ndimage

from gdiv.base.files import hash_parts
from gdiv.base.parallel import without_nested_threads
from gdiv.flow.precision import torch_in_float32
from gdiv.flow.raft.joint import JointRaft
from gdiv.flow.training.controls import SHIFT
from gdiv.flow.training.device import on_fastest_device, one_thread_on_mps
from gdiv.flow.training.loop import TrainConfig, Training, sequence_loss
from gdiv.imagery.local.own_data import StackError
from gdiv.images.arrays import Flow, Image
from gdiv.velocity.joint.assessment import find_mapped
from gdiv.velocity.joint.chunks import default_side, in_intervals, solve_chunks, to_flow
from gdiv.velocity.joint.frames import Frames
from gdiv.velocity.joint.tiles import Tiles, Volume
from gdiv.velocity.stack.inputs.cells import PATCH, local_mean, pool

#: Steps, tiles per step, learning rate, and weight of a refinement relative to the next. Chosen on
#: whole maps; twice the steps gain less than another seed changes.
STEPS, BATCH, RATE, GAMMA = 500, 2, 2e-3, 0.4
#: Points of the learning curve, and the tiles of each.
VALIDATIONS, MONITORED = 10, 8
#: Side of the areas from which tiles are cut, and the pixels around one that its costs need.
AREA, AROUND = 320, 48
#: Costs of one selection of frames that are kept for the training; 200 MB with all selections.
VALUES = 1.2e7
#: Copies of the costs in the network, relative to the labels.
COPIES = 2
#: Sigma that removes the pattern of the cells from a prediction, pixels.
SMOOTHING = 2.0


class JointTraining(Training):
    """The training of a new joint RAFT, as a loop over batches of costs and labels.

    Parameters
    ----------
    frames, labels : xarray.Dataset
        From `prepare_frames` and `label_frames`.
    checkpoint : path
        File from which a training with the same inputs resumes.
    steps : int, optional
        Updates of the weights.
    seed : int, optional
        Seed of the weights and the tiles.
    device, title : str, optional
        As in `gdiv.train_network`.

    Attributes
    ----------
    network : torch.nn.Module
        The network; before the first step, it finds no motion.
    history : list of dict
        As of `gdiv.train_network`. Its validation tiles lie all over the ice, and are learned too.
    """

    @torch_in_float32()
    def __init__(
        self,
        frames: xr.Dataset,
        labels: xr.Dataset,
        checkpoint: str | Path,
        steps: int = STEPS,
        seed: int = 0,
        device: str = "cpu",
        title: str = "",
    ):
        with torch.random.fork_rng(devices=[]):
            torch.default_generator.manual_seed(seed)
            self.network = JointRaft()
        self._tiles = Tiles(_cut_areas(frames, labels), frames.attrs["reach"], seed)
        every = max(steps // VALIDATIONS, 1)
        config = TrainConfig(steps, BATCH, RATE, seed=seed, validate_every=every, muon=True)
        samples: tuple[Any, Any] = self._tiles.draw, self._tiles.spread(MONITORED)
        super().__init__(self.network, *samples, config, checkpoint, device, title)

    def loss(self, refinements: list[torch.Tensor], label: torch.Tensor) -> torch.Tensor:
        """Compute RAFT's loss, the distance of every refinement from the label.

        Parameters
        ----------
        refinements, label : list of torch.Tensor, torch.Tensor
            From `predict`, and from the loop.

        Returns
        -------
        torch.Tensor
            The loss for `update`.
        """
        return sequence_loss(refinements, label, label[:, 0].isfinite(), GAMMA)

    def _arguments(self, pair: Any) -> Sequence[Any]:
        return [pair]

    def _scorer(self, validation: Any) -> Callable[[], float]:
        costs, labels = validation

        @torch.no_grad()
        def score() -> float:
            flow = self.network(costs.to(self._device))[-1].cpu()
            return float((flow - labels).norm(dim=1).nanmean())

        return score

    def _hash_samples(self) -> dict[str, str]:
        areas = self._tiles.areas
        tensors = [each for area in areas for each in (area.labels, *area.volumes[0].planes)]
        return {"data": hash_parts(*(each.numpy().tobytes() for each in tensors))}


def _cut_areas(frames: xr.Dataset, labels: xr.Dataset) -> Iterator[tuple[Frames, Flow]]:
    """Load squares of frames and labels; of a large map, an even sample."""
    if not (known := find_mapped(labels)).any():
        raise StackError("no pair of frames shows the same ice, so there is no label; add scenes")
    corners = AREA * np.argwhere(pool(known, AREA) > 0)
    values = known.sum() * ((2 * frames.attrs["reach"] + 1) / PATCH) ** 2
    count = int(np.clip(len(corners) * VALUES / values, 1, len(corners)))
    for corner in corners[np.linspace(0, len(corners), 2 * count + 1, dtype=int)[1::2]]:
        rows, columns = (slice(max(n - AROUND, 0), n + AREA + AROUND) for n in corner)
        part = frames[["contrast", "stationary", "glacier"]].isel(y=rows, x=columns).compute()
        flow = _pad(to_flow(labels.isel(y=rows, x=columns), frames))
        contrast, stationary, ice = (_pad(each.values) for each in part.values())
        own = np.zeros_like(ice)
        own[*(slice(n, n + AREA) for n in np.minimum(corner, AROUND))] = True
        learned = np.where(own & _pad(known[rows, columns]), flow, np.float32("nan"))
        facts = in_intervals(frames), frames["geometry"].values
        yield Frames(contrast, stationary, *facts, ice), learned


def _pad(layers: Any) -> Any:
    sides = [(0, -side % PATCH) for side in layers.shape[-2:]]
    return np.pad(layers, [(0, 0)] * (layers.ndim - 2) + sides)


def predict_frames(frames: xr.Dataset, network: JointRaft, chunks: int | None = None) -> xr.Dataset:
    """Map the motion of all pairs of frames with a joint RAFT, lazily.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`, or some of its frames.
    network : torch.nn.Module
        From `JointTraining`. It runs on a GPU where there is one.
    chunks : int, optional
        As in `label_frames`.

    Returns
    -------
    xarray.Dataset
        As from `label_frames`.
    """
    side = chunks or default_side(frames, COPIES)
    return solve_chunks(partial(_predict, network), frames, side, "raft")


def _predict(network: JointRaft, frames: Frames, reach: int) -> Flow:
    costs = Volume(frames, reach).whole()
    with one_thread_on_mps(), without_nested_threads(), torch.no_grad():
        network = on_fastest_device(network)
        flow = network(costs.to(network.trust.weight.device))[-1][0].cpu().numpy()
    return np.stack([local_mean(each, frames.ice, SMOOTHING) for each in flow])


def control_network(frames: xr.Dataset, labels: xr.Dataset, network: JointRaft) -> dict[str, float]:
    """Find the share of the labels' motion in the frames as they are, and in changed ones.

    Parameters
    ----------
    frames, labels, network : xarray.Dataset, xarray.Dataset, torch.nn.Module
        As in `JointTraining` and `predict_frames`. All ice counts; of a large map, an even sample.

    Returns
    -------
    dict
        As from `gdiv.flow.training.controls.run_controls`.
    """
    reach, parts = frames.attrs["reach"], []
    for area, label in _cut_areas(frames, labels):
        same = np.repeat(area.contrast[:1], len(area.time), 0)
        further = SHIFT * (area.time - area.time.mean())
        cases = (
            area,
            area._replace(contrast=same, stationary=same),
            area._replace(time=-area.time),
            Frames._make([*(area.ice * _shift(each, further) for each in area[:2]), *area[2:]]),
        )
        flows = np.stack([label, *(_predict(network, each, reach) for each in cases)])
        parts.append(flows[..., np.isfinite(label[0])])
    label, plain, identical, backwards, shifted = np.concatenate(parts, -1)
    scale = max(float((label**2).sum()), 1e-12)
    found = {"share": plain, "identical": identical, "reversed": backwards}
    shares = {name: float((flow * label).sum() / scale) for name, flow in found.items()}
    return shares | {"shifted": float((shifted - plain)[0].mean() / SHIFT)}


def _shift(images: Image, right: Any) -> Image:
    return np.stack([ndimage.shift(each, (0, n)) for each, n in zip(images, right, strict=True)])
