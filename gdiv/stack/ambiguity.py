"""Find ice whose solution may lie on the wrong peak of the correlation.

Such errors are rare and as large as the speed, so they get a flag and not a wider uncertainty.

- A *rival* is a distant motion that fits the scenes about as well as the solution: a ridge along
  streaks (the aperture problem), or the next crevasse of a regular field.
- An icefall renews its texture within a year. If it is short, the windows of the fit see only the
  slower ice at its ends, and support that speed. The same holds for a short stretch without any
  texture.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.maps.uncertainty import SIGNIFICANT
from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, WINDOW, Cells, blur, pool, spread
from gdiv.pixels.equations import Equations
from gdiv.stack.fitting import CHECK_WINDOW, Support
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair, at_most
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.reach import MAX_MOTION
from gdiv.stack.search import Searcher
from gdiv.stack.solver import Solution

#: Part of the speed from which the error of a rival is flagged: it then lies as far from the
#: vector as that is long.
GROSS = 0.5


def has_distant_rival(velocity: Image, variance: Image, rivals: Image) -> Mask:
    """Find the cells whose `rival_variance` is large for both their speed and their variance."""
    speed, error, rival = (np.sqrt(each.sum(1)) for each in (velocity**2, variance, rivals))
    return rival > np.maximum(GROSS * speed, error)


@dataclass(frozen=True)
class Rivals:
    """What counts as a rival: as much as possible while little of the Rhone Glacier is flagged."""

    apart: float = 1.2  # pixels; nearer candidates belong to the peak of the solution
    lower: float = 0.3  # part of that peak by which a rival may be lower
    chance: float = 3.5  # standard score by which it must exceed its reverse
    error: float = 0.5  # per root mean square distance of the rivals, so that two sigma reach them
    edge: float = 0.9  # part of the reach beyond which the peak of the solution is cut off
    around: int = 5  # side of the square of patches that must share a rival; the prior bridges less
    faster: float = 1.2  # reach of the candidates over the fastest motion
    beyond: float = 4.0  # pixels that are added to it
    candidates: tuple[int, int] = (12, 24)  # fewest and most on either side; else 0.5 pixels apart
    coarsest: float = 1.2  # step between them in a pair, pixels; a longer one could miss a peak
    pairs: int = 16  # most of a lag class, which bounds the time
    normal: float = 1.48  # standard deviation of normal noise over its median absolute value
    # Most noise per pair, at which a mean correlation of 0.25 exceeds chance. The side lobes of
    # strong streaks would otherwise pass for noise, and hide their ridge.
    noise: float = 0.7
    floor: float = 0.1  # part of the usual noise that is added to that of a patch with little data
    # Part of the reverse that is subtracted from short pairs. With less, their wide peak favours a
    # slow mistake on streaks. With more, it no longer rejects distant rivals on real ice.
    reverse: float = 0.7


RIVALS = Rivals()


def noise_of(correlations: Image, pairs: int) -> Image:
    """Estimate the noise of each patch in the sum of some `pairs`, robustly against a ridge."""
    typical = np.median(abs(correlations[:, ::2, ::2]), (1, 2), keepdims=True)
    return np.asarray(np.minimum(RIVALS.normal * typical, RIVALS.noise * pairs) + 1e-6, np.float32)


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

    # 2. Weigh each candidate by the margin with which it passes two tests. Its score must come
    # within a part `lower` of that peak. It must also exceed by `chance` what the reverse velocity
    # scores beyond the reverse of that peak. Weights that sum to less than `chance` count little.
    scores = main + short
    own, peak = ((each * is_own).max((1, 2), keepdims=True) for each in (scores, main))
    reverse = scores[:, ::-1, ::-1]
    by_chance = (reverse - (reverse * is_own).max((1, 2), keepdims=True)).clip(0) + RIVALS.chance
    weights = (scores - np.maximum(own - RIVALS.lower * peak, by_chance)).clip(0)
    # The peak of short pairs is wide, so they may reject a rival but cannot make one.
    weights *= main > np.maximum((1 - RIVALS.lower) * peak, RIVALS.chance)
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


def rival_variance(state: Solution) -> Image:
    """Compute the variance (cells, 2) of the velocities that the scenes cannot reject."""
    stack, cells = state.stack, state.stack.cells
    motion = state.velocity * np.float32(stack.interval)
    fastest = np.percentile(np.abs(motion[cells.ice]).max(1), 99.5)
    reach = min(RIVALS.faster * fastest + RIVALS.beyond, MAX_MOTION)
    steps = np.linspace(-reach, reach, 2 * int(np.clip(2 * reach, *RIVALS.candidates)) + 1)

    main, short = _score_all_lags(state, steps)
    flow = np.moveaxis(cells.to_grid(motion), 2, 0)
    inner = cells.to_grid(cells.ice * state.prior.valley.profile**2)
    errors = rival_errors(main, short, steps, pool(stack.scenes.ice, PATCH) > 0, flow, inner)
    on_ice = cells.pick(np.moveaxis(errors, 0, 2)) * cells.ice[:, None]
    return (on_ice / stack.interval) ** 2


def _score_all_lags(state: Solution, steps: Series) -> tuple[Image, Image]:
    """Sum the correlations of the long and of the short pairs, in the noise of the long ones."""
    stack = state.stack
    resolved = RIVALS.coarsest / (steps[1] - steps[0])
    longest = stack.interval * max(LAG_CLASSES[ANNUAL].longest, resolved)
    usable = [pair for pair in stack.pairs if abs(pair.interval) <= longest]
    long_pairs: list[Pair] = []
    short_pairs: list[Pair] = []
    for lag in sorted({pair.lag for pair in usable}):
        group = short_pairs if lag < min(pair.lag for pair in stack.main) else long_pairs
        group += at_most([pair for pair in usable if pair.lag == lag], RIVALS.pairs)

    searcher = Searcher(state.registered, stack.scenes.ice, stack.settings.stationary)
    long = searcher.correlate(long_pairs, steps / stack.interval)
    short = searcher.correlate(short_pairs, steps / stack.interval)
    # Within a season, what stays in place cannot be removed, but it fits the reverse as well.
    staying = RIVALS.reverse * short if stack.main[0].lag >= ANNUAL else long + short
    short -= staying[:, ::-1, ::-1].clip(0)
    noise = noise_of(long, len(long_pairs))
    noise += np.float32(RIVALS.floor * np.median(noise))
    return np.divide(long, noise, out=long), np.divide(short, noise, out=short)


class Texture(NamedTuple):
    """The evidence of the pairs before any weight, which a wrong solution could lower."""

    overlap: Image  # (patches, 2); `Fit.overlap` of all main pairs
    short: Equations  # of the velocity of each cell, from the pairs within seasons


@dataclass(frozen=True)
class Icefalls:
    """Limits of a place whose texture does not match between seasons, unlike that around it.

    Values without another origin were set by hand on synthetic icefalls, so that the development
    stacks get few flags.
    """

    windows: tuple[float, float] = (3.0, 32.0)  # sigmas of the place and of the ice around, pixels
    gap_windows: tuple[float, float] = (6.0, 32.0)  # the same for the support, which is smoother
    chance: float = 0.1  # correlation that a place may lack by chance, between two seasons
    lost: float = 0.6  # part of the correlation or support that it lacks; real ice seldom does
    short_window: float = 6.0  # sigma within which the short pairs are pooled, pixels
    short_spread: float = 3.0  # relative change that they may show
    shown: float = 0.5  # part of a change that one step shows, since the layers mix in short pairs


ICEFALLS = Icefalls()


def lost_texture_variance(state: Solution, texture: Texture, support: Support) -> Image:
    """Compute the variance (cells, 2) of short icefalls and of gaps in the texture; else zero."""
    # Ice near a margin, or slower than two pixels, lacks a match for other reasons.
    motion = np.hypot(*state.velocity.T) * state.stack.interval
    weights = state.prior.valley.profile**4 * (motion / 2).clip(0, 1) ** 2
    speed = state.prior.local_speed(state.velocity, 0.0)
    of_icefalls = _icefall_variance(state, texture, weights, speed)
    return of_icefalls + _gap_variance(state, support, weights, speed)


def _icefall_variance(state: Solution, texture: Texture, weights: Image, speed: Image) -> Image:
    """Square the change (cells, 2) that short pairs ask for where the texture does not last."""
    stack, cells = state.stack, state.stack.cells
    heading = state.velocity / (np.hypot(*state.velocity.T)[:, None] + 1e-9)

    # 1. Compare the correlation of each place along the solution with that around it.
    overlap = texture.overlap[cells.patch]
    sums = (cells.smooth(overlap, sigma, weights + 1e-6) for sigma in ICEFALLS.windows)
    own, around = (each[:, 0] / (each[:, 1] + 1e-6) for each in sums)
    chance = ICEFALLS.chance / len(set(map(stack.span_of, stack.main))) ** 0.5
    lack = (around - own.clip(0) - chance) / around.clip(chance) * cells.ice
    is_lost = _is_near_loss(cells, lack * weights**0.5)

    # 2. Take one step with the short pairs alone. Crevassed ice often loses its texture while its
    # speed is right, so the step must be significant.
    count = 2 * np.pi * (ICEFALLS.short_window / CELL) ** 2 / WEIGHTS.redundancy
    along = texture.short.along(heading)
    gradient, curvature = count * cells.smooth(along, ICEFALLS.short_window).T
    is_significant = gradient**2 > SIGNIFICANT**2 * curvature
    expected = ICEFALLS.short_spread * (speed + 1e-6)
    step = gradient / (curvature + expected**-2) / ICEFALLS.shown
    return ((step * (is_lost & is_significant))[:, None] * heading) ** 2


def _gap_variance(state: Solution, support: Support, weights: Image, speed: Image) -> Image:
    """Square the local speed (cells, 2) where it has far less support than the ice around."""
    cells, score = state.stack.cells, support.fitted.clip(0)
    own, around = (cells.smooth(score, sigma, weights + 1e-6) for sigma in ICEFALLS.gap_windows)
    is_lost = _is_near_loss(cells, (around - own) / (around + 1) * weights**0.5 * cells.ice)
    # The direction of the flow varies less than its speed, so the error lies along it.
    flow = cells.smooth(state.velocity, CHECK_WINDOW) ** 2 + 1e-12
    return (speed * is_lost)[:, None] ** 2 * flow / flow.sum(1, keepdims=True)


def _is_near_loss(cells: Cells, lack: Image) -> Mask:
    """Find the ice within a window of the fit from a large `lack`, which hides its own ends."""
    reach = math.ceil(WINDOW / CELL)
    disc = np.hypot(*(np.indices((2 * reach + 1,) * 2) - reach)) <= reach + 0.5
    is_lost = cells.to_grid(lack > ICEFALLS.lost)
    return cells.pick(ndimage.binary_dilation(is_lost, disc)) & cells.ice
