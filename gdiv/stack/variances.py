"""The uncertainty of a solution that lies on the right peak of the correlation.

The `FACTORS` of the `variance_terms` are fitted to actual errors. Three systematic errors cancel
between sets of scenes, and are rare at stakes, so they have fixed sizes: `margin_variance`,
`layer_variance` and `shared_variance`. Whether the peak is the right one is a separate
question (`ambiguity.py`).
"""

from dataclasses import dataclass

import numpy as np

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, WINDOW
from gdiv.stack.drift import drift_of_seasons
from gdiv.stack.fitting import CHECK_WINDOW, LAGS, SUPPORT, correlate_in_place
from gdiv.stack.prior import WEIGHTS
from gdiv.stack.registration import trend_of
from gdiv.stack.solver import STEPS, Solution, System

#: Factor of each term, as a standard deviation. ``bench/fit_errors.py`` fits them to the
#: differences between disjoint sets of real scenes, to GPS, and to synthetic glaciers.
FACTORS = {
    "texture": 5.8,  # what the images leave to the prior; it is large where the texture is faint
    "misfit": 1.3,  # the step that the images ask for, and that the prior overrules
    "shear": 1.5,  # the change of the velocity per pixel, which no window can follow
    "streaks": 0.59,  # the length of an oblong peak of the correlation, up to a pixel
}


@dataclass(frozen=True)
class Scales:
    """Scales of the terms, and of the errors that follow from the geometry.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    #: Path of the ice through all scenes below which no pair separates the two layers, pixels.
    short_path: float = 2.5
    #: Random fields with which the freedom that the prior leaves is sampled.
    draws: int = 24
    #: Part of the information nearby that damps the misfit of a cell with little of its own.
    damping: float = 0.3
    #: Power of the prior's weight by which the first two terms fall. Of 0 to 2 in quarters, it has
    #: the best score on the synthetic glaciers of the fit.
    roughness: float = 0.75
    #: Relative error of a motion that is too short to separate the layers, or that lies under an
    #: equally strong stationary layer. Set on real rock and forest under a known flow.
    mixed: float = 0.2
    #: Error of the place of a wall, pixels. An outline is no better, and may include dead ice.
    outline: float = 1.0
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


ERRORS = Scales()


def variance_terms(state: Solution, system: System, rivals: Image) -> Image:
    """Compute the terms (`FACTORS`, cells, 2) without their factors, (pixels per year)^2.

    `rivals` is the `rival_variance`; beyond a pixel, it decides a flag instead.
    """
    cells = state.stack.cells
    streaks = np.minimum(rivals, system.interval[:, None] ** -2)
    terms = {"shear": _squared_shear(state), "streaks": streaks}
    # These two are noisy, and their direction predicts nothing. Scenes that ask for a weak prior,
    # as most real ones do, have a rougher flow or errors that they share.
    roughness = (STEPS.stiffness[0] / state.stiffness) ** ERRORS.roughness
    for name, each in {"texture": _left_to_prior(system), "misfit": _misfit(state, system)}.items():
        terms[name] = roughness * cells.smooth(each.mean(1), WINDOW)[:, None].repeat(2, 1)
    return np.stack([terms[name] for name in FACTORS], dtype=np.float32)


def add_terms(terms: Image) -> Image:
    """Add the `variance_terms` with their factors."""
    return np.tensordot(np.square(list(FACTORS.values()), dtype=np.float32), terms, 1)


def _left_to_prior(system: System) -> Image:
    """Sample the variance (cells, 2) of the solution for random flows that the prior allows."""
    shape = system.rows.shape[0], ERRORS.draws
    noise = np.random.default_rng(0).normal(0, ERRORS.draws**-0.5, shape)
    return (system.solver.solve(system.rows.T @ noise) ** 2).sum(1).reshape(-1, 2)


def _misfit(state: Solution, system: System) -> Image:
    """Square the step (cells, 2) that the images alone would take, as on a dead margin."""
    cells, equations = state.stack.cells, system.equations
    pull = cells.smooth(equations.right, CELL)
    own, nearby = (cells.smooth(equations.information, sigma) for sigma in (CELL, CHECK_WINDOW))
    return (pull / (own + ERRORS.damping * nearby + 1e-9)[:, None]) ** 2


def _squared_shear(state: Solution) -> Image:
    """Square the change of each component per pixel."""
    cells = state.stack.cells
    grid = np.where(cells.zones[..., None] > 0, cells.to_grid(state.velocity), np.nan)
    slopes = np.nan_to_num(np.gradient(grid, CELL, axis=(0, 1)))
    return cells.pick((slopes**2).sum(0)) * cells.ice[:, None]


def margin_variance(state: Solution) -> Image:
    """Compute the variance (cells, 2) of the assumed cross profile, if the wall lies elsewhere.

    The images cannot correct a profile that is pixels off, and no stake stands so near a wall.
    """
    steepness = state.prior.valley.steepness() * state.stack.cells.ice
    return (ERRORS.outline * steepness[:, None] * state.velocity) ** 2


def layer_variance(state: Solution, interval: Image) -> Image:
    """Compute the variance (cells, 2) from mixing the two layers, in pairs of some `interval`.

    A stationary layer holds slow ice back. Without one, a motion of about a pixel reads too fast.
    """
    stack, cells = state.stack, state.stack.cells
    longest = max(pair.lag for pair in stack.pairs)
    long_pairs = [pair for pair in stack.pairs if pair.lag == longest]
    share = correlate_in_place(cells, state.registered, long_pairs).clip(0, HALF)
    # A place that is held back is slower than it should be, so its own speed is no measure.
    speed = state.prior.local_speed(state.velocity, 0.0)
    # Beyond the motion at which both layers mix, the pull grows no further.
    pulled = np.minimum(speed, LAGS.mixed / stack.interval) * cells.ice
    too_slow = (share / (1 - share) * pulled)[:, None]
    motion = np.hypot(*state.velocity.T) * interval
    too_fast = (cells.ice / (1 + (motion / LAGS.mixed) ** 3))[:, None] * state.velocity
    return (ERRORS.mixed * np.maximum(too_slow, abs(too_fast))) ** 2


def shared_variance(state: Solution) -> Image:
    """Compute the variance (cells,) from the viewing geometry and from the co-registration."""
    stack, scenes = state.stack, state.stack.scenes
    # Which scenes share an orbit is not random, so the mean allows for one orbit in each season.
    groups = scenes.seasons if np.ptp(scenes.seasons) else np.arange(len(scenes.years))
    parallax = drift_of_seasons(scenes.years, groups, stack.settings.parallax / scenes.spacing)
    variance = np.full(stack.cells.count, parallax**2 + suspect_drift(state) ** 2, np.float32)
    if not stack.separable:
        variance += (ERRORS.orbit_error[not state.at_rest.any()] / stack.interval) ** 2
    if stack.has_new_terrain.any() and not stack.has_new_terrain.all():
        # Ice that stays in place shows that it was not displaced.
        imitated = (ERRORS.terrain / scenes.spacing / np.ptp(scenes.years)) ** 2
        variance += np.minimum(imitated, (state.velocity**2).sum(1)) * stack.cells.ice
    return variance


def unmeasured_variance(state: Solution, measured: Mask) -> Image:
    """Compute the variance (cells,) of ice whose motion is not `measured`.

    It may move like the rest, and its own estimate may be all noise.
    """
    stack, cells = state.stack, state.stack.cells
    square = (state.velocity**2).sum(1)
    guessed = ERRORS.guess * (ERRORS.guessed_motion / stack.interval) ** 2
    highest = np.quantile(square[measured], WEIGHTS.typical) if measured.any() else 0
    total = square[measured].clip(None, highest).sum() + guessed
    typical = total / (measured.sum() + ERRORS.guess)
    remote = (1 - cells.smooth(measured, CHECK_WINDOW)) * (cells.ice & ~measured)
    return remote**2 * (typical + square) / 2


def largest_drift(state: Solution) -> float:
    """Return the uniform velocity that the shifts of the scenes may hide, pixels per year.

    Without ground, the geolocation bounds it, and so does a stationary layer under moving ice.
    """
    if state.at_rest.any():
        return 0.0
    if state.has_known_shift:
        return state.drift_sigma
    return min(trend_of(state.stack.scenes, state.registration.shifts)[1], state.drift_sigma)


def suspect_drift(state: Solution) -> float:
    """Return the speed of the ground against the scenes' geolocation, if it is implausible."""
    trend, error = trend_of(state.stack.scenes, state.registration.shifts)
    speed = float(np.hypot(*trend))
    return speed if state.at_rest.any() and speed > ERRORS.suspect * error else 0.0


def may_be_misplaced(state: Solution) -> bool:
    """Check whether still ice in misplaced seasons would explain the speeds of the whole map."""
    scenes, velocity = state.stack.scenes, state.velocity[state.stack.cells.ice]
    speed = np.sqrt((velocity**2).sum(1).mean())
    drift = drift_of_seasons(scenes.years, scenes.seasons)
    is_anchored = state.still_ground.any() or state.has_known_shift
    return not is_anchored and bool(speed < SUPPORT.likely * drift)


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
