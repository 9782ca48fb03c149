"""Weights and training states as safetensors, which are never unpickled.

A weights file contains the sizes of its network and a card that documents its training.
"""

import json
import re
import warnings
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

import torch
from safetensors import safe_open
from safetensors.torch import save

from gdiv.base.files import free_name, hash_parts, replacing
from gdiv.base.formats import FORMAT, FORMAT_KEY, FormatError, check_format
from gdiv.base.home import expanding_home
from gdiv.flow.precision import torch_in_float32
from gdiv.flow.raft.config import RaftConfig
from gdiv.flow.raft.feature_raft import FeatureConfig, FeatureRaft
from gdiv.flow.raft.joint import JointConfig, JointRaft
from gdiv.flow.raft.network import Raft

#: The weights shipped with gdiv; those of the other presets are in the same folder.
SHIPPED = Path(__file__).parent / "weights" / "gdiv.safetensors"
#: Hexadecimal digits of a fingerprint of weights or samples.
FINGERPRINT_DIGITS = 16
#: Part of the identity of a run that the checkpoints of earlier releases lack.
LATER = "later"
#: Moments in the state of AdamW.
MOMENTS = ("exp_avg", "exp_avg_sq")


@expanding_home
def save_weights(network: Raft, path: str | Path, **card: Any) -> None:
    """Write the weights of a network as safetensors.

    Parameters
    ----------
    network : Raft
        Network on any device.
    path : path
        File to write, completely or not at all. Its folder is created.
    **card
        Documentation of the training: numbers, strings, and lists and dictionaries of them.

    Examples
    --------
    >>> import tempfile
    >>> network, _ = load_weights()
    >>> path = f"{tempfile.mkdtemp()}/mine.safetensors"
    >>> save_weights(network, path, data="my glacier")
    >>> load_weights(path)[1]
    {'data': 'my glacier'}
    """
    metadata = {"config": json.dumps(asdict(network.config)), "card": json.dumps(card)}
    tensors = {key: value.contiguous().cpu() for key, value in network.state_dict().items()}
    _write(tensors, Path(path), metadata)


@torch_in_float32()
@expanding_home
def load_weights(path: str | Path | None = None) -> tuple[Raft, dict[str, Any]]:
    """Load a network that `save_weights` wrote.

    Parameters
    ----------
    path : path, optional
        Weights file; by default the one shipped with gdiv.

    Returns
    -------
    network : Raft
        In evaluation mode, on the CPU.
    card : dict
        Documentation of the training.

    Raises
    ------
    ValueError
        If the file is missing, is not safetensors, was not written by `save_weights`, or has a
        newer format.
    """
    path = SHIPPED if path is None else path
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata() or {}
            check_format(metadata.get(FORMAT_KEY), path)
            sizes: dict[str, Any] = {  # JSON has lists in place of tuples
                key: tuple(value) if isinstance(value, list) else value
                for key, value in json.loads(metadata["config"]).items()
            }
            network: Any = _build_network(sizes)
            network.load_state_dict({key: file.get_tensor(key) for key in file.keys()})
    except FormatError:
        raise
    except Exception as error:
        raise ValueError(
            f"{path} holds no gdiv weights ({error}); write them with gdiv.save_weights"
        ) from error
    return network.eval(), json.loads(metadata.get("card", "{}"))


def _build_network(sizes: dict[str, Any]) -> torch.nn.Module:
    if "learned_features" in sizes:
        return FeatureRaft(FeatureConfig(**sizes))
    return JointRaft(JointConfig(**sizes)) if sizes.get("joint") else Raft(RaftConfig(**sizes))


def transfer(source: Raft, target: Raft) -> None:
    """Copy every tensor that has the same name and shape in both networks."""
    own = target.state_dict()
    fitting = {
        key: value
        for key, value in source.state_dict().items()
        if key in own and own[key].shape == value.shape
    }
    target.load_state_dict(own | fitting)


def fingerprint(network: torch.nn.Module) -> str:
    """Compute a hash that changes with any weight."""
    tensors = network.state_dict().values()
    return hash_parts(*(tensor.cpu().numpy().tobytes() for tensor in tensors))[:FINGERPRINT_DIGITS]


def save_state(
    network: torch.nn.Module,
    optimiser: torch.optim.Optimizer,
    run: str,
    history: list[dict[str, float]],
    path: Path,
    compact: bool = False,
    losses: Sequence[float] = (),
    seconds: float = 0.0,
) -> None:
    """Write the state from which `resume` continues a run; `run` is its identity.

    `losses` are those since the last validation, and `seconds` is the CPU time so far. `compact`
    writes the moments in bfloat16, for which `round_moments` must have rounded them.
    """
    tensors = {f"network.{key}": value.contiguous() for key, value in network.state_dict().items()}
    for index, state in optimiser.state_dict()["state"].items():
        for key, value in state.items():
            tensor = torch.as_tensor(value).contiguous()
            half = compact and key in MOMENTS
            tensors[f"optimiser.{index}.{key}"] = tensor.bfloat16() if half else tensor
    metadata = {"run": run, "history": json.dumps(history), "losses": json.dumps(list(losses))}
    _write(tensors, path, metadata | {"seconds": str(seconds)})


def read_progress(path: Path) -> tuple[list[float], float]:
    """Read the `losses` and `seconds` that `save_state` wrote."""
    with safe_open(path, "pt") as file:
        metadata = file.metadata()
    return list(json.loads(metadata.get("losses", "[]"))), float(metadata.get("seconds", 0))


def round_moments(optimiser: torch.optim.Optimizer) -> None:
    """Round AdamW's moments to bfloat16 in place, so that a compact state resumes exactly."""
    for state in optimiser.state.values():
        for key in state.keys() & MOMENTS:
            state[key].copy_(state[key].bfloat16())


def resume(
    network: torch.nn.Module, optimiser: torch.optim.Optimizer, run: str, path: Path, device: str
) -> tuple[int, list[dict[str, float]]]:
    """Load the state of a run; return the steps done and the history, 0 and empty without one.

    The state of another run is kept under another name, with a warning.
    """
    if not path.exists():
        return 0, []
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata()
            same_run = _is_same_run(metadata["run"], run)
        history = json.loads(metadata["history"])
        read_progress(path)  # a damaged entry must not pass for a training without steps
    except Exception as error:  # a folder, other tensors, or no safetensors at all
        raise ValueError(
            f"{path} is not a gdiv.train_network checkpoint; use another file"
        ) from error
    check_format(metadata.get(FORMAT_KEY), path)
    if not same_run:
        kept = free_name(path.with_stem(f"{path.stem}-replaced"))
        path.rename(kept)
        warnings.warn(
            f"{path.name} is from another run (other settings, initial weights or samples) and "
            f"is kept as {kept.name}",
            stacklevel=3,
        )
        return 0, []
    state = optimiser.state_dict()
    weights = {}
    with safe_open(path, "pt") as file:
        for key in file.keys():
            # AdamW counts its steps on the CPU, whatever the device.
            value = file.get_tensor(key).to("cpu" if key.endswith(".step") else device)
            owner, name = key.split(".", maxsplit=1)
            if owner == "network":
                weights[name] = value
            else:
                index, name = name.split(".")
                state["state"].setdefault(int(index), {})[name] = value
    network.load_state_dict(weights)
    optimiser.load_state_dict(state)
    return count_steps(path), history


def is_state_of(path: Path, run: str) -> bool:
    """Check whether a file holds the state of a run; False for any other file."""
    with suppress(Exception), safe_open(path, "pt") as file:
        return _is_same_run(file.metadata()["run"], run)
    return False


def _is_same_run(stored: str, run: str) -> bool:
    return stored in (run, re.sub(rf', "{LATER}": "\w+"', "", run))


def count_steps(path: Path) -> int:
    """Count the steps of a stored state; 0 for any other file, which `resume` reports."""
    with suppress(Exception), safe_open(path, "pt") as file:
        history = json.loads(file.metadata()["history"])
        return int(history[-1]["step"] if history else 0) + len(read_progress(path)[0])
    return 0


def _write(tensors: dict[str, torch.Tensor], path: Path, metadata: dict[str, str]) -> None:
    """Write a safetensors file, completely or not at all."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with replacing(path) as partial:
        # `save_file` makes files that other users cannot read.
        partial.write_bytes(save(tensors, metadata | {FORMAT_KEY: str(FORMAT)}))
