"""The parts of the variance of a solution: the things that can go wrong.

`variance_parts` are calibrated on synthetic stacks, and `fixed_variance` is not. Both rest on the
solver's own peak of the correlation. A ridge along streaks (the aperture problem), the next
crevasse of a field, and a better peak in the short pairs lie beyond it. A *rival* is any such
motion that fits the scenes about as well, and `rival_variance` covers it.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, WINDOW, Cells, blur, pool, spread
from gdiv.pixels.equations import Equations
from gdiv.stack.fitting import CHECK_WINDOW, LAGS, SUPPORT, Support
from gdiv.stack.pairing import ANNUAL, LAG_CLASSES, Pair, at_most
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.reach import REACH
from gdiv.stack.registration import drift_of_seasons, trend_of
from gdiv.stack.search import Searcher
from gdiv.stack.solver import Solution, System

#: Factor of each part of the error, near the maximum likelihood on 35 synthetic stacks. "weak" and
#: "gap" are larger, since they cover errors that are rare but severe.
FACTORS = {
    "scenes": 1.1,  # influence of single scenes on the solution
    "prior": 1.6,  # freedom that the prior leaves
    "misfit": 0.55,  # step that the images ask for, and that the prior overrules
    "short pairs": 1.3,  # the same of the pairs within a season
    "shear": 1.0,  # change of the velocity per pixel
    "weak": 0.12,  # local speed, where the pairs give little support
    "gap": 0.3,  # the same where they give far less than around, as in a small icefall
    "mixed": 0.22,  # velocity, where it is too slow to part the layers in the pairs that carry it
}


@dataclass(frozen=True)
class Scales:
    """Scales of the parts of the error."""

    #: Weight of the prior at which these factors hold. Images that ask for less, as real ones do,
    #: have a rougher flow or errors that their scenes share.
    usual_stiffness: float = 1.4
    #: Error across the flow relative to that along it, where the support is weak.
    across: float = 0.5
    #: Error relative to the speed, since real ice is not steady and pairs sample its time unevenly.
    unsteady: float = 0.016
    #: Error of the direction, radians. The prior and the walls turn the flow by up to a degree,
    #: however many scenes there are.
    turned: float = 0.015
    #: Part of the speed that the profile removes at a wall. Ice may slide there, or be dead, and
    #: the images cannot correct a profile that is pixels off.
    wall: float = 0.2
    #: Error of the place of a wall, pixels. An outline is no better, and may include dead ice. On
    #: narrow ice, that shifts much of the profile.
    outline: float = 1.0
    #: Path of the ice through all scenes below which no pair parts the two layers, pixels.
    short_path: float = 2.5
    #: Random fields with which the freedom that the prior leaves is sampled.
    draws: int = 24
    #: Score at which the fitted pairs leave 1 / e of their doubt.
    fitted_score: float = 4.0
    #: Sigmas of the windows of a gap in the support, and of the ice around it, pixels.
    gap_windows: tuple[float, float] = (6.0, 32.0)
    #: Parts of the support that a gap lacks where it starts to count as deep and where it does so
    #: fully, and the error of a deep gap in units of that part.
    deep_gap: tuple[float, float] = (0.5, 0.6)
    deep_error: float = 2.25
    #: Motion of ice of which nothing is measured, pixels in the main interval, and the weight of
    #: that guess, cells. It is that of an Alpine tongue in annual pairs of Sentinel-2.
    guessed_motion: float = 3.0
    guess: int = 10
    #: False motion of an orbit that may pass for motion, with and without ground, pixels.
    orbit_error: tuple[float, float] = (0.2, 0.6)
    #: Displacement of the ice by another terrain model, m. Thinning by 40 m displaces it by 7 m at
    #: the edge of Sentinel-2's swath, and not at all in its middle.
    terrain: float = 4.0
    #: Standard errors of the shifts' trend from which ground that follows it may be moving ice.
    suspect: float = 6.0
    #: Share of a slow motion that a stationary layer hides if it is as strong as all else. Set on
    #: real rock and forest under a known flow.
    held_back: float = 0.2


ERRORS = Scales()


def variance_parts(state: Solution, system: System, gradients: Image, support: Support) -> Image:
    """Compute the parts (cells, parts, 2) of the variance with their factors, (pixels per year)^2.

    `gradients` (scenes, cells, 2) are the right sides of the equations of each scene's pairs.
    """
    cells = state.stack.cells
    local = state.prior.local_speed(state.velocity, 0.0)
    weak = np.exp(-support.fitted.clip(0) / ERRORS.fitted_score) * cells.ice
    # The direction of the flow varies less than its speed, so a weak place errs mostly along it.
    flow = cells.smooth(state.velocity, CHECK_WINDOW) ** 2 + 1e-12
    along = flow / flow.sum(1, keepdims=True)
    loosely_along = np.maximum(along, ERRORS.across**2)
    motion = np.hypot(*state.velocity.T) * system.interval
    mixed = cells.ice / (1 + (motion / LAGS.mixed) ** 3)
    parts = _from_equations(state, system, gradients) | {
        "shear": _shear(state),
        "mixed": (state.velocity * mixed[:, None]) ** 2,
        "weak": loosely_along * (weak * local)[:, None] ** 2,
        "gap": along * (_gap_error(state, support) * local)[:, None] ** 2,
    }
    roughness = (ERRORS.usual_stiffness / state.stiffness) ** 0.5
    scaled = [roughness * FACTORS[name] ** 2 * parts[name] for name in FACTORS]
    return np.stack(scaled, 1, dtype=np.float32)


def fixed_variance(state: Solution, measured: Mask) -> Image:
    """Compute the variance (cells, 2) that no calibration covers."""
    stack, cells = state.stack, state.stack.cells
    # Ice that is not measured may move like the rest, and its own estimate may be all noise.
    square = (state.velocity**2).sum(1)
    guessed = ERRORS.guess * (ERRORS.guessed_motion / stack.interval) ** 2
    highest = np.quantile(square[measured], WEIGHTS.typical) if measured.any() else 0
    total = square[measured].clip(None, highest).sum() + guessed
    typical = total / (measured.sum() + ERRORS.guess)
    remote = (1 - cells.smooth(measured, CHECK_WINDOW)) * (cells.ice & ~measured)
    unknown = remote**2 * (typical + square) / 2
    variance = (ERRORS.unsteady * state.velocity) ** 2 + unknown[:, None]
    across = state.velocity[:, ::-1] / (np.sqrt(square)[:, None] + 1e-9)
    local = state.prior.local_speed(state.velocity, 0.0) * cells.ice
    variance += (ERRORS.turned * local[:, None] * across) ** 2
    assumed = (1 / state.prior.valley.profile - 1)[:, None] * state.velocity
    shifted = (state.prior.valley.steepness() * cells.ice)[:, None] * state.velocity
    variance += (ERRORS.wall * assumed) ** 2 + (ERRORS.outline * shifted) ** 2
    if not stack.separable:
        variance += (ERRORS.orbit_error[not state.at_rest.any()] / stack.interval) ** 2
    # Which scenes share an orbit is not random, so the mean allows for one orbit in each season.
    years, seasons = stack.scenes.years, stack.scenes.seasons
    groups = seasons if np.ptp(seasons) else np.arange(len(years))
    variance += drift_of_seasons(years, groups, stack.settings.parallax / stack.scenes.spacing) ** 2
    if stack.has_new_terrain.any() and not stack.has_new_terrain.all():
        # Ice that stays in place shows that it was not displaced.
        imitated = (ERRORS.terrain / stack.scenes.spacing / np.ptp(years)) ** 2
        variance += (np.minimum(imitated, square) * cells.ice)[:, None]
    return (variance + suspect_drift(state) ** 2).astype(np.float32)


def held_back_variance(state: Solution, staying: Image) -> Image:
    """Compute the variance (cells, 1) under a layer whose correlation is `staying`.

    All pairs share that layer, so more scenes do not reduce this error.
    """
    cells = state.stack.cells
    # A place that is held back is slower than it should be, so its own speed is no measure.
    speed = state.prior.local_speed(state.velocity, 0.0)
    # Beyond the motion at which both layers mix, the pull grows no further.
    pulled = np.minimum(speed, LAGS.mixed / state.stack.interval) * cells.ice
    share = staying.clip(0, HALF)
    return (ERRORS.held_back * share / (1 - share) * pulled)[:, None] ** 2


class Texture(NamedTuple):
    """The evidence of the pairs before any weight, which a wrong solution could lower."""

    overlap: Image  # (patches, 2); `Fit.overlap` of all main pairs
    short: Equations  # of the velocity of each cell, from the pairs within seasons


@dataclass(frozen=True)
class Losses:
    """Limits of a place whose texture does not match between seasons, unlike that around it."""

    windows: tuple[float, float] = (3.0, 32.0)  # sigmas of the place and of the ice around, pixels
    chance: float = 0.1  # correlation that a place may lack by chance, between two seasons
    part: tuple[float, float] = (0.55, 0.75)  # of the correlation; real ice seldom lacks the first
    spread: float = 0.6  # of the speed of such a place, relative to that of the ice around it
    short_window: float = 6.0  # sigma within which the short pairs are pooled, pixels
    short_spread: float = 3.0  # relative change that they may show
    shown: float = 0.5  # part of a change that one step shows, since the layers mix in short pairs


LOSSES = Losses()


def lost_texture_variance(state: Solution, texture: Texture) -> Image:
    """Compute the variance (cells, 2) where the prior bridges ice that has lost its texture.

    An icefall renews its texture within a year. If it is short, the windows of the fit see only the
    slower ice at its ends, and support that speed. Its error spans what the short pairs allow.
    """
    stack, cells = state.stack, state.stack.cells
    speed = np.hypot(*state.velocity.T)
    heading = state.velocity / (speed[:, None] + 1e-9)

    # 1. Compare the correlation of each place along the solution with that around it.
    moving = state.prior.valley.profile**4 * (speed * stack.interval / 2).clip(0, 1) ** 2
    sums = (cells.smooth(texture.overlap[cells.patch], n, moving + 1e-6) for n in LOSSES.windows)
    own, around = (each[:, 0] / (each[:, 1] + 1e-6) for each in sums)
    chance = LOSSES.chance / len(set(map(stack.span_of, stack.main))) ** 0.5
    lack = (around - own.clip(0) - chance) / around.clip(chance) * cells.ice
    lost = np.interp(_largest_nearby(cells, lack * moving**0.5), LOSSES.part, (0, 1))

    # 2. Measure the change of speed that the short pairs ask for, and what they leave open.
    local = state.prior.local_speed(state.velocity, 0.0) + 1e-6
    count = 2 * np.pi * (LOSSES.short_window / CELL) ** 2 / WEIGHTS.redundancy
    gradient, curvature = count * cells.smooth(texture.short.along(heading), LOSSES.short_window).T
    step = gradient / (curvature + (LOSSES.short_spread * local) ** -2)
    variance = (step / LOSSES.shown) ** 2 + 1 / (curvature + (LOSSES.spread * local) ** -2)
    return ((lost**2 * variance)[:, None] * heading**2).astype(np.float32)


def _gap_error(state: Solution, support: Support) -> Image:
    """Error in a gap per local speed. A deep one hardly bounds its speed, and hides its ends."""
    cells, gap = state.stack.cells, find_gaps(state, support)
    deepest = _largest_nearby(cells, gap)
    return np.maximum(gap, np.interp(deepest, ERRORS.deep_gap, (0, ERRORS.deep_error)))


def _largest_nearby(cells: Cells, values: Image) -> Image:
    """Take the maximum of the ice within a window of the fit."""
    reach = math.ceil(WINDOW / CELL)
    disc = np.hypot(*(np.indices((2 * reach + 1,) * 2) - reach)) <= reach + 0.5
    return cells.pick(ndimage.maximum_filter(cells.to_grid(values), footprint=disc)) * cells.ice


def find_gaps(state: Solution, support: Support) -> Image:
    """Compute the part of the support around a place that it lacks, although it is not slow."""
    stack = state.stack
    motion = np.hypot(*state.velocity.T) * stack.interval
    moving = state.prior.valley.profile**4 * (motion / 2).clip(0, 1) ** 2
    score = support.fitted.clip(0)
    own, around = (stack.cells.smooth(score, sigma, moving + 1e-6) for sigma in ERRORS.gap_windows)
    return ((around - own) / (around + 1)).clip(0) * moving**0.5


def drift_error(state: Solution) -> float:
    """Return the uniform velocity that the shifts of the scenes may hide, pixels per year.

    Without ground, the geolocation bounds it, and so does a stationary layer under moving ice.
    """
    if state.at_rest.any():
        return 0.0
    if state.is_placed:
        return state.misplaced
    return min(trend_of(state.stack.scenes, state.registration.shifts)[1], state.misplaced)


def suspect_drift(state: Solution) -> float:
    """Return the speed of the ground against the scenes' geolocation, if it is implausible."""
    trend, error = trend_of(state.stack.scenes, state.registration.shifts)
    speed = float(np.hypot(*trend))
    return speed if state.at_rest.any() and speed > ERRORS.suspect * error else 0.0


def _from_equations(state: Solution, system: System, gradients: Image) -> dict[str, Image]:
    """Parts that follow from the gradients of the images, and from what the prior leaves free."""
    cells = state.stack.cells
    rows, solver = system.rows, system.solver
    gradients = (gradients - gradients.mean(0)).reshape(len(gradients), -1).T
    rng = np.random.default_rng(0)
    noise = rng.normal(0, ERRORS.draws**-0.5, (rows.shape[0], ERRORS.draws))
    # Sums of scenes with random signs keep the expected sum of squares, and bound the work.
    signed = gradients * rng.choice(np.array([-1, 1], np.float32), gradients.shape[1])
    gradients = np.column_stack([signed[:, n :: ERRORS.draws].sum(1) for n in range(ERRORS.draws)])
    scenes, prior = (
        (solver.solve(each.astype(float)) ** 2).sum(1).reshape(-1, 2)
        for each in (gradients, rows.T @ noise)
    )
    # Ice that loses its texture within a year pulls only in the short pairs.
    short = sum(system.lags[1:ANNUAL], system.lags[0])
    own = cells.smooth(np.column_stack([short.right, short.information]), CHECK_WINDOW)
    total = cells.smooth(system.equations.information, CHECK_WINDOW)
    step = own[:, :2] / (own[:, 2] + 0.05 * total + 1e-9)[:, None]
    # Where the prior overrules the images, as on a dead margin, they keep pulling.
    right, information = system.equations.right, system.equations.information
    near = cells.smooth(np.column_stack([right, information]), CELL)
    misfit = near[:, :2] / (near[:, 2] + 0.3 * total + 1e-9)[:, None]
    parts = {"short pairs": step**2 * cells.ice[:, None], "misfit": misfit**2}
    return {"scenes": scenes, "prior": prior} | parts


def _shear(state: Solution) -> Image:
    """Squared change of each component per pixel."""
    cells = state.stack.cells
    grid = np.where(cells.zones[..., None] > 0, cells.to_grid(state.velocity), np.nan)
    slopes = np.nan_to_num(np.gradient(grid, CELL, axis=(0, 1)))
    return cells.pick((slopes**2).sum(0)) * cells.ice[:, None]


def find_resolution(state: Solution, system: System) -> Image:
    """Compute the wavelength of which the prior leaves half the amplitude, pixels."""
    cells, valley = state.stack.cells, state.prior.valley
    information = cells.smooth(system.equations.information, 2 * CELL)
    information *= state.local_speed() ** 2
    curvature = WEIGHTS.curvature * np.maximum(valley.half_width / CELL, 1) ** 2
    # At the wave number k per cell, curvature * k^4 + slope * k^2 equals the information.
    root = np.sqrt(WEIGHTS.slope**2 + 4 * curvature * information.clip(0))
    number = np.sqrt((root - WEIGHTS.slope).clip(1e-9) / (2 * curvature))
    return (2 * np.pi * CELL / number).clip(2 * PATCH, max(cells.pixels.shape))


@dataclass(frozen=True)
class Rivals:
    """What counts as a rival; chosen on published maps of real ice, and on synthetic streaks."""

    apart: float = 1.2  # pixels; nearer candidates belong to the peak of the solution
    lower: float = 0.3  # part of that peak by which a rival may be lower
    chance: float = 3.5  # standard score by which it must exceed its reverse
    error: float = 0.5  # per root mean square distance of the rivals, so that two sigma reach them
    edge: float = 0.9  # part of the reach beyond which the peak of the solution is cut off
    around: int = 3  # side of the square of patches that must share a rival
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


def rival_variance(state: Solution) -> Image:
    """Compute the variance (cells, 2) of the velocities that the scenes cannot reject."""
    stack, cells = state.stack, state.stack.cells
    motion = state.velocity * np.float32(stack.interval)
    fastest = np.percentile(np.abs(motion[cells.ice]).max(1), 99.5)
    reach = min(RIVALS.faster * fastest + RIVALS.beyond, REACH.widest)
    steps = np.linspace(-reach, reach, 2 * int(np.clip(2 * reach, *RIVALS.candidates)) + 1)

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
