"""Start of the robust solution: the best of several proposals at each pixel.

The robust energy has many minima, and the solver converges to the one nearest to the start. The
proposals are

- the flow of a pyramid, reliable on wide, slow or weakly textured ice,
- a search at full resolution, for narrow ice,
- searches at half and quarter resolution, for fast ice,
- zero motion, correct outside the ice.

`gdiv.flow.horn_schunck.fusion` chooses between them. Dense inverse search begins at the choice, and
its patches follow fast, deforming ice. A second fusion chooses between the two. A thorough
start has a further inverse search among the proposals, and two that begin at the choice.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from gdiv.flow.horn_schunck.features import level_contrast
from gdiv.flow.horn_schunck.fusion import fuse
from gdiv.flow.horn_schunck.levels import Level, double
from gdiv.flow.horn_schunck.median import median_filter
from gdiv.flow.horn_schunck.pyramid import compare_level
from gdiv.flow.horn_schunck.robust import RobustWorkspace
from gdiv.flow.horn_schunck.search import PENALTIES, STEP, search_lattice
from gdiv.flow.horn_schunck.settings import Settings
from gdiv.flow.inverse_search import search_patches
from gdiv.images.compilation import FloatArray

__all__ = ["PENALTIES", "find_start", "repeat_nodes", "search_start"]

#: Pyramid levels to search: full, half and quarter resolution.
SEARCHED_LEVELS = 3
#: Longest displacement of a search, in pixels of its level.
RADIUS = 16
#: Side of the patches of dense inverse search in pixels.
PATCH_SIDE = 8
#: Sides in a thorough search: small ones for narrow ice, large ones for weak texture.
THOROUGH_SIDES = (5, 12)
#: Neighbourhood of the local contrast for dense inverse search, in pixels.
PATCH_SIGMA = 5.0
#: Side of the median filter that removes single wrong vectors, in pixels.
MEDIAN = 5
#: Slope of the displacement at which a margin begins, and number of warps, on the coarse levels of
#: the pyramid. These levels only propose a start.
PYRAMID_SLOPE = 0.2
PYRAMID_WARPS = 3


def find_start(
    brightness: tuple[Level, Level],
    floors: Sequence[float],
    levels: Sequence[tuple[Level, Level]],
    flow: tuple[FloatArray, FloatArray],
    reach: float,
    thorough: bool = False,
) -> tuple[FloatArray, FloatArray]:
    """Find the displacement from which the finest level is solved.

    Parameters
    ----------
    brightness : tuple of Level
        The reference and the secondary, ``(H, W)``.
    floors : sequence of float
        Floor of the local spread of each of the two, in units of its brightness.
    levels : sequence of tuple of Level
        Local contrast of the reference and the secondary, the finest level ``(H, W)`` first. Pixels
        of the first that are not valid are not compared.
    flow : tuple of ndarray
        Flow of the pyramid at full resolution, each float32 ``(H, W)``, in pixels.
    reach : float
        Longest displacement of the search, in pixels.
    thorough : bool
        See `gdiv.flow.horn_schunck.settings.Settings`.

    Returns
    -------
    u, v : ndarray
        float32 ``(H, W)``, the start.
    """
    full = levels[0]
    zero = np.zeros(full[0].shape, np.float32)
    contrasts = [
        np.where(level.valid > 0, level_contrast(level, PATCH_SIGMA, floor).image, np.nan)
        for level, floor in zip(brightness, floors, strict=True)
    ]

    def follow_patches(side: int, start: tuple[FloatArray, FloatArray] | None) -> list[Any]:
        """Dense inverse search; nothing in images narrower than two patches."""
        if min(zero.shape) < 2 * side:
            return []
        return [search_patches(contrasts[0], contrasts[1], start, (side, side // 2))]

    proposals = [flow, (zero, zero), *(follow_patches(PATCH_SIDE, None) if thorough else [])]
    for number, level in enumerate(levels):
        pixel = 2**number
        if number > 0 and reach <= RADIUS * pixel / 2:
            break
        radius = min(math.ceil(reach / pixel), RADIUS)
        nodes = search_lattice(*level, radius, PENALTIES)
        u, v = (repeat_nodes(pixel * part, STEP * pixel, zero.shape) for part in nodes)
        proposals.append((u, v))
    chosen = fuse(*full, proposals)
    sides = THOROUGH_SIDES if thorough else (PATCH_SIDE,)
    u, v = fuse(*full, [chosen, *(each for side in sides for each in follow_patches(side, chosen))])
    return median_filter(u, MEDIAN), median_filter(v, MEDIAN)


def repeat_nodes(field: FloatArray, step: int, shape: tuple[int, int]) -> FloatArray:
    """Give each pixel the value of its nearest node.

    Parameters
    ----------
    field : ndarray
        Values of the nodes, which lie at multiples of a step.
    step : int
        Pixels between nodes.
    shape : tuple of int
        Shape of the result.

    Returns
    -------
    ndarray
        Values ``(H, W)``.
    """
    rows, columns = (
        np.minimum((np.arange(side) + step // 2) // step, count - 1)
        for side, count in zip(shape, field.shape, strict=True)
    )
    return np.ascontiguousarray(field[np.ix_(rows, columns)])


def search_start(
    pyramid: list[tuple[Level, Level, FloatArray]], floors: list[float], settings: Settings
) -> Iterator[tuple[tuple[Level, Level], FloatArray, FloatArray]]:
    """Yield the displacement at each coarse level of a pair, then the start of the finest level.

    Parameters
    ----------
    pyramid : list of tuple
        Reference, secondary and mask of each level, the finest first.
    floors : list of float
        Floor of the local spread of each image.
    settings : Settings
        Settings of the solver.

    Yields
    ------
    pair : tuple of Level
        Local contrast of both images at the level.
    u, v : ndarray
        float32 of the same shape, displacement in pixels of the level.
    """
    omegas = settings.relaxation_factors()
    u, v = np.zeros((2, *pyramid[-1][0].shape), np.float32)
    compared: list[tuple[Level, Level]] = []
    for number in reversed(range(len(pyramid))):
        first, second, level_mask = pyramid[number]
        if number < len(pyramid) - 1:
            u = double(u)
            v = double(v)
        first, second = compare_level((first, second), floors, settings)
        masked_first = Level(first.image, first.valid * level_mask, False)
        compared.insert(0, (masked_first, second))
        if number == 0:
            u, v = find_start(
                pyramid[0][:2],
                floors,
                compared[:SEARCHED_LEVELS],
                (u, v),
                settings.reach,
                settings.thorough,
            )
        else:
            workspace = RobustWorkspace(first, second, level_mask, settings.stencil)
            for _ in range(PYRAMID_WARPS):
                workspace.update_flow(u, v, settings.weight, omegas, PYRAMID_SLOPE)
        yield (first, second), u, v
