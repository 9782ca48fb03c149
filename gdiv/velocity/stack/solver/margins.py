"""Let the images choose the profile across the ice, along each stretch of its margin.

Old outlines hold rock and dead ice, and sliding flattens a profile. The solver cannot find either:
a still margin looks like the stationary layer, and does not pull on the velocity.
"""

from itertools import product

import numpy as np
from scipy.special import softmax

from gdiv.images.arrays import Image
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.pairs import at_most
from gdiv.velocity.stack.inputs.scenes import Scenes
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.physics.valley import GLEN, Valley, profile_at, reshaped
from gdiv.velocity.stack.solver.stationary_layer import FITTED

#: Powers of the profile, and still parts of the half-width, each with the logarithm of its odds.
POWERS = {GLEN: 0.0, 2.5: -3.0, 7.0: -3.0}
DEAD = {0.0: 0.0, 0.08: -3.5, 0.17: -4.0, 0.28: -5.0}
#: Pairs that judge each profile.
PAIRS = 24
#: Position across the ice, from 0 in its middle to 1, from which the profiles differ.
OUTER = 0.4
#: Sigma of a stretch of the margin, pixels.
STRETCH = 24.0
#: Sum of squared scores that makes a profile e times as likely.
CONVINCING = 1.5
#: Motion from which the profiles differ, and at which they do so most clearly, pixels.
DISTINCT, CLEAREST = 1.0, 3.0


def fit_margins(
    stack: Stack, placed: Scenes, valley: Valley, velocity: Image, leads: Image
) -> tuple[Valley, Image]:
    """Try each profile on the velocity of the inner ice; return the best, with their velocity."""
    cells = stack.cells
    across = cells.average(valley.across)
    outer = cells.ice & (across > OUTER)
    if not outer.any():
        return valley, velocity
    inner = cells.smooth(velocity / valley.profile[:, None], WINDOW, valley.profile**8)
    speed = np.hypot(*inner.T)
    typical = np.quantile(speed[cells.ice], 0.75) + 1e-6
    fitted = [pair for pair in stack.pairs if not pair.held_out]
    rung = min(fitted, key=lambda pair: abs(np.log(typical * abs(pair.interval) / CLEAREST))).rung
    pairs = at_most([pair for pair in fitted if pair.rung == rung], PAIRS)
    shapes = np.array(list(product(POWERS, DEAD)), np.float32)
    profiles = np.array([cells.average(profile_at(valley.across, *shape)) for shape in shapes]).T
    scores = np.zeros_like(profiles)
    for score, profile in zip(scores.T, profiles.T, strict=True):
        for _, fit in stack.fit(placed, pairs, inner * profile[:, None], outer, FITTED, leads):
            score += fit.score[cells.patch].clip(0) ** 2
    scores *= (speed * stack.intervals[rung] - DISTINCT).clip(0, 1)[:, None]
    # The whole margin counts too, since snow hides long stretches.
    evidence = cells.smooth(scores, STRETCH, outer) + scores[outer].mean(0) / 2
    odds = np.add.outer(list(POWERS.values()), list(DEAD.values())).ravel()
    chances = cells.smooth(softmax(evidence / CONVINCING + odds, 1), WINDOW)
    found = reshaped(valley, cells, chances @ shapes)
    changed = ((1 - chances[:, 0]) * (across / OUTER - 1).clip(0, 1) * cells.ice)[:, None]
    return found, velocity + changed * (inner * found.profile[:, None] - velocity)
