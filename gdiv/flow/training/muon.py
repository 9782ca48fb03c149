"""Muon for convolutions: momentum that is orthogonalised before each update (Jordan et al. 2024).

``torch.optim.Muon`` takes only matrices, needs a second optimiser for the other weights, and always
computes in bfloat16, which is slow on most CPUs.
"""

from collections.abc import Iterable
from typing import Any

import torch

__all__ = ["Muon"]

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
    """Muon for the hidden convolutions of a network, and AdamW for its other weights.

    Parameters
    ----------
    params : iterable of torch.Tensor
        All weights of the network.
    lr : float
        Learning rate of AdamW.
    weight_decay : float
        Decoupled weight decay.
    """

    def __init__(self, params: Iterable[torch.Tensor], lr: float, weight_decay: float):
        super().__init__(params, lr=lr, weight_decay=weight_decay, foreach=True)

    @torch.no_grad()
    def step(self, closure: Any = None) -> Any:
        """Update all weights that have a gradient.

        Parameters
        ----------
        closure : None
            Not supported.

        Returns
        -------
        None
            As AdamW without a closure.
        """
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
    """Check whether a weight belongs to a hidden convolution and has a gradient."""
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
