"""Find the uniform velocity that belongs to the shifts of the scenes, not to the ice.

Ground fixes it, but only the ground that agrees with itself: a neighbouring glacier without an
outline does not. Without such ground, the stationary layer and the slow walls take its place.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, pool
from gdiv.pixels.equations import Equations
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.registration import PLACEMENT
from gdiv.stack.scenes import Integers, Scenes


@dataclass(frozen=True)
class Drift:
    """Limits of the ground, and errors of what replaces it."""

    #: Fewest cells of ground on which scenes are registered.
    min_ground: int = 100
    #: Difference up to which two cells of ground agree, pixels in the main interval.
    agreement: float = 0.4
    #: Smallest part of the ground that must agree.
    majority: float = 0.3
    #: Drift at which a group of agreeing ground counts half, in errors of the trend of the shifts.
    unlikely: float = 4.0
    #: Strength of a stationary layer, relative to the moving one, below which it may be mere noise.
    faint: float = 0.02
    #: Error of the drift from the stationary layer, pixels in the main interval. Shading follows
    #: the sun: on real stacks, snow and bare ice disagree by this much.
    still_error: float = 0.1
    #: Error of the drift from the walls, whose profile is only a model, pixels in the main
    #: interval.
    wall_error: float = 0.15


DRIFT = Drift()


def visible_ground(scenes: Scenes) -> Mask | None:
    """Return the stable ground if there is enough to register on it."""
    return scenes.stable if (pool(scenes.stable, CELL) == 1).sum() >= DRIFT.min_ground else None


def ground_at_rest(
    velocity: Image, ground: Mask, interval: float, trend: Series, trend_error: float
) -> Mask:
    """Find the largest group of cells that move alike, and that the scenes' geolocation favours.

    The result is empty if too few agree. `trend` is that of the shifts, pixels per year.
    """
    own = velocity[ground]
    candidates = own[:: len(own) // 200 + 1]
    agree = np.linalg.norm(own - candidates[:, None], axis=-1) * interval < DRIFT.agreement
    likely = 1 / (1 + ((candidates + trend) ** 2).sum(1) / (DRIFT.unlikely * trend_error) ** 2)
    best = agree[(agree.sum(1) * likely).argmax()]
    # Twice as wide around its middle, so that the group includes the tails of its noise.
    group = np.hypot(*(own - np.median(own[best], 0)).T) * interval < 2 * DRIFT.agreement
    at_rest = np.zeros_like(ground)
    at_rest[ground] = group & (group.sum() >= max(DRIFT.majority * len(own), DRIFT.min_ground / 2))
    return at_rest


def little_ground_at_rest(velocity: Image, ground: Mask, interval: float) -> Mask:
    """Find the cells of a small ground that are still in scenes that were registered without it.

    The result is empty unless they are most of it, and at least half of `DRIFT.min_ground`.
    """
    still = ground & (np.hypot(*velocity.T) * interval < DRIFT.agreement)
    return still & (2 * still.sum() >= max(ground.sum(), DRIFT.min_ground))


def gradient_of_ground(velocity: Image, interval: float) -> Equations:
    """Form the equations by which a few cells of stable ground ask for a drift."""
    precision = len(velocity) / DRIFT.min_ground * (interval / PLACEMENT.shift_floor) ** 2
    return Equations(precision * np.array([1, 0, 1, *np.median(velocity, 0)]))


def gradient_of_walls(
    equations: Equations, penalty: Any, solver: Any, velocity: Image, interval: float
) -> tuple[Equations, Image]:
    """Form the equations by which the prior asks for a drift; add the response (cells, 2, 2).

    Under a drift, the velocity follows where the images are strong, and elsewhere keeps its shape.
    """
    response = solver.solve(equations.matrix.reshape(-1, 2).astype(float))
    uniform = penalty @ np.tile(np.eye(2), (len(velocity), 1))
    matrix, right = uniform.T @ response, uniform.T @ velocity.ravel()
    gradient = Equations(np.array([matrix[0, 0], matrix[0, 1], matrix[1, 1], *right]))
    # A large gradient comes from a wrong start or a wrong profile, not from the shifts.
    drift = np.linalg.solve(gradient.matrix + 1e-9 * np.eye(2), gradient.right) * interval
    error = np.hypot(DRIFT.wall_error, np.hypot(*drift) / 2) / interval
    return gradient.limited(error), response.reshape(-1, 2, 2)


def gradient_of_layer(moving: Equations, staying: Equations, interval: float) -> Equations:
    """Form the equations by which a stationary layer asks for a drift, unless it is faint."""
    trust = min(staying.information / (DRIFT.faint * moving.information + 1e-9), 1) ** 2
    still = staying.weighted(1 / WEIGHTS.redundancy).limited(DRIFT.still_error / interval)
    return still.weighted(trust)


def drift_without_ground(total: Equations, trend: Series, trend_error: float) -> Series:
    """Solve the equations of the layer and the walls, and keep the trend of the shifts small."""
    matrix = total.matrix + np.eye(2) / trend_error**2
    return np.linalg.solve(matrix, total.right - trend / trend_error**2)


def drift_of_seasons(years: Series, seasons: Integers) -> float:
    """Compute the uniform velocity that misplaced seasons imitate, as a sigma in pixels per year.

    The scenes of a season share most of their shift, so only further seasons reduce this. It is
    zero for a single season.
    """
    middles = np.array([years[seasons == each].mean() for each in np.unique(seasons)])
    lever = float(np.linalg.norm(middles - middles.mean()))
    return PLACEMENT.shift_spread / lever if lever else 0.0


def error_of_drift(anchors: Equations, scenes: Scenes, trend_error: float) -> float:
    """Find the sigma of the drift that the `anchors` leave. The walls are only a model."""
    free = max(drift_of_seasons(scenes.years, scenes.seasons), trend_error)
    return free / float(1 + free**2 * np.linalg.eigvalsh(anchors.matrix)[0]) ** 0.5
