"""The training loop of both networks.

A caller steps through it::

    training = Training(network, draw, TrainConfig(steps=500), "checkpoint.safetensors")
    for inputs, target in training:
        flows = training.predict(inputs)
        training.update(sequence_loss(flows, target))

The inputs of the paper's RAFT are images ``(B, 2 C, H, W)``: the bands of the reference and then of
the secondary, NaN no data. Those of the joint RAFT are its `Costs`. A target is a flow
``(B, 2, H, W)`` in pixels, NaN where it is unknown.
"""

import math
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch.utils.data import default_collate
from tqdm import tqdm

from gdiv.base.files import expand_home
from gdiv.pixels.arrays import Series
from gdiv.raft.device import choose_device, one_thread, supports_bfloat16
from gdiv.raft.optimiser import Muon, load_checkpoint, read_progress, set_aside, write_checkpoint
from gdiv.raft.weights import check_runnable

#: Offset between the first samples of consecutive seeds; larger than any run.
SEED_STRIDE = 10**9
#: The learning rate warms up over one in this many steps, as in RAFT (Teed and Deng 2020).
WARM_UP = 20
#: Maximum time between checkpoints, which is the work that an interruption loses, seconds.
CHECKPOINT_SECONDS = 20.0
#: Relative differences that another processor can cause: in sums of samples, and in a loss.
SUM_ROUNDING, LOSS_ROUNDING = 1e-5, 1e-3
#: Largest learning rate of each preset of the paper's RAFT, chosen on synthetic twins.
RATES = {"narrow": 2e-3, "paper": 5e-4}
#: Points of a learning curve.
VALIDATIONS = 25
#: Product of the weights and the pixels of a batch below which more threads only wait for each
#: other. The trainings of the demo are five times smaller.
SMALL_STEP = 1e10
#: Inputs of a network, and their target.
type Batch = tuple[Any, torch.Tensor]


@dataclass(frozen=True)
class TrainConfig:
    """Settings of one training."""

    steps: int = 200  # updates of the weights
    batch: int = 4  # samples per step
    rate: float = 2e-4  # largest learning rate, between a linear warm-up and a cosine decay to zero
    decay: float = 1e-4  # of the weights
    clip: float = 1.0  # largest norm of the gradient
    seed: int = 0  # of the samples
    validate_every: int = 50  # steps; 0 for a single validation at the end
    bf16: bool = True  # compute in bfloat16 on a GPU that supports it natively


def training_config(
    steps: int, batch: int = 4, seed: int = 0, preset: str = "narrow"
) -> TrainConfig:
    """Choose the settings of a training of the paper's RAFT.

    Parameters
    ----------
    steps, batch, seed : int
        Number of updates, samples per update, and seed of the samples.
    preset : {"narrow", "paper"}, optional
        Preset of the network, which determines the learning rate.

    Returns
    -------
    TrainConfig
        Settings with about 25 validations.
    """
    every = max(steps // VALIDATIONS, 1)
    return TrainConfig(steps, batch, RATES[preset], seed=seed, validate_every=every)


class Training:
    """The batches of a training, for a loop of your own that validates and resumes.

    Iterating yields the inputs and the target of each remaining step, on the device. Call `update`
    once per batch.

    Parameters
    ----------
    network : torch.nn.Module
        Either RAFT, with its initial weights, also when a training is resumed.
    draw : callable
        Returns the inputs and the target of a batch from the numbers of its samples. It must be a
        pure function, so that a resumed training draws the same samples as an uninterrupted one.
    config : TrainConfig
        From `gdiv.training_config`.
    checkpoint : path, optional
        Safetensors file from which an interrupted training resumes, if its settings, initial
        weights, samples and loss are unchanged. Otherwise that file is kept under another name,
        with a warning. A finished training removes its checkpoint, so save its weights.
    validation : sequence of (inputs, target), optional
        Single samples, without the axis of the batch, that are scored at every validation.
    device : str, optional
        Device to train on; by default a GPU if there is one.
    title : str, optional
        Title of the progress bar; empty for none.

    Attributes
    ----------
    network : torch.nn.Module
        The given network. After the loop it is trained, on the CPU, and in evaluation mode.
    history : list of dict
        One row per validation: ``step``; ``loss`` (mean since the last row) and ``validation``
        (mean end-point error, NaN without samples) in pixels; ``seconds`` of CPU time so far.
    step : int
        Number of steps done.

    Raises
    ------
    ValueError
        If samples have the wrong form, the first batch has nothing to learn from, or `checkpoint`
        names a file of another kind.
    """

    def __init__(
        self,
        network: torch.nn.Module,
        draw: Callable[[Sequence[int]], Batch],
        config: TrainConfig,
        checkpoint: str | Path | None = None,
        *,
        validation: Iterable[tuple[Any, Any]] = (),
        device: str | None = None,
        title: str = "Training RAFT",
    ):
        check_runnable(network)
        self._draw = draw
        self._config = config
        self._validation = [default_collate([sample]) for sample in validation]
        first = self._draw_batch(0)
        _check_samples(network, first, self._validation)
        weights = sum(each.numel() for each in network.parameters())
        self._is_small = weights * first[1][:, 0].numel() < SMALL_STEP

        self._title = title
        self._device = device or choose_device()
        self._bf16 = config.bf16 and supports_bfloat16(self._device)
        self._initial_weights = deepcopy(network.float().cpu().state_dict())
        self.network = network.to(self._device)
        self._start()
        # Samples can state how their images were prepared, which every later use must repeat.
        stated = getattr(getattr(draw, "__self__", None), "card", {})
        vars(network)["card"] = getattr(network, "card", {}) | stated

        self._path = None if checkpoint is None else Path(expand_home(checkpoint))
        if self._path is not None and self._path.exists():
            self._resume(self._path)

    def _start(self) -> None:
        """Set the state before the first step."""
        self.network.load_state_dict(self._initial_weights)
        self._optimiser = Muon(self.network.parameters(), self._config.rate, self._config.decay)
        self.step = 0
        self.history: list[dict[str, float]] = []
        self._losses: list[float] = []  # since the last validation
        self._seconds = 0.0
        self._sums: Series = np.zeros(2)  # of all inputs and all targets so far
        self._batch: Batch | None = None  # until its update
        self._expected_loss: float | None = None

    def __iter__(self) -> Iterator[Batch]:
        """Yield the batch of each remaining step, and validate between them."""
        steps, every = self._config.steps, self._config.validate_every
        self.network.train()
        self._saved = time.monotonic()
        options = {"unit": "step", "mininterval": 1, "file": sys.stdout, "disable": not self._title}
        with (
            one_thread() if self._is_small else nullcontext(),
            tqdm(desc=self._title, total=steps, initial=self.step, **options) as bar,
        ):
            while self.step < steps:
                began = time.process_time()
                batch = self._batch = self._draw_batch(self.step)
                yield self._to_device(batch)
                if self._batch is batch:
                    raise RuntimeError("call training.update(loss) once for each batch")
                self._seconds += time.process_time() - began
                if self._losses and (self.step == steps or (every and self.step % every == 0)):
                    self._validate()
                bar.update(self.step - bar.n)
        self.network.cpu().eval()
        if self._path is not None:
            self._path.unlink(missing_ok=True)

    def predict(self, inputs: Any) -> list[torch.Tensor]:
        """Run the network on a batch.

        Parameters
        ----------
        inputs : torch.Tensor or Costs
            From the loop.

        Returns
        -------
        list of torch.Tensor, shape (B, 2, H, W)
            Flow after each refinement, in pixels.
        """
        arguments = inputs.chunk(2, dim=1) if isinstance(inputs, torch.Tensor) else [inputs]
        with torch.autocast(torch.device(self._device).type, torch.bfloat16, enabled=self._bf16):
            return list(self.network(*arguments))

    def update(self, loss: torch.Tensor) -> None:
        """Compute the gradient of a loss, clip it, and update the weights.

        Parameters
        ----------
        loss : torch.Tensor
            Loss of the current batch.
        """
        batch, self._batch = self._batch, None
        if batch is None:
            raise RuntimeError("call training.update(loss) once for each batch")
        value = loss.item()
        if self._path is not None:
            # A resumed training repeats the step of its checkpoint, which reveals a changed loss.
            expected, self._expected_loss = self._expected_loss, None
            if expected is not None and not math.isclose(value, expected, rel_tol=LOSS_ROUNDING):
                set_aside(self._path)
                self._start()
                return
            self._save_if_due(self._path, value)
            self._sums = self._sums + _sum_batch(batch)

        for group in self._optimiser.param_groups:
            group["lr"] = learning_rate(self.step, self._config)
        self._optimiser.zero_grad()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(self.network.parameters(), self._config.clip)
        self._optimiser.step()
        self._losses.append(value)
        self.step += 1

    def _identify(self, sums: Iterable[float]) -> tuple[str, list[float]]:
        """Describe the training by its settings, and by sums of its weights and its samples."""
        settings = f"{self._config} {self.network.config}"
        return settings, [*map(_sum_magnitudes, self._initial_weights.values()), *sums]

    def _save_if_due(self, path: Path, loss: float) -> None:
        """Write the state before the current step, after a validation or enough time."""
        follows_validation = self.step > 0 and not self._losses
        if follows_validation or time.monotonic() - self._saved > CHECKPOINT_SECONDS:
            settings, sums = self._identify(self._sums)
            progress = {"settings": settings, "sums": sums, "step": self.step, "loss": loss}
            progress |= {"history": self.history, "losses": self._losses, "seconds": self._seconds}
            write_checkpoint(path, self.network, self._optimiser, progress)
            self._saved = time.monotonic()

    def _resume(self, path: Path) -> None:
        """Continue from a checkpoint, if this training would have reached the same state."""
        progress = read_progress(path)
        if progress.get("settings") != self._identify([])[0]:
            return set_aside(path)
        batches = map(self._draw_batch, range(progress["step"]))
        sums = sum(map(_sum_batch, batches), np.zeros(2))
        if not np.allclose(self._identify(sums)[1], progress["sums"], SUM_ROUNDING, 0):
            return set_aside(path)
        load_checkpoint(path, self.network, self._optimiser)
        self.step, self.history = progress["step"], progress["history"]
        self._losses, self._seconds = progress["losses"], progress["seconds"]
        self._sums, self._expected_loss = sums, progress["loss"]

    def _draw_batch(self, step: int) -> Batch:
        first = self._config.seed * SEED_STRIDE + step * self._config.batch
        return self._draw(range(first, first + self._config.batch))

    def _to_device(self, batch: Batch) -> Batch:
        inputs, target = (each.float() if torch.is_tensor(each) else each for each in batch)
        return inputs.to(self._device), target.to(self._device)

    @torch.no_grad()
    def _validate(self) -> None:
        """Add a row to the history."""
        self.network.eval()
        errors = [
            (self.predict(inputs)[-1] - target).norm(dim=1).nanmean().item()
            for inputs, target in map(self._to_device, self._validation)
        ]
        self.network.train()
        row = {"step": self.step, "loss": float(np.mean(self._losses)), "seconds": self._seconds}
        self.history.append(row | {"validation": torch.tensor(errors).nanmean().item()})
        self._losses = []


def _sum_batch(batch: Batch) -> Series:
    """Sum the inputs and the target; unlike a hash, these sums bear another rounding."""
    inputs, target = batch
    parts = [inputs] if torch.is_tensor(inputs) else inputs
    return np.array([sum(map(_sum_magnitudes, parts)), _sum_magnitudes(target)])


def _sum_magnitudes(values: torch.Tensor) -> float:
    return values.float().nan_to_num(0, 0, 0).abs_().sum().item()


def _check_samples(network: Any, first: Batch, validation: list[Batch]) -> None:
    """Check the form of the samples before the training, which may take hours."""
    inputs, target = first
    if torch.is_tensor(inputs):
        bands = 2 * network.config.channels
        for pair, flow in (first, *validation):
            if pair.shape[1:2] != (bands,) or flow.shape != (len(pair), 2, *pair.shape[2:]):
                raise ValueError(
                    f"each sample must have images ({bands}, H, W) and displacements (2, H, W), "
                    f"got {tuple(pair.shape[1:])} and {tuple(flow.shape[1:])}"
                )
    learned = valid_pixels(inputs, target) if torch.is_tensor(inputs) else target.isfinite()
    if not learned.any():
        raise ValueError(
            "no pixel of the first batch has data in both images and a displacement, in pixels, "
            "that stays inside the frame"
        )


def learning_rate(step: int, config: TrainConfig) -> float:
    """Learning rate of a step, counted from 0: linear warm-up, then cosine decay to zero."""
    warm_up = (step + 1) / max(1, config.steps // WARM_UP)
    cosine = 0.5 + 0.5 * math.cos(math.pi * step / config.steps)
    return config.rate * min(warm_up, cosine)


def sequence_loss(
    flows: list[torch.Tensor],
    truth: torch.Tensor,
    valid: torch.Tensor | None = None,
    gamma: float = 0.8,
) -> torch.Tensor:
    """L1 distance of every refinement from the truth, with larger weights for later ones.

    This is equation 7 of Teed and Deng (2020), doi:10.1007/978-3-030-58536-5_24.

    Parameters
    ----------
    flows : list of torch.Tensor, shape (B, 2, H, W)
        The refinements in pixels, the best one last.
    truth : torch.Tensor, shape (B, 2, H, W)
        True flow in pixels. Values where `valid` is False are ignored, and may be NaN.
    valid : torch.Tensor, shape (B, H, W), optional
        Boolean, True for pixels to include; by default all whose `truth` is finite.
    gamma : float, optional
        Weight of a refinement relative to the next. A smaller value stresses the last ones.

    Returns
    -------
    torch.Tensor
        Weighted sum of the mean distances, in pixels.
    """
    mask = (truth.isfinite().all(1) if valid is None else valid)[:, None]
    target = torch.where(mask, truth, 0)
    count = mask.sum().clamp(min=1)
    loss = torch.zeros((), device=truth.device)
    for index, flow in enumerate(flows):
        weight = gamma ** (len(flows) - 1 - index)
        distance = (flow - target).abs()
        loss = loss + weight * (mask * distance).sum() / count
    return loss


def valid_pixels(pair: torch.Tensor, flow: torch.Tensor) -> torch.Tensor:
    """Mark the pixels that a network can learn from.

    Parameters
    ----------
    pair : torch.Tensor, shape (B, C, H, W)
        Bands of both images; NaN is no data.
    flow : torch.Tensor, shape (B, 2, H, W)
        Displacement in pixels; NaN where unknown.

    Returns
    -------
    torch.Tensor of bool, shape (B, H, W)
        True where both images have data and the displacement stays inside the frame.
    """
    height, width = flow.shape[-2:]
    column = flow[:, 0] + torch.arange(width, device=flow.device)
    row = flow[:, 1] + torch.arange(height, device=flow.device)[:, None]
    is_inside = (column >= 0) & (column <= width - 1) & (row >= 0) & (row <= height - 1)
    return is_inside & pair.isfinite().all(1)
