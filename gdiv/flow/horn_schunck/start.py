"""Start of the robust solution: the best of several proposals at each pixel.

The robust energy has many minima, and the solver converges to the one nearest to the start. No
single start suits all ice, so there are several proposals:

- the flow of a pyramid, reliable on wide, slow or weakly textured ice,
- a search at full resolution, for narrow ice,
- searches at half and quarter resolution, for fast ice,
- zero motion, correct outside the ice.

`fuse` chooses between them. Dense inverse search begins at the choice, and its patches follow fast,
deforming ice. A second fusion chooses between the two. A thorough start has a further inverse
search among the proposals, and two that begin at the choice.

The cost of a proposal depends on the correlation ``r`` of the two chips that it connects as
``log(1 - r^2)``. For Gaussian noise, half of this value is minus the log-likelihood per pixel that
both chips show the same signal (Anderson 2003, An Introduction to Multivariate Statistical
Analysis, section 4.2). Weak correlations, which a search finds by chance, thus have little weight.
As in `gdiv.flow.horn_schunck.search`, costs are added up along paths; a change to another
displacement costs `SLOPE` per pixel of difference, but no more than `LARGE_STEP` (fusion of
proposals, Lempitsky et al. 2008, doi:10.1109/CVPR.2008.4587751).

Displacements are in pixels, float32 and finite everywhere.
"""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import product
from typing import Any

import cv2
import numpy as np

from gdiv.base.parallel import map_on_idle_cores
from gdiv.flow.horn_schunck.pyramid import (
    Level,
    compare_level,
    double,
    level_contrast,
    prepare_levels,
)
from gdiv.flow.horn_schunck.robust import RobustWorkspace
from gdiv.flow.horn_schunck.search import NEUTRAL, PENALTIES, STEP, chip_correlation, search_lattice
from gdiv.flow.horn_schunck.settings import DEFAULT, Settings
from gdiv.flow.inverse_search import search_patches
from gdiv.images.arrays import Flow, Image
from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel
from gdiv.images.median import median_filter
from gdiv.images.warping import pad_for_bicubic, warp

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
#: Side of the chips that `fuse` correlates, in pixels.
SIDE = 7
#: Weight of ``log(1 - r^2)`` in the cost, and the correlation beyond which it is constant.
EVIDENCE = 0.8
MAX_CORRELATION = 0.97
#: Cost of a change between neighbouring pixels: per pixel of difference, and its maximum.
SLOPE = 0.15
LARGE_STEP = 5.0


def search_start(
    pyramid: list[tuple[Level, Level, FloatArray]], floors: list[float], settings: Settings
) -> Iterator[tuple[tuple[Level, Level], FloatArray, FloatArray]]:
    """Yield local contrast and displacement of each coarse level, then the start of the finest."""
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
            brightness = pyramid[0][:2]
            levels = compared[:SEARCHED_LEVELS]
            u, v = find_start(brightness, floors, levels, (u, v), settings.reach, settings.thorough)
        else:
            workspace = RobustWorkspace(first, second, level_mask, settings.stencil)
            for _ in range(PYRAMID_WARPS):
                workspace.update_flow(u, v, settings.weight, omegas, PYRAMID_SLOPE)
        yield (first, second), u, v


def find_start(
    brightness: tuple[Level, Level],
    floors: Sequence[float],
    levels: Sequence[tuple[Level, Level]],
    flow: tuple[FloatArray, FloatArray],
    reach: float,
    thorough: bool = False,
) -> tuple[FloatArray, FloatArray]:
    """Find the start of the finest level, given the `flow` of the pyramid at full resolution.

    `brightness` holds both images, and `levels` their local contrast, the finest first. Pixels of
    the reference that are not valid are not compared.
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

    def search_level(number: int) -> tuple[FloatArray, FloatArray]:
        pixel = 2**number
        nodes = search_lattice(*levels[number], min(math.ceil(reach / pixel), RADIUS), PENALTIES)
        u, v = (repeat_nodes(pixel * part, STEP * pixel, zero.shape) for part in nodes)
        return u, v

    proposals = [flow, (zero, zero), *(follow_patches(PATCH_SIDE, None) if thorough else [])]
    searched = [n for n in range(len(levels)) if not n or reach > RADIUS * 2**n / 2]
    proposals += map_on_idle_cores(search_level, searched)
    chosen = fuse(*full, proposals)
    sides = THOROUGH_SIDES if thorough else (PATCH_SIDE,)
    followed = [each for side in sides for each in follow_patches(side, chosen)]
    u, v = map_on_idle_cores(partial(median_filter, size=MEDIAN), fuse(*full, [chosen, *followed]))
    return u, v


def repeat_nodes(field: FloatArray, step: int, shape: tuple[int, int]) -> FloatArray:
    """Give each pixel the value of its nearest node; nodes lie at multiples of `step` pixels."""
    rows, columns = (
        np.minimum((np.arange(side) + step // 2) // step, count - 1)
        for side, count in zip(shape, field.shape, strict=True)
    )
    return np.ascontiguousarray(field[np.ix_(rows, columns)])


def fuse(
    first: Level,
    second: Level,
    proposals: Sequence[tuple[FloatArray, FloatArray]],
    handicaps: Sequence[float] | None = None,
) -> tuple[FloatArray, FloatArray]:
    """Choose the best proposal ``(u, v)`` at each pixel; `handicaps` are added to their costs."""
    padded = pad_for_bicubic(second.image)
    costs = np.stack(map_on_idle_cores(lambda flow: _cost(first, second, padded, *flow), proposals))
    if handicaps is not None:
        costs += np.asarray(handicaps, np.float32)[:, None, None]
    u = np.stack([flow[0] for flow in proposals])
    v = np.stack([flow[1] for flow in proposals])

    def add_paths(along_rows: bool) -> FloatArray:
        # Paths along rows are paths along columns of the transposed images.
        layers = [_transpose(each) if along_rows else each for each in (costs, u, v)]
        totals = np.zeros_like(layers[0])
        for upwards, right in product((False, True), (0,) if along_rows else (-1, 0, 1)):
            _add_paths(layers[0], layers[1], layers[2], totals, upwards, right)
        return _transpose(totals) if along_rows else totals

    totals = np.add(*map_on_idle_cores(add_paths, (False, True)))
    chosen = totals.argmin(0)[None]
    return np.take_along_axis(u, chosen, 0)[0], np.take_along_axis(v, chosen, 0)[0]


def _transpose(layers: FloatArray) -> FloatArray:
    """Exchange the rows and columns of each layer; OpenCV is several times faster than NumPy."""
    count, height, width = layers.shape
    transposed = np.empty((count, width, height), np.float32)
    for layer, target in zip(layers, transposed, strict=True):
        cv2.transpose(layer, target)
    return transposed


def _cost(
    first: Level, second: Level, padded: FloatArray, u: FloatArray, v: FloatArray
) -> FloatArray:
    """Cost from the correlation of chips along a displacement; neutral without data."""
    moved = np.empty_like(u)
    inside = np.empty_like(u)
    warp(padded, second.valid, u, v, f32(1), moved, inside)
    correlation = chip_correlation(first.image * first.valid, moved * inside, SIDE)
    correlation = np.clip(correlation, 0, MAX_CORRELATION)
    cost = NEUTRAL + EVIDENCE * np.log(1 - correlation**2)
    return np.where(inside * first.valid > 0, cost, NEUTRAL).astype(np.float32)


@compile_kernel
def _add_paths(
    costs: FloatArray,
    u: FloatArray,
    v: FloatArray,
    totals: FloatArray,
    upwards: bool,
    right: int,
) -> None:
    """Add the costs accumulated along paths from row to row to the totals.

    A path moves `right` columns per row. All arrays are ``(proposals, H, W)``. The pixels of a row
    lie on different paths, so the compiler can vectorise loops over a row.
    """
    count, height, width = costs.shape
    # Costs of the paths that reach this row and the last one, relative to the cheapest proposal.
    paths = np.empty((count, width), np.float32)
    last = np.empty((count, width), np.float32)
    # Two arrays alternate, so that minima are never written to the array they are read from.
    # Otherwise the compiler writes only the pixels that change, and does not vectorise the loop.
    minima = np.empty((2, width), np.float32)
    for n in range(height):
        i = height - 1 - n if upwards else n
        before = min(i + 1, height - 1) if upwards else i - 1  # unused in the first row
        # Where a path begins, there is no transition.
        begin = max(right, 0) if n > 0 else width
        end = width + min(right, 0)
        for k in range(count):
            minima[0, begin:end] = f32(LARGE_STEP)
            for q in range(count):
                _choose_transition(
                    last[q, begin - right : end - right],
                    u[k, i, begin:end],
                    u[q, before, begin - right : end - right],
                    v[k, i, begin:end],
                    v[q, before, begin - right : end - right],
                    minima[q & 1, begin:end],
                    minima[1 - (q & 1), begin:end],
                )
            transition = minima[count & 1]
            transition[:begin] = f32(0)
            transition[end:] = f32(0)
            cost = costs[k, i]
            path = paths[k]
            total = totals[k, i]
            for j in range(width):
                path[j] = cost[j] + transition[j]
                total[j] += path[j]
        _subtract_lowest(paths, minima, last)


@inline_kernel
def _choose_transition(
    path: FloatArray,
    u: FloatArray,
    previous_u: FloatArray,
    v: FloatArray,
    previous_v: FloatArray,
    cheapest: FloatArray,
    cheaper: FloatArray,
) -> None:
    """Cost of coming from a proposal where that is cheaper than the cheapest transition so far."""
    for j in range(path.size):
        difference = abs(u[j] - previous_u[j]) + abs(v[j] - previous_v[j])
        cost = path[j] + f32(SLOPE) * difference
        lowest = cheapest[j]
        cheaper[j] = cost if cost < lowest else lowest


@inline_kernel
def _subtract_lowest(paths: FloatArray, minima: FloatArray, relative: FloatArray) -> None:
    """Costs of paths relative to the cheapest proposal of each pixel."""
    count, width = paths.shape
    for j in range(width):  # assigning one array to another takes five seconds to compile
        minima[0, j] = paths[0, j]
    for k in range(count):
        path = paths[k]
        lowest = minima[k & 1]
        lower = minima[1 - (k & 1)]
        for j in range(width):
            cost = path[j]
            low = lowest[j]
            lower[j] = cost if cost < low else low
    lowest = minima[count & 1]
    for k in range(count):
        path = paths[k]
        result = relative[k]
        for j in range(width):
            result[j] = path[j] - lowest[j]


class FinestLevel:
    """Steps of Horn-Schunck without its pyramid, for other matchers; flows are ``(2, H, W)``."""

    def __init__(self, reference: Image, secondary: Image) -> None:
        self.shape = reference.shape
        pyramid, floors = prepare_levels(reference, secondary, DEFAULT)
        first, second, self.mask = pyramid[0]
        self.first, self.second = compare_level((first, second), floors, DEFAULT)

    def choose(self, proposals: Sequence[Flow], handicaps: Sequence[float]) -> Flow:
        """Choose the best proposal at each pixel, as `fuse` does."""
        padded = [self._pad(flow) for flow in proposals]
        return self._crop(*fuse(self.first, self.second, padded, handicaps))

    def search(self, radius: int) -> Flow:
        """Search up to `radius` pixels along columns and rows, as `search_lattice` does."""
        nodes = search_lattice(self.first, self.second, radius, PENALTIES)
        return self._crop(*(repeat_nodes(part, STEP, self.first.shape) for part in nodes))

    def solve(self, start: Flow, warps: int) -> Flow:
        """Solve the robust equations from a start, with `warps` linearisations."""
        workspace = RobustWorkspace(self.first, self.second, self.mask, DEFAULT.stencil)
        omegas = DEFAULT.relaxation_factors()
        u, v = self._pad(start)
        for _ in range(warps):
            workspace.update_flow(u, v, DEFAULT.weight, omegas, DEFAULT.slope)
        return self._crop(u, v)

    def _pad(self, flow: Flow) -> tuple[FloatArray, FloatArray]:
        """Both components, extended at the bottom and at the right as the levels are."""
        margins = [(0, own - side) for own, side in zip(self.first.shape, self.shape, strict=True)]
        u, v = np.pad(flow, ((0, 0), *margins), mode="edge").astype(np.float32)
        return u, v

    def _crop(self, u: FloatArray, v: FloatArray) -> Flow:
        height, width = self.shape
        return np.stack([u[:height, :width], v[:height, :width]])
