"""The gradient of each pair for the speed factor, on all ice and in each node."""

from typing import NamedTuple

import numpy as np
from scipy import sparse, spatial

from gdiv.images.arrays import Image, Series
from gdiv.images.compilation import f32, in_place_kernel
from gdiv.velocity.stack.inputs.cells import CELL, Cells, Numbers
from gdiv.velocity.stack.inputs.pairs import ANNUAL, Pair
from gdiv.velocity.stack.solver.numerics.equations import Equations

#: Side of a node, cells. The scenes of one year show nothing smaller.
NODE = 4
#: Motion from which a pair begins to count, within a season and between seasons, pixels; it counts
#: fully with one pixel more. Below, the two layers mix, which would read as a slow summer.
SEPARATE = (2.0, 0.3)
# Sums of a node: right and left side of the lead, the same across the flow, and the coupling of the
# lead to a shift of the scene.
GRADIENT, WEIGHT, CROSS_GRADIENT, CROSS_WEIGHT, SHIFT_X, SHIFT_Y = range(6)


class Nodes:
    """Squares of ice on which the speed factor is solved."""

    def __init__(self, cells: Cells, velocity: Image) -> None:
        places = cells.places[cells.ice]
        #: Node of each cell of the ice.
        self.of_cell = np.unique(places // NODE, axis=0, return_inverse=True)[1]
        points = CELL * places[:, ::-1].astype(float)
        self.centres = self._average(points)
        self.flow = self._average(velocity[cells.ice])
        self.count = len(self.centres)
        self._tree = spatial.KDTree(self.centres)
        near = spatial.KDTree(points).sparse_distance_matrix(
            self._tree, 1.5 * NODE * CELL, output_type="ndarray"
        )
        taps = np.exp(-2.5 * (near["v"] / (NODE * CELL)) ** 2)
        taps /= np.bincount(near["i"], taps)[near["i"]]
        #: Matrix that interpolates to the cells; the ground gets zero.
        self.to_cells = sparse.csr_array((taps, (near["i"], near["j"])), (cells.count, self.count))

    def _average(self, values: Series | Image) -> Series:
        sums = np.column_stack([np.bincount(self.of_cell, each) for each in values.T])
        return sums / np.bincount(self.of_cell)[:, None]

    def windows(self, along: float, across: float) -> sparse.csr_array:
        """Make the matrix that adds nodes under a Gaussian along the flow; sigmas are in pixels."""
        near = self._tree.sparse_distance_matrix(self._tree, 2.5 * along, output_type="ndarray")
        i, j = near["i"], near["j"]
        flow = self.flow[i] + self.flow[j]
        ahead = ((self.centres[j] - self.centres[i]) * flow).sum(1) / (np.hypot(*flow.T) + 1e-9)
        taps = np.exp(-((ahead / along) ** 2 + (near["v"] ** 2 - ahead**2) / across**2) / 2)
        kept = taps > 0.03
        return sparse.csr_array((taps[kept], (i[kept], j[kept])), (self.count, self.count))


class Gradient(NamedTuple):
    """Equations of one pair for a change of its lead."""

    whole: Series  # right and left side on all ice, whatever the shift between the scenes
    nodes: Image  # (nodes, 4), from `GRADIENT` to `CROSS_WEIGHT`; what that change and shift leave


def measure_gradient(
    moving: Equations,
    anchor: Equations,
    velocity: Image,
    weights: Image,
    pair: Pair,
    nodes: Nodes,
) -> Gradient:
    """Project the equations of each cell on its velocity.

    A shift between the scenes imitates a change of speed, as far as the `anchor` leaves it free.
    """
    sums, shift = np.zeros((nodes.count, 6), np.float32), anchor.values.astype(float)
    limits = f32(abs(pair.interval)), f32(SEPARATE[pair.lag >= ANNUAL])
    _project(moving.values, velocity, weights, *limits, nodes.of_cell, sums, shift)
    total = sums.sum(0, float)
    freedom, coupling = np.linalg.inv(Equations(shift).matrix + np.eye(2)), total[SHIFT_X:]
    gradient = total[GRADIENT] - coupling @ freedom @ Equations(shift).right
    weight = max(total[WEIGHT] - coupling @ freedom @ coupling, 1e-6)
    step = freedom @ (Equations(shift).right - coupling * gradient / weight)
    sums[:, GRADIENT] -= sums[:, WEIGHT] * gradient / weight + sums[:, SHIFT_X:] @ step
    return Gradient(np.array([gradient, weight]), sums[:, :SHIFT_X].copy())


@in_place_kernel
def _project(
    equations: Image,
    velocity: Image,
    weights: Image,
    interval: f32,
    separate: f32,
    nodes: Numbers,
    sums: Image,
    shift: Series,
) -> None:
    for cell in range(len(nodes)):
        u, v, node = velocity[cell, 0], velocity[cell, 1], nodes[cell]
        apart = np.sqrt(u * u + v * v) * interval - separate
        if apart > 0:
            weight = weights[cell] * min(apart, 1)
            xx, xy, yy = equations[cell, 0], equations[cell, 1], equations[cell, 2]
            x, y = equations[cell, 3], equations[cell, 4]
            sums[node, GRADIENT] += weight * (u * x + v * y)
            sums[node, WEIGHT] += weight * (u * u * xx + 2 * u * v * xy + v * v * yy)
            sums[node, CROSS_GRADIENT] += weight * (u * y - v * x)
            sums[node, CROSS_WEIGHT] += weight * (v * v * xx - 2 * u * v * xy + u * u * yy)
            sums[node, SHIFT_X] += weight * (u * xx + v * xy)
            sums[node, SHIFT_Y] += weight * (u * xy + v * yy)
            for k in range(5):
                shift[k] += weight * equations[cell, k]
