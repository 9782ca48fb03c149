"""Choice of the best of several proposed displacements at each pixel.

No single start suits all ice: a pyramid works for wide, slow ice, a search at full resolution for
narrow ice, and one at half resolution for fast ice. All of them are proposals, as is zero motion.
The cost of a proposal depends on the correlation ``r`` of the two chips that it connects as
``log(1 - r^2)``. For Gaussian noise, half of this value is minus the log-likelihood per pixel that
both chips show the same signal (Anderson 2003, An Introduction to Multivariate Statistical
Analysis, section 4.2). Weak correlations, which a search finds by chance, thus have little weight.
As in `gdiv.flow.horn_schunck.search`, costs are added up along paths; a change to another
displacement costs `SLOPE` per pixel of difference, but no more than `LARGE_STEP` (fusion of
proposals, Lempitsky et al. 2008, doi:10.1109/CVPR.2008.4587751).
"""

from collections.abc import Sequence

import cv2
import numpy as np

from gdiv.flow.horn_schunck.levels import Level
from gdiv.flow.horn_schunck.search import NEUTRAL, chip_correlation
from gdiv.flow.horn_schunck.warping import pad_for_bicubic, warp
from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel

__all__ = ["fuse"]

#: Side of the chips in pixels.
SIDE = 7
#: Weight of ``log(1 - r^2)`` in the cost, and the correlation beyond which it is constant.
EVIDENCE = 0.8
MAX_CORRELATION = 0.97
#: Cost of a change between neighbouring pixels: per pixel of difference, and its maximum.
SLOPE = 0.15
LARGE_STEP = 5.0


def fuse(
    first: Level,
    second: Level,
    proposals: Sequence[tuple[FloatArray, FloatArray]],
    handicaps: Sequence[float] | None = None,
) -> tuple[FloatArray, FloatArray]:
    """Choose the best of several proposed displacements at each pixel.

    Parameters
    ----------
    first, second : Level
        Local contrast of the reference and the secondary, ``(H, W)``.
    proposals : sequence of tuple of ndarray
        Displacements ``(u, v)`` in pixels, each float32 ``(H, W)``.
    handicaps : sequence of float, optional
        Added to the cost of each proposal at every pixel; none by default.

    Returns
    -------
    u, v : ndarray
        float32 ``(H, W)``, displacement of the chosen proposal.
    """
    padded = pad_for_bicubic(second.image)
    costs = np.stack([_cost(first, second, padded, u, v) for u, v in proposals])
    if handicaps is not None:
        costs += np.asarray(handicaps, np.float32)[:, None, None]
    u = np.stack([flow[0] for flow in proposals])
    v = np.stack([flow[1] for flow in proposals])
    totals = np.zeros_like(costs)
    for upwards in (False, True):
        for right in (-1, 0, 1):
            _add_paths(costs, u, v, totals, upwards, right)
    # Paths along rows are paths along columns of the transposed images.
    costs, u_across, v_across = map(_transpose, (costs, u, v))
    across = np.zeros_like(costs)
    for upwards in (False, True):
        _add_paths(costs, u_across, v_across, across, upwards, 0)
    totals += _transpose(across)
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
