"""Widen the errors where moving ice loses its texture over a short stretch, as in an icefall.

The windows of the fit and the prior bridge such a gap with the speed of the ice beside it, although
the ice in it may be several times as fast. Snow makes the same gap, and no image tells them apart.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from gdiv.images.arrays import Image
from gdiv.velocity.stack.errors.parts import find_gaps
from gdiv.velocity.stack.inputs.cells import CELL
from gdiv.velocity.stack.solver.cross_validation import FOLDS
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.support import Support


@dataclass(frozen=True)
class Icefalls:
    """Limits of a gap in which no lag class shows the motion clearly."""

    gap: float = 0.25  # part of the support around it that it lacks; chance gives less
    reach: int = 16  # of its error, pixels; the windows hide its ends, and ice flows into it
    error: float = 1.3  # per gap and local speed; three sigma of a deep gap reach thrice the speed


ICEFALLS = Icefalls()


def icefall_variance(state: Solution, support: Support) -> Image:
    """Compute the variance (cells, 2) along the flow, (pixels per year)^2."""
    cells = state.stack.cells
    gap = find_gaps(state, support)
    gap *= cells.ice & (gap > ICEFALLS.gap) & (state.weights.max(0) < FOLDS.carries)
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * ICEFALLS.reach // CELL + 1,) * 2)
    nearby = cells.pick(cv2.dilate(cells.to_grid(gap.astype(np.float32)), disc)) * cells.ice
    error = ICEFALLS.error * nearby * state.prior.local_speed(state.velocity, 0.0)
    flow = cells.smooth(state.velocity, ICEFALLS.reach) ** 2 + 1e-12
    return error[:, None] ** 2 * flow / flow.sum(1, keepdims=True)
