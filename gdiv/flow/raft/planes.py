"""Operations on the costs of the joint networks, which are one plane of motions for each cell.

Shapes: B batch, h x w cells, S x S motions with the axes (down, right) and zero in their middle.
Vectors are (right, down), in steps of a plane.
"""

import torch
import torch.nn.functional as F
from torch import Tensor

#: Keeps divisions and logarithms finite where there are no data.
TINY = 1e-6


class Blur:
    """Adds up the cells around each in ``(B, h, w, ...)``, with a Gaussian of `sigma` cells."""

    def __init__(self, cells: Tensor, sigma: float) -> None:
        places = (centred(count, cells) for count in cells.shape[1:3])
        self.down, self.right = (gaussian((each[:, None] - each) / sigma) for each in places)

    def __call__(self, values: Tensor) -> Tensor:
        """Blur values of the shape of the cells."""
        return mix_cells(values, self.down, self.right)


def mix_cells(values: Tensor, down: Tensor, right: Tensor) -> Tensor:
    """Multiply the rows and the columns of ``(B, h, w, ...)`` by a matrix each."""
    batch, _, width, *others = values.shape
    rows = (down @ values.flatten(2)).view(batch, len(down), width, -1)
    return (right @ rows).view(batch, len(down), len(right), *others)


def read_squares(planes: Tensor, centre: Tensor, side: int) -> Tensor:
    """Interpolate a square ``(B, h, w, side, side)`` of each plane, around ``(B, h, w, 2)``."""
    places = centre[..., None, None] + centred(side, centre)[:, None]
    weights = (1 - (places - centred(planes.shape[-1], centre)).abs()).clamp(min=0)
    right, down = weights.unbind(3)
    return down @ planes @ right.mT


def standardise(planes: Tensor) -> Tensor:
    """Give each plane a mean of zero and a variance of one."""
    return F.layer_norm(planes, planes.shape[-2:])


def softmax(planes: Tensor) -> Tensor:
    """Convert logarithms of odds to probabilities, which add up to one in each plane."""
    return planes.flatten(-2).softmax(-1).view_as(planes)


def first_moment(planes: Tensor) -> Tensor:
    """Add up the motions of each plane, weighted by its values; the result is ``(..., 2)``."""
    places = centred(planes.shape[-1], planes)
    return torch.stack([planes.sum(-2) @ places, planes.sum(-1) @ places], -1)


def gaussian(sigmas: Tensor) -> Tensor:
    """Compute a Gaussian that ends at three sigma; its tiny values would be slow on a CPU."""
    squares = sigmas.square()
    return torch.exp(-0.5 * squares.clamp(max=9)) * (squares < 9)


def centred(count: int, like: Tensor) -> Tensor:
    """List whole numbers around zero, with the type and device of another tensor."""
    return torch.arange(count, dtype=like.dtype, device=like.device) - count // 2
