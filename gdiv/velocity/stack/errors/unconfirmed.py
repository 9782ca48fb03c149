"""Replace a motion that the held-out pairs do not confirm, and state the error of that."""

import numpy as np

from gdiv.images.arrays import Image
from gdiv.velocity.stack.errors.assessment import Assessment
from gdiv.velocity.stack.estimates.scaled_balance import ERROR, Estimates
from gdiv.velocity.stack.inputs.cells import Cells
from gdiv.velocity.stack.solver.support import CHECK_WINDOW, Support

#: Scores over all ice between which a motion begins to count and counts fully; chance seldom gives
#: the first.
UNCONFIRMED, CONFIRMED = 2.0, 4.0
#: Sigma of the window in which ice with support is kept all the same, pixels.
KEPT_WINDOW = 20.0
#: Score of the fitted pairs from which their motion is better than an estimate.
RETURNS = 3.0
#: Multiple of the estimated speed from which their motion has probably followed noise.
WILD = 3.0


def trust_in(score: float) -> float:
    """Weigh a motion from 0 to 1 by its standard score."""
    return float(np.interp(score, (UNCONFIRMED, CONFIRMED), (0, 1)))


def stand_in(
    velocity: Image,
    found: Assessment,
    cells: Cells,
    trust: float,
    estimates: Estimates,
    support: Support,
) -> tuple[Image, Assessment]:
    """Keep only a part of a motion that may be noise. The rest joins its error, and is flagged.

    As far as the images confirm the matched estimate, the ice does flow. The rest then returns
    where the fitted pairs support it, and elsewhere that estimate takes its place. Otherwise only
    confirmed creep remains.
    """
    estimate, creeping = estimates
    supported = cells.smooth(found.trusted, KEPT_WINDOW)
    kept = np.where(cells.ice, np.maximum((4 * supported - 1.5).clip(0, 1), trust), 1)
    doubt = (1 - kept).astype(np.float32)[:, None]
    flows = trust_in(estimate.score)
    expected = np.hypot(*estimate.velocity.T)
    values = np.column_stack([support.fitted, np.hypot(*velocity.T), expected])
    score, speed, usual = cells.smooth(values, CHECK_WINDOW).T
    own = ((score / RETURNS).clip(0, 1) / (1 + (speed / (WILD * usual + 1e-3)) ** 4))[:, None]
    creep = (1 - flows) * trust_in(creeping.score) * creeping.velocity
    added = doubt * (flows * (own * velocity + (1 - own) * estimate.velocity) + creep)
    error = (ERROR * (flows > 0) * expected + np.hypot(*creep.T))[:, None]
    sigma = np.hypot(found.sigma, doubt * np.hypot(velocity, error))
    stationary = (found.stationary | (kept < 0.1)) & ~added.any(1)
    filled = (found.filled | (kept < 1)) & ~stationary
    found = found._replace(sigma=sigma, filled=filled, stationary=stationary)
    return (1 - doubt) * velocity + added, found
