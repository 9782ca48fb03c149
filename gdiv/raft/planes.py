"""Operations on the costs of the joint network, which are one plane of motions for each cell.

Shapes: B batch, h x w cells, S x S motions with the axes (down, right) and zero in their middle.
Vectors are (right, down), in steps of a plane.
"""

from collections.abc import Iterator, Sequence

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


class Neighbourhoods:
    """The ice of each cell ``(B, h, w, 1)``, and its sums in Gaussians of some `sigmas`."""

    def __init__(self, ice: Tensor, sigmas: Sequence[float]) -> None:
        self.ice = ice
        self.blurs = {sigma: Blur(ice, sigma) for sigma in sigmas}
        self.areas = {sigma: blur(ice) + TINY for sigma, blur in self.blurs.items()}

    def mean(self, values: Tensor, sigma: float) -> Tensor:
        """Average ``(B, h, w, C)`` over the ice nearby."""
        return self.blurs[sigma](self.ice * values) / self.areas[sigma]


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


def sum_windows(
    volumes: Sequence[Tensor], flow: Tensor, sigmas: Sequence[float]
) -> Iterator[tuple[Tensor, Tensor]]:
    """Sum the planes of each volume in Gaussian windows around a flow, with their first moments."""
    distance = centred(volumes[0].shape[-1], flow) - flow[..., None, None]
    weights = gaussian(distance / flow.new_tensor(sigmas)[:, None])
    right, down = weights.unbind(3)
    lever_right, lever_down = (weights * distance).unbind(3)
    both_down = torch.cat([down, lever_down], 3)
    for planes in volumes:
        rows, levered = (both_down @ planes).chunk(2, 3)
        moments = torch.stack([(rows * lever_right).sum(-1), (levered * right).sum(-1)], -1)
        yield (rows * right).sum(-1), moments


def smooth_planes(planes: Tensor, sigma: float) -> Tensor:
    """Average each plane over the motions nearby."""
    motions = centred(planes.shape[-1], planes)
    weights = F.normalize(gaussian((motions[:, None] - motions) / sigma), p=1)
    return weights @ planes @ weights.T


def standardise(planes: Tensor) -> Tensor:
    """Give each plane a mean of zero and a variance of one."""
    return F.layer_norm(planes, planes.shape[-2:])


def softmax(planes: Tensor) -> Tensor:
    """Convert logarithms of odds to probabilities, which add up to one in each plane."""
    return planes.flatten(-2).softmax(-1).view_as(planes)


def gaussian(sigmas: Tensor) -> Tensor:
    """Compute a Gaussian that ends at three sigma; its tiny values would be slow on a CPU."""
    squares = sigmas.square()
    return torch.exp(-0.5 * squares.clamp(max=9)) * (squares < 9)


def centred(count: int, like: Tensor) -> Tensor:
    """List whole numbers around zero, with the type and device of another tensor."""
    return torch.arange(count, dtype=like.dtype, device=like.device) - count // 2
