"""Widen an error to all motions that the scenes cannot reject.

The solver sees only the curvature of its own peak of the correlation. A ridge along streaks (the
aperture problem), the next crevasse of a field, and a better peak in the short pairs lie beyond it.
A *rival* is any such motion that fits the scenes about as well as the solution does.
"""

from dataclasses import dataclass

import numpy as np

from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, blur, pool, spread
from gdiv.stack.drift import drift_of_seasons
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair, at_most
from gdiv.stack.reach import REACH
from gdiv.stack.search import Searcher
from gdiv.stack.solver import Solution
from gdiv.stack.support import SUPPORT


@dataclass(frozen=True)
class Rivals:
    """What counts as a rival; chosen on published maps of real ice, and on synthetic streaks."""

    apart: float = 1.2  # pixels; nearer candidates belong to the peak of the solution
    lower: float = 0.3  # part of that peak by which a rival may be lower
    chance: float = 3.5  # standard score by which it must exceed its reverse
    error: float = 0.5  # per root mean square distance of the rivals, so that two sigma reach them
    edge: float = 0.9  # part of the reach beyond which the peak of the solution is cut off
    around: int = 3  # side of the square of patches that must share a rival


RIVALS = Rivals()
#: Standard deviation of normal noise over its median absolute value.
NORMAL = 1.48
#: Most noise per pair in `Correlator.total`, at which a mean correlation of 0.25 exceeds chance.
#: The side lobes of strong streaks would otherwise pass for noise, and hide their ridge.
MAX_NOISE = 0.7


def noise_of(correlations: Image, pairs: int) -> Image:
    """Estimate the noise of each patch in the sum of some `pairs`, robustly against a ridge."""
    typical = np.median(abs(correlations[:, ::2, ::2]), (1, 2), keepdims=True)
    return np.asarray(np.minimum(NORMAL * typical, MAX_NOISE * pairs) + 1e-6, np.float32)


def rival_errors(
    main: Image, short: Image | float, steps: Series, patches: Mask, flow: Flow, ice: Image
) -> Flow:
    """Compute the error (2, h, w) that covers the rivals of a `flow`, in cells.

    `main` and `short` (patch, down, right) are the correlations of the `patches` in the main pairs
    and in any shorter ones, over `noise_of` the main ones, for motions with the same `steps` on
    both axes. No weight in them may depend on the flow, or a mistake would silence the pairs that
    contradict it. `ice` (h, w) weighs the cells of the flow.
    """

    def in_patches(values: Image) -> Image:
        total, weight = (blur(each, PATCH / CELL) for each in (values * ice, ice))
        mean = pool(total, PATCH // CELL) / pool(weight, PATCH // CELL).clip(1e-9)
        return mean[patches][:, None, None]

    # 1. Find the peak of the solution. A window on a shear margin holds several true motions.
    right, down = map(in_patches, flow)
    shear = in_patches((flow**2).sum(0)) - right**2 - down**2
    steps = steps.astype(np.float32)
    squares = (steps - right) ** 2, (steps[:, None] - down) ** 2
    is_own = squares[0] + squares[1] <= RIVALS.apart**2 + shear

    # 2. Weigh each candidate by how far it exceeds both that peak and chance.
    scores = main + short
    own, peak = ((each * is_own).max((1, 2), keepdims=True) for each in (scores, main))
    reverse = scores[:, ::-1, ::-1]
    by_chance = (reverse - (reverse * is_own).max((1, 2), keepdims=True)).clip(0) + RIVALS.chance
    weights = (scores - np.maximum(own - RIVALS.lower * peak, by_chance)).clip(0)
    weights /= weights.sum((1, 2), keepdims=True) + RIVALS.chance
    is_judged = np.maximum(abs(right), abs(down)) < RIVALS.edge * steps[-1]
    weights *= ~is_own & is_judged

    # 3. Measure their distance along each axis. The neighbours reject a rival of a few patches.
    distances = np.stack([(weights * each).sum((1, 2)) for each in squares], 1) ** 0.5
    errors = RIVALS.error * _median_around(distances, patches)
    in_cells = spread(errors, patches, PATCH // CELL, ice.shape)
    return np.moveaxis(np.nan_to_num(in_cells), 2, 0)


def _median_around(values: Image, patches: Mask) -> Image:
    """Filter the values (patch, 2) of some patches, and arrange them as a grid."""
    grid = np.full((*patches.shape, 2), np.nan, np.float32)
    grid[patches] = values
    rim = RIVALS.around // 2
    padded = np.pad(grid, [(rim, rim), (rim, rim), (0, 0)], constant_values=np.nan)
    windows = np.lib.stride_tricks.sliding_window_view(padded, (RIVALS.around,) * 2, (0, 1))
    grid[patches] = np.nanmedian(windows[patches], (2, 3))
    return grid


#: Reach of the candidates: a factor of the fastest motion, and pixels that are added.
FASTER, BEYOND = 1.2, 4.0
#: Fewest and most candidates on either side of zero; between them, they are half a pixel apart.
CANDIDATES = 12, 24
#: Longest step between candidates in a pair, pixels; a longer one could miss a peak.
COARSEST = 1.2
#: Most pairs of a lag class, which bounds the time.
PAIRS = 16
#: Part of the usual noise that is added to that of a patch, which may have little data.
FLOOR = 0.1
#: Part of the reverse that is subtracted from short pairs. With less, their wide peak around zero
#: favours a slow mistake on streaks. With more, it no longer rejects distant rivals on real ice.
REVERSE = 0.7


def rival_variance(state: Solution) -> Image:
    """Compute the variance (cells, 2) of the velocities that the scenes cannot reject."""
    stack, cells = state.stack, state.stack.cells
    motion = state.velocity * np.float32(stack.interval)
    fastest = np.percentile(np.abs(motion[cells.ice]).max(1), 99.5)
    reach = min(FASTER * fastest + BEYOND, REACH.widest)
    steps = np.linspace(-reach, reach, 2 * int(np.clip(2 * reach, *CANDIDATES)) + 1)

    main, short = _score_all_lags(state, steps)
    flow = np.moveaxis(cells.to_grid(motion), 2, 0)
    inner = cells.to_grid(cells.ice * state.prior.valley.profile**2)
    errors = rival_errors(main, short, steps, pool(stack.scenes.ice, PATCH) > 0, flow, inner)
    on_ice = cells.pick(np.moveaxis(errors, 0, 2)) * cells.ice[:, None]
    return (on_ice / stack.interval) ** 2


def may_be_misplaced(state: Solution) -> bool:
    """Check whether still ice in misplaced seasons would explain the speeds of the whole map."""
    scenes, velocity = state.stack.scenes, state.velocity[state.stack.cells.ice]
    speed = np.sqrt((velocity**2).sum(1).mean())
    drift = drift_of_seasons(scenes.years, scenes.seasons)
    is_anchored = state.still_ground.any() or state.is_placed
    return not is_anchored and bool(speed < SUPPORT.likely * drift)


def _score_all_lags(state: Solution, steps: Series) -> tuple[Image, Image]:
    """Sum the correlations of the long and of the short pairs, in the noise of the long ones."""
    stack = state.stack
    longest = stack.interval * max(LAG_CLASSES[ANNUAL].longest, COARSEST / (steps[1] - steps[0]))
    usable = [pair for pair in stack.pairs if abs(pair.interval) <= longest]
    long_pairs: list[Pair] = []
    short_pairs: list[Pair] = []
    for lag in sorted({pair.lag for pair in usable}):
        group = short_pairs if lag < min(pair.lag for pair in stack.main) else long_pairs
        group += at_most([pair for pair in usable if pair.lag == lag], PAIRS)

    searcher = Searcher(state.registered, stack.scenes.ice, stack.settings.stationary)
    long = searcher.correlate(long_pairs, steps / stack.interval)
    short = searcher.correlate(short_pairs, steps / stack.interval)
    # Within a season, what stays in place cannot be removed, but it fits the reverse as well.
    staying = REVERSE * short if stack.main[0].lag >= ANNUAL else long + short
    short -= staying[:, ::-1, ::-1].clip(0)
    noise = noise_of(long, len(long_pairs))
    noise += np.float32(FLOOR * np.median(noise))
    return np.divide(long, noise, out=long), np.divide(short, noise, out=short)
