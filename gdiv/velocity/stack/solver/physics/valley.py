"""The shape of the ice: its width, its walls, and the profile of speed between them."""

from typing import NamedTuple

import cv2
import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.images.contrast import gaussian_blur
from gdiv.velocity.stack.inputs.cells import CELL, ICE, Cells, coarsen, pool
from gdiv.velocity.stack.inputs.scenes import distance_from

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
#: Position of rock across the ice: just so far beyond the wall that every profile is still there.
ON_ROCK = 1.05
#: Sigmas of the smoothing of the outline and of the width, pixels.
OUTLINE_WINDOW = 6.0
WIDTH_WINDOW = 8.0
#: Cosine between the flow and the outward normal above which a margin is a front, not a wall.
OUTFLOW = 0.7
#: Width of the rim in which the edge of the ice may retreat, m, and at most in half-widths.
RIM, RIM_PART = 120.0, 0.5
#: Multiples of `WIDEST` between which a channel becomes a basin, with streams of its own.
BASIN = (1.1, 1.6)
#: Sigma of the window of the walls that guide a cell, half-widths, and those that are blended to
#: it, pixels.
CHANNEL_WINDOW, CHANNEL_WINDOWS = 0.7, (6.0, 12.0, 24.0, 48.0)


class Valley(NamedTuple):
    """Properties of each cell; those of the ground are neutral."""

    half_width: Image  # pixels
    profile: Image  # expected speed relative to that in the middle of the valley
    wall: Mask
    normal: Image  # (cells, 2); unit vector out of the ice
    pixel_profile: Image  # (H, W)
    rim: Image  # 1 at the margin, 0 beyond the reach of its retreat
    across: Image  # (H, W); from 0 in the middle of the ice to 1 at a wall
    channel: Image  # (cells, 2); across parallel walls, and zero in a basin


def find_valley(
    cells: Cells, spacing: float, flow: Image | None = None, rock: Mask | bool = False
) -> Valley:
    """Describe the outline without its `rock`. There is no wall where the `flow` leaves the ice."""
    ice = (cells.pixels == ICE) & np.logical_not(rock)
    depth = np.minimum(distance_from(~ice), 1e3)
    down, right = np.gradient(
        gaussian_blur(coarsen(depth - distance_from(ice), CELL), OUTLINE_WINDOW / CELL)
    )
    normal = -cells.pick(np.stack([right, down], -1))
    normal /= np.maximum(np.hypot(*normal.T), 1e-9)[:, None]
    # The frame is no margin.
    wall = cells.ice & ~cells.pick(ndimage.binary_erosion(pool(ice, CELL) > 0, border_value=1))
    edge = ~ice & (distance_from(ice) < 1.5)
    if flow is not None:
        front = wall & ((flow * normal).sum(1) > OUTFLOW * np.hypot(*flow.T))
        wall &= ~front
        near = ndimage.binary_dilation(cells.to_grid(front), np.ones((3, 3), bool))
        edge &= ~near.repeat(CELL, 0).repeat(CELL, 1)[: len(ice), : ice.shape[1]]
    widest = max(WIDEST / spacing, WIDEST_PIXELS)
    inside = np.minimum(distance_from(edge) - 0.5, widest) * ice
    half_width = np.where(cells.ice, _half_width(inside, cells, widest), widest)
    widths = cells.to_pixels(half_width)
    across = np.where(ice, 1 - inside / widths, 0).clip(0, 1) + np.float32(ON_ROCK) * rock
    profile = profile_at(across, GLEN, 0)
    reach = np.minimum(RIM / spacing, RIM_PART * half_width)
    rim = (2 - 2 * cells.average(depth) / (1.3 * reach)).clip(0, 1) * cells.ice
    basin = _half_width(distance_from(edge) * ice, cells, BASIN[1] * widest) / widest
    channel = _find_channel(cells, normal, wall, half_width)
    channel *= np.interp(basin, BASIN, (1, 0))[:, None]
    return Valley(half_width, cells.average(profile), wall, normal, profile, rim, across, channel)


def profile_at(across: Image, power: Image | float, dead: Image | float) -> Image:
    """Compute the relative speed at positions across ice whose outer part is `dead`."""
    return np.maximum(1 - (1 - SLIP) * (across / (1 - dead)) ** power, STILL, dtype=np.float32)


def reshaped(valley: Valley, cells: Cells, shapes: Image) -> Valley:
    """Give each cell another profile; `shapes` (cells, 2) has its power and its dead part."""
    pixels = cells.to_pixels(shapes)
    profile = np.where(valley.across > 0, profile_at(valley.across, *np.moveaxis(pixels, -1, 0)), 1)
    return valley._replace(profile=cells.average(profile), pixel_profile=profile)


def _find_channel(cells: Cells, normal: Image, wall: Mask, half_width: Image) -> Image:
    """Mean normal of the nearby walls, without its sign; it shrinks as they disagree."""
    x, y = normal.T
    doubled = np.column_stack([x * x - y * y, 2 * x * y])  # opposite walls agree at twice the angle
    mean = np.zeros(cells.count, complex)
    for sigma, unit in zip(CHANNEL_WINDOWS, np.eye(len(CHANNEL_WINDOWS)), strict=True):
        part = np.interp(CHANNEL_WINDOW * half_width, CHANNEL_WINDOWS, unit)
        near = cells.smooth(np.column_stack([doubled, wall]) * wall[:, None], sigma)
        # A straight wall at a distance of two sigma counts half.
        mean += part * (near[:, :2] @ [1, 1j]) / np.hypot(near[:, 2], 0.1 * CELL / sigma)
    channel = np.abs(mean) ** 2 * np.exp(0.5j * np.angle(mean))
    return np.column_stack([channel.real, channel.imag])


def _half_width(inside: Image, cells: Cells, widest: float) -> Image:
    """Radius of the largest disc of ice that holds each cell."""
    largest = cv2.dilate(inside, np.ones((CELL, CELL), np.uint8), anchor=(0, 0))[::CELL, ::CELL]
    radius = np.maximum(largest, 1)
    for each in np.geomspace(2, widest, 32, dtype=np.float32):
        covered = CELL * distance_from(largest >= 0.999 * each) <= each + CELL
        radius = np.where(covered, np.maximum(radius, each), radius)
    return cells.smooth(cells.pick(radius), WIDTH_WINDOW, cells.pick(largest > 0) + 1e-6)
