"""Measure a flow of less than a pixel by how it deforms the scenes.

So small a motion cannot part the two layers, and misplaced scenes imitate it. But no shift of a
scene moves the middle of a glacier past its margins. Whatever stays in place dilutes that
deformation, so the result is a lower bound of the speed.
"""

from functools import partial
from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Series
from gdiv.velocity.stack.inputs.cells import Numbers
from gdiv.velocity.stack.inputs.pairs import Pair, Pairs
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.stationary_layer import STILL_X, Source, fit_pair

#: Gauss-Newton steps; the first ones mostly shift the scenes.
STEPS = 4
#: Side of the squares whose errors count as independent, cells: about a window of the fit.
SQUARE = 6
#: False deformation that all scenes share, as from thinning; pixels in the main interval.
FLOOR = 0.02


class Creep(NamedTuple):
    """The factor of a flow that the scenes show, pixels per year."""

    speed: float
    error: float


class _Deformation(NamedTuple):
    sides: Series  # (cells, 2); right and left, of the equation for a step of the speed
    shift: Series  # step of the shift between the scenes, pixels
    imitation: Series  # shift that best imitates a speed of one


def measure_creep(state: Solution, pairs: Pairs, flow: Image) -> Creep:
    """Fit one factor of a `flow` (cells, 2) to all pairs, and one shift to each of them."""
    # The relief deforms scenes of different orbits more than slow ice does.
    orbits = state.placed.orbits
    pairs = [pair for pair in pairs if orbits[pair.first] == orbits[pair.second]]
    if not pairs:
        return Creep(0.0, np.inf)
    speed, shifts = 0.0, np.zeros((len(pairs), 2))
    for _ in range(STEPS):
        fits = list(map(partial(_deform, state, flow, speed), pairs, shifts))
        pulls, weights = np.array([fit.sides for fit in fits]).T
        step = pulls.sum() / (weights.sum() + 1e-9)
        speed += step
        shifts += [fit.shift - step * fit.imitation for fit in fits]
    return Creep(float(speed), _error(state, pairs, pulls - step * weights, weights))


def _deform(state: Solution, flow: Image, speed: float, pair: Pair, shift: Series) -> _Deformation:
    cells, placed = state.stack.cells, state.placed
    first = placed.images[pair.first]
    second = Source(placed.images[pair.second], placed.splines[pair.second])
    chosen, one_layer = cells.ice | state.at_rest, np.full(len(cells.patches), np.inf, np.float32)
    unit = pair.interval * flow
    fit = fit_pair(first, second, second, speed * unit + shift, chosen, cells, one_layer, STILL_X)
    equations = state.along_margin(fit.moving)
    total = equations.total(chosen)
    inverse = np.linalg.inv(total.matrix + np.eye(2))
    step = inverse @ total.right
    imitation = inverse @ np.einsum("nij,nj->i", equations.matrix, unit)
    return _Deformation(equations.after(step).along(unit - imitation), step, imitation)


def _error(state: Solution, pairs: Pairs, pulls: Series, weights: Series) -> float:
    """Leave out each place and each scene in turn; the remaining `pulls` are (cells, pairs)."""
    squares = np.unique(state.stack.cells.places // SQUARE, axis=0, return_inverse=True)[1]
    scenes = np.ravel([pair[:2] for pair in pairs])

    def scatter(groups: Numbers, pull: Series, weight: Series) -> float:
        rest = weights.sum() - np.bincount(groups, weight)
        if rest.min() <= 1e-3 * weights.sum():  # one of them carries the whole result
            return np.inf
        return float(np.linalg.norm(np.bincount(groups, pull) / rest))

    of_places = scatter(squares, pulls.sum(1), weights.sum(1))
    of_scenes = scatter(scenes, pulls.sum(0).repeat(2), weights.sum(0).repeat(2))
    return float(np.hypot(max(of_places, of_scenes), FLOOR / state.stack.interval))
