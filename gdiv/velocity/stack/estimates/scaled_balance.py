"""Estimate the velocity from scenes that are too few to solve it: scale the balance flow.

One speed for a whole stretch of ice needs far less texture than a vector for each cell. The flow
has not followed the noise of any pair, so all pairs can check it.
"""

from typing import NamedTuple

import numpy as np
from scipy.special import softmax

from gdiv.images.arrays import Image
from gdiv.velocity.stack.estimates.creep import Creep, measure_creep
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.pairs import Pairs, at_most
from gdiv.velocity.stack.solver.fitting import MIXED
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.support import Support, count_windows

#: Mean motions that are tried, pixels in the main interval. With more, the shape errs by pixels.
#: The first stands for still ice, which favours it in scenes that are slightly misplaced.
MOTIONS = np.array([0.25, 0.5, 1.0, 1.6, 2.4, 3.4, 4.6, 6.0])
#: Smallest part of a slow motion that deforms the scenes; drawn ice under snow shows a sixth.
DILUTED = 0.1
#: Pairs that judge each motion; a stack that needs an estimate seldom has more.
PAIRS = 48
#: Sigma of a stretch of ice that has its own speed, pixels.
STRETCH = 32.0
#: Error of each component, relative to the speed; as in four or five scenes of real stacks.
ERROR = 0.5


class Estimate(NamedTuple):
    """The balance flow with the speeds that the images favour."""

    velocity: Image  # (cells, 2); pixels per year
    score: float  # standard score on all ice


class Estimates(NamedTuple):
    """Two ways to scale the balance flow."""

    matched: Estimate  # by the texture that moves
    creeping: Estimate  # by the deformation of the scenes


def estimate_flow(state: Solution, limit: float) -> Estimates:
    """Find speeds at which no ice exceeds `limit` pixels per year."""
    stack, nothing = state.stack, Estimate(np.zeros_like(state.velocity), 0.0)
    if not (stack.physics and stack.balance.any()):
        return Estimates(nothing, nothing)
    pairs, fastest = at_most(stack.pairs, PAIRS), limit / float(np.abs(stack.balance).max())
    creep = measure_creep(state, pairs, stack.balance)
    creeping = Estimate(min(creep.speed, fastest) * stack.balance, creep.speed / creep.error)
    return Estimates(_match(state, pairs, fastest, creep) or nothing, creeping)


def _match(state: Solution, pairs: Pairs, fastest: float, creep: Creep) -> Estimate | None:
    """Compare each of the `MOTIONS` with its reverse; None if the ice may as well be still."""
    stack, placed, cells, flow = state.stack, state.placed, state.stack.cells, state.stack.balance
    speeds = MOTIONS / stack.interval
    speeds = speeds[speeds <= fastest]
    if not speeds.size:
        return None
    scores = np.column_stack(
        [Support(stack, placed, pairs, speed * flow, cells.ice).score(pairs) for speed in speeds]
    )
    gain = count_windows(stack) ** 0.5
    whole = gain * scores[cells.ice].mean(0)
    best = whole.argmax()
    if best == 0 or (MOTIONS[best] < MIXED and creep.speed < DILUTED * speeds[best]):
        return None
    local = min(STRETCH / WINDOW, gain) * cells.smooth(scores, STRETCH)
    # The whole ice counts too, since snow hides long stretches.
    speed = np.exp(softmax(local + whole / 2, 1) @ np.log(speeds))
    return Estimate(flow * speed.astype(np.float32)[:, None], float(whole.max()))
