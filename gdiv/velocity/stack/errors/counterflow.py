"""Flag motion that runs head-on into a larger flow.

The cliffs and edges of a wasting snout melt back in every year, and all scenes confirm that motion.
But its paths end inside the glacier, where the true flow arrives from the other side.
"""

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import CELL, ICE, WINDOW, Cells, Numbers, distance_from

#: Step of a path, cells; rounding would bend a shorter one.
STEP = 2.5
#: Doublings of a path; it then crosses any block.
DOUBLINGS = 9
#: Distance from its end at which the heading of a path is taken, pixels; nearer, both flows mix.
APPROACH = 4 * WINDOW
#: Cosine between two headings below which they oppose each other; tributaries join at less.
OPPOSED = -0.5


def find_counterflow(cells: Cells, velocity: Image) -> Mask:
    """Find the cells whose paths end against the main flow that arrives there."""
    ice = cells.ice
    speed = np.hypot(*velocity.T)
    heading = velocity / (speed[:, None] + 1e-9)
    following = _next_cells(cells, heading)
    is_end = np.bincount(_path_ends(following), minlength=cells.count) > 0
    is_near = CELL * cells.pick(distance_from(cells.to_grid(is_end)))[ice] < APPROACH
    arrivals = _path_ends(np.where(is_near, np.arange(len(following)), following))

    # Each path counts by the speed at its start, so a large glacier outweighs its snout.
    flux = np.bincount(arrivals, speed[ice], cells.count)
    main = cells.smooth(flux[:, None] * heading, 2 * APPROACH)
    is_opposed = (heading * main).sum(1) < OPPOSED * np.hypot(*main.T)
    flagged = np.zeros(cells.count, bool)
    flagged[ice] = is_opposed[arrivals]
    return flagged


def _next_cells(cells: Cells, heading: Image) -> Numbers:
    """Take one step from each cell of the ice; a path slides along the margin."""
    ahead = (cells.places + STEP * heading[:, ::-1])[cells.ice]
    rows, columns = ahead.round().astype(int).clip(0, np.subtract(cells.zones.shape, 1)).T
    nearest = ndimage.distance_transform_edt(cells.zones != ICE, return_indices=True)[1]
    return cells.numbers[*nearest[:, rows, columns]]


def _path_ends(following: Numbers) -> Numbers:
    for _ in range(DOUBLINGS):
        following = following[following]
    return following
