"""Flag a small patch of motion within still ice, which a lasting change of the surface can feign.

If a pond drains or a gap opens, all scenes of the next summer share that change. Held-out scenes
then confirm whichever motion fits it by chance. Only more places or summers are new evidence.
"""

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.flags import HALF
from gdiv.velocity.stack.inputs.cells import CELL, WINDOW, Cells
from gdiv.velocity.stack.solver.support import WINDOW_AREA

#: Area over which the windows spread one change, pixels.
SMALL = 2 * WINDOW_AREA
#: Support that many pairs of one or two years do not reach at the best of all false motions.
BEYOND_CHANCE = 8.0


def find_islands(cells: Cells, measured: Mask, stationary: Mask, support: Image) -> Mask:
    """Find the small, weakly supported groups of `measured` cells among `stationary` ones."""
    groups = cells.pick(ndimage.label(cells.to_grid(measured & cells.ice), np.ones((3, 3)))[0])
    sizes = np.bincount(groups)[1:]
    is_small = (CELL**2 * sizes < SMALL) & (sizes < HALF * cells.ice.sum())
    still_around = cells.smooth(stationary, WINDOW, ~measured)
    flagged = np.zeros(cells.count, bool)
    for number in 1 + np.flatnonzero(is_small):
        own = groups == number
        flagged[own] = still_around[own].mean() > HALF and np.median(support[own]) < BEYOND_CHANCE
    return flagged
