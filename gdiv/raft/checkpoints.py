"""The file from which a training resumes, and the fingerprints that tell it from another one."""

import json
import math
import time
import warnings
from collections.abc import Callable, Iterable
from functools import lru_cache
from pathlib import Path
from typing import Any

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import load
from torch import Tensor

from gdiv.base.files import expand_home
from gdiv.base.formats import FORMAT_KEY, check_format
from gdiv.base.hashes import measure
from gdiv.base.ownership import is_as_written, note_written
from gdiv.base.safe_writing import free_name, replacing, require_replaceable
from gdiv.raft.kept_checkpoint import FINISHED_FOR
from gdiv.raft.weights import are_own_tensors, encode_tensors

#: Largest difference of two fingerprints that the rounding of another processor can explain.
ROUNDING = 1e-4
#: The same for a loss, relative to its size.
LOSS_ROUNDING = 1e-3
#: Maximum time between checkpoints, which is the work that an interruption loses, seconds.
CHECKPOINT_SECONDS = 20.0


class Checkpoint:
    """The file of one training, which holds the state before a step and the loss of that step.

    A resumed training repeats that step, and so notices a loss that has changed. Its `settings`,
    its initial `weights` and all its batches up to that step must be the same too.
    """

    def __init__(self, path: str | Path, settings: str, weights: Iterable[Tensor]) -> None:
        self._path = Path(expand_home(path))
        #: Name of the code that removes the file, if it is a `KeptCheckpoint`.
        self.caller: str = getattr(path, "caller", "")
        self._settings = settings
        self._initial = torch.stack([fingerprint([each]) for each in weights])
        self._written = time.monotonic()
        self._expected_loss: float | None = None

    def is_late(self) -> bool:
        """Check whether an interruption would now lose too much work."""
        return time.monotonic() - self._written > CHECKPOINT_SECONDS

    def write(self, tensors: dict[str, Tensor], progress: dict[str, Any], is_last: bool) -> None:
        """Store the state, with the fingerprints of the batches as its tensor ``samples``."""
        record = progress | {"settings": self._settings}
        if is_last and self.caller:
            record[FINISHED_FOR] = self.caller
        write_checkpoint(self._path, tensors | {"initial": self._initial}, record)
        self._written = time.monotonic()

    def read(
        self, fingerprint_step: Callable[[int], Tensor]
    ) -> tuple[dict[str, Tensor], dict[str, Any]] | None:
        """Read what `write` has stored, if this training would have reached the same state."""
        if not self._path.exists():
            return None
        progress = read_progress(self._path)
        is_of_other_caller = progress.get(FINISHED_FOR, self.caller) != self.caller
        if is_of_other_caller and is_as_written(self._path):
            self._path.unlink()  # as its own training would have done without that caller
            return None
        if not is_of_other_caller and progress.get("settings") == self._settings:
            # Tensors that are mapped from the file would keep Windows from replacing it.
            tensors = load(self._path.read_bytes())
            samples = torch.stack([*map(fingerprint_step, range(len(tensors["samples"])))])
            found = torch.cat([self._initial, samples.cpu()])
            stored = torch.cat([tensors["initial"], tensors["samples"]])
            if torch.allclose(found, stored, 0, ROUNDING):
                self._expected_loss = progress["loss"]
                return tensors, progress
        set_aside(self._path)
        return None

    def rejects(self, loss: Tensor) -> bool:
        """Set the file aside if the first loss after `read` differs from the stored one."""
        expected, self._expected_loss = self._expected_loss, None
        if expected is None or math.isclose(loss.item(), expected, rel_tol=LOSS_ROUNDING):
            return False
        set_aside(self._path)
        return True

    def finish(self) -> None:
        """Remove the file of a finished training, unless its caller does so later."""
        if not self.caller:
            self._path.unlink(missing_ok=True)


def fingerprint(tensors: Iterable[Tensor]) -> Tensor:
    """Reduce tensors to one number on their device; unlike a hash, it bears another rounding.

    Each tensor adds its projection on a fixed random direction, which changes with the sign and
    the place of every value, and the logarithm of its length, which changes with its scale.
    """
    terms = []
    for tensor in tensors:
        values = tensor.detach().flatten().float().nan_to_num(0, 0, 0)
        length = values.square().sum().sqrt().clamp(min=1e-30)
        projection = (values * _random_direction(len(values), values.device)).sum()
        terms.append(projection / length + length.log())
    return torch.stack(terms).sum()


@lru_cache(maxsize=16)
def _random_direction(size: int, device: torch.device) -> Tensor:
    generator = torch.Generator().manual_seed(0)
    return (4 * torch.rand(size, generator=generator, dtype=torch.float32) - 2).to(device)


def copy_state(network: torch.nn.Module, optimiser: torch.optim.Optimizer) -> dict[str, Tensor]:
    """Copy the weights and the state of the optimiser to the CPU."""
    tensors = {f"network.{name}": value for name, value in network.state_dict().items()}
    for index, state in optimiser.state_dict()["state"].items():
        tensors |= {f"optimiser.{index}.{name}": value for name, value in state.items()}
    return {name: value.to("cpu", copy=True) for name, value in tensors.items()}


def restore_state(
    tensors: dict[str, Tensor], network: torch.nn.Module, optimiser: torch.optim.Optimizer
) -> None:
    """Put the tensors of `copy_state` into a network and its optimiser, on their device."""
    weights, state = {}, optimiser.state_dict()
    for key, value in tensors.items():
        owner, _, name = key.partition(".")
        if owner == "network":
            weights[name] = value
        elif owner == "optimiser":
            index, name = name.split(".")
            state["state"].setdefault(int(index), {})[name] = value
    network.load_state_dict(weights)
    optimiser.load_state_dict(state)


def copy_generators(device: str) -> dict[str, Tensor]:
    """Copy the state of PyTorch's random numbers, on which a dropout or a user's loop depends."""
    states = {"random.cpu": torch.get_rng_state()}
    if torch.device(device).type == "cuda":
        states["random.cuda"] = torch.cuda.get_rng_state(device)
    return states


def restore_generators(tensors: dict[str, Tensor], device: str) -> None:
    """Continue the random numbers from the tensors of `copy_generators`."""
    torch.set_rng_state(tensors["random.cpu"])
    if torch.device(device).type == "cuda" and "random.cuda" in tensors:
        torch.cuda.set_rng_state(tensors["random.cuda"], device)


def write_checkpoint(path: Path, tensors: dict[str, Tensor], progress: dict[str, Any]) -> None:
    """Write the tensors of a training with a record of its `progress`, over the previous ones."""
    require_replaceable(path, are_own_tensors)
    path.parent.mkdir(parents=True, exist_ok=True)
    with replacing(path.resolve()) as partial:
        partial.write_bytes(encode_tensors(tensors, {"run": json.dumps(progress)}))
    note_written(path, measure(path, is_thorough=True))  # so that `gdiv clean` may remove it


def read_progress(path: Path) -> dict[str, Any]:
    """Read the record of a checkpoint; it is empty if the file is damaged or of an old release."""
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata()
        progress = {} if "history" in metadata and metadata["run"] else json.loads(metadata["run"])
    except Exception as error:  # a folder, other tensors, or no safetensors at all
        if isinstance(error, SafetensorError) and _is_damaged_checkpoint(path):
            return {}
        raise ValueError(f"{path} is not a training checkpoint; use another file") from error
    check_format(metadata.get(FORMAT_KEY), path)
    return dict(progress)


def _is_damaged_checkpoint(path: Path) -> bool:
    """Tell an unreadable checkpoint, which may lack even its header, from other files."""
    return path.suffix == ".safetensors" or not path.stat().st_size or are_own_tensors(path)


def set_aside(path: Path) -> None:
    """Keep the checkpoint of another training under another name, with a warning."""
    kept = free_name(path.with_stem(f"{path.stem}-replaced"))
    is_unchanged = is_as_written(path)
    path.rename(kept)
    if is_unchanged:  # so that `gdiv clean` may remove it
        note_written(kept, measure(kept, is_thorough=True))
    warnings.warn(
        f"{path.name} is damaged or from another run (other settings, layers, initial weights, "
        f"samples, loss or release) and is kept as {kept.name}; the training starts again",
        stacklevel=3,
    )
