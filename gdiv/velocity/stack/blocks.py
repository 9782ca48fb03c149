"""Solve a stack of any size block by block on Dask, and assess each solution.

The result has layers at every pixel: velocity, errors, support by the images, and change by year.
"""

import logging
from functools import partial
from itertools import pairwise, product
from typing import Any, NamedTuple

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.base.parallel import load_in_task, map_tasks
from gdiv.images.arrays import Image, Mask, Series
from gdiv.images.contrast import merge_bands
from gdiv.images.sampling import pixel_grid
from gdiv.velocity.stack.model import (
    Solution,
    factorise,
    fit_pairs,
    for_velocity,
    relax_where_fast,
    solve,
)
from gdiv.velocity.stack.scenes import (
    SEASON,
    SURROUNDINGS,
    Pairs,
    blur,
    choose_pairs,
    local_mean,
    prepare_scenes,
    spread,
)
from gdiv.velocity.stack.start import STEPS, has_stable_ground
from gdiv.velocity.stack.stationary_layer import CELL, GROUND, ICE

#: Pixels up to which the ice is one block; else the side of a block and of its halo.
WHOLE = 2**20
BLOCK = 768
HALO = 96
#: Blocks that a machine solves at once; each takes up to 1.5 GB.
PARALLEL = 4
#: Smallest side of a block that can be solved, pixels.
MIN_SIDE = 16
#: First layers of a result; the change of each year and its error follow.
LAYERS = ("u", "v", "sigma_u", "sigma_v", "count", "filled", "stationary")
Window = tuple[slice, slice]
# Factors of the parts of the error. Those of the first line maximise the likelihood of the errors
# of the dev stacks and of the differences between halves of seven real stacks.
SCATTER, FREEDOM, SHEAR, SEASONS, UNSUPPORTED = 1.9, 2.5, 1.0, 0.016, 0.18
#: Error of a scene's shift that the stationary layer leaves, pixels, and the drift of the whole
#: map that no number of scenes removes, pixels per period; both only without stable ground.
SHIFT, DRIFT = 0.2, 0.1
#: Random fields with which the freedom that the prior leaves is sampled.
DRAWS = 24
#: Gain of a velocity over its reverse, per pair, below which the images do not show it, and above
#: which they show it well.
SUPPORTED, WELL_SUPPORTED = 0.001, 0.005
#: Variance of a filled vector, relative to the mean square velocity of the ice that moves.
UNSEEN = 0.25
#: Speed below which ice counts as still, pixels per period.
STILL = 0.5
#: Sigmas of the windows of the support and of a year's change, cells.
SUPPORT_WINDOW = 2.0
YEAR_WINDOW = 15.0
#: Expected relative change of the speed in a year, and the factor by which pairs overstate their
#: precision, since neighbouring pixels and pairs with a common scene share their noise.
YEAR_CHANGE = 0.15
REDUNDANCY = 30.0


class Problem(NamedTuple):
    """What all blocks share; times are in periods."""

    times: Series
    orbits: npt.NDArray[np.int64]
    seasons: npt.NDArray[np.int64]  # of each scene
    years: list[tuple[int, int]]  # seasons of the pairs that measure each year
    fastest: float  # pixels per period
    travel: float  # periods over which a vector follows the ice
    stationary: bool
    physics: bool


class Assessment(NamedTuple):
    """Properties of each cell; velocities are in pixels per period."""

    sigma: Image  # (rows, columns, 2)
    pairs: Image  # number of pairs with data
    filled: Mask  # the vector comes from the prior
    stationary: Mask  # the ice is still, or moves under a stationary pattern
    changes: Image  # (rows, columns, years, 2); speed of a year over the mean, and its error


def solve_in_blocks(images: Any, ice: Mask, stable: Mask, problem: Problem) -> tuple[Image, Series]:
    """Solve images (scenes, bands, H, W), which may be lazy; return layers and band weights.

    The layers have the shape (H, W, layers), pixels per period, and NaN far from the ice.
    """
    windows = [window for window in _windows(ice) if ice[window].any()]
    blocks = [(images[:, :, *window], ice[window], stable[window]) for window in windows]
    work = partial(_solve_block, problem)
    if len(blocks) > 1:
        logging.getLogger(__name__).info(f"solving {len(blocks)} blocks")
    results = map_tasks(work, blocks, "stack", PARALLEL) if len(blocks) > 1 else [work(blocks[0])]
    total = np.zeros((*ice.shape, len(LAYERS) + 2 * len(problem.years)), np.float32)
    weights = np.zeros((*ice.shape, 1), np.float32)
    for window, (layers, _) in zip(windows, results, strict=True):
        rows, columns = (
            np.minimum(np.arange(n), np.arange(n)[::-1]) + 1 for n in ice[window].shape
        )
        fade = np.outer(rows.clip(0, 2 * HALO), columns.clip(0, 2 * HALO))[..., None] ** 2.0
        total[window] += fade * np.nan_to_num(layers)
        weights[window] += fade * np.isfinite(layers[..., :1])
    total /= np.where(weights > 0, weights, np.nan)
    return total, np.mean([bands for _, bands in results], 0)


def _windows(ice: Mask) -> list[Window]:
    ends = []
    for has_ice, side in zip((ice.any(1), ice.any(0)), ice.shape, strict=True):
        first, last = np.flatnonzero(has_ice)[[0, -1]]
        ends.append((max(first - SURROUNDINGS, 0), min(last + 1 + SURROUNDINGS, side)))
    is_whole = np.prod(np.diff(ends)) <= WHOLE
    slices = []
    for start, stop in ends:
        count = 1 if is_whole else -(-(stop - start) // BLOCK)
        edges = np.linspace(start, stop, count + 1).astype(int)
        slices.append(
            [slice(max(a - HALO, start), min(b + HALO, stop)) for a, b in pairwise(edges)]
        )
    return list(product(slices[0], slices[1]))


def _solve_block(problem: Problem, block: tuple[Any, Mask, Mask]) -> tuple[Image, Series]:
    lazy, ice, stable = block
    images, bands = merge_bands(np.asarray(load_in_task(lazy), np.float32))
    layers = np.full((*ice.shape, len(LAYERS) + 2 * len(problem.years)), np.nan, np.float32)
    shown = np.isfinite(images[:, ice]).any(1)
    times, seasons = problem.times[shown], problem.seasons[shown]
    # Pixels are enlarged if the ice may move farther than the search reaches.
    factor = int(np.ceil(problem.fastest / STEPS))
    has_pairs = any(abs(times[i] - times[j]) > SEASON for i, j in choose_pairs(times))
    if not has_pairs or min(ice.shape) < MIN_SIDE * factor:
        return layers, bands
    images, ice_cells, ground = (_coarsen(each, factor) for each in (images[shown], ice, stable))
    scenes = prepare_scenes(images, times, problem.orbits[shown], ice_cells > 0, ground == 1)
    del images
    state = solve(scenes, problem.fastest / factor, problem.stationary, problem.physics)
    years = [
        [pair for pair in state.pairs if tuple(sorted(seasons[list(pair)])) == year]
        for year in problem.years
    ]
    found = assess(state, years)
    zones = state.cells.zones
    parts = [factor * state.velocity, factor * found.sigma, found.pairs, found.filled]
    parts += [found.stationary, found.changes]
    cells = np.concatenate([np.reshape(part, (*zones.shape, -1)) for part in parts], -1)
    seen = scenes.images.any(0).repeat(factor, 0).repeat(factor, 1)[: len(ice), : ice.shape[1]]
    for zone, pixels in ((GROUND, ~ice & seen), (ICE, ice & seen)):
        for number in range(cells.shape[-1]):
            layer = spread(cells[..., number], zones == zone, CELL * factor, ice.shape)
            layers[pixels, number] = layer[pixels]
    layers[ice, :2] = _along_paths(layers[..., :2], ice, problem.travel)[ice]
    return layers, bands


def _coarsen(values: Any, factor: int) -> Any:
    """Average the last two axes over squares."""
    if factor == 1:
        return values
    padding = [(0, 0)] * (values.ndim - 2) + [(0, -side % factor) for side in values.shape[-2:]]
    padded = np.pad(values, padding, "edge")
    rows, columns = (side // factor for side in padded.shape[-2:])
    return padded.reshape(*values.shape[:-2], rows, factor, columns, factor).mean((-3, -1))


def _along_paths(velocity: Image, ice: Mask, travel: float) -> Image:
    """Mean velocity of the ice that starts at each pixel, as for a pair: that halfway along."""
    field = np.where(ice[..., None], velocity, np.nan).astype(np.float32)
    steps = np.moveaxis(np.nan_to_num(field), -1, 0) * np.float32(travel / 2)
    x, y = np.ascontiguousarray(pixel_grid((ice.shape[0], ice.shape[1]), np.float32) + steps)
    halfway = cv2.remap(field, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
    return np.where(np.isfinite(halfway + field), halfway, field)


def assess(state: Solution, years: list[Pairs]) -> Assessment:
    """Assess a solution; `years` has the pairs that measure each year."""
    scenes, zones, velocity = state.scenes, state.cells.zones, state.velocity
    on, ice = zones > 0, zones == ICE
    equations = np.zeros((*zones.shape, 5), np.float32)
    by_year = np.zeros((len(years), *equations.shape), np.float32)
    pulls = np.zeros((len(scenes.times), int(on.sum()), 2), np.float32)
    support, count = np.zeros((2, *zones.shape), np.float32)
    long = [pair for pair in state.pairs if abs(scenes.interval(pair)) > SEASON]
    for pair, interval, fit in fit_pairs(state, long, velocity):
        own = for_velocity(fit.moving, interval)
        equations += own
        by_year[[pair in each for each in years]] += own
        pulls[list(pair)] += own[on][:, 3:]
        support += fit.gain
        count += fit.both[..., 0] > 0
    # Whatever stays in place fits the reverse velocity equally well.
    for *_, fit in fit_pairs(state, long, -velocity):
        support -= fit.gain
    support = local_mean(support / np.maximum(count, 1), ice, SUPPORT_WINDOW).clip(0)

    speed = np.hypot(velocity[..., 0], velocity[..., 1])
    weak = UNSUPPORTED * np.exp(-support / WELL_SUPPORTED) * ice
    moving = speed[ice & (speed >= STILL)]
    # Snow that seems still, and ice that the images do not show, may move like the rest.
    unknown = state.cells.snow * np.exp(-(speed**2) / STILL)
    unknown = np.maximum(unknown, UNSEEN * np.exp(-support / SUPPORTED) * (ice & (speed >= STILL)))
    hidden = np.mean(np.append(moving, 1) ** 2) / 2 * unknown
    # The shifts of the scenes may hide a uniform velocity.
    lever = ((scenes.times - scenes.times.mean()) ** 2).sum()
    drift = 0.0 if has_stable_ground(scenes) else float(SHIFT**2 / lever + DRIFT**2)
    shared = (SEASONS**2 + weak**2) * speed**2 + hidden + drift
    variance = _fit_variance(state, equations, pulls) + shared[..., None]
    for axis in (0, 1):
        slopes = np.array(np.gradient(local_mean(velocity[..., axis], ice, 0.5), CELL))
        variance[..., axis] += SHEAR**2 * ice * (slopes**2).sum(0)

    stationary = ice & (speed < STILL)
    filled = (ice & ~stationary & (support < SUPPORTED)) | (on & (count == 0))
    changes = np.stack([_change(velocity, each, ice) for each in by_year], 2)
    return Assessment(np.sqrt(variance), count, filled, stationary, changes)


def _fit_variance(state: Solution, equations: Image, pulls: Image) -> Image:
    """Variance from the pull of each scene on the solution, and from what the prior leaves free."""
    zones = state.cells.zones
    rows = relax_where_fast(state.prior, zones, state.velocity)
    solver = factorise(equations[zones > 0], rows.T @ rows)
    scatter = SCATTER * (pulls - pulls.mean(0)).reshape(len(pulls), -1).T
    noise = np.random.default_rng(0).normal(0, FREEDOM / DRAWS**0.5, (rows.shape[0], DRAWS))
    variance = np.zeros_like(state.velocity)
    moves = solver.solve(np.hstack([scatter, rows.T @ noise]))
    variance[zones > 0] = (moves**2).sum(1).reshape(-1, 2)
    return variance


def _change(velocity: Image, equations: Image, ice: Mask) -> Image:
    """Smooth factor of the velocity that best explains the pairs of one year, and its error."""
    u, v = velocity[..., 0] * ice, velocity[..., 1] * ice
    xx, xy, yy, x, y = np.moveaxis(equations, -1, 0)
    cells = 4 * np.pi * YEAR_WINDOW**2 / REDUNDANCY
    curvature = blur(xx * u * u + 2 * xy * u * v + yy * v * v, YEAR_WINDOW)
    precision = cells * curvature + YEAR_CHANGE**-2
    return np.stack([1 + cells * blur(x * u + y * v, YEAR_WINDOW) / precision, precision**-0.5], -1)
