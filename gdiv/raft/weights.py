"""Weights as safetensors, which are never unpickled and so never run code.

A file has a card that documents the training. That of a network of gdiv has its sizes, from which
it is built again. That of any other network names its layers, and its user builds it.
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
from gdiv.raft.any_network import is_built_in, list_settings, name_layers
from gdiv.raft.joint_network import JointConfig, JointRaft
from gdiv.raft.layers import RaftConfig
from gdiv.raft.paper_network import Raft

#: Stored sizes that switch on layers which the paper's RAFT no longer has.
SWITCHES = ("reach", "first_flow", "fine", "errors")
#: Settings of PyTorch's layers that do not change a prediction; ``p`` is that of a dropout.
TRAINING_SETTINGS = ("inplace", "momentum", "p", "dropout")
#: What a user can do instead.
REMEDY = (
    "train a new network with gdiv.velocity_from_raft or in a study, or use this one with the "
    "release of gdiv that saved it"
)


@expanding_home
def save_weights(network: Any, path: str | Path, **card: Any) -> None:
    """Save the weights of a network as a safetensors file, together with notes on its training.

    Parameters
    ----------
    network : torch.nn.Module
        Any network, on any device. To open one that is not an unchanged RAFT of gdiv, build it
        again and pass it to `load_weights`.
    path : path
        File to write. It is written atomically, and overwrites only a weights file from gdiv. Its
        folder is created if necessary.
    **card
        Metadata of the training: numbers, strings, and lists and dictionaries of them. It adds to
        the card that the network has from its training or from `load_weights`.

    Examples
    --------
    >>> import gdiv
    >>> gdiv.save_weights(gdiv.new_network(), "raft.safetensors", data="my glacier")
    >>> gdiv.load_weights("raft.safetensors")[1]
    {'data': 'my glacier'}
    """
    metadata = {"card": json.dumps(getattr(network, "card", {}) | card)}
    if isinstance(network, RetiredNetwork):
        metadata["config"] = json.dumps(network.sizes)
    elif is_built_in(network):
        metadata["config"] = json.dumps(asdict(network.config))
    else:
        metadata["layers"] = json.dumps(name_layers(network))
    metadata["settings"] = json.dumps(list_settings(network))
    write_result(path, encode_tensors(network.state_dict(), metadata), are_own_tensors)


@expanding_home
def load_weights(
    path: str | Path, network: torch.nn.Module | None = None
) -> tuple[Any, dict[str, Any]]:
    """Load a network that was saved with `save_weights`.

    Parameters
    ----------
    path : path
        Weights file.
    network : torch.nn.Module, optional
        A module with the layers of the saved one, which receives the weights. It is needed unless
        the file holds an unchanged RAFT of gdiv.

    Returns
    -------
    network : torch.nn.Module
        In evaluation mode; on the CPU, unless it was given on another device.
    card : dict
        Metadata of the training.

    Raises
    ------
    ValueError
        If the file is missing, is not safetensors, was not written by `save_weights`, or has a
        newer format; or if `network` is needed but missing, or has other layers, such as a
        convolution with another dilation.

    Warns
    -----
    UserWarning
        If gdiv no longer has the layers of the network. It then has all its tensors in
        ``state_dict()`` and can be saved again, but cannot predict. Also if an attribute of a
        module of your own has another value than when it was saved.

    Examples
    --------
    >>> import gdiv
    >>> gdiv.save_weights(gdiv.new_network(), "raft.safetensors", data="my glacier")
    >>> network, card = gdiv.load_weights("raft.safetensors")
    >>> card["data"]
    'my glacier'
    """
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata() or {}
            check_format(metadata.get(FORMAT_KEY), path)
            tensors = {key: file.get_tensor(key) for key in file.keys()}
        if "run" in metadata:
            raise ValueError("it is a training checkpoint, which safetensors can read")
        layers = json.loads(metadata.get("layers", "null"))
        sizes = json.loads(metadata["config"]) if layers is None else None
        built = _build_network(sizes, tensors) if sizes is not None and network is None else None
    except FormatError:
        raise
    except Exception as error:
        raise ValueError(
            f"{path} holds no gdiv weights ({error}); write them with gdiv.save_weights"
        ) from error
    if network is not None:
        _check_layers(network, tensors, layers, path)
        _check_settings(network, json.loads(metadata.get("settings", "{}")), path)
        network.load_state_dict(tensors)
    elif (network := built) is None:
        raise ValueError(
            f"{path} holds the weights of a network with its own layers or code, which a file "
            "cannot store; build that network, and call gdiv.load_weights(path, network)"
        )
    if isinstance(network, RetiredNetwork):
        warnings.warn(
            f"gdiv no longer has the layers of the network in {path}, so it cannot predict. Its "
            f"tensors are in state_dict(). To map a glacier, {REMEDY}",
            stacklevel=3,  # beyond the decorator
        )
    card = json.loads(metadata.get("card", "{}"))
    vars(network)["card"] = card
    return network.eval(), dict(card)


def _check_layers(
    network: torch.nn.Module,
    tensors: dict[str, torch.Tensor],
    layers: dict[str, str] | None,
    path: str | Path,
) -> None:
    """Refuse a module whose layers have other classes or shapes than the stored ones."""
    stored, own = _list_shapes(tensors), _list_shapes(network.state_dict())
    compared: list[tuple[dict[str, Any], dict[str, Any]]] = [(stored, own)]
    if layers is not None:
        compared.insert(0, (layers, name_layers(network)))
    for saved, given in compared:
        for name in saved | given:
            if saved.get(name) != given.get(name):
                values = saved.get(name, "missing"), given.get(name, "missing")
                raise ValueError(_describe_difference(name, *values, path))


def _check_settings(network: torch.nn.Module, saved: dict[str, str], path: str | Path) -> None:
    """Compare the settings that both networks have; releases of PyTorch add new ones."""
    for name, value in list_settings(network).items():
        owner, _, setting = name.rpartition(".")
        if saved.get(name, value) == value:
            continue
        difference = _describe_difference(name, saved[name], value, path)
        if setting not in getattr(network.get_submodule(owner), "__constants__", ()):
            warnings.warn(difference, stacklevel=4)  # it may be a mere counter
        elif setting not in TRAINING_SETTINGS:
            raise ValueError(difference)


def _describe_difference(name: str, saved: object, given: object, path: str | Path) -> str:
    return (
        f"{name} is {saved} in {path}, but {given} in the given network; build the network as it "
        "was when it was saved"
    )


def _build_network(
    sizes: dict[str, Any], tensors: dict[str, torch.Tensor]
) -> torch.nn.Module | None:
    """Build gdiv's network from its sizes, unless the tensors are those of a changed one."""
    if is_retired(sizes):
        return RetiredNetwork(sizes, tensors)
    sizes = {"cosines": False} | sizes  # the oldest files lack this entry
    network: torch.nn.Module
    if sizes.get("joint"):
        network = JointRaft(JointConfig(**_select_fields(sizes, JointConfig)))
    else:
        network = Raft(RaftConfig(**_select_fields(sizes, RaftConfig)))
    if _list_shapes(network.state_dict()) != _list_shapes(tensors):
        return None  # gdiv 1.0.0 stored the usual sizes for any RAFT
    network.float().load_state_dict(tensors)  # whatever PyTorch's default type is
    return network


def _list_shapes(tensors: dict[str, torch.Tensor]) -> dict[str, tuple[int, ...]]:
    return {name: tuple(each.shape) for name, each in tensors.items()}


def _select_fields(sizes: dict[str, Any], config: type[RaftConfig]) -> dict[str, Any]:
    """Select the stored sizes that a configuration has; JSON has lists in place of tuples."""
    selected = {field.name: sizes[field.name] for field in fields(config)}
    return {key: tuple(size) if isinstance(size, list) else size for key, size in selected.items()}


def encode_tensors(tensors: dict[str, torch.Tensor], metadata: dict[str, str]) -> bytes:
    """Make the content of a safetensors file; `save_file` would hide it from other users."""
    # Layers that share their weights need a copy each.
    order = torch.contiguous_format
    tensors = {name: value.cpu().clone(memory_format=order) for name, value in tensors.items()}
    return save(tensors, metadata | {FORMAT_KEY: str(FORMAT)})


def are_own_tensors(path: Path) -> bool:
    """Recognise a file of `encode_tensors`; before format 2, it had only its sizes and its card."""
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


def check_runnable(network: object) -> None:
    """Refuse a network that cannot predict, before any work is planned with it."""
    if isinstance(network, RetiredNetwork):
        raise RetiredNetworkError
    weights = network.parameters() if isinstance(network, torch.nn.Module) else []
    finite = [each.isfinite().all() for each in weights]
    if finite and not torch.stack(finite).all():
        raise ValueError(
            "the weights of this network contain NaN or infinite values, so its training has "
            "failed; train a new one, with a loss whose gradient is finite"
        )
