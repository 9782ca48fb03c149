"""Fill the ice whose match is lost from the measured ice beside it.

Where a search finds no peak, the solver falls to zero. Beside fast ice, that is the worst guess.
"""

from dataclasses import dataclass

import numpy as np

from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.cells import blur, distance_from


@dataclass(frozen=True)
class Filling:
    """Settings; chosen on synthetic surges and outlets, and on whole maps of Swiss glaciers."""

    sigmas: tuple[float, ...] = (2, 5, 12)  # of the means of the measured ice, cells
    reach: float = 15.0  # distance at which the filling has faded to 1/e, cells
    lost: float = 1.0  # support below which a motion is replaced
    kept: float = 3.0  # and from which it is kept; an icefall is often right but unconfirmed
    near: float = 1.25  # difference below which both belong to one peak, pixels
    far: float = 3.75  # and from which they do not


FILLING = Filling()


def mean_of_measured(flow: Flow, measured: Mask) -> Flow:
    """Average the measured motion around each cell, the nearest most; zero far from any."""
    layers = np.dstack([*(flow * measured), measured]).astype(np.float32)
    blurred = np.sum([blur(layers, each) / each**2 for each in FILLING.sigmas], 0)
    *sums, weight = np.moveaxis(blurred, 2, 0)
    return np.stack(sums) / np.where(weight > 0, weight, np.float32(np.inf))


def fill_lost(flow: Flow, beside: Flow, support: Image, measured: Mask) -> Flow:
    """Move an unsupported motion towards a clearly faster one `beside` it."""
    weight = ~measured & (np.hypot(*beside) > np.hypot(*flow))
    weight = weight * np.interp(support, [FILLING.lost, FILLING.kept], [1, 0])
    weight *= np.interp(np.hypot(*(beside - flow)), [FILLING.near, FILLING.far], [0, 1])
    weight *= np.exp(-((distance_from(measured) / FILLING.reach) ** 2))
    return flow + weight.astype(np.float32) * (beside - flow)
