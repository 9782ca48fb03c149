"""Stored weights of a network whose layers gdiv no longer has."""

from typing import Any, NoReturn

import torch

from gdiv.base.errors import FixableError

#: Sizes that switch on such layers in a RAFT for single pairs.
SWITCHES = ("reach", "first_flow", "fine", "errors")
#: What a user can do instead.
REMEDY = (
    "train a new network with gdiv.velocity_from_raft or in a study, or run this one with the "
    "release of gdiv that stored it"
)


class RetiredNetworkError(FixableError, ValueError):
    """A network is to predict, but gdiv no longer has its layers."""

    def __init__(self, message: str = f"gdiv no longer has the layers of this network; {REMEDY}"):
        super().__init__(message)


class RetiredNetwork(torch.nn.Module):
    """The `sizes` and the tensors of such a network. They can be read and saved, but not run."""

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
