"""Training loop: a frozen configuration, and the steps for a loop of your own.

Samples are drawn by their numbers with ``draw(numbers)``, which returns images ``(B, 2 C, H, W)``
(the bands of the reference and then of the secondary, NaN no data) and flows ``(B, 2, H, W)``, NaN
where unknown. `gdiv.raft.pair_samples` cuts them from scenes. Samples are checked before the
training, which may take hours.
"""

import math
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np
import torch
from tqdm import tqdm

from gdiv.base.files import hash_parts
from gdiv.base.home import expand_home
from gdiv.pixels.tensors import stays_inside
from gdiv.raft.device import supports_bfloat16
from gdiv.raft.pair_samples import Samples
from gdiv.raft.pair_scores import Network, Sample, score_network
from gdiv.raft.weights import check_runnable, read_progress, resume, save_state

#: Offset between the first samples of consecutive seeds; larger than any run.
SEED_STRIDE = 10**9
#: The learning rate warms up over one in this many steps, as in RAFT (Teed and Deng 2020).
WARM_UP = 20
#: Maximum time between checkpoints, which is the work that an interruption loses, seconds.
CHECKPOINT_SECONDS = 120.0
#: Batches from all over a run by which a checkpoint recognises its samples.
CHECKED_BATCHES = 8
#: Images and flows of samples by their numbers; a pure function.
Draw: TypeAlias = Callable[[Sequence[int]], tuple[torch.Tensor, torch.Tensor]]
#: Momentum of Muon.
MOMENTUM = 0.9
#: Root mean square of an update, in learning rates; twice that of AdamW (Liu et al. 2025,
#: arXiv:2502.16982). Chosen on the twin of Argentière.
UPDATE_SIZE = 0.4
#: Coefficients and number of the Newton-Schulz iterations of Jordan et al. (2024).
COEFFICIENTS = (3.4445, -4.775, 2.0315)
ITERATIONS = 5
#: Layers with at most this many outputs or inputs touch flows or images, and are left to AdamW.
FEW_OUTPUTS = 8
FEW_INPUTS = 2


@dataclass(frozen=True)
class TrainConfig:
    """Settings of one training run.

    Attributes
    ----------
    steps, batch : int
        Number of weight updates, and of samples per step.
    rate : float
        Largest learning rate, between a linear warm-up and a cosine decay to zero.
    decay : float
        Weight decay.
    clip : float
        Maximum norm of the gradient; larger gradients are clipped.
    seed : int
        Seed of the samples; different seeds give different samples.
    validate_every : int
        Steps between validations; 0 for a single one at the end.
    bf16 : bool
        Compute the network in bfloat16 on a GPU that supports it natively. All other devices
        compute in float32.
    """

    steps: int = 200
    batch: int = 4
    rate: float = 2e-4
    decay: float = 1e-4
    clip: float = 1.0
    seed: int = 0
    validate_every: int = 50
    bf16: bool = True


class Training:
    """The batches of a training, for a loop of your own that validates, saves and resumes.

    Iterating yields the images ``(B, 2 C, H, W)`` and flows ``(B, 2, H, W)`` of each remaining
    step, on the device. Call `update` once per batch. Afterwards the network is in evaluation mode.

    Parameters
    ----------
    network : Raft
        Network with initial weights, also when a run is resumed. It is moved to `device`.
    draw : callable
        Returns samples by number. It must be a pure function of the numbers, so that a resumed run
        draws the same samples as an uninterrupted one.
    validation : sequence of (pair, flow)
        Samples ``(2 C, H, W)`` and ``(2, H, W)`` that are scored at every validation.
    config : TrainConfig
        Settings.
    checkpoint : path
        Safetensors file, written at every validation and every two minutes. The same run resumes
        from it. The file of another run is kept under another name, with a warning.
    device : str, optional
        Device to train on; `gdiv.raft.device.choose_device` finds the fastest.
    title : str, optional
        Title of a progress bar on standard output; by default there is none.
    inputs : sequence of arrays and str, optional
        Data and settings from which the samples are made. They and `config` then identify the
        checkpoint, so that it also resumes on a machine that rounds the samples and the random
        weights differently. By default, the initial weights and the samples identify it.

    Attributes
    ----------
    history : list of dict
        One row per validation: ``step``; ``loss`` (mean since the last validation) and
        ``validation`` (mean end-point error) in pixels; ``seconds`` of CPU time so far.
    step : int
        Number of steps done.

    Raises
    ------
    ValueError
        If samples have the wrong form, or the first batch has nothing to learn from.
    """

    def __init__(
        self,
        network: Network,
        draw: Draw,
        validation: Sequence[Sample],
        config: TrainConfig,
        checkpoint: str | Path,
        device: str = "cpu",
        title: str = "",
        inputs: Sequence[Any] = (),
    ):
        check_runnable(network)
        self._network = network.to(device)
        self._score = self._scorer(validation)
        self._draw = draw
        self._config = config
        self._path = Path(expand_home(checkpoint))
        self._device = device
        self._title = title
        self._optimiser = Muon(network.parameters(), lr=config.rate, weight_decay=config.decay)
        self._check_samples()
        self._run = hash_inputs([str(config), str(network.config), *(inputs or self._list_data())])
        self.step, self.history = resume(network, self._optimiser, self._run, self._path, device)
        if self.step:  # the identity cannot include every sample
            print(
                f"note: {self.step} of {config.steps} steps are taken from the checkpoint "
                f"{self._path.name}; if the samples have changed, remove it"
            )
        self._losses, self._seconds = read_progress(self._path) if self.step else ([], 0.0)
        self._bf16 = config.bf16 and supports_bfloat16(device)

    def __iter__(self) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield the batch of each remaining step; validate and save between them."""
        config = self._config
        self._network.train()
        saved = time.monotonic()
        origin = time.process_time() - self._seconds
        for step in _steps(self.step, config.steps, self._title):
            for group in self._optimiser.param_groups:
                group["lr"] = learning_rate(step, config)
            pair, flow = self._draw_batch(step)
            yield pair.to(self._device), flow.to(self._device)
            if self.step != step + 1:
                raise RuntimeError("call training.update(loss) once for each batch")
            self._seconds = time.process_time() - origin
            is_due = config.validate_every > 0 and self.step % config.validate_every == 0
            if is_due or self.step == config.steps:
                self._validate()
                saved = time.monotonic()
            elif time.monotonic() - saved > CHECKPOINT_SECONDS:
                self._save()
                saved = time.monotonic()
        self._network.eval()

    def predict(self, pair: torch.Tensor) -> list[torch.Tensor]:
        """Run the network on a batch.

        Parameters
        ----------
        pair : torch.Tensor, shape (B, 2 C, H, W)
            Bands of the reference and then of the secondary.

        Returns
        -------
        list of torch.Tensor, shape (B, 2, H, W)
            Flow after each refinement, in pixels.
        """
        with torch.autocast(torch.device(self._device).type, torch.bfloat16, enabled=self._bf16):
            flows: list[torch.Tensor] = self._network(*self._arguments(pair))
        return flows

    def update(self, loss: torch.Tensor) -> None:
        """Compute the gradient of a loss, clip it, and update the weights.

        Parameters
        ----------
        loss : torch.Tensor
            Loss of the current batch.
        """
        self._optimiser.zero_grad()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(self._network.parameters(), self._config.clip)
        self._optimiser.step()
        self._losses.append(loss.item())
        self.step += 1

    def _arguments(self, pair: Any) -> Sequence[Any]:
        return tuple(pair.chunk(2, dim=1))

    def _scorer(self, validation: Any) -> Callable[[], float]:
        samples = as_samples(validation, 2 * self._network.config.channels)
        return lambda: score_network(self._network, samples, self._device)

    def _draw_batch(self, step: int) -> tuple[torch.Tensor, torch.Tensor]:
        first = self._config.seed * SEED_STRIDE + step * self._config.batch
        return self._draw(range(first, first + self._config.batch))

    def _check_samples(self) -> None:
        check_batch(self._draw_batch(0), self._config.batch, 2 * self._network.config.channels)

    def _list_data(self) -> list[Any]:
        """List the initial weights, some batches, and all labels if `draw` is of `Samples`."""
        tensors = list(self._network.state_dict().values())
        for step in np.unique(np.linspace(0, self._config.steps - 1, CHECKED_BATCHES, dtype=int)):
            tensors += self._draw_batch(int(step))
        if isinstance(source := getattr(self._draw, "__self__", None), Samples):
            tensors.append(source.labels)
        return [each.detach().cpu().numpy() for each in tensors]

    def _validate(self) -> None:
        row = {
            "step": self.step,
            "loss": float(np.mean(self._losses)),
            "validation": self._score(),
            "seconds": self._seconds,
        }
        self._losses.clear()
        self.history.append(row)
        self._save()

    def _save(self) -> None:
        state = self._network, self._optimiser, self._run, self.history
        save_state(*state, self._path, self._losses, self._seconds)


def hash_inputs(inputs: Iterable[Any]) -> str:
    """Hash texts and arrays of numbers; processors differ in the sign that they give to NaN."""
    hashes = []
    for each in inputs:
        content = each if isinstance(each, str) else np.nan_to_num(each, nan=np.inf).tobytes()
        hashes.append(hash_parts(content))
    return hash_parts(*hashes)


def _steps(start: int, end: int, title: str) -> Iterable[int]:
    steps = range(start, end)
    if not title:
        return steps
    return tqdm(steps, title, end, initial=start, unit="step", mininterval=1, file=sys.stdout)


def learning_rate(step: int, config: TrainConfig) -> float:
    """Learning rate of a step, counted from 0: linear warm-up, then cosine decay to zero."""
    warm_up = (step + 1) / max(1, config.steps // WARM_UP)
    cosine = 0.5 + 0.5 * math.cos(math.pi * step / config.steps)
    return config.rate * min(warm_up, cosine)


def sequence_loss(
    flows: list[torch.Tensor],
    truth: torch.Tensor,
    valid: torch.Tensor,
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
    valid : torch.Tensor, shape (B, H, W)
        Boolean, True for pixels to include.
    gamma : float, optional
        Weight of a refinement relative to the next. A smaller value stresses the last ones.

    Returns
    -------
    torch.Tensor
        Weighted sum of the mean distances, in pixels.
    """
    mask = valid[:, None]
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
    return stays_inside(flow) & pair.isfinite().all(1)


def as_samples(samples: Sequence[Sample], bands: int) -> list[Sample]:
    """Check validation samples and convert them to float32; `bands` counts those of both images."""
    arrays = [
        (np.asarray(pair, np.float32), np.asarray(flow, np.float32)) for pair, flow in samples
    ]
    for pair, flow in arrays:
        size = arrays[0][0].shape[1:]
        if pair.shape != (bands, *size) or flow.shape != (2, *size):
            raise ValueError(
                f"validation must have images ({bands}, H, W) and displacements (2, H, W) of one "
                f"size, got {pair.shape} and {flow.shape}"
            )
    return arrays


def check_batch(batch: Sequence[torch.Tensor], count: int, bands: int) -> None:
    """Check that a batch has `count` samples of `bands` bands, and a pixel to learn from."""
    shapes = [tuple(part.shape) for part in batch]
    size = shapes[0][2:]
    alike = shapes == [(count, bands, *size), (count, 2, *size)]
    if not alike or any(part.dtype != torch.float32 for part in batch):
        raise ValueError(
            f"draw must return float32 tensors, images (B, {bands}, H, W) and displacements "
            f"(B, 2, H, W) for B numbers, got {shapes} of "
            f"{', '.join(str(part.dtype) for part in batch)}"
        )
    if not valid_pixels(*batch).any():
        raise ValueError(
            "no pixel of the first batch has data in both images and a displacement, in pixels, "
            "that stays inside the frame"
        )


class Muon(torch.optim.AdamW):
    """Muon (Jordan et al. 2024) for hidden convolutions, and AdamW for the other weights.

    Muon orthogonalises the momentum before each update. ``torch.optim.Muon`` takes only matrices,
    needs a second optimiser, and always computes in bfloat16, which is slow on most CPUs.
    """

    def __init__(self, params: Iterable[torch.Tensor], lr: float, weight_decay: float):
        super().__init__(params, lr=lr, weight_decay=weight_decay, foreach=True)

    @torch.no_grad()
    def step(self, closure: Any = None) -> Any:
        """Update all weights that have a gradient; a closure is not supported."""
        for group in self.param_groups:
            for weight in filter(_is_hidden, group["params"]):
                state = self.state[weight]
                if not state:  # AdamW expects a step in each state that it loads
                    state.update(step=torch.zeros(()), exp_avg=torch.zeros_like(weight))
                state["exp_avg"].lerp_(weight.grad, 1 - MOMENTUM)
                nesterov = weight.grad.lerp(state["exp_avg"], MOMENTUM)
                update = _orthogonalise(nesterov.flatten(1)).reshape(weight.shape)
                weight.mul_(1 - group["lr"] * group["weight_decay"])
                weight.add_(update, alpha=-group["lr"] * UPDATE_SIZE)
                weight.grad = None  # so that AdamW skips it
        return super().step()


def _is_hidden(weight: torch.Tensor) -> bool:
    if weight.ndim != 4 or weight.grad is None:
        return False
    return weight.shape[0] > FEW_OUTPUTS and weight.shape[1] > FEW_INPUTS


def _orthogonalise(matrix: torch.Tensor) -> torch.Tensor:
    """Make the singular values of a matrix about equal, with elements of about unit size."""
    rows, columns = matrix.shape
    if rows > columns:
        return _orthogonalise(matrix.T).T
    linear, cubic, quintic = COEFFICIENTS
    matrix = matrix / matrix.norm().clamp(min=1e-12)
    for _ in range(ITERATIONS):
        gram = matrix @ matrix.T
        polynomial = torch.addmm(gram, gram, gram, beta=cubic, alpha=quintic)
        matrix = torch.addmm(matrix, polynomial, matrix, beta=linear)
    return matrix * float(columns**0.5)
