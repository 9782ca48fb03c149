"""Shifts of the scenes, and the uniform velocity that they may hide."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture
from gdiv.stack.pairing import choose_pairs
from gdiv.stack.registration import (
    find_registration,
    orbits_are_separable,
    trend_of,
)
from gdiv.stack.scene_contrast import Brightness, prepare_scenes

YEARS = np.add.outer(np.arange(3), [0, 0.06, 0.12]).ravel()
SHIFTS = np.random.default_rng(0).normal(0, 0.5, (len(YEARS), 2))
EVERYWHERE = np.ones((64, 64), bool)


def make_scenes(shifts, orbits=None):
    texture = fractal_texture(64, 0.5, 1)
    images = [ndimage.shift(texture, shift[::-1], mode="grid-wrap") for shift in shifts]
    orbits = np.zeros(len(YEARS), int) if orbits is None else np.array(orbits)
    brightness = np.exp(0.1 * np.float32(images))
    given = Brightness(brightness, YEARS, YEARS.astype(int), orbits, EVERYWHERE, ~EVERYWHERE, 10)
    return prepare_scenes(given)


def test_the_shifts_of_the_scenes_are_found():
    found = find_registration(make_scenes(SHIFTS), choose_pairs(YEARS), EVERYWHERE).shifts
    np.testing.assert_allclose(found, SHIFTS - SHIFTS.mean(0), atol=0.1)


def test_ice_that_moves_as_a_block_is_not_taken_for_shifts_but_ground_is():
    scenes = make_scenes(SHIFTS + np.outer(YEARS, [2, 0]))
    on_ice, on_ground = (
        find_registration(scenes, choose_pairs(YEARS), g) for g in (None, EVERYWHERE)
    )
    assert trend_of(scenes, on_ice.shifts)[0] == pytest.approx([0, 0], abs=0.01)
    assert trend_of(scenes, on_ground.shifts)[0][0] == pytest.approx(2, abs=0.4)


def test_orbits_that_change_with_the_year_cannot_be_told_from_motion():
    assert orbits_are_separable(make_scenes(SHIFTS, [1, 2, 2] * 3))
    assert not orbits_are_separable(make_scenes(SHIFTS, [1] * 3 + [2] * 3 + [3] * 3))


def test_years_that_lock_onto_different_layers_leave_no_steps_in_the_shifts():
    followed = np.minimum(YEARS.round(), 1)  # only the first year shows the moving layer
    scenes = make_scenes(SHIFTS + np.outer(followed, [3, 0]))
    found = find_registration(scenes, choose_pairs(YEARS), None).shifts
    assert np.abs(found.reshape(3, 3, 2).mean(1)).max() < 0.1
