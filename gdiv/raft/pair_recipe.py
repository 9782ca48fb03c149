"""The recipe by which a RAFT learns from labels, starting with random weights."""

from dataclasses import replace

import torch

from gdiv.raft.layers import PRESETS
from gdiv.raft.paper_network import Raft
from gdiv.raft.training import TrainConfig

#: Largest learning rate of each preset, chosen on synthetic twins.
RATES = {"narrow": 2e-3, "paper": 5e-4}
#: Points of a learning curve.
VALIDATIONS = 25


def new_network(preset: str, seed: int = 0, refinements: int | None = None) -> Raft:
    """Make a network with random weights.

    Parameters
    ----------
    preset : {"narrow", "paper"}
        Sizes of the network, from `gdiv.raft.layers.PRESETS`.
    seed : int, optional
        Seed of the weights; other random numbers are not affected.
    refinements : int, optional
        Updates of the flow; by default those of the preset.

    Returns
    -------
    Raft
        The untrained network.
    """
    sizes = PRESETS[preset]
    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(seed)
        network = Raft(replace(sizes, iterations=refinements or sizes.iterations))
    if preset == "narrow":  # the paper's network trains long enough without this
        pass_on_slopes(network)
    return network


def training_config(
    steps: int, batch: int = 4, seed: int = 0, preset: str = "narrow"
) -> TrainConfig:
    """Choose the settings of a training from random weights.

    Parameters
    ----------
    steps, batch, seed : int
        As in `gdiv.raft.training.TrainConfig`.
    preset : {"narrow", "paper"}, optional
        Preset of the network, which determines the learning rate.

    Returns
    -------
    TrainConfig
        Settings with about 25 validations.
    """
    every = max(steps // VALIDATIONS, 1)
    return TrainConfig(steps, batch, RATES[preset], seed=seed, validate_every=every)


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
