"""What gdiv expects of a network, and how it tells its own networks from those of a user.

A network of pairs is called with two images ``(B, C, H, W)``, and returns a list of flows
``(B, 2, H, W)`` in pixels, the best one last.
"""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.overrides import TorchFunctionMode

from gdiv.raft.joint_network import JointRaft
from gdiv.raft.paper_network import Raft

#: The images of a user's network are padded to a multiple of this many pixels, so that it can
#: halve them six times.
SIDE_STEP = 64
#: Attributes of a module that change in its use, or that are compared separately.
STATE = ("training", "_parameters", "_buffers", "_modules", "_is_full_backward_hook")


def run_on_pairs(
    network: nn.Module,
    reference: Tensor,
    secondary: Tensor,
    call: Callable[..., Any] | None = None,
) -> list[Tensor]:
    """Predict flows from images in which NaN is no data; `call` stands in for the network."""
    call = call or network
    if isinstance(network, Raft):  # it pads the images, and reads their gaps
        return list(call(reference, secondary))

    batch, _, height, width = reference.shape
    padding = 0, -width % SIDE_STEP, 0, -height % SIDE_STEP
    images = [F.pad(each.nan_to_num(0, 0, 0), padding) for each in (reference, secondary)]
    flows = call(*images)
    expected = batch, 2, *images[0].shape[2:]
    is_list = isinstance(flows, list | tuple)
    shapes = [getattr(flow, "shape", None) for flow in flows] if is_list else []
    if not shapes or any(shape != expected for shape in shapes):
        found = [shape and tuple(shape) for shape in shapes] if is_list else type(flows).__name__
        raise ValueError(
            f"the network must return a list of flows of the shape {expected}, but returned "
            f"{found}; wrap it in a module that does"
        )
    return [flow[..., :height, :width].float() for flow in flows]


def find_device(network: nn.Module) -> torch.device:
    """Find the device of a network; one without weights runs on the CPU."""
    weights = next(network.parameters(), None)
    return torch.device("cpu") if weights is None else weights.device


@contextmanager
def evaluating(network: nn.Module) -> Iterator[None]:
    """Switch a network to evaluation mode within a block, and then give each layer its own mode."""
    modes = {layer: layer.training for layer in network.modules()}
    network.eval()
    try:
        yield
    finally:
        network.train(modes[network])  # a user's network may override this method
        for layer, mode in modes.items():
            layer.training = mode


def switch_to_training(network: nn.Module) -> None:
    """Switch a network to training mode, without changing the modes that its user has chosen.

    A network that is in evaluation mode as a whole, as after loading, keeps that mode only in its
    frozen parts. In training mode, their batch normalisation would still change.
    """
    if network.training:
        kept = [layer for layer in network.modules() if not layer.training]
    else:
        frozen = filter(_is_frozen, network.modules())
        kept = [layer for part in frozen for layer in part.modules() if not layer.training]
    network.train()
    for layer in kept:
        layer.training = False


def _is_frozen(part: nn.Module) -> bool:
    learns = [weight.requires_grad for weight in part.parameters()]
    return bool(learns) and not any(learns)


def copy_network[Module: nn.Module](network: Module) -> Module:
    """Copy a network, also one that keeps its last activations, as torchvision's RAFT does."""
    with _DetachingCopies():
        return deepcopy(network)


class _DetachingCopies(TorchFunctionMode):
    """Detaches tensors from their graph when they are copied; PyTorch would refuse them."""

    def __torch_function__(
        self, function: Any, types: Any, arguments: Any = (), options: Any = None
    ) -> Any:
        if function is Tensor.__deepcopy__ and not arguments[0].is_leaf:
            return arguments[0].detach()
        return function(*arguments, **(options or {}))


def name_layers(network: nn.Module) -> dict[str, str]:
    """Name the class of each layer, including those that have no weights."""
    return {name: type(layer).__name__ for name, layer in network.named_modules() if name}


def list_settings(network: nn.Module) -> dict[str, str]:
    """List the plain attributes of all layers, such as ``encoder.0.dilation``, as JSON."""
    return {
        f"{prefix}.{name}".lstrip("."): json.dumps(value)
        for prefix, layer in network.named_modules()
        for name, value in vars(layer).items()
        if not name.startswith("_") and name != "training" and _is_plain(value)
    }


def _is_plain(value: object) -> bool:
    if isinstance(value, tuple):
        return all(map(_is_plain, value))
    return value is None or isinstance(value, int | float | str)


def is_built_in(network: nn.Module) -> bool:
    """Check that a network is exactly the one that gdiv builds from its sizes."""
    kind: Any = type(network)
    if kind not in (Raft, JointRaft):
        return False
    with torch.random.fork_rng(devices=[]):
        usual = kind(network.config)
    layers, usual_layers = dict(network.named_modules()), dict(usual.named_modules())
    return (
        list(layers) == list(usual_layers)
        and _list_shapes(network) == _list_shapes(usual)
        and all(_is_same_layer(layers[name], layer) for name, layer in usual_layers.items())
    )


def _list_shapes(network: nn.Module) -> dict[str, torch.Size]:
    return {name: tensor.shape for name, tensor in network.state_dict().items()}


def _is_same_layer(layer: nn.Module, usual: nn.Module) -> bool:
    """Compare the classes, the settings and the hooks, and look for replaced methods."""
    own = vars(layer)
    settings = {name: value for name, value in vars(usual).items() if name not in STATE}
    return (
        type(layer) is type(usual)
        and all(own.get(name) == value for name, value in settings.items())
        and not any(callable(getattr(type(usual), name, None)) for name in own)
    )
