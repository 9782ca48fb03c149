"""The parts of the variance of a solution: the things that can go wrong."""

import numpy as np

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import CELL
from gdiv.velocity.stack.inputs.pairs import ANNUAL
from gdiv.velocity.stack.solver.fitting import MIXED
from gdiv.velocity.stack.solver.model import Solution, System
from gdiv.velocity.stack.solver.physics.prior import WEIGHTS
from gdiv.velocity.stack.solver.registration import orbits_are_separable, trend_of
from gdiv.velocity.stack.solver.support import CHECK_WINDOW, Support

#: Typical factor of each part of the error on drawn tongues; on ice, the network varies it.
FACTORS = {
    "scenes": 1.2,  # pull of single scenes on the solution
    "prior": 1.2,  # freedom that the prior leaves
    "misfit": 0.86,  # pull of the images that the prior overrules
    "short pairs": 0.53,  # their pull, where the longer ones have lost the texture
    "shear": 1.4,  # change of the velocity per pixel
    "weak": 0.08,  # local speed, where the fitted pairs give little support
    "gap": 0.89,  # the same where they give far less than on bare ice around, as in an icefall
    "unconfirmed": 0.29,  # the same for the held-out pairs
    "across": 0.05,  # and across the flow
    "front": 0.78,  # velocity into a bare front, where the prior continues the flow but ice slows
    "hidden": 0.2,  # typical speed of the ice, where neither gives any
    "mixed": 0.25,  # velocity, where it is too slow to part the layers in the pairs that carry it
    "speed": 0.02,  # local speed anywhere, for a bias that all pairs share
    "drift": 0.32,  # uniform velocity that the shifts hide without stable ground
}
#: Error relative to the speed, since real ice is not steady and pairs sample its time unevenly.
UNSTEADY = 0.016
#: Smallest gains, set on dev cases after the training. Drawn tongues follow their walls more
#: closely than other ice, and halves hide a bias that they share.
LOWEST = {"across": 3.0, "speed": 1.0}
#: Path of the ice through all scenes below which no pair parts the two layers, pixels.
SHORT_PATH = 2.5
#: Smallest gain of the part "mixed" there, on plain and on striped ice. Two sigma then cover 1.5
#: times and twice the true speed.
ON_PLAIN, ON_STRIPES = 0.6, 1.5
#: Resolutions between which these floors begin to hold on any path, half-widths. The slow margins,
#: where the layers mix, then reach into the middle.
NARROW = (1.5, 2.0)
#: Random fields with which the freedom that the prior leaves is sampled.
DRAWS = 24
#: Scores at which the fitted and the held-out pairs leave 1 / e of their doubt.
FITTED_SCORE, HELD_OUT_SCORE = 4.0, 1.5
#: Sigmas of the windows of a gap in the support, and of the ice around it, pixels.
GAP_WINDOWS = (6.0, 32.0)
#: Weight of the guess that ice moves by a pixel in the main interval, cells.
GUESS = 10
#: False motion of an orbit that may pass for motion, with and without ground, pixels.
ORBIT_ERROR = (0.2, 0.6)
#: Standard errors of the shifts' trend from which ground that follows it may be moving ice.
SUSPECT = 6.0


def variance_parts(state: Solution, system: System, pulls: Image, support: Support) -> Image:
    """Compute the parts (cells, parts, 2) of the variance with their factors, (pixels per year)^2.

    `pulls` (scenes, cells, 2) are the right sides of the equations of each scene's pairs.
    """
    stack, cells = state.stack, state.stack.cells
    local = state.prior.local_speed(state.velocity, 0.0)
    weak = np.exp(-support.fitted.clip(0) / FITTED_SCORE) * cells.ice
    checked = cells.smooth(support.held_out, CHECK_WINDOW)
    unconfirmed = np.exp(-checked.clip(0) / HELD_OUT_SCORE) * cells.ice
    shared = {
        "hidden": _typical_square(state, support) * (weak * unconfirmed) ** 2 * (0.3 + stack.snow),
        "drift": np.full(cells.count, drift_error(state) ** 2),
    }
    # The walls guide the direction of the flow, so a weak place errs mostly along it.
    flow = cells.smooth(state.velocity, CHECK_WINDOW) ** 2 + 1e-12
    along = flow / flow.sum(1, keepdims=True)
    motion = np.hypot(*state.velocity.T) * np.maximum(system.interval, stack.interval)
    mixed = cells.ice / (1 + (motion / MIXED) ** 3)
    parts = _from_equations(state, system, pulls) | {
        "shear": _shear(state),
        "front": state.velocity**2 * (state.front * (1 - stack.snow))[:, None],
        "speed": along * (cells.ice * local)[:, None] ** 2,
        "mixed": (state.velocity * mixed[:, None]) ** 2,
        "weak": along * (weak * local)[:, None] ** 2,
        "gap": along * (_gap(state, support) * local)[:, None] ** 2,
        "unconfirmed": along * (unconfirmed * local)[:, None] ** 2,
        "across": (1 - along) * (unconfirmed * local)[:, None] ** 2,
    }
    parts |= {name: np.column_stack([part, part]) for name, part in shared.items()}
    return np.stack([FACTORS[name] ** 2 * parts[name] for name in FACTORS], 1, dtype=np.float32)


def fixed_variance(state: Solution, support: Support, stationary: Mask) -> Image:
    """Compute the variance (cells, 2) that no calibration covers."""
    stack = state.stack
    variance = (UNSTEADY * state.velocity) ** 2 + state.retreat**2
    # Snow that seems still may move like the rest, in any direction.
    variance += (stationary * stack.snow * _typical_square(state, support) / 2)[:, None]
    if not orbits_are_separable(stack.scenes):
        variance += (ORBIT_ERROR[not state.at_rest.any()] / stack.interval) ** 2
    return (variance + suspect_drift(state) ** 2).astype(np.float32)


def lowest_gains(state: Solution, resolution: Image) -> Image:
    """Bound the gains (cells, parts) where the training cases are too few to show the danger."""
    stack = state.stack
    path = np.ptp(stack.scenes.years) * state.prior.local_speed(state.velocity, 0.0)
    short = (SHORT_PATH + 1 - path).clip(0, 1)
    narrow = np.interp(resolution / state.prior.valley.half_width, NARROW, (0, 1))
    lowest = np.maximum(ON_STRIPES * stack.striped, ON_PLAIN) * np.maximum(short, narrow)
    return np.outer(lowest, [name == "mixed" for name in FACTORS])


def _gap(state: Solution, support: Support) -> Image:
    """Part of the support around a place that it lacks, although it is neither slow nor snow."""
    stack, inner = state.stack, state.prior.valley.profile**4
    moving = inner * (np.hypot(*state.velocity.T) * stack.interval / 2).clip(0, 1) ** 2
    own, around = (
        stack.cells.smooth(support.fitted.clip(0), n, moving + 1e-6) for n in GAP_WINDOWS
    )
    return ((around - own) / (around + 1)).clip(0) * (1 - stack.snow) * moving**0.5


def _typical_square(state: Solution, support: Support) -> float:
    """Mean square speed of the ice that the images show; without any, that of a pixel."""
    shown = -np.expm1(-support.fitted.clip(0) / FITTED_SCORE) * state.stack.cells.ice
    total = shown @ (state.velocity**2).sum(1) + GUESS * state.stack.interval**-2
    return float(total / (shown.sum() + GUESS))


def drift_error(state: Solution) -> float:
    """Return the uniform velocity that the shifts of the scenes may hide, pixels per year."""
    return 0.0 if state.at_rest.any() else trend_of(state.stack.scenes, state.placement.shifts)[1]


def suspect_drift(state: Solution) -> float:
    """Return the speed of the ground against the scenes' geolocation, if it is implausible."""
    trend, error = trend_of(state.stack.scenes, state.placement.shifts)
    speed = float(np.hypot(*trend))
    return speed if state.at_rest.any() and speed > SUSPECT * error else 0.0


def _from_equations(state: Solution, system: System, pulls: Image) -> dict[str, Image]:
    """Parts that follow from the pulls of the images, and from what the prior leaves free."""
    cells = state.stack.cells
    rows, solver = system.rows, system.solver
    pulls = (pulls - pulls.mean(0)).reshape(len(pulls), -1).T
    noise = np.random.default_rng(0).normal(0, DRAWS**-0.5, (rows.shape[0], DRAWS))
    scenes, prior = (
        (solver.solve(each.astype(float)) ** 2).sum(1).reshape(-1, 2)
        for each in (pulls, rows.T @ noise)
    )
    # Ice that loses its texture within a year pulls only in the short pairs.
    short = sum(system.rungs[1:ANNUAL], system.rungs[0])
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
    return (2 * np.pi * CELL / number).clip(2 * CELL, max(cells.pixels.shape))
