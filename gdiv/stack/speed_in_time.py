"""The speed factor f in ``v(x, t) = f(x, t) V(x)``, with as much freedom as the scenes carry.

The amount of each mode of `Timeline` is a sum over four scales: all ice, a reach of the glacier, a
band along the flow, and a section across it. Each scale fits what the larger ones leave. The images
choose the prior spread of each kind of mode, above some floors. That of the trend is high on all
but the last scale, so that a local change keeps its size however much steady ice surrounds it. Ice
hardly changes its direction, so a fit across the flow measures the noise of the local scales.
"""

from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import Any, NamedTuple, Self

import numpy as np
from scipy import sparse, spatial

from gdiv.pixels.arrays import Image, Series
from gdiv.pixels.cells import CELL, Cells, Numbers
from gdiv.pixels.compilation import f32, in_place_kernel
from gdiv.pixels.equations import Equations
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.seasons import Kind, Timeline

#: Side of a node, cells. The scenes of one year show nothing smaller.
NODE = 4
#: Sigmas of the windows of a reach, a band and a section, along and across the flow, pixels.
SCALES = ((48.0, 48.0), (24.0, 12.0), (8.0, 20.0))
#: Area that shares its noise, pixels. A Gaussian window covers 4 pi times the product of its
#: sigmas; this is the geometric mean of a reach and a band.
NOISE_PIXELS = 4 * np.pi * np.prod(SCALES[:2]) ** 0.5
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

    @cached_property
    def windows(self) -> list[sparse.csr_array]:
        """The matrix of each of the `SCALES`."""
        return [self._window(*scale) for scale in SCALES]

    def _window(self, along: float, across: float) -> sparse.csr_array:
        """Make the matrix that adds nodes under a Gaussian along the flow; sigmas are in pixels."""
        radius = 2.5 * max(along, across)
        near = self._tree.sparse_distance_matrix(self._tree, radius, output_type="ndarray")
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
    shows_ground: bool = False


def measure_gradient(
    moving: Equations,
    of_shift: Equations,
    velocity: Image,
    weights: Image,
    pair: Pair,
    nodes: Nodes,
) -> Gradient:
    """Project the equations of each cell on its velocity.

    A shift ``s`` between the scenes imitates a change ``l`` of the lead, so both are solved::

        [weight  coupling] [l]   [gradient]
        [coupling'      S] [s] = [right   ]

    ``S`` and ``right`` come from the moving ice, from the equations `of_shift`, and from a prior of
    one pixel.
    """
    sums, values = np.zeros((nodes.count, 6), np.float32), of_shift.values.astype(float)
    limits = f32(abs(pair.interval)), f32(SEPARATE[pair.lag >= ANNUAL])
    _project(moving.values, velocity, weights, *limits, nodes.of_cell, sums, values)
    total, of_shift = sums.sum(0, float), Equations(values)

    # 1. Eliminate the shift from the equation of all ice.
    covariance, coupling = np.linalg.inv(of_shift.matrix + np.eye(2)), total[SHIFT_X:]
    gradient = total[GRADIENT] - coupling @ covariance @ of_shift.right
    weight = max(total[WEIGHT] - coupling @ covariance @ coupling, 1e-6)

    # 2. The nodes keep what that lead and shift leave.
    shift = covariance @ (of_shift.right - coupling * gradient / weight)
    sums[:, GRADIENT] -= sums[:, WEIGHT] * gradient / weight + sums[:, SHIFT_X:] @ shift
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


def _by_kind(**spreads: float) -> Series:
    return np.array([spreads.get(kind.name.lower(), 0.0) for kind in Kind])


class Limits(NamedTuple):
    """What the registration lets the scenes show of a change of all ice."""

    spreads: Series  # smallest of each `Kind`; with 0.5, the value comes from the images alone
    season_error: float  # false motion that all scenes of a season share, pixels
    sun_error: float  # the same within every summer


WITH_GROUND = Limits(
    _by_kind(trend=0.5, cycle=0.5, year=0.03, summer=0.02, wave=0.03),
    season_error=0.03,
    sun_error=0.08,
)
#: Without ground, scenes rest on shading, which follows the sun: real Alpine stacks then show up to
#: 0.3 pixels within a summer, of either sign.
WITHOUT_GROUND = Limits(
    _by_kind(trend=0.5, cycle=0.1, year=0.03, summer=0.02, wave=0.03),
    season_error=0.1,
    sun_error=0.4,
)
#: Smallest spreads on each smaller scale: what may change unseen, and so enters the errors.
LOCAL = _by_kind(trend=0.03, cycle=0.02, year=0.01, summer=0.01, wave=0.01)
#: Smallest spreads with which each of the `SCALES` is solved. The spreads that the images favour
#: describe all ice, and would halve a change that only a part of it has.
FREE = (_by_kind(trend=0.5, year=0.1), _by_kind(trend=0.4, year=0.05), _by_kind())


@dataclass(frozen=True)
class Variation:
    """Expected changes of the speed, and the false motions that imitate them.

    Values without another origin were set by hand on synthetic glaciers and on the Rhone Glacier.
    """

    #: Spread from which the choice begins and the largest one. On all ice, each step takes some
    #: rounds of the choice; the smaller scales take one, and continue it in the next step.
    first_spread: float = 0.1
    largest_spread: float = 1.0
    rounds: int = 4
    #: Degrees of freedom of the local prior, a Student's t: a place that changes much may do so.
    freedom: float = 3.0
    #: False motion of all pairs of a lag class, pixels.
    lag_error: float = 0.1
    #: Smallest false motion of one scene, pixels.
    scene_error: float = 0.02
    #: Smallest factor by which the equations overstate their precision. That of `prior.py` is
    #: higher; it also covers the errors that pairs share, which are unknowns of their own here.
    redundancy: float = 3.0
    #: Change that is too small for any window, relative to that of the smallest one. Synthetic
    #: reaches of 200 to 600 m lose 0.3 to 1 times as much as that window restores.
    unresolved: float = 0.5
    #: Factor of a local step, which falls short because noise adds to the gradients.
    stride: float = 1.5
    #: Range of that factor on all ice, where a step can also overshoot.
    strides: tuple[float, float] = (0.2, 1.5)


VARIATION = Variation()


class Estimate(NamedTuple):
    """Amounts of the modes on one scale."""

    amounts: Series  # (nodes, modes); one node for all ice
    covariance: Series  # (nodes, modes, modes)
    variances: Series  # (nodes, modes); of the prior

    def variance(self, weights: Series) -> Series:
        """Compute the variance of a weighted sum of the amounts, in each node."""
        return (self.covariance @ weights @ weights).clip(0)


class Relaxation(NamedTuple):
    """The last step that the equations asked for, and the factor with which it was taken."""

    step: Series | float = 0.0
    stride: float = 1.0

    def after(self, step: Series) -> "Relaxation":
        """Choose the factor of the next step by Aitken's method.

        Without ground, a change of all ice hardly differs from shifts of the scenes. Its step is
        then a small difference of large terms, and full steps can diverge into a false trend.
        """
        repeated = np.sum(step * self.step) / (np.sum(self.step**2) + 1e-12)
        stride = np.clip(self.stride / max(1 - repeated, 1e-3), *VARIATION.strides)
        return Relaxation(step, float(stride))


@dataclass(frozen=True)
class SpeedFactor:
    """The speed factor in each cell."""

    timeline: Timeline
    scenes: Scenes
    nodes: Nodes
    whole: Estimate
    local: list[Estimate]
    relaxation: Relaxation = field(default_factory=Relaxation)
    limits: Limits = WITH_GROUND

    @classmethod
    def steady(cls, timeline: Timeline, scenes: Scenes, nodes: Nodes) -> Self:
        """Begin without any change."""
        nothing = np.zeros((1, len(timeline.kinds)))
        variances = nothing + VARIATION.first_spread**2
        whole = Estimate(nothing, np.zeros((1, nothing.size, nothing.size)), variances)
        local = whole._replace(amounts=nothing.repeat(nodes.count, 0))
        return cls(timeline, scenes, nodes, whole, [local] * len(SCALES))

    @cached_property
    def _modes(self) -> Series:
        return self.timeline.leads(self.scenes.years, self.scenes.seasons)

    @cached_property
    def amounts(self) -> Series:
        """Amount of each mode in each cell, (cells, modes)."""
        return self.nodes.to_cells @ sum(each.amounts for each in [self.whole, *self.local])

    @cached_property
    def leads(self) -> Image:
        """The years by which the ice is ahead of steady flow, (scenes, cells)."""
        return (self._modes @ self.amounts.T).astype(np.float32)

    def error(self, weights: Series) -> Series:
        """Compute the error of ``amounts @ weights`` in each cell."""
        variance = sum(each.variance(weights) for each in [self.whole, *self.local])
        unresolved = VARIATION.unresolved * self.local[-1].amounts @ weights
        return np.sqrt(self.nodes.to_cells @ (variance + unresolved**2))

    def error_of_mean(self, weights: Series) -> float:
        """Compute the error of its mean over all ice."""
        variance = self.whole.variance(weights)[0]
        for window, each in zip(self.nodes.windows, self.local, strict=True):
            variance += each.variance(weights).mean() * window.mean()
        return float(np.sqrt(variance))

    def improved(self, gradients: dict[Pair, Gradient], has_ground: bool) -> Self:
        """Take a Gauss-Newton step, from the largest scale to the smallest; none without pairs."""
        if not gradients:
            return self
        first, second = np.array([pair[:2] for pair in gradients]).T
        modes = self._modes[second] - self._modes[first]
        intervals = np.array([pair.interval for pair in gradients])
        gradient, weight, cross_gradient, cross_weight = np.array(
            [each.nodes for each in gradients.values()]
        ).T
        # The amounts are over-relaxed, but their variances come from the plain equations.
        further = (VARIATION.stride - 1) * gradient
        gradient = gradient + weight * (sum(each.amounts for each in self.local) @ modes.T)
        local, kinds = [], self.timeline.kinds
        for window, free, earlier in zip(self.nodes.windows, FREE, self.local, strict=True):
            normal = partial(_normal, window, modes, intervals)
            noise = _redundancy(*normal(cross_weight, cross_gradient))
            matrix, right, longer = (
                each / noise for each in normal(weight, gradient, gradient + further)
            )
            variances = _improve_variances(matrix, right, kinds, LOCAL, earlier.variances)
            local.append(_fit(matrix, longer, variances, free[kinds]))
            gradient -= weight * (local[-1].amounts @ modes.T)
        speed = np.sqrt(np.average((self.nodes.flow**2).sum(1), weights=weight.sum(1) + 1e-9))
        limits = WITH_GROUND if has_ground else WITHOUT_GROUND
        whole = self._fit_whole(gradients, modes, max(speed, 1e-3), limits)
        step = whole.amounts - self.whole.amounts
        relaxation = self.relaxation.after(modes @ step[0])
        whole = whole._replace(amounts=self.whole.amounts + relaxation.stride * step)
        return replace(self, whole=whole, local=local, relaxation=relaxation, limits=limits)

    def _fit_whole(
        self, gradients: dict[Pair, Gradient], modes: Series, speed: float, limits: Limits
    ) -> Estimate:
        """Fit the modes on all ice, together with false motions that many pairs share."""
        first, second, intervals, lags = map(np.array, zip(*gradients, strict=True))
        gradient, weight = (
            np.array([each.whole for each in gradients.values()]).T / VARIATION.redundancy
        )
        gradient += weight * (modes @ self.whole.amounts[0])
        unit, timeline, seasons = np.eye(len(self._modes)), self.timeline, self.scenes.seasons
        by_scene = unit[second] - unit[first]

        # 1. List the false motions of each pair in pixels, per unknown with a spread of one.
        grounded = [pair[:2] for pair, each in gradients.items() if each.shows_ground]
        has_ground = np.isin(timeline.seasons, seasons[np.array(grounded, int)])
        season_errors = np.where(has_ground, WITH_GROUND.season_error, WITHOUT_GROUND.season_error)
        by_season = season_errors * (by_scene @ (seasons[:, None] == timeline.seasons))
        time_of_year = self.scenes.years - seasons  # up to a constant, which cancels in a pair
        by_sun = limits.sun_error * by_scene @ time_of_year
        by_lag = VARIATION.lag_error * np.sign(intervals)[:, None] * np.eye(len(LAG_CLASSES))[lags]
        false = np.column_stack([by_season, by_sun / timeline.summer, by_lag])

        # 2. The unknowns are the modes, a false motion of each scene, those above, and a factor of
        # the mean speed. The scenes are one more kind of unknown, and so are the last two together.
        rows = np.column_stack([modes, by_scene / speed, false / speed, intervals])
        of_scenes, of_rest = [len(Kind)] * len(unit), [len(Kind) + 1] * (false.shape[1] + 1)
        kinds = np.concatenate([timeline.kinds, of_scenes, of_rest])
        lowest = np.append(limits.spreads, [VARIATION.scene_error, VARIATION.largest_spread])

        # 3. Let the images choose the spreads, and solve.
        matrix, right = (rows.T * weight @ rows)[None], (gradient @ rows)[None]
        variances = np.maximum(lowest, VARIATION.first_spread)[None, kinds] ** 2
        for _ in range(VARIATION.rounds):
            variances = _improve_variances(matrix, right, kinds, lowest, variances)
        found = _fit(matrix, right, variances)
        count = len(timeline.kinds)
        return Estimate(
            found.amounts[:, :count], found.covariance[:, :count, :count], variances[:, :count]
        )


def _normal(
    window: Any, modes: Series, intervals: Series, weight: Series, *gradients: Series
) -> list[Series]:
    """Form the normal equations of the modes in each window, whatever its mean speed.

    Return the matrix, and the right side of each of the `gradients`.
    """
    rows = np.column_stack([intervals, modes])
    count = rows.shape[1]
    products = (rows[:, None] * rows[..., None]).reshape(len(rows), -1)
    matrix = (window @ (weight @ products)).reshape(-1, count, count)
    shared = matrix[:, 1:, 0] / (matrix[:, :1, 0] + 1e-6)
    rights = [window @ (each @ rows) for each in gradients]
    return [
        matrix[:, 1:, 1:] - shared[..., None] * matrix[:, :1, 1:],
        *(each[:, 1:] - shared * each[:, :1] for each in rights),
    ]


def _redundancy(matrix: Series, right: Series) -> float:
    """Measure how far equations whose solution should be zero overstate their precision."""
    softened = matrix + np.eye(right.shape[1]) * VARIATION.redundancy / VARIATION.first_spread**2
    inverse = np.linalg.inv(softened)
    found = np.einsum("ni,nij,nj", right, inverse, right)
    return max(float(found / ((inverse * matrix).sum() + 1e-9)), VARIATION.redundancy)


def _improve_variances(
    matrix: Series, right: Series, kinds: Any, lowest: Series, present: Series
) -> Series:
    """Move the variances (nodes, modes) towards those that some normal equations favour.

    There, the squared amounts of a kind equal its variance times the number of its modes that the
    images determine.
    """
    member = np.eye(len(lowest))[kinds]
    covariance = np.linalg.inv(matrix + np.eye(len(kinds)) / present[..., None])
    amounts = (covariance @ right[..., None])[..., 0]
    determined = (1 - np.einsum("nii->ni", covariance) / present) @ member
    squares = amounts**2 @ member
    typical = squares.sum(0) / (determined.sum(0) + 1e-3)
    variance = (VARIATION.freedom * typical + squares) / (VARIATION.freedom + determined)
    return variance.clip(lowest**2, VARIATION.largest_spread**2)[:, kinds]


def _fit(matrix: Series, right: Series, variances: Series, free: Series | float = 0.0) -> Estimate:
    """Solve normal equations in each node, under a prior with at least the spreads in `free`.

    The covariance is that of the noise, plus that of the true change which the prior holds back.
    """
    unit, prior = np.eye(right.shape[1]), np.maximum(variances, free**2)
    inverse = np.linalg.inv(matrix + unit / prior[..., None])
    held_back = unit * (variances / prior**2)[..., None]
    amounts = (inverse @ right[..., None])[..., 0]
    return Estimate(amounts, inverse @ (matrix + held_back) @ inverse, variances)
