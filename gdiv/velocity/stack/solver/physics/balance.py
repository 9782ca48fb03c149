"""Derive a flow from the outline and the snow alone, without matching any texture.

Ice gains mass where snow lasts and far above its snout, and loses it elsewhere. The balance flow
carries that mass between the walls. It has the shape of a glacier's flow, but no speed.
"""

import numpy as np
from scipy import ndimage, sparse
from scipy.sparse.csgraph import connected_components, dijkstra
from scipy.sparse.linalg import splu

from gdiv.images.arrays import Image, Series
from gdiv.velocity.stack.inputs.cells import ICE, Cells
from gdiv.velocity.stack.inputs.retreat import SNOW_WINDOW, distances_to_neighbours
from gdiv.velocity.stack.solver.physics.prior import SLOPES, differences
from gdiv.velocity.stack.solver.physics.valley import Valley

#: Power of the snow cover, so that slopes in the shade count if any scene shows them bright.
SHADE = 0.25
#: Spread of that cover below which it shows no direction; a snow line in one scene gives far more.
EVEN = 0.02
#: Part of the mass balance that follows the distance from the snout; avalanches feed dark branches.
DISTANCE = 0.7
#: Power of the flux per width with which the speed grows; 0.8 for a slab, and less with sliding.
FLUX = 0.7
#: Sigma of the smoothing of the flux, pixels; it removes the steps of the outline.
FLUX_WINDOW = 6.0
#: Leak of each cell, so that the potential is unique.
LEAK = 1e-8


def balance_flow(cells: Cells, valley: Valley, snow: Image) -> Image:
    """Compute the flow (cells, 2) with a mean speed of one; zero if the snow is even."""
    ice, zones = cells.ice, (cells.zones == ICE).astype(np.uint8)
    slopes = [differences(cells.numbers, zones, [each]) for each in SLOPES]
    links = sparse.vstack(slopes)
    depth = (valley.profile * valley.half_width)[ice]
    continuity = links.T @ sparse.diags_array(abs(links) @ depth / depth.mean()) @ links
    count, body = connected_components(continuity)

    def balanced(gain: Series) -> Series:
        return gain - (np.bincount(body, gain) / np.bincount(body))[body]

    cover = balanced(cells.smooth(snow**SHADE, SNOW_WINDOW)[ice])
    if cover.std() < EVEN:
        return np.zeros((cells.count, 2), np.float32)
    potential_of = splu((continuity + LEAK * sparse.eye(len(body))).tocsc()).solve
    snouts = np.ravel(ndimage.minimum_position(potential_of(cover), body, np.arange(count)))
    height = balanced(dijkstra(distances_to_neighbours(cells), False, snouts, min_only=True))
    gain = (1 - DISTANCE) * height.std() * cover + DISTANCE * cover.std() * height
    potential = potential_of(gain)

    flux: Image = np.zeros((cells.count, 2))
    flux[ice] = np.column_stack([-abs(each).T @ (each @ potential) for each in slopes])
    flux = cells.smooth(flux * valley.half_width[:, None], FLUX_WINDOW)
    flow = flux * ((np.hypot(*flux.T) + 1e-9) ** (FLUX - 1) * valley.profile)[:, None]
    return (flow / (np.hypot(*flow[ice].T).mean() + 1e-9)).astype(np.float32)
