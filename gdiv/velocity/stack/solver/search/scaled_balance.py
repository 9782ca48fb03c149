"""Estimate the velocity from scenes that are too few to solve it: scale the balance flow.

One speed for a whole stretch of ice needs far less texture than a vector for each cell. The flow
has not followed the noise of any pair, so all pairs can check it.
"""

from typing import NamedTuple

import numpy as np
from scipy.special import softmax

from gdiv.images.arrays import Image
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.pairs import at_most
from gdiv.velocity.stack.inputs.scenes import Scenes
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.support import Support, count_windows

#: Mean motions that are tried, pixels in the main interval. With more, the shape errs by pixels.
#: The first stands for still ice, which favours it in scenes that are slightly misplaced.
MOTIONS = np.array([0.25, 0.5, 1.0, 1.6, 2.4, 3.4, 4.6, 6.0])
#: Most scenes that get an estimate. More would show their motion, so the ice is probably still.
FEW = 12
#: Pairs that judge each of them; a stack that needs an estimate seldom has more.
PAIRS = 48
#: Sigma of a stretch of ice that has its own speed, pixels.
STRETCH = 32.0
#: Error of each component, relative to the speed; as in four or five scenes of real stacks.
ERROR = 0.5


class Estimate(NamedTuple):
    """The balance flow with the speeds that the images favour."""

    velocity: Image  # (cells, 2); pixels per year
    score: float  # standard score of the best speed over its reverse, on all ice


def estimate_flow(stack: Stack, placed: Scenes, limit: float) -> Estimate:
    """Try the speeds at which no ice exceeds `limit` pixels per year."""
    cells, pairs, flow = stack.cells, at_most(stack.pairs, PAIRS), stack.balance
    speeds = MOTIONS / stack.interval
    speeds = speeds[speeds * np.abs(flow).max() <= limit]
    nothing = Estimate(np.zeros_like(flow), 0.0)
    if not (stack.physics and len(placed.years) <= FEW and flow.any() and speeds.size):
        return nothing
    scores = np.column_stack(
        [Support(stack, placed, pairs, speed * flow, cells.ice).score(pairs) for speed in speeds]
    )
    gain = count_windows(stack) ** 0.5
    whole = gain * scores[cells.ice].mean(0)
    if whole.argmax() == 0:
        return nothing
    local = min(STRETCH / WINDOW, gain) * cells.smooth(scores, STRETCH)
    # The whole ice counts too, since snow hides long stretches.
    speed = np.exp(softmax(local + whole / 2, 1) @ np.log(speeds))
    return Estimate(flow * speed.astype(np.float32)[:, None], float(whole.max()))
