"""Let the images choose the profile across the ice, along each stretch of its margin.

A margin is dead where an old outline holds rock, sheared at a wall, and free at a calving front or
a cut. The solver cannot find out which: a wrong profile is pixels off, and gives it no gradient.
"""

from dataclasses import dataclass

import numpy as np
from scipy.special import softmax

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import WINDOW, Cells
from gdiv.velocity.stack.inputs.pairs import at_most
from gdiv.velocity.stack.inputs.scenes import Scenes
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.physics.valley import GLEN, SLIP, Valley, profile_at, reshaped
from gdiv.velocity.stack.solver.stationary_layer import FITTED

#: Dead part of the half-width, slip at the edge, and power of each profile that is tried, with the
#: logarithm of its prior odds. The first one holds where the images show nothing.
PROFILES = {
    (0.0, SLIP, GLEN): 0.0,  # sheared
    (0.0, SLIP, 2.5): -3.0,
    (0.0, SLIP, 7.0): -3.0,
    (0.08, SLIP, GLEN): -3.0,  # dead
    (0.17, SLIP, GLEN): -3.5,
    (0.28, SLIP, GLEN): -4.0,
    (0.4, SLIP, GLEN): -5.0,
    (0.0, 0.4, GLEN): -4.0,  # sliding
    (0.0, 0.7, GLEN): -4.0,
    (0.0, 1.0, GLEN): -4.0,  # free
}


@dataclass(frozen=True)
class Margins:
    """How the profiles are judged."""

    #: Pairs that judge each profile.
    pairs: int = 24
    #: Position across the ice, from 0 in its middle to 1, from which the profiles differ.
    outer: float = 0.4
    #: Sigma of a stretch of the margin, pixels.
    stretch: float = 24.0
    #: Weight of the whole margin beside that of a stretch.
    whole: float = 0.25
    #: Sum of squared scores that makes a profile e times as likely.
    convincing: float = 1.5
    #: Motion from which the profiles differ, and at which they do so most clearly, pixels.
    least_motion: float = 1.0
    best_motion: float = 3.0


MARGINS = Margins()


def fit_margins(
    stack: Stack, registered: Scenes, valley: Valley, velocity: Image, leads: Image
) -> tuple[Valley, Image]:
    """Try each profile on the velocity of the inner ice; return the best, with their velocity."""
    cells = stack.cells
    across = cells.average(valley.across)
    outer = cells.ice & (across > MARGINS.outer)
    if not outer.any():
        return valley, velocity
    inner = cells.smooth(velocity / valley.profile[:, None], WINDOW, valley.profile**8)
    speed = np.hypot(*inner.T)
    typical = np.quantile(speed[cells.ice], 0.75) + 1e-6
    lag = min(
        stack.pairs,
        key=lambda pair: abs(np.log(typical * abs(pair.interval) / MARGINS.best_motion)),
    ).lag
    pairs = at_most([pair for pair in stack.pairs if pair.lag == lag], MARGINS.pairs)
    shapes = np.array(list(PROFILES), np.float32)
    profiles = np.array([cells.average(profile_at(valley.across, *shape)) for shape in shapes]).T
    scores = np.zeros_like(profiles)
    for score, profile in zip(scores.T, profiles.T, strict=True):
        for _, fit in stack.fit(registered, pairs, inner * profile[:, None], outer, FITTED, leads):
            score += fit.score[cells.patch].clip(0) ** 2
    scores *= (speed * stack.intervals[lag] - MARGINS.least_motion).clip(0, 1)[:, None]
    # The whole margin counts too, since snow hides long stretches.
    evidence = _along_side(cells, valley.normal, scores, outer) + MARGINS.whole * scores[
        outer
    ].mean(0)
    odds = np.array(list(PROFILES.values()))
    chances = cells.smooth(softmax(evidence / MARGINS.convincing + odds, 1), WINDOW, outer + 1e-6)
    found = reshaped(valley, cells, chances @ shapes)
    variance = (chances * (profiles - found.profile[:, None]) ** 2).sum(1)
    found = found._replace(profile_error=np.sqrt(variance))
    changed = ((1 - chances[:, 0]) * (across / MARGINS.outer - 1).clip(0, 1) * cells.ice)[:, None]
    return found, velocity + changed * (inner * found.profile[:, None] - velocity)


def _along_side(cells: Cells, normal: Image, scores: Image, outer: Mask) -> Image:
    """Average scores (cells, profiles) along the margin, without those of the opposite side.

    Two cells weigh each other by ``1 + cos`` of the angle between their normals.
    """
    values = np.column_stack([np.ones(cells.count), scores])
    terms = np.column_stack([np.ones(cells.count), normal])[..., None]
    smoothed = cells.smooth(terms * values[:, None], MARGINS.stretch, outer)
    total = (terms * smoothed).sum(1)
    return total[:, 1:] / total[:, :1].clip(1e-3)
