"""Motion of less than a pixel, and checks that must not favour any motion."""

from dataclasses import replace

import numpy as np
import pytest

from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.stack.estimates.creep import measure_creep
from gdiv.velocity.stack.estimates.scaled_balance import estimate_flow
from gdiv.velocity.stack.inputs.pairs import choose_pairs
from gdiv.velocity.stack.inputs.scenes import Brightness, prepare_scenes
from gdiv.velocity.stack.inputs.timeline import Timeline
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.model import _register
from gdiv.velocity.stack.solver.support import Support

CLEAR = Tongue(half_width=45, life=20, standing=0.3, noise=0.5, scenes=3, masked=True)
STILL = replace(CLEAR, speed=1e-4)


def register(tongue, drift=0.0):
    """Place the scenes, and then let them drift downstream by some pixels per year."""
    cube = tongue.render()
    years = (cube.time - cube.time[0]).dt.days.values / 365.25
    seasons, masks = cube.time.dt.year.values, (cube.glacier.values, cube.stable.values)
    given = Brightness(cube.reflectance.values, years, seasons, cube.orbit.values, *masks, 10.0)
    stack = Stack(prepare_scenes(given), choose_pairs(years), stationary=True, physics=True)
    state = _register(stack, stack.pairs, Timeline(years, seasons))
    shifts = state.placement.shifts - np.outer(years, [drift, 0])
    return replace(state, placed=replace(state.placement, shifts=shifts).apply(stack.scenes))


@pytest.mark.parametrize("drift", [-0.2, 0.2])
def test_creep_is_a_close_lower_bound_however_the_scenes_drift(drift):
    tongue = replace(CLEAR, speed=0.3)
    state = register(tongue, drift)
    east, north = map(state.stack.cells.average, tongue.truth(1) / tongue.pixel)
    creep = measure_creep(state, state.stack.pairs, np.column_stack([east, -north]))
    assert 0.6 < creep.speed < 1 and creep.error < 0.15


@pytest.mark.parametrize("drift", [0.3, 0.6])
def test_still_ice_in_drifting_scenes_gets_no_estimate(drift):
    matched, creeping = estimate_flow(register(STILL, drift), np.inf)
    assert not matched.velocity.any() and abs(creeping.score) < 2


@pytest.mark.parametrize("is_same", [True, False], ids=["one orbit", "two orbits"])
def test_a_single_pair_cannot_confirm_creep(is_same):
    state = register(replace(CLEAR, speed=0.3))
    orbits = state.placed.orbits
    pairs = [n for n in state.stack.main if (orbits[n.first] == orbits[n.second]) == is_same]
    assert measure_creep(state, pairs[:1], state.stack.balance).error == np.inf


def test_a_motion_and_its_reverse_cannot_both_have_support():
    state = register(STILL)
    stack = state.stack
    forward, reverse = (
        Support(stack, state.placed, stack.pairs, sign * stack.balance, stack.cells.ice).held_out
        for sign in (1, -1)
    )
    assert forward.any() and forward == pytest.approx(-reverse)
