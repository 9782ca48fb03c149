"""The parts of the variance of a solution: the things that can go wrong."""

import math
from dataclasses import dataclass

import numpy as np
from scipy import ndimage

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, WINDOW
from gdiv.stack.fitting import LAGS
from gdiv.stack.pairing import ANNUAL
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.registration import trend_of
from gdiv.stack.solver import Solution, System
from gdiv.stack.support import CHECK_WINDOW, Support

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
    #: Error of the direction, radians. The prior and the walls turn the flow by about a degree,
    #: however many scenes there are.
    turned: float = 0.02
    #: Part of the speed that the profile removes at a wall. Ice may slide there, or be dead, and
    #: the images cannot correct a profile that is pixels off.
    wall: float = 0.2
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
    #: Standard errors of the shifts' trend from which ground that follows it may be moving ice.
    suspect: float = 6.0
    #: Share of a slow motion that a stationary layer hides if it is as strong as all else. Set on
    #: real rock and forest under a known flow.
    held_back: float = 0.25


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
    typical = (square[measured].clip(None, highest).sum() + guessed) / (
        measured.sum() + ERRORS.guess
    )
    remote = (1 - cells.smooth(measured, CHECK_WINDOW)) * (cells.ice & ~measured)
    unknown = remote**2 * (typical + square) / 2
    variance = (ERRORS.unsteady * state.velocity) ** 2 + unknown[:, None]
    across = state.velocity[:, ::-1] / (np.sqrt(square)[:, None] + 1e-9)
    local = state.prior.local_speed(state.velocity, 0.0) * cells.ice
    variance += (ERRORS.turned * local[:, None] * across) ** 2
    assumed = (1 / state.prior.valley.profile - 1)[:, None] * state.velocity
    variance += (ERRORS.wall * assumed) ** 2
    if not stack.separable:
        variance += (ERRORS.orbit_error[not state.at_rest.any()] / stack.interval) ** 2
    return (variance + suspect_drift(state) ** 2).astype(np.float32)


def held_back_variance(state: Solution, staying: Image) -> Image:
    """Compute the variance (cells, 1) under a layer whose correlation is `staying`.

    All pairs share that layer, so more scenes do not reduce this error.
    """
    cells = state.stack.cells
    speed = cells.smooth(np.hypot(*state.velocity.T), CHECK_WINDOW, cells.ice)
    # Beyond the motion at which both layers mix, the pull grows no further.
    pulled = np.minimum(speed, LAGS.mixed / state.stack.interval) * cells.ice
    share = staying.clip(0, HALF)
    return (ERRORS.held_back * share / (1 - share) * pulled)[:, None] ** 2


def _gap_error(state: Solution, support: Support) -> Image:
    """Error in a gap per local speed. A deep one hardly bounds its speed, and hides its ends."""
    cells, gap = state.stack.cells, find_gaps(state, support)
    side = 2 * math.ceil(WINDOW / CELL) + 1
    deepest = cells.pick(ndimage.maximum_filter(cells.to_grid(gap), side)) * cells.ice
    return np.maximum(gap, np.interp(deepest, ERRORS.deep_gap, (0, ERRORS.deep_error)))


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
