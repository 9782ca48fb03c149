"""Flag slow motion that rests on edges instead of texture.

The edges of a wasting tongue creep inwards, and all scenes confirm that motion. They are too slow
to leave their place, so `inputs/edges.py` does not mask them. But along the motion, texture gets
brighter as often as darker, while an edge does only one of the two.
"""

from dataclasses import dataclass

import numpy as np

from gdiv.images.arrays import Mask
from gdiv.images.contrast import log_brightness
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.scenes import Brightness
from gdiv.velocity.stack.solver.model import Solution


@dataclass(frozen=True)
class SlowEdges:
    """Limits of an edge that stays near its place."""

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
