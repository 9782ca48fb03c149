"""Describe each cell of a solution for the network that weighs the parts of its error.

Speeds count in the local speed and no feature has a direction, so that few cases cover much ice.
"""

import numpy as np

from gdiv.images.arrays import Image
from gdiv.velocity.stack.inputs.pairs import ANNUAL
from gdiv.velocity.stack.solver.model import Solution, System
from gdiv.velocity.stack.solver.physics.valley import GLEN, profile_at
from gdiv.velocity.stack.solver.support import Support

#: Sigmas of the windows around a cell, pixels: its neighbours, a check, a stretch and a reach.
NEAR, AROUND, STRETCH, REACH = 4.0, 14.0, 24.0, 56.0
#: Pull, relative to the local speed, beyond which it counts logarithmically.
STRONG = 0.05


def describe_cells(state: Solution, system: System, support: Support, parts: Image) -> Image:
    """List the features (cells, features); `parts` (cells, parts, 2) are those of the variance."""
    scale = state.local_speed() * state.stiffness**0.5
    margin = state.stack.cells.average(state.prior.valley.across) ** 4 + 1e-6  # weights near walls
    columns = [
        *_log(parts.sum(2).clip(0).T ** 0.5 / scale),
        *_motion(state, system, scale),
        *_place(state, margin),
        *_evidence(state, support),
        *_fit(state, system, scale, margin),
    ]
    return np.stack(np.broadcast_arrays(*columns), 1, dtype=np.float32)


def _log(values: Image | float) -> Image:
    return np.log(np.maximum(values, 0) + 1e-3)


def _motion(state: Solution, system: System, scale: Image) -> list[Image]:
    """How far the ice moves, and how it differs from its surroundings."""
    cells, interval = state.stack.cells, state.stack.interval
    speed = np.hypot(*state.velocity.T)
    middle = speed / state.prior.valley.profile
    roughness = state.prior.roughness(system.rows, state.velocity) / state.stiffness
    return [
        _log(scale * interval),
        _log(middle * system.interval),
        _log(system.interval / interval),
        speed / scale,
        (middle - cells.smooth(middle, STRETCH)) / scale,
        _log(state.stiffness),
        *(_log(cells.smooth(roughness, n)) for n in (NEAR, AROUND, REACH)),
    ]


def _place(state: Solution, margin: Image) -> list[Image]:
    """Where a cell lies in its valley, and what covers it."""
    stack, cells, valley = state.stack, state.stack.cells, state.prior.valley
    reshaped = valley.profile - cells.average(profile_at(valley.across, GLEN, 0))
    return [
        _log(valley.half_width),
        valley.profile,
        cells.average(valley.across),
        reshaped,
        *(cells.smooth(reshaped, n, margin) for n in (STRETCH, REACH)),
        cells.smooth(state.front, AROUND).clip(0) ** 0.5,
        stack.snow,
        stack.striped,
    ]


def _evidence(state: Solution, support: Support) -> list[Image]:
    """How well the pairs support the motion, and which of them do."""
    cells = state.stack.cells
    scores = np.column_stack([support.fitted, support.held_out])
    annual = state.weights[ANNUAL]
    return [
        *np.arcsinh(np.hstack([cells.smooth(scores, n) for n in (NEAR, AROUND, REACH)])).T,
        np.log1p(cells.smooth(support.count(state.stack.pairs), AROUND)),
        *state.weights[ANNUAL - 1 : ANNUAL + 2],
        annual - cells.smooth(annual, STRETCH),
    ]


def _fit(state: Solution, system: System, scale: Image, margin: Image) -> list[Image]:
    """What the images know of the speed, and how they still pull on it."""
    cells = state.stack.cells
    direction = state.velocity / (np.hypot(*state.velocity.T)[:, None] + 1e-9)
    pull, information = system.equations.along(direction).T
    around = cells.smooth(information, AROUND).clip(0) + 1e-6
    pull = pull / (STRONG * scale * around)
    # Mixed layers draw pairs of every length to about a pixel, so the longer ones pull back.
    longer = sum(each.along(direction)[:, 0] for each in system.rungs[ANNUAL + 1 :])
    return [
        np.arcsinh(cells.smooth(longer / (STRONG * scale * around), STRETCH)),
        _log(cells.smooth(information, NEAR) * scale**2),
        _log(around * scale**2),
        _log(cells.smooth(system.equations.information, AROUND) * scale**2),
        *(np.arcsinh(cells.smooth(pull, n)) for n in (NEAR, AROUND)),
        *(np.arcsinh(cells.smooth(pull, n, margin)) for n in (AROUND, REACH)),
        *(cells.smooth(information / around, n, margin) for n in (AROUND, REACH)),
        _log(cells.smooth(np.hypot(*system.step.T), AROUND) / scale),
    ]
