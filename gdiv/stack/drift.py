"""Separate the *drift* from the motion of the ice.

A uniform velocity of the whole image looks the same as shifts of the scenes that grow with time.
The drift is the part of that velocity which belongs to the shifts. Stable ground determines it, but
only ground that agrees with itself: a neighbouring glacier without an outline does not. Without
such ground, the stationary layer and the geolocation of the scenes determine it.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import CELL, Cells, pool
from gdiv.pixels.equations import Equations
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.registration import PLACEMENT
from gdiv.stack.scene_contrast import Scenes


@dataclass(frozen=True)
class Drift:
    """What counts as ground at rest.

    Values without another origin were set by hand on the development stacks, and on synthetic
    creeping ground.
    """

    #: Fewest cells of ground on which scenes are registered. Half as many must agree.
    min_ground: int = 100
    #: Difference up to which two cells of ground agree, pixels in the main interval.
    agreement: float = 0.4
    #: Smallest part of the ground that must agree.
    majority: float = 0.3
    #: Sigma of the window in which the noise of the ground averages out, pixels.
    window: float = 12.0
    #: Smallest difference at which two such averages are distinct, pixels in the main interval.
    resolved: float = 0.1
    #: Floor of the plausibility of a drift, whose peak is one. The geolocation of the scenes may
    #: have a trend far beyond its usual errors.
    least_plausible: float = 0.1
    #: Part of the ground from which a uniform motion may be that of the rock, and the part of the
    #: odds of all such motions that two sigma of the drift cover.
    uniform: float = 0.1
    covered: float = 0.95
    #: Places of the ground that are compared with each other.
    sample: int = 400
    #: Strength of a stationary layer, relative to the moving one, below which it may be mere noise.
    faint: float = 0.02
    #: Error of the drift from the stationary layer, pixels in the main interval. Shading follows
    #: the sun: on real stacks, snow and bare ice disagree by this much.
    still_error: float = 0.1


DRIFT = Drift()
#: Degrees of freedom of the errors of the geolocation, a Student's t.
FREEDOM = 4
#: Steps towards a peak of the density.
CLIMBS = 5


def visible_ground(scenes: Scenes) -> Mask | None:
    """Return the stable ground if there is enough to register on it."""
    return scenes.stable if (pool(scenes.stable, CELL) == 1).sum() >= DRIFT.min_ground else None


class Rest(NamedTuple):
    """The ground that does not move; velocities are in pixels per year."""

    cells: Mask  # empty if too few agree
    drift: Series  # its velocity in the registered scenes
    error: float  # which covers any other ground that could be the one at rest


def find_rest(
    cells: Cells, velocity: Image, ground: Mask, interval: float, trend: Series, trend_error: float
) -> Rest:
    """Find the ground that moves most alike, and that the scenes' geolocation favours.

    Rock has one velocity, whereas slow ice beside the outline has many. `trend` is that of the
    shifts; against the geolocation, ground at rest moves by no more than its error.
    """
    # 1. Measure how much of the ground moves like each place of a sample.
    smooth = cells.smooth(velocity, DRIFT.window, ground)[ground]
    noise = np.median(np.hypot(*(velocity[ground] - smooth).T))
    width = max(float(noise), DRIFT.resolved / interval)
    sample = smooth[:: len(smooth) // DRIFT.sample + 1]

    def likeness(middle: Image) -> Image:
        return np.exp(-((sample - middle) ** 2).sum(-1) / (2 * width**2))

    density = likeness(sample[:, None]).mean(1)

    # 2. The geolocation chooses between the peaks of that density, but does not move them. Before
    # the registration, a place moved by its velocity plus the trend. For rock, that sum is an error
    # of the geolocation, with a Student's t distribution.
    misfits = ((sample + trend) ** 2).sum(1) / (FREEDOM * trend_error**2)
    plausible = (1 + misfits) ** -(FREEDOM / 2 + 1)
    best = (density * (plausible + DRIFT.least_plausible)).argmax()
    drift = sample[best]
    for _ in range(CLIMBS):  # mean shift
        drift = np.average(sample, 0, likeness(drift))

    # 3. Any other ground that is uniform and plausible may be the rock, even if it is smaller.
    odds = np.minimum(density, DRIFT.uniform) * plausible
    distances = np.hypot(*(sample - drift).T)
    error = np.quantile(distances, DRIFT.covered, weights=odds, method="inverted_cdf") / 2

    # Twice the agreement, so that the ground at rest includes the tails of its noise.
    at_rest = ground & (np.hypot(*(velocity - drift).T) * interval < 2 * DRIFT.agreement)
    is_enough = at_rest.sum() >= max(DRIFT.majority * ground.sum(), DRIFT.min_ground / 2)
    return Rest(at_rest & is_enough, drift, float(error))


def little_ground_at_rest(velocity: Image, ground: Mask, interval: float) -> Mask:
    """Find the cells of a small ground that are still in scenes that were registered without it.

    The result is empty unless they are most of it, and at least half of `DRIFT.min_ground`.
    """
    still = ground & (np.hypot(*velocity.T) * interval < DRIFT.agreement)
    return still & (2 * still.sum() >= max(ground.sum(), DRIFT.min_ground))


def equations_of_ground(velocity: Image, interval: float) -> Equations:
    """Form the equations by which a few cells of stable ground ask for a drift."""
    precision = len(velocity) / DRIFT.min_ground * (interval / PLACEMENT.shift_floor) ** 2
    return Equations.isotropic(np.median(velocity, 0), precision)


def equations_of_layer(moving: Equations, staying: Equations, interval: float) -> Equations:
    """Form the equations by which a stationary layer asks for a drift, unless it is faint."""
    trust = min(staying.information / (DRIFT.faint * moving.information + 1e-9), 1) ** 2
    still = staying.weighted(1 / WEIGHTS.redundancy).limited(DRIFT.still_error / interval)
    return still.weighted(trust)


def drift_without_ground(equations: Equations, trend: Series, trend_error: float) -> Series:
    """Solve the equations of the drift, under the prior that the shifts have no trend."""
    matrix = equations.matrix + np.eye(2) / trend_error**2
    return np.linalg.solve(matrix, equations.right - trend / trend_error**2)


def drift_of_seasons(
    years: Series, seasons: Integers, shift: float = PLACEMENT.shift_spread
) -> float:
    """Compute the uniform velocity that misplaced seasons imitate, as a sigma in pixels per year.

    The scenes of a season share most of their shift, so only further seasons reduce this. A single
    season counts as its two halves, whose shading differs with the sun.
    """
    if not np.ptp(seasons):
        seasons = (years > (years.min() + years.max()) / 2).astype(np.int64)
    middles = np.array([years[seasons == each].mean() for each in np.unique(seasons)])
    lever = float(np.linalg.norm(middles - middles.mean()))
    return shift / lever if lever else 0.0


def error_of_drift(equations: Equations, scenes: Scenes, trend_error: float) -> float:
    """Find the posterior sigma of the drift, in its least certain direction."""
    prior_sigma = max(drift_of_seasons(scenes.years, scenes.seasons), trend_error)
    information = np.linalg.eigvalsh(equations.matrix)[0]
    return prior_sigma / float(1 + prior_sigma**2 * information) ** 0.5
