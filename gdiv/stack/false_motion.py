"""Find motion that all scenes confirm, but that is not the flow of the ice.

- The cliffs of a wasting snout melt back in every year. Their paths end inside the glacier, against
  or across the true flow that arrives there.
- The edges of a wasting tongue creep inwards. They are too slow to leave their place, so
  `covers.py` does not mask them. But along the motion, texture gets brighter as often as darker,
  while an edge does only one of the two.
"""

from dataclasses import dataclass

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import ICE, WINDOW, Cells, Numbers
from gdiv.pixels.contrast import log_brightness
from gdiv.stack.prior import CROSSING
from gdiv.stack.scene_contrast import Brightness
from gdiv.stack.solver import Solution

#: Step of a path, cells; rounding would bend a shorter one.
STEP = 2.5
#: Doublings of a path; it then crosses any block.
DOUBLINGS = 9
#: Distance from its end at which the heading of a path is taken, pixels; nearer, both flows mix.
APPROACH = 4 * WINDOW
#: Cosine between two headings below which they oppose each other; tributaries join at less.
OPPOSED = -0.5
#: Paths that end on a snout, relative to the most that end in any place.
SNOUT = 0.25
#: Part of a window that must cross the flow for its middle to be flagged too.
MIXED = 0.2
#: Motion up to which melting cliffs can set the direction, pixels in the main interval. Those of
#: the Zmutt Glacier retreat by about one.
MELT = 1.5


def find_counterflow(cells: Cells, velocity: Image, interval: float) -> Mask:
    """Find the motion near the end of a path that opposes the main flow which arrives there."""
    # 1. Follow each path until it comes near an end.
    ice = cells.ice
    speed = np.hypot(*velocity.T)
    heading = velocity / (speed[:, None] + 1e-9)
    following = _next_cells(cells, heading)
    ending = np.bincount(_path_ends(following), speed[ice] + 1e-9, cells.count)
    is_end = ending > 0
    is_near = ice & (cells.distance_from(is_end) < APPROACH)
    arrivals = _path_ends(np.where(is_near[ice], np.arange(len(following)), following))

    # 2. Each path counts by the speed at its start, so a large glacier outweighs its snout.
    flux = np.bincount(arrivals, speed[ice], cells.count)
    main = cells.smooth(flux[:, None] * heading, 2 * APPROACH)
    main /= np.hypot(*main.T)[:, None] + 1e-9
    cosine = (heading * main).sum(1)

    # 3. A path that arrives against that flow is false wherever it does not follow it. Slow motion
    # across the flow is false only on a snout: elsewhere it is a tributary, and a faster lobe may
    # spread.
    around = cells.smooth(ending, APPROACH / 2)
    on_snout = cells.distance_from(is_end & (around > SNOUT * around.max())) < 2 * APPROACH
    may_be_melt = ice & on_snout & (speed * interval < MELT) & main.any(1)
    flagged = cells.smooth(may_be_melt & (cosine < CROSSING), WINDOW) > MIXED
    is_astray = (heading[ice] * main[arrivals]).sum(1) < CROSSING
    flagged[ice] |= is_astray & (cosine < OPPOSED)[arrivals]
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


@dataclass(frozen=True)
class SlowEdges:
    """Limits of an edge that stays near its place.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    motion: float = 1.0  # pixels in the main interval; a faster edge soon leaves its place
    # Squared slopes of one sign minus those of the other, over their sum: three times as much. The
    # texture of real glaciers has 0.1 to 0.2.
    one_sided: float = 0.5
    scenes: int = 16  # that are inspected


SLOW_EDGES = SlowEdges()


def find_slow_edges(given: Brightness, state: Solution) -> Mask:
    """Find the slow cells in which the brightness only rises or only falls along the motion."""
    cells, velocity = state.stack.cells, state.velocity
    speed = np.hypot(*velocity.T)
    heading = cells.to_pixels(velocity / (speed[:, None] + 1e-9))
    signed, total = np.zeros((2, *given.ice.shape), np.float32)
    for image in given.images[:: -(-len(given.images) // SLOW_EDGES.scenes)]:
        down, right = np.gradient(log_brightness(np.where(given.ice, image, np.nan)))
        slope = right * heading[..., 0] + down * heading[..., 1]
        slope[np.isnan(slope)] = 0
        signed += slope * np.abs(slope)
        total += slope * slope
    signed, total = (cells.smooth(cells.average(each), WINDOW) for each in (signed, total))
    stays = cells.smooth(speed, WINDOW) * state.stack.interval < SLOW_EDGES.motion
    return cells.ice & stays & (np.abs(signed) > SLOW_EDGES.one_sided * total)
