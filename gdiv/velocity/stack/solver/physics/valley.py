"""The shape of the ice: its width, its walls, and the profile of speed between them."""

from typing import NamedTuple

import cv2
import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.images.contrast import gaussian_blur
from gdiv.velocity.stack.inputs.cells import CELL, ICE, Cells, Zones, coarsen, distance_from

#: Half-width beyond which the bed holds the ice rather than the walls, m; a few ice thicknesses.
WIDEST = 500.0
#: The same at least in pixels, for coarse images.
WIDEST_PIXELS = 12.0
#: Power of the distance from the middle by which the speed falls: n + 1 of Glen's flow law.
GLEN = 4
#: Speed at a wall relative to that in the middle; ice slides, and outlines are not exact.
SLIP = 0.1
#: The same of dead ice and rock inside the outline; the prior divides by it.
STILL = 0.03
#: Sigmas of the smoothing of the outline and of the width, pixels.
OUTLINE_WINDOW = 6.0
WIDTH_WINDOW = 8.0
#: Width of the rim in which the edge of the ice may retreat, m, and at most in half-widths.
RIM, RIM_PART = 120.0, 0.5


class Valley(NamedTuple):
    """Properties of each cell; those of the ground are neutral."""

    half_width: Image  # pixels
    profile: Image  # expected speed relative to that in the middle of the valley
    normal: Image  # (cells, 2); unit vector out of the ice
    pixel_profile: Image  # (H, W)
    rim: Image  # 1 at the margin, 0 beyond the reach of its retreat
    across: Image  # (H, W); from 0 in the middle of the ice to 1 at a wall
    drag: Image  # from 0 beside a free margin to 1 beside a wall
    profile_error: Image | float = 0.0


def find_valley(cells: Cells, spacing: float) -> Valley:
    """Describe the ice with a sheared margin on all sides; the frame is no margin."""
    ice = cells.pixels == ICE
    continued = _continue_into_frame(cells.pixels)
    depth = np.minimum(distance_from(~continued), 1e3)
    down, right = np.gradient(
        gaussian_blur(coarsen(depth - distance_from(continued), CELL), OUTLINE_WINDOW / CELL)
    )
    normal = -cells.pick(np.stack([right, down], -1))
    normal /= np.maximum(np.hypot(*normal.T), 1e-9)[:, None]
    widest = max(WIDEST / spacing, WIDEST_PIXELS)
    inside = np.minimum(depth - 0.5, widest) * ice
    half_width = np.where(cells.ice, _half_width(inside, cells, widest), widest)
    widths = cells.to_pixels(half_width)
    across = np.where(ice, 1 - inside / widths, 0).clip(0, 1)
    profile = profile_at(across)
    reach = np.minimum(RIM / spacing, RIM_PART * half_width)
    rim = (2 - 2 * cells.average(depth) / (1.3 * reach)).clip(0, 1) * cells.ice
    return Valley(
        half_width, cells.average(profile), normal, profile, rim, across, np.ones_like(rim)
    )


def _continue_into_frame(zones: Zones) -> Mask:
    """Extend the ice through the outer rows and columns that have no data.

    An outline that ends with the data is cut. Scenes that are masked to the ice end at its walls
    instead; they show no ground along most of the outline.
    """
    ice = zones == ICE
    (box,) = ndimage.find_objects((zones > 0).astype(np.uint8))
    beside = zones[box][ndimage.binary_dilation(ice[box]) & ~ice[box]]
    if 2 * np.count_nonzero(beside) <= beside.size:
        return ice
    frame = [(part.start, side - part.stop) for part, side in zip(box, ice.shape, strict=True)]
    return np.pad(ice[box], frame, "edge")


def profile_at(
    across: Image,
    dead: Image | float = 0.0,
    slip: Image | float = SLIP,
    power: Image | float = GLEN,
) -> Image:
    """Compute the relative speed across ice with a `dead` outer part, and `slip` at its edge."""
    profile = 1 - (1 - slip) * (across / (1 - dead)) ** power
    return np.maximum(profile, STILL, dtype=np.float32)


def reshaped(valley: Valley, cells: Cells, shapes: Image) -> Valley:
    """Give each cell another profile; `shapes` (cells, 3) has the arguments of `profile_at`."""
    pixels = np.moveaxis(cells.to_pixels(shapes), -1, 0)
    profile = np.where(valley.across > 0, profile_at(valley.across, *pixels), 1)
    drag = ((1 - shapes[:, 1]) / (1 - SLIP)).clip(0, 1) ** 2
    return valley._replace(profile=cells.average(profile), pixel_profile=profile, drag=drag)


def _half_width(inside: Image, cells: Cells, widest: float) -> Image:
    """Radius of the largest disc of ice that holds each cell."""
    largest = cv2.dilate(inside, np.ones((CELL, CELL), np.uint8), anchor=(0, 0))[::CELL, ::CELL]
    radius = np.maximum(largest, 1)
    for each in np.geomspace(2, widest, 32, dtype=np.float32):
        covered = CELL * distance_from(largest >= 0.999 * each) <= each + CELL
        radius = np.where(covered, np.maximum(radius, each), radius)
    return cells.smooth(cells.pick(radius), WIDTH_WINDOW, cells.pick(largest > 0) + 1e-6)
