"""The optimiser of all networks."""

from collections.abc import Iterable
from typing import Any

import torch

from gdiv.raft.cuda_graphs import Replayed, Tensors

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
        self._orthogonalise = Replayed(_orthogonalise_all)

    @torch.no_grad()
    def step(self, closure: Any = None) -> Any:
        """Update all weights that have a gradient; a closure is not supported."""
        for group in self.param_groups:
            if hidden := list(filter(_is_hidden, group["params"])):
                self._update(hidden, group["lr"], group["weight_decay"])
        return super().step()

    def _update(self, weights: list[torch.Tensor], rate: float, decay: float) -> None:
        gradients: list[Any] = [weight.grad for weight in weights]
        for weight in weights:
            if not self.state[weight]:  # AdamW expects a step in each state that it loads
                self.state[weight].update(step=torch.zeros(()), exp_avg=torch.zeros_like(weight))
            weight.grad = None  # so that AdamW skips it
        momenta = [self.state[weight]["exp_avg"] for weight in weights]
        torch._foreach_lerp_(momenta, gradients, 1 - MOMENTUM)
        nesterov = torch._foreach_lerp(gradients, momenta, MOMENTUM)
        torch._foreach_mul_(weights, 1 - rate * decay)
        torch._foreach_add_(weights, list(self._orthogonalise(nesterov)), alpha=-rate * UPDATE_SIZE)


def _is_hidden(weight: torch.Tensor) -> bool:
    if weight.ndim != 4 or weight.grad is None:
        return False
    return weight.shape[0] > FEW_OUTPUTS and weight.shape[1] > FEW_INPUTS


def _orthogonalise_all(kernels: Tensors) -> Tensors:
    """Orthogonalise the kernels of convolutions; those of one shape form a batch."""
    updates = [torch.empty_like(kernel) for kernel in kernels]  # in the same order of memory
    for shape in dict.fromkeys(kernel.shape for kernel in kernels):
        alike = [index for index, kernel in enumerate(kernels) if kernel.shape == shape]
        matrices = torch.stack([kernels[index] for index in alike]).flatten(2)
        for index, matrix in zip(alike, _orthogonalise(matrices), strict=True):
            updates[index].copy_(matrix.reshape(shape))
    return updates


def _orthogonalise(matrices: torch.Tensor) -> torch.Tensor:
    """Make the singular values of each matrix about equal, with elements of about unit size."""
    _, rows, columns = matrices.shape
    if rows > columns:
        return _orthogonalise(matrices.mT).mT
    linear, cubic, quintic = COEFFICIENTS
    matrices = matrices / matrices.norm(dim=(1, 2), keepdim=True).clamp(min=1e-12)
    for _ in range(ITERATIONS):
        gram = matrices @ matrices.mT
        polynomial = torch.baddbmm(gram, gram, gram, beta=cubic, alpha=quintic)
        matrices = torch.baddbmm(matrices, polynomial, matrices, beta=linear)
    return matrices * float(columns**0.5)
