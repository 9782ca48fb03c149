"""Initial weights with which the update of a RAFT sees the slopes of its costs.

Six layers lie between the costs and the flow. With random weights, finding a way through them takes
a quarter of a short training. Here some channels of each layer pass on the slopes instead. The last
layer stays zero, so the untrained network still finds no motion.
"""

import torch

from gdiv.flow.raft.network import Raft

#: Sigmas of the slopes, cells: the first locates a peak nearby, the second leads to a distant one.
SIGMAS = (0.8, 2.0)
#: Factor of the random weights in the channels of the slopes, which they would otherwise drown.
DAMPING = 0.2
#: Makes up for the update gate, which is half open before training.
GATE = 2.0


@torch.no_grad()
def pass_on_slopes(network: Raft) -> None:
    """Change the first channels of each layer of the update, in place."""
    config, weights = network.config, network.update.state_dict()
    slopes = _slope_filters(config.radius, config.levels)
    count = len(slopes)
    # Behind a ReLU, a number with a sign takes two channels.
    split = torch.kron(torch.eye(count), torch.tensor([[1.0], [-1.0]]))
    mean = torch.full((3, 3), 1 / 9)
    centre = torch.zeros(3, 3)
    centre[1, 1] = GATE

    weights["costs.0.weight"][: 2 * count, :, 0, 0] = split @ slopes
    weights["costs.0.bias"][: 2 * count] = 0
    layers = (  # name, first input, mixing of the channels, kernel
        ("costs.2", 0, split @ split.T, mean),
        ("motion.0", 0, split @ split.T, mean),
        ("candidate.0", config.hidden, split.T, mean),
        ("head.0", 0, split, centre),
    )
    for name, first, mixing, kernel in layers:
        outputs, inputs = mixing.shape
        own = weights[f"{name}.weight"][:outputs].mul_(DAMPING)
        own[:, first : first + inputs] += mixing[..., None, None] * kernel
        if f"{name}.bias" in weights:
            weights[f"{name}.bias"][:outputs] = 0


def _slope_filters(radius: int, levels: int) -> torch.Tensor:
    """Derivatives of Gaussians along both axes of each level's window, ``(slopes, costs)``."""
    steps = torch.arange(-radius, radius + 1.0)
    rows, columns = torch.meshgrid(steps, steps, indexing="ij")
    filters = [
        (axis * torch.exp(-(rows**2 + columns**2) / (2 * sigma**2))).flatten()
        for sigma in SIGMAS
        for axis in (columns, rows)
    ]
    window = torch.nn.functional.normalize(torch.stack(filters))
    return torch.kron(torch.eye(levels), window)
