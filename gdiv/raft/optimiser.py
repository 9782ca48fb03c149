"""The optimiser of both networks, and the checkpoint from which it resumes."""

import json
import warnings
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import torch
from safetensors import safe_open
from safetensors.torch import load

from gdiv.base.formats import FORMAT_KEY, check_format
from gdiv.base.safe_writing import free_name
from gdiv.raft.weights import write_tensors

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


def write_checkpoint(
    path: Path, network: torch.nn.Module, optimiser: Muon, progress: dict[str, Any]
) -> None:
    """Write the weights, the state of the optimiser, and a record of the `progress`."""
    tensors = {f"network.{name}": value for name, value in network.state_dict().items()}
    for index, state in optimiser.state_dict()["state"].items():
        tensors |= {f"optimiser.{index}.{name}": value for name, value in state.items()}
    write_tensors(path, tensors, {"run": json.dumps(progress)})


def read_progress(path: Path) -> dict[str, Any]:
    """Read the record of a checkpoint; that of an earlier release is empty."""
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata()
        progress = {} if "history" in metadata and metadata["run"] else json.loads(metadata["run"])
    except Exception as error:  # a folder, other tensors, or no safetensors at all
        raise ValueError(f"{path} is not the checkpoint of a training; use another file") from error
    check_format(metadata.get(FORMAT_KEY), path)
    return dict(progress)


def load_checkpoint(path: Path, network: torch.nn.Module, optimiser: Muon) -> None:
    """Put the tensors of a checkpoint into a network and its optimiser, on their device."""
    weights, state = {}, optimiser.state_dict()
    # Tensors that are mapped from the file would keep Windows from replacing it.
    for key, value in load(path.read_bytes()).items():
        owner, name = key.split(".", maxsplit=1)
        if owner == "network":
            weights[name] = value
        else:
            index, name = name.split(".")
            state["state"].setdefault(int(index), {})[name] = value
    network.load_state_dict(weights)
    optimiser.load_state_dict(state)


def set_aside(path: Path) -> None:
    """Keep the checkpoint of another training under another name, with a warning."""
    kept = free_name(path.with_stem(f"{path.stem}-replaced"))
    path.rename(kept)
    warnings.warn(
        f"{path.name} is from another run (other settings, initial weights, samples, loss or "
        f"release) and is kept as {kept.name}; the training starts again",
        stacklevel=3,
    )
