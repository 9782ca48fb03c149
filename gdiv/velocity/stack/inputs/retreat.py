"""Find motion up the valley, without an elevation model.

The cliffs and edges of a wasting snout melt back in every year, and all pairs confirm that motion.
But ice flows away from the snow that feeds it: no path ends nearer to the snow than it began.
"""

import numpy as np
from scipy import ndimage, sparse
from scipy.sparse.csgraph import dijkstra

from gdiv.images.arrays import Image
from gdiv.velocity.stack.inputs.cells import ICE, PATCH, Cells, Numbers

#: Snow cover of the ice that feeds a glacier and of a bare snout, relative to the largest.
FEEDS, BARE = 0.6, 0.25
#: Sigma of the window of that cover, pixels; it ignores patches of snow and blankets.
SNOW_WINDOW = 16.0
#: Step of a path, and the distance by which it must come nearer to the snow, cells.
STEP, NEARER = 2.5, 3.0
#: Doublings of a path; it then crosses any block.
DOUBLINGS = 9


def find_retreat(cells: Cells, velocity: Image, snow: Image) -> Image:
    """Weigh each cell from 0 to 1 by how much of the ice around it seems to flow back."""
    places = cells.places[cells.ice]
    cover = cells.smooth(snow, SNOW_WINDOW)[cells.ice]
    sources = np.flatnonzero(cover >= FEEDS * cover.max())
    distance = dijkstra(distances_to_neighbours(cells), False, sources, min_only=True)
    ends = _follow(cells, velocity)
    # Ice that leaves the images may turn anywhere.
    leaves = ((places[ends] == 0) | (places[ends] + 1 == cells.zones.shape)).any(1)
    back = np.zeros(cells.count, bool)
    back[cells.ice] = (cover < BARE * cover.max()) & (distance[ends] < distance - NEARER) & ~leaves
    return (3 * cells.smooth(back, PATCH) - 0.6).clip(0, 1)


def distances_to_neighbours(cells: Cells) -> sparse.csr_array:
    """Measure the distances between adjacent cells of the ice."""
    ice = cells.zones == ICE
    numbers = np.pad(np.where(ice, cells.numbers, -1), 1, constant_values=-1)
    around = np.lib.stride_tricks.sliding_window_view(numbers, (3, 3))[ice]
    own, y, x = np.nonzero(around >= 0)
    ends = np.array([own, around[own, y, x]], np.int32)
    return sparse.csr_array((np.hypot(y - 1, x - 1), tuple(ends)))


def _follow(cells: Cells, velocity: Image) -> Numbers:
    """Find the cell in which the path of each ends; it slides along the walls."""
    flow = velocity[cells.ice, ::-1]
    ahead = cells.places[cells.ice] + STEP * flow / (np.hypot(*flow.T)[:, None] + 1e-9)
    rows, columns = ahead.round().astype(int).clip(0, np.subtract(cells.zones.shape, 1)).T
    nearest = ndimage.distance_transform_edt(cells.zones != ICE, return_indices=True)[1]
    ends = cells.numbers[*nearest[:, rows, columns]]
    for _ in range(DOUBLINGS):
        ends = ends[ends]
    return ends
