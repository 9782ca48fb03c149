"""The training loop of all networks.

A caller steps through it::

    training = Training(network, draw, TrainConfig(steps=500), "checkpoint.safetensors")
    for inputs, target in training:
        flows = training.predict(inputs)
        training.update(sequence_loss(flows, target))

The inputs of a network of pairs are images ``(B, 2 C, H, W)``: the bands of the reference and then
of the secondary, NaN no data. Those of the joint RAFT are its `Costs`. A target is a flow
``(B, 2, H, W)`` in pixels, NaN where it is unknown.

A usual step never waits for the GPU. Its numbers go into a log on the device, which is read for a
validation, for a checkpoint, and now and then to look for NaN.
"""

import math
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import nullcontext
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch.utils.data import default_collate
from tqdm import tqdm

from gdiv.base.errors import FixableError
from gdiv.base.hashes import hash_values
from gdiv.raft import checkpoints
from gdiv.raft.any_network import evaluating, list_settings, name_layers, switch_to_training
from gdiv.raft.batches import Batch, Batches, Draw, check_batches
from gdiv.raft.device import choose_device, move_for_training, one_thread, supports_bfloat16
from gdiv.raft.forward_pass import ForwardPass
from gdiv.raft.joint_network import JointRaft
from gdiv.raft.optimiser import Muon
from gdiv.raft.paper_network import Raft
from gdiv.raft.weights import check_runnable

#: The learning rate warms up over one in this many steps, as in RAFT (Teed and Deng 2020).
WARM_UP = 20
#: Steps between two looks for a loss or a gradient that is not finite.
CHECK_EVERY = 50
#: Largest learning rate of each preset of the paper's RAFT, chosen on synthetic twins.
RATES = {"narrow": 2e-3, "paper": 5e-4}
#: Points of a learning curve.
VALIDATIONS = 25
#: Product of the weights and the pixels of a batch below which more threads only wait for each
#: other. The trainings of the demo are five times smaller.
SMALL_STEP = 1e10
#: Columns of the log: the loss, and the norm of its gradient.
LOSS, NORM = range(2)


class DivergenceError(FixableError, FloatingPointError):
    """The loss or its gradient is not finite."""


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
    """Create the settings for training the paper's RAFT with `gdiv.Training`.

    Parameters
    ----------
    steps, batch, seed : int
        Number of training steps, batch size, and random seed for drawing the samples.
    preset : {"narrow", "paper"}, optional
        Preset of the network, which determines the learning rate.

    Returns
    -------
    TrainConfig
        Settings with about 25 validations.

    Examples
    --------
    >>> import gdiv
    >>> config = gdiv.training_config(steps=1000, batch=8)
    >>> config.steps, config.batch
    (1000, 8)
    """
    every = max(steps // VALIDATIONS, 1)
    return TrainConfig(steps, batch, RATES[preset], seed=seed, validate_every=every)


class Training:
    """Train a network on image pairs in a loop of your own, with validation and checkpoints.

    Iterating over this object yields the inputs and the target of each remaining step, on the
    training device. Compute a loss for each batch, and pass it to `update`.

    Parameters
    ----------
    network : torch.nn.Module
        Any network that maps two images to a list of flows, with its initial weights, even when
        resuming from a checkpoint. Layers that you have frozen and switched to evaluation mode
        stay in that mode.
    draw : callable or list of callable
        Returns the inputs and the target of a batch from the indices of its samples. It must be a
        pure function, so that a resumed training draws the same samples as an uninterrupted one.
        With a list, such as one function for each glacier, the steps alternate between them, and
        each function receives consecutive indices.
    config : TrainConfig
        From `gdiv.training_config`.
    checkpoint : path, optional
        Safetensors file from which an interrupted training resumes, if its settings, initial
        weights, frozen layers, samples and loss are unchanged. Otherwise, or if it is damaged, that
        file is kept under another name, with a warning. A finished training removes its
        checkpoint, so save its weights.
    validation : sequence of (inputs, target), optional
        Single samples, without a batch axis, that are scored at every validation.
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
    FloatingPointError
        In the loop, within 50 steps of a loss or a gradient that is NaN or infinite.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.catalog import Chain
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> cube, pairs, ice = examples.pairs()
    >>> images = gdiv.prepare_images(cube, ice, Chain())
    >>> tiles = gdiv.cut_tiles(images, examples.displacement(), ice, Chain(), tile=64)
    >>> config = gdiv.training_config(steps=2, batch=1)
    >>> training = gdiv.Training(gdiv.new_network(), tiles["train"].draw, config, title="")
    >>> for pair, label in training:
    ...     flows = training.predict(pair)
    ...     training.update(gdiv.sequence_loss(flows, label, gdiv.valid_pixels(pair, label)))
    >>> training.step
    2
    """

    def __init__(
        self,
        network: torch.nn.Module,
        draw: Draw | Sequence[Draw],
        config: TrainConfig,
        checkpoint: str | Path | None = None,
        *,
        validation: Iterable[tuple[Any, Any]] = (),
        device: str | None = None,
        title: str = "Training RAFT",
    ):
        check_runnable(network)
        self._config = config
        self._title = title
        self._device = device or choose_device()
        self._batches = Batches(draw, config.batch, config.seed, self._device)
        first = [self._batches.draw(step) for step in range(len(self._batches))]
        shown = [default_collate([sample]) for sample in validation]
        self._validation = [self._batches.to_device(batch) for batch in shown]
        check_batches(network, first, self._validation)
        weights = sum(each.numel() for each in network.parameters())
        self._is_small = weights * first[0][1][:, 0].numel() < SMALL_STEP

        self._initial_weights = deepcopy(network.float().cpu().state_dict())
        self._initial_generators = checkpoints.copy_generators(self._device)
        self.network = network
        move_for_training(network, self._device)
        switch_to_training(network)
        bfloat16 = config.bf16 and supports_bfloat16(self._device)
        self._forward = ForwardPass(self.network, self._device, bfloat16)
        self._start()
        # Samples can state how their images were prepared, which every later use must repeat.
        vars(network)["card"] = getattr(network, "card", {}) | self._batches.card

        self._checkpoint: checkpoints.Checkpoint | None = None
        if checkpoint is not None:
            settings = f"{config} {_describe_network(network)}"
            initial = self._initial_weights.values()
            self._checkpoint = checkpoints.Checkpoint(checkpoint, settings, initial)
            self._resume(self._checkpoint)

    def _start(self) -> None:
        """Set the state before the first step."""
        self.network.load_state_dict(self._initial_weights)
        self._optimiser = Muon(self.network.parameters(), self._config.rate, self._config.decay)
        self.step = 0
        self.history: list[dict[str, float]] = []
        self._log = torch.zeros(self._config.steps, 2, dtype=torch.float32, device=self._device)
        self._samples = self._log.new_zeros(self._config.steps)  # fingerprints of the batches
        self._seconds = 0.0
        self._awaits_update = self._is_first_prediction = False
        self._state_to_save: dict[str, torch.Tensor] = {}
        self._generators: dict[str, torch.Tensor] = {}  # to restore before the next step

    def __iter__(self) -> Iterator[Batch]:
        """Yield the batch of each remaining step, and validate between them."""
        steps, every = self._config.steps, self._config.validate_every
        switch_to_training(self.network)  # the user may have evaluated it between two loops
        options = {"unit": "step", "mininterval": 1, "file": sys.stdout, "disable": not self._title}
        with (
            one_thread() if self._is_small else nullcontext(),
            tqdm(desc=self._title, total=steps, initial=self.step, **options) as bar,
        ):
            while self.step < steps:
                began = time.process_time()
                yield self._begin_step()
                if self._awaits_update:
                    raise RuntimeError("call training.update(loss) once for each batch")
                self._seconds += time.process_time() - began
                if self.step and (self.step == steps or (every and self.step % every == 0)):
                    self._validate()
                elif self.step % CHECK_EVERY == 0:
                    self._require_finite()
                bar.update(self.step - bar.n)
        self._forward.forget()
        self.network.cpu().eval()
        if self._checkpoint:
            self._checkpoint.finish()

    def _begin_step(self) -> Batch:
        """Draw the batch, and copy the state for a checkpoint before the user's loop changes it."""
        batch = self._batches.draw(self.step)
        if self._generators:
            checkpoints.restore_generators(self._generators, self._device)
            self._generators = {}
        if self._checkpoint:
            self._samples[self.step] = _fingerprint_batch(batch)
            if self._is_due(self._checkpoint):
                self._require_finite()
                self._state_to_save = checkpoints.copy_state(self.network, self._optimiser)
                self._state_to_save |= checkpoints.copy_generators(self._device)
        self._awaits_update = self._is_first_prediction = True
        return batch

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
        # A graph holds the activations of one prediction, so further ones of a step run without.
        if self._is_first_prediction and torch.is_grad_enabled():
            self._is_first_prediction = False
            return self._forward.replay(inputs)
        return self._forward.run(inputs)

    def update(self, loss: torch.Tensor) -> None:
        """Compute the gradient of a loss, clip it, and update the weights.

        Parameters
        ----------
        loss : torch.Tensor
            Loss of the current batch.
        """
        if not self._awaits_update:
            raise RuntimeError("call training.update(loss) once for each batch")
        self._awaits_update = False
        if self._checkpoint and self._checkpoint.rejects(loss):
            self._start()
            self._generators = self._initial_generators
            return
        if self._checkpoint and self._state_to_save:
            self._save(self._checkpoint, loss.item())

        for group in self._optimiser.param_groups:
            group["lr"] = learning_rate(self.step, self._config)
        self._optimiser.zero_grad()
        loss.backward()
        norm = torch.nn.utils.clip_grad_norm_(self.network.parameters(), self._config.clip)
        self._optimiser.step()
        self._log[self.step, LOSS] = loss.detach()
        self._log[self.step, NORM] = norm
        self.step += 1

    def _require_finite(self) -> None:
        """Stop a training whose weights are lost, before they reach a checkpoint or the user."""
        is_finite = self._log[: self.step].isfinite().cpu()
        if is_finite.all():
            return
        step, column = (~is_finite).nonzero()[0].tolist()
        culprit = "loss" if column == LOSS else "gradient of the loss"
        raise DivergenceError(
            f"the {culprit} is NaN or infinite at step {step + 1}, which has corrupted the "
            "weights. Images and labels are NaN where they have no data, so select the finite "
            "values before any arithmetic; nanmean and where do not protect the gradient. Then "
            "train a new network"
        )

    @torch.no_grad()
    def _validate(self) -> None:
        """Add a row to the history."""
        self._require_finite()
        with evaluating(self.network):
            errors = [
                (self._forward.run(inputs)[-1] - target).norm(dim=1).nanmean()
                for inputs, target in self._validation
            ]
        since = int(self.history[-1]["step"]) if self.history else 0
        loss = self._log[since : self.step, LOSS].mean().item()
        error = torch.stack(errors).nanmean().item() if errors else math.nan
        row = {"step": self.step, "loss": loss, "seconds": self._seconds, "validation": error}
        self.history.append(row)

    @property
    def _is_last_step(self) -> bool:
        return self.step == self._config.steps - 1

    def _is_due(self, checkpoint: checkpoints.Checkpoint) -> bool:
        follows_validation = bool(self.history) and self.history[-1]["step"] == self.step
        is_kept = bool(checkpoint.caller) and self._is_last_step
        return follows_validation or is_kept or checkpoint.is_late()

    def _save(self, checkpoint: checkpoints.Checkpoint, loss: float) -> None:
        logs = {"log": self._log[: self.step], "samples": self._samples[: self.step + 1]}
        progress: dict[str, Any] = {"step": self.step, "loss": loss}
        progress |= {"history": self.history, "seconds": self._seconds}
        checkpoint.write(self._state_to_save | logs, progress, self._is_last_step)
        self._state_to_save = {}

    def _resume(self, checkpoint: checkpoints.Checkpoint) -> None:
        stored = checkpoint.read(lambda step: _fingerprint_batch(self._batches.draw(step)))
        if stored is None:
            return
        tensors, progress = stored
        checkpoints.restore_state(tensors, self.network, self._optimiser)
        self._generators = {name: tensors[name] for name in tensors if name.startswith("random.")}
        self.step, self.history = progress["step"], progress["history"]
        self._seconds = progress["seconds"]
        self._log[: self.step] = tensors["log"]
        self._samples[: self.step + 1] = tensors["samples"]


def _describe_network(network: torch.nn.Module) -> str:
    """Describe what decides the course of a training, apart from the values of the weights."""
    sizes = network.config if isinstance(network, Raft | JointRaft) else ""
    frozen = [name for name, weight in network.named_parameters() if not weight.requires_grad]
    evaluated = [name for name, layer in network.named_modules() if not layer.training]
    return hash_values(sizes, name_layers(network), list_settings(network), frozen, evaluated)


def _fingerprint_batch(batch: Batch) -> torch.Tensor:
    inputs, target = batch
    return checkpoints.fingerprint([*([inputs] if torch.is_tensor(inputs) else inputs), target])


def learning_rate(step: int, config: TrainConfig) -> float:
    """Learning rate of a step, counted from 0: linear warm-up, then cosine decay to zero."""
    warm_up = (step + 1) / max(1, config.steps // WARM_UP)
    cosine = 0.5 + 0.5 * math.cos(math.pi * step / config.steps)
    return config.rate * min(warm_up, cosine)
