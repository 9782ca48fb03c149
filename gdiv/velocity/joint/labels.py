"""One Horn-Schunck for all pairs, started by a search instead of a pyramid.

It finds the one motion w, in cells of 4 x 4 pixels, that minimises

    sum over pairs (i, j) of  (I_i(x) - m I_j(x + w (t_j - t_i)) - s I_j(x))^2 / noise
    + alpha |grad w|^2.

With one pair, m = 1 and s = 0, this is the energy of Horn and Schunck (1981). Here the shares of
the texture that moves (m) and that stays (s) are fitted around each place, so a pair under fresh
snow counts for little, and shading does not hold the ice back.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from scipy import ndimage
from scipy.special import softmax

from gdiv.images.arrays import Flow, Image, Mask
from gdiv.velocity.joint.costs import sum_costs, window_of_cells
from gdiv.velocity.joint.frames import MAIN, Frames, Pair
from gdiv.velocity.stack.inputs.cells import CELL, PATCH, WINDOW, blur, local_mean, pool
from gdiv.velocity.stack.inputs.splines import displace


@dataclass(frozen=True)
class Search:
    """Settings of the start; chosen on whole maps of Swiss and synthetic glaciers."""

    own: float = 0.7  # sigma of a cell's own window, cells; a wider one blurs the margins
    around: float = 3.0  # sigma of the neighbours that vote, cells
    tolerance: float = 2.0  # difference of motion within which a vote counts, pixels
    sharpness: float = 2.0  # logarithm of the odds per standard deviation of the costs
    certain: float = 6.0  # standard deviations beyond which a peak gains nothing
    votes: float = 4.0  # power of the votes; fast ice has no clear peak in a single cell
    unvoted: float = 1e-3  # votes of any motion, so that a clear peak can stand alone
    rounds: int = 2


@dataclass(frozen=True)
class Energy:
    """Settings of Horn-Schunck; chosen likewise."""

    smoothness: float = 0.7  # alpha times the speed nearby, since fast ice shears more
    slow: float = 0.5  # added to that speed, pixels
    nearby: float = 4.0  # sigma of that speed, cells
    wall: float = 1.5  # sigma of the directions of a margin and of the flow beside it, cells
    removed: float = 0.5  # share of the stationary layer that is subtracted from fast ice
    mixed: float = 1.7  # motion below which that layer holds moving texture too, pixels
    ridge: float = 0.1  # penalty of s, which on slow ice could replace m
    faint: float = 0.03  # least m, so that a start beside the peak still moves
    blank: float = 0.01  # added to the variance of a frame, which is about 0.4
    noise: float = 0.1  # least share of that variance which no fit explains
    long: float = 0.5  # weight of pairs that skip a summer, whose texture is strained
    damping: float = 1.3  # central differences flatten fine texture, so steps would overshoot
    warps: int = 5
    sweeps: int = 20  # Jacobi steps of each warp
    median: int = 5  # side of the filter after each warp, cells


SEARCH, ENERGY = Search(), Energy()
NEIGHBOURS = np.array([[0, 1, 0], [1, 0, 1], [0, 1, 0]], np.float32) / 4
#: Keeps divisions finite where there are no data.
TINY = 1e-5


def solve_labels(frames: Frames, reach: int) -> Flow:
    """Find the motion (2, H, W) of frames whose sides are divisible by eight."""
    return refine(frames, search_start(frames, reach))


def search_start(frames: Frames, reach: int) -> Flow:
    """Choose the whole motion within `reach` that the costs of a cell and its neighbours favour."""
    cells = pool(frames.ice, PATCH) > 0
    motions = np.arange(-reach, reach + 1.0)
    costs = sum_costs(frames.weakened(), frames.pairs(0, MAIN), cells, motions)
    shape = costs.shape
    costs = window_of_cells(cells, SEARCH.own) @ costs.reshape(len(costs), -1)
    costs /= costs.std(1, keepdims=True) + TINY
    belief = costs = SEARCH.sharpness * costs.clip(max=SEARCH.certain)

    around = window_of_cells(cells, SEARCH.around)
    alike = np.exp(-(((motions[:, None] - motions) / SEARCH.tolerance) ** 2) / 2)
    alike = np.where(alike > TINY, alike, 0).astype(np.float32)
    for _ in range(SEARCH.rounds):
        votes = alike @ (around @ (softmax(belief, 1) + TINY**2)).reshape(shape) @ alike
        belief = costs + SEARCH.votes * np.log(votes.reshape(costs.shape) + SEARCH.unvoted)

    down, right = np.divmod(belief.argmax(1), len(motions))
    start = np.zeros((2, *cells.shape), np.float32)
    start[:, cells] = np.where(around @ costs.any(1) > 0, [motions[right], motions[down]], 0)
    return enlarge(_median(start, cells, 3), PATCH)


def refine(frames: Frames, start: Flow) -> Flow:
    """Minimise the energy: warp, linearise, solve, and filter, a few times."""
    is_fast = 1 - np.exp(-((np.hypot(*start) / ENERGY.mixed) ** 4).clip(max=20))
    images = frames.weakened(ENERGY.removed * is_fast)
    ice = pool(frames.ice, CELL) > 0
    coverage = _window(frames.ice) + TINY
    variances: list[Image] = [_window(image**2) / coverage + ENERGY.blank for image in images]
    pairs = frames.pairs()
    motion = np.stack([pool(each, CELL) for each in start])
    for _ in range(ENERGY.warps):
        terms: Image = np.zeros((5, *ice.shape), np.float32)
        for pair in pairs:
            terms += _linearise(images, variances, coverage, pair, motion)
        # Pairs share their frames, so their information grows more slowly than their number.
        motion = _solve(terms * ice / max(len(pairs), 1) ** 0.5, motion, ice)
        motion = _median(motion, ice, ENERGY.median)
    return enlarge(motion, CELL)


def _linearise(
    images: Image, variances: list[Image], coverage: Image, pair: Pair, motion: Flow
) -> Image:
    """Compute the data term of a pair in each cell: Ix Ix, Ix Iy, Iy Iy, Ix It and Iy It."""
    reference, still = images[pair.reference], images[pair.secondary]
    moved = displace(still, np.dstack(list(pair.time * motion)))

    # Least squares of the reference on the moved and the still secondary give m and s.
    total, variance = variances[pair.reference], variances[pair.secondary]
    with_moved = _window(reference * moved) / coverage
    with_still = _window(reference * still) / coverage
    overlap = (_window(moved * still) / coverage).clip(-variance, variance)
    penalised = (1 + ENERGY.ridge) * variance
    m = (with_moved * penalised - with_still * overlap) / (variance * penalised - overlap**2)
    m = m.clip(ENERGY.faint, 1)
    s = (with_still - m * overlap) / penalised
    noise = np.maximum(total - m * with_moved - s * with_still, ENERGY.noise * total)

    def cell_product(first: Image, second: Image) -> Image:
        return pool(first * second, CELL)

    x, y = (np.asarray(cv2.Sobel(moved, -1, n, 1 - n, ksize=1, scale=0.5), "f4") for n in (1, 0))
    moving, staying = (cv2.resize(each, None, fx=CELL, fy=CELL) for each in (m, s))
    residual = reference - moving * moved - staying * still
    slope = m * pair.time
    squares = [ENERGY.damping * slope * cell_product(*both) for both in ((x, x), (x, y), (y, y))]
    weight = slope / noise * (ENERGY.long if abs(pair.time) > MAIN else 1)
    return weight * np.stack([*squares, cell_product(x, residual), cell_product(y, residual)])


def _solve(terms: Image, motion: Flow, ice: Mask) -> Flow:
    """Iterate Horn and Schunck's equations, in which each cell follows its neighbours on ice."""

    def mean_beside(values: Image) -> Image:
        return np.asarray(cv2.filter2D(values * ice, -1, NEIGHBOURS), np.float32)

    xx, xy, yy, xt, yt = terms
    u, v = motion
    data_u, data_v = xx * u + xy * v + xt, xy * u + yy * v + yt
    alpha = ENERGY.smoothness / (ENERGY.slow + local_mean(np.hypot(u, v), ice, ENERGY.nearby))
    on_ice = mean_beside(np.ones_like(u))
    stiffness = alpha * (on_ice + (1 - on_ice) * _wall_drag(motion, ice)) + TINY
    xx, yy = xx + stiffness, yy + stiffness
    determinant = np.maximum(xx * yy - xy**2, stiffness**2)
    for _ in range(ENERGY.sweeps):
        right_u, right_v = data_u + alpha * mean_beside(u), data_v + alpha * mean_beside(v)
        u = (yy * right_u - xy * right_v) / determinant
        v = (xx * right_v - xy * right_u) / determinant
    return np.stack([u, v])


def _wall_drag(motion: Flow, ice: Mask) -> Image:
    """Count rock as a neighbour at rest where ice flows along it (1), but not at a front (0)."""
    down, right = np.gradient(blur(ice.astype(np.float32), ENERGY.wall))
    u, v = (blur(each * ice, ENERGY.wall) for each in motion)
    return 1 - (right * u + down * v) ** 2 / ((right**2 + down**2) * (u**2 + v**2) + TINY**2)


def _window(image: Image | Mask) -> Image:
    return blur(pool(image, CELL), WINDOW / CELL)


def _median(motion: Flow, ice: Mask, side: int) -> Flow:
    """Filter a motion that is continued beyond the ice by its nearest cell."""
    nearest = ndimage.distance_transform_edt(~ice, return_distances=False, return_indices=True)
    return np.array([cv2.medianBlur(each[*nearest], side) for each in motion], np.float32)


def enlarge(layers: Image, factor: int) -> Image:
    """Interpolate layers from cells to pixels."""
    return np.array([cv2.resize(each, None, fx=factor, fy=factor) for each in layers], np.float32)
