"""Shifts of the scenes, and the uniform velocity that they may hide."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.pixels.cells import Cells
from gdiv.pixels.textures import fractal_texture
from gdiv.stack.drift import drift_of_seasons, find_rest, little_ground_at_rest
from gdiv.stack.pairing import choose_pairs
from gdiv.stack.registration import find_registration, orbits_are_separable, trend_of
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


def test_more_scenes_of_the_same_seasons_leave_their_drift():
    for scenes in (1, 10):
        seasons = np.repeat([0, 1], scenes)
        assert drift_of_seasons(1.0 * seasons, seasons) == pytest.approx(0.5 * 2**0.5)


def test_one_season_has_the_drift_of_its_two_halves():
    years = np.array([0, 0.01, 0.2, 0.21])
    assert drift_of_seasons(years, np.zeros(4, int)) == pytest.approx(0.5 * 2**0.5 / 0.2)


CELLS = Cells(np.zeros((80, 400), bool), np.ones((80, 400), bool))
GROUND = np.ones(CELLS.count, bool)
#: Ice on 70 % of the ground, with the profile of a valley, and a top speed of one.
NEIGHBOUR = (1 - (CELLS.places[:, 1] / 35 - 1) ** 4).clip(0)


def rest_beside(speed, trend_error, noise=0.05):
    """Find the rest in scenes that were registered on the neighbour."""
    velocity = np.random.default_rng(0).normal(0, noise, (CELLS.count, 2))
    velocity[:, 0] += speed * (NEIGHBOUR - 1)
    return find_rest(CELLS, velocity, GROUND, 1.0, np.array([speed, 0]), trend_error)


@pytest.mark.parametrize("speed", [0.5, 0.8, 3])
def test_the_ground_at_rest_is_the_one_that_the_geolocation_favours(speed):
    assert rest_beside(speed, 0.15).drift == pytest.approx([-speed, 0], abs=0.05)


def test_the_error_covers_a_second_ground_only_if_the_geolocation_allows_it():
    assert rest_beside(0.8, 2.0).error > 0.8 / 3
    assert rest_beside(3, 0.15).error < 0.15 and rest_beside(0, 2.0).error < 0.02


def test_ground_that_does_not_agree_has_no_rest():
    assert not rest_beside(0, 0.2, noise=3).cells.any()


@pytest.mark.parametrize(("still", "moving", "found"), [(60, 20, 60), (60, 70, 0), (30, 0, 0)])
def test_little_ground_needs_a_still_majority_of_some_size(still, moving, found):
    velocity = np.repeat([[0.1, 0], [2, 0]], [still, moving], 0)
    assert little_ground_at_rest(velocity, np.ones(len(velocity), bool), 1.0).sum() == found
