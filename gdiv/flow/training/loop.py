"""Training loop: a frozen configuration, a function, and its steps for a loop of your own.

Samples are drawn by their numbers with ``draw(numbers)``, which returns images ``(B, 2 C, H, W)``
(the bands of the reference and then of the secondary, NaN no data) and flows ``(B, 2, H, W)``, NaN
where unknown. `gdiv.flow.training.samples` cuts them from scenes, `gdiv.flow.training.renderer`
draws them. Samples are checked before the training, which may take hours.
"""

import json
import math
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np
import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel
from tqdm import tqdm

from gdiv.base.files import hash_parts
from gdiv.base.home import expand_home
from gdiv.flow.raft.checkpoints import (
    FINGERPRINT_DIGITS,
    LATER,
    count_steps,
    fingerprint,
    is_state_of,
    read_progress,
    resume,
    round_moments,
    save_state,
)
from gdiv.flow.raft.network import Raft
from gdiv.flow.training.device import supports_bfloat16
from gdiv.flow.training.scores import Network, Sample, score_network
from gdiv.images.tensors import stays_inside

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
#: Weight of the negative log-likelihood of the errors.
ERROR_WEIGHT = 0.2
#: Range of the logarithm of their scale in pixels.
LOG_SCALES = (-4.5, 2.5)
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
        Number of weight updates, and of samples per step in all processes together.
    rate : float
        Largest learning rate, between a linear warm-up and a cosine decay to zero.
    decay : float
        Weight decay of AdamW.
    clip : float
        Maximum norm of the gradient; larger gradients are clipped.
    gamma : float
        Weight of a refinement relative to the next, for `sequence_loss`.
    seed : int
        Seed of the samples; different seeds give different samples.
    validate_every : int
        Steps between validations; 0 for a single one at the end.
    bf16 : bool
        Compute the network in bfloat16 on a GPU that supports it natively. All other devices
        compute in float32.
    compact : bool
        Round the moments of AdamW to bfloat16 at every validation, so that its checkpoint takes
        8 instead of 12 bytes per weight.
    muon : bool
        Update the hidden convolutions with `Muon` instead of AdamW.
    """

    steps: int = 200
    batch: int = 4
    rate: float = 2e-4
    decay: float = 1e-4
    clip: float = 1.0
    gamma: float = 0.8
    seed: int = 0
    validate_every: int = 50
    bf16: bool = True
    compact: bool = False
    muon: bool = False


def train_network(
    network: Raft,
    draw: Draw,
    validation: Sequence[Sample],
    config: TrainConfig,
    checkpoint: str | Path,
    device: str = "cpu",
    report: Callable[[dict[str, float]], None] | None = None,
    seconds: float = math.inf,
    title: str = "",
) -> list[dict[str, float]]:
    """Train a network in place, or resume its training.

    Under torch's launcher (``torchrun``, with `torch.distributed` initialised) every process draws
    and learns from its part of each batch; the result equals that of one process with the whole
    batch.

    Parameters
    ----------
    network : Raft
        Network with initial weights, also when a run is resumed. It is moved to `device` and left
        in evaluation mode.
    draw : callable
        Returns samples by number. It must be a pure function of the numbers, so that a resumed run
        draws the same samples as an uninterrupted one.
    validation : sequence of (pair, flow)
        Samples ``(2 C, H, W)`` and ``(2, H, W)`` that are scored at every validation.
    config : TrainConfig
        Settings.
    checkpoint : path
        Safetensors file, written at every validation and every two minutes. An unfinished run of
        the same settings, initial weights and samples is resumed from it.
    device : str, optional
        Device to train on; `gdiv.flow.training.device.choose_device` finds the fastest.
    report : callable, optional
        Called with each new row of the history, by the first process.
    seconds : float, optional
        Stop at the first validation after this time; the next call resumes if `network` has its
        initial weights again.
    title : str, optional
        Title of a progress bar on standard output; by default there is none.

    Returns
    -------
    list of dict
        One row per validation: `step`, `loss` (mean since the last validation) and `validation`
        (mean end-point error), both in pixels. The last step is below ``config.steps`` if training
        stopped after `seconds`.

    Raises
    ------
    ValueError
        If the batch cannot be divided equally among the processes, or samples have the wrong form.
    """
    training = Training(network, draw, validation, config, checkpoint, device, title)
    training.time_limit = seconds
    if report is not None:
        training.report = lambda row: report(_untimed(row))
    for pair, truth in training:
        valid = valid_pixels(pair, truth)
        count = _sum_over_processes(valid.sum())
        loss = sequence_loss(training.predict(pair), truth, valid, config.gamma, count)
        # Gradients are averaged over the processes. Each process therefore multiplies its part of
        # the mean over the whole batch by the number of processes.
        training.update(_process_count() * loss)
    return [_untimed(row) for row in training.history]


def _untimed(row: dict[str, float]) -> dict[str, float]:
    """A row of the history without the time, which differs between equal runs."""
    return {name: value for name, value in row.items() if name != "seconds"}


class Training:
    """The batches of a training, for a loop of your own that validates, saves and resumes.

    Iterating yields the images ``(B, 2 C, H, W)`` and flows ``(B, 2, H, W)`` of each remaining
    step, on the device. Call `update` once per batch. Afterwards the network is in evaluation mode.

    Parameters
    ----------
    network, draw, validation, config, checkpoint, device, title : various
        As in `train_network`.
    inputs : sequence of arrays and str, optional
        Data and settings from which the samples are made. They and `config` then identify the
        checkpoint, so that it also resumes on a machine that rounds the samples and the random
        weights differently.

    Attributes
    ----------
    history : list of dict
        As `train_network` returns it, and ``seconds``, the CPU time since the first step.
    report : callable or None
        Called with each new row of the history.
    time_limit : float
        Stop at the first validation after this many seconds.
    step : int
        Number of steps done.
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
        if config.batch % _process_count():
            raise ValueError(
                f"a batch of {config.batch} cannot be split among {_process_count()} processes; "
                "make it a multiple of their number"
            )
        self._network = network.to(device)
        self._score = self._scorer(validation)
        self._draw = draw
        self._config = config
        self._path = Path(expand_home(checkpoint))
        self._device = device
        self._rank = dist.get_rank() if dist.is_initialized() else 0
        self._title = title if self._rank == 0 else ""
        optimiser = Muon if config.muon else torch.optim.AdamW
        self._optimiser = optimiser(network.parameters(), lr=config.rate, weight_decay=config.decay)
        self._run = _run_identity(network, self._hash_samples(), config)
        self._hashes: dict[int, str] = {}
        run = self._identify(count_steps(self._path))
        if inputs and not is_state_of(self._path, run):  # as earlier releases identified it
            named = {"from": "its seed", "data": hash_inputs(inputs)}
            run = self._run = _run_identity(network, named, config)
        self.step, self.history = resume(network, self._optimiser, run, self._path, device)
        if self.step and self._rank == 0:  # the identity cannot include every sample
            print(
                f"note: {self.step} of {config.steps} steps are taken from the checkpoint "
                f"{self._path.name}; if the samples have changed, remove it"
            )
        self._losses, self._seconds = read_progress(self._path) if self.step else ([], 0.0)
        self._learner = DistributedDataParallel(network) if _process_count() > 1 else network
        self.report: Callable[[dict[str, float]], None] | None = None
        self.time_limit = math.inf
        self._bf16 = config.bf16 and supports_bfloat16(device)

    def __iter__(self) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield the batch of each remaining step; validate and save between them."""
        config = self._config
        own_batch = config.batch // _process_count()
        self._network.train()
        begun = saved = time.monotonic()
        origin = time.process_time() - self._seconds
        for step in _steps(self.step, config.steps, self._title):
            for group in self._optimiser.param_groups:
                group["lr"] = learning_rate(step, config)
            first = config.seed * SEED_STRIDE + step * config.batch + self._rank * own_batch
            pair, flow = self._draw(range(first, first + own_batch))
            yield pair.to(self._device), flow.to(self._device)
            if self.step != step + 1:
                raise RuntimeError("call training.update(loss) once for each batch")
            self._seconds = time.process_time() - origin
            is_due = config.validate_every > 0 and self.step % config.validate_every == 0
            if is_due or self.step == config.steps:
                self._validate()
                saved = time.monotonic()
                # All processes stop if the time of one is up; the others would wait for it forever.
                is_late = torch.tensor(saved - begun > self.time_limit, device=self._device)
                if _sum_over_processes(is_late.int()):
                    break
            elif time.monotonic() - saved > CHECKPOINT_SECONDS:
                # Not compact: rounding the moments here would make the result depend on the clock.
                self._save(compact=False)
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
            flows: list[torch.Tensor] = self._learner(*self._arguments(pair))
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
        self._losses.append(_sum_over_processes(loss.detach() / _process_count()).item())
        self.step += 1

    def _arguments(self, pair: Any) -> Sequence[Any]:
        return tuple(pair.chunk(2, dim=1))

    def _scorer(self, validation: Any) -> Callable[[], float]:
        samples = as_samples(validation, 2 * self._network.config.channels)
        return lambda: score_network(self._network, samples, self._device)

    def _hash_samples(self) -> dict[str, str]:
        """Identify the first batch, and all labels where they are stored."""
        first = hash_batch(self._redraw(0), self._config.batch, 2 * self._network.config.channels)
        stored = getattr(getattr(self._draw, "__self__", None), "labels", None)
        return {"data": first, LATER: _hash_tensors([stored] if torch.is_tensor(stored) else [])}

    def _redraw(self, step: int) -> Any:
        first = self._config.seed * SEED_STRIDE + step * self._config.batch
        return self._draw(range(first, first + self._config.batch))

    def _identify(self, done: int) -> str:
        """Add some of the batches that have been learned to the identity of the run."""
        run = json.loads(self._run)
        if LATER not in run:
            return self._run
        checked = np.linspace(0, self._config.steps - 1, CHECKED_BATCHES, dtype=int).tolist()
        steps = [step for step in checked if 0 < step < done]
        for step in set(steps) - set(self._hashes):
            self._hashes[step] = _hash_tensors(self._redraw(step))
        later = hash_parts(run[LATER], *(self._hashes[step] for step in steps))
        return self._run.replace(run[LATER], later)

    def _validate(self) -> None:
        row = {
            "step": self.step,
            "loss": float(np.mean(self._losses)),
            "validation": self._score(),
            "seconds": self._seconds,
        }
        self._losses.clear()
        self.history.append(row)
        if self._config.compact:
            round_moments(self._optimiser)
        self._save(self._config.compact)
        if self._rank == 0 and self.report is not None:
            self.report(row)

    def _save(self, compact: bool) -> None:
        if self._rank == 0:
            state = (self._network, self._optimiser, self._identify(self.step), self.history)
            save_state(*state, self._path, compact, self._losses, self._seconds)


def hash_inputs(inputs: Iterable[Any]) -> str:
    """Hash texts and arrays of numbers; processors differ in the sign that they give to NaN."""
    hashes = []
    for each in inputs:
        content = each if isinstance(each, str) else np.nan_to_num(each, nan=np.inf).tobytes()
        hashes.append(hash_parts(content))
    return hash_parts(*hashes)


def _hash_tensors(tensors: Iterable[Any]) -> str:
    return hash_parts(*(each.detach().float().cpu().numpy().tobytes() for each in tensors))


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


def _sum_over_processes(value: torch.Tensor) -> torch.Tensor:
    if _process_count() > 1:
        dist.all_reduce(value)
    return value


def _process_count() -> int:
    return dist.get_world_size() if dist.is_initialized() else 1


def _run_identity(network: Network, samples: dict[str, str], config: TrainConfig) -> str:
    parts = {
        "train": _settings(config, "muon"),
        "network": _settings(network.config, "half_steps", "cosines"),
        "from": fingerprint(network),
        **samples,
    }
    return json.dumps(parts)


def _settings(config: Any, *newer: str) -> dict[str, object]:
    """Settings without newer ones that are off, so that checkpoints of earlier versions resume."""
    return {name: value for name, value in asdict(config).items() if name not in newer or value}


def sequence_loss(
    flows: list[torch.Tensor],
    truth: torch.Tensor,
    valid: torch.Tensor,
    gamma: float = 0.8,
    count: torch.Tensor | None = None,
) -> torch.Tensor:
    """L1 distance of every refinement from the truth, with larger weights for later ones.

    This is equation 7 of Teed and Deng (2020), doi:10.1007/978-3-030-58536-5_24. If the last
    refinement includes the scale of its errors, distances are divided by the square root of the
    scale, so that unmatchable surfaces do not dominate. The negative log-likelihood of the errors
    under a Laplace distribution is added (beta-NLL of Seitzer et al. 2022, arXiv:2203.09168, with
    beta = 0.5).

    Parameters
    ----------
    flows : list of torch.Tensor, shape (B, 2, H, W)
        The refinements in pixels, the best one last. The last one may have two more channels, the
        logarithm of the scale of each component's error.
    truth : torch.Tensor, shape (B, 2, H, W)
        True flow in pixels. Values where `valid` is False are ignored, and may be NaN.
    valid : torch.Tensor, shape (B, H, W)
        Boolean, True for pixels to include.
    gamma : float, optional
        Weight of a refinement relative to the next. A smaller value stresses the last ones.
    count : torch.Tensor, optional
        Number of pixels by which the sum is divided; by default the number of valid pixels.

    Returns
    -------
    torch.Tensor
        Weighted sum of the mean distances, in pixels, and of the negative log-likelihood.
    """
    mask = valid[:, None]
    target = torch.where(mask, truth, 0)
    count = (mask.sum() if count is None else count).clamp(min=1)
    scales = flows[-1][:, 2:].clamp(*LOG_SCALES)
    certainty: torch.Tensor | float = 1.0
    loss = torch.zeros((), device=truth.device)
    if scales.shape[1]:
        certainty = torch.exp(-scales.detach() / 2)
        distance = (flows[-1][:, :2].detach() - target).abs()
        loss = ERROR_WEIGHT * (mask * (distance * torch.exp(-scales) + scales)).sum() / count
    for index, flow in enumerate(flows):
        weight = gamma ** (len(flows) - 1 - index)
        distance = (flow[:, :2] - target).abs()
        loss = loss + weight * (mask * certainty * distance).sum() / count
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


def hash_batch(batch: Sequence[torch.Tensor], count: int, bands: int) -> str:
    """Check a batch and hash it, so that a changed source of samples is noticed."""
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
    return hash_parts(*(part.cpu().numpy().tobytes() for part in batch))[:FINGERPRINT_DIGITS]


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
