"""Weights of both networks as safetensors, which are never unpickled.

A weights file contains the sizes of its network and a card that documents its training.
"""

import json
import warnings
from dataclasses import asdict, fields
from pathlib import Path
from typing import Any, NoReturn

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save

from gdiv.base.errors import FixableError
from gdiv.base.files import expanding_home
from gdiv.base.formats import FORMAT, FORMAT_KEY, FormatError, check_format
from gdiv.base.safe_writing import has_mark, write_result
from gdiv.raft.joint_network import JointConfig, JointRaft
from gdiv.raft.layers import RaftConfig
from gdiv.raft.paper_network import Raft

#: Stored sizes that switch on layers which the paper's RAFT no longer has.
SWITCHES = ("reach", "first_flow", "fine", "errors")
#: What a user can do instead.
REMEDY = (
    "train a new network with gdiv.velocity_from_raft or in a study, or run this one with the "
    "release of gdiv that stored it"
)


@expanding_home
def save_weights(network: Any, path: str | Path, **card: Any) -> None:
    """Write the weights of a network as safetensors.

    Parameters
    ----------
    network : torch.nn.Module
        Either RAFT, on any device.
    path : path
        File to write, completely or not at all; it replaces only weights of gdiv. Its folder is
        created.
    **card
        Documentation of the training: numbers, strings, and lists and dictionaries of them. It
        adds to the card that the network has from its training or from `load_weights`.

    Examples
    --------
    >>> import tempfile
    >>> path = f"{tempfile.mkdtemp()}/mine.safetensors"
    >>> save_weights(Raft(), path, data="my glacier")
    >>> load_weights(path)[1]
    {'data': 'my glacier'}
    """
    sizes = network.sizes if isinstance(network, RetiredNetwork) else asdict(network.config)
    card = getattr(network, "card", {}) | card
    metadata = {"config": json.dumps(sizes), "card": json.dumps(card)}
    write_tensors(Path(path), network.state_dict(), metadata)


@expanding_home
def load_weights(path: str | Path) -> tuple[Any, dict[str, Any]]:
    """Load a network that `save_weights` wrote.

    Parameters
    ----------
    path : path
        Weights file.

    Returns
    -------
    network : torch.nn.Module
        In evaluation mode, on the CPU.
    card : dict
        Documentation of the training.

    Raises
    ------
    ValueError
        If the file is missing, is not safetensors, was not written by `save_weights`, or has a
        newer format.

    Warns
    -----
    UserWarning
        If gdiv no longer has the layers of the network. It then has all its tensors in
        ``state_dict()`` and can be saved again, but cannot predict.
    """
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata() or {}
            check_format(metadata.get(FORMAT_KEY), path)
            tensors = {key: file.get_tensor(key) for key in file.keys()}
        if "run" in metadata:
            raise ValueError("it is the checkpoint of a training, which safetensors can read")
        network: Any = _build_network(json.loads(metadata["config"]), tensors)
    except FormatError:
        raise
    except Exception as error:
        raise ValueError(
            f"{path} holds no gdiv weights ({error}); write them with gdiv.save_weights"
        ) from error
    if isinstance(network, RetiredNetwork):
        warnings.warn(
            f"gdiv no longer has the layers of the network in {path}, so it cannot predict. Its "
            f"tensors are in state_dict(). To map a glacier, {REMEDY}",
            stacklevel=3,  # beyond the decorator
        )
    network.card = json.loads(metadata.get("card", "{}"))
    return network.eval(), dict(network.card)


def _build_network(sizes: dict[str, Any], tensors: dict[str, torch.Tensor]) -> torch.nn.Module:
    if is_retired(sizes):
        return RetiredNetwork(sizes, tensors)
    sizes = {"cosines": False} | sizes  # the oldest files lack this entry
    network: torch.nn.Module
    if sizes.get("joint"):
        network = JointRaft(JointConfig(**_select_fields(sizes, JointConfig)))
    else:
        network = Raft(RaftConfig(**_select_fields(sizes, RaftConfig)))
    network.float().load_state_dict(tensors)  # whatever PyTorch's default type is
    return network


def _select_fields(sizes: dict[str, Any], config: type[RaftConfig]) -> dict[str, Any]:
    """Select the stored sizes that a configuration has; JSON has lists in place of tuples."""
    selected = {field.name: sizes[field.name] for field in fields(config)}
    return {key: tuple(size) if isinstance(size, list) else size for key, size in selected.items()}


def write_tensors(path: Path, tensors: dict[str, torch.Tensor], metadata: dict[str, str]) -> None:
    """Write a safetensors file, completely or not at all."""
    tensors = {name: value.contiguous().cpu() for name, value in tensors.items()}
    # `save_file` makes files that other users cannot read.
    write_result(path, save(tensors, metadata | {FORMAT_KEY: str(FORMAT)}), _are_own_tensors)


def _are_own_tensors(path: Path) -> bool:
    """Recognise a file of `write_tensors`; before format 2, it had only its sizes and its card."""
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata() or {}
    except (SafetensorError, OSError):  # a file that was cut off still has its header
        return has_mark(rb'(?s)^.{8}\{"__metadata__".*"gdiv_format"')(path)
    return FORMAT_KEY in metadata or metadata.keys() == {"config", "card"}


class RetiredNetworkError(FixableError, ValueError):
    """A network is to predict, but gdiv no longer has its layers."""

    def __init__(self, message: str = f"gdiv no longer has the layers of this network; {REMEDY}"):
        super().__init__(message)


class RetiredNetwork(torch.nn.Module):
    """The `sizes` and tensors of a network whose layers are gone; it can be saved, but not run."""

    def __init__(self, sizes: dict[str, Any], tensors: dict[str, torch.Tensor]):
        super().__init__()
        self.sizes = sizes
        for key, tensor in tensors.items():
            *path, name = key.split(".")
            owner: torch.nn.Module = self
            for part in path:
                if not hasattr(owner, part):
                    owner.add_module(part, torch.nn.Module())
                owner = owner.get_submodule(part)
            owner.register_parameter(name, torch.nn.Parameter(tensor, requires_grad=False))

    def forward(self, *inputs: Any, **options: Any) -> NoReturn:
        """Refuse to predict."""
        raise RetiredNetworkError


def is_retired(sizes: dict[str, Any]) -> bool:
    """Check whether the stored sizes of a network describe layers that gdiv no longer has."""
    if sizes.get("joint"):  # it has ignored the switches among its sizes
        return False
    is_pretrained = "learned_features" in sizes
    return is_pretrained or sizes.get("stride") == 2 or any(map(sizes.get, SWITCHES))


def check_runnable(network: torch.nn.Module) -> None:
    """Raise a `RetiredNetworkError` for a `RetiredNetwork`, before any work is planned with it."""
    if isinstance(network, RetiredNetwork):
        raise RetiredNetworkError
