"""Only ground that is at rest may fix the drift of the scenes."""

import numpy as np
import pandas as pd
import pytest
from two_layers import DATES, MIDDLE, make_cube, render_flow

import gdiv
from gdiv.maps.flags import is_trusted
from gdiv.pixels.cells import Cells
from gdiv.stack.drift import find_rest, little_ground_at_rest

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


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("summers", [3, 5])
def test_slow_ice_beside_the_outline_does_not_slow_the_glacier(summers):
    days = ("07-20", "08-15", "09-10")
    dates = pd.to_datetime([f"{2019 + n}-{day}" for n in range(summers) for day in days])
    rows, columns = np.indices((128, 160))
    ice = abs(rows - 63.5) < 26
    neighbour = ~ice * (1 - (columns / 56 - 1) ** 4).clip(0)
    speed = 30 * (1 - ((rows - 63.5) / 26) ** 4) * ice + 8 * neighbour
    cube = render_flow(speed, ice, dates)
    middle = gdiv.velocity_from_stack(cube).isel(y=slice(56, 72), x=slice(30, -30))
    assert float(middle.vx.mean()) == pytest.approx(30, abs=2)


@pytest.mark.parametrize(("still", "moving", "found"), [(60, 20, 60), (60, 70, 0), (30, 0, 0)])
def test_little_ground_needs_a_still_majority_of_some_size(still, moving, found):
    velocity = np.repeat([[0.1, 0], [2, 0]], [still, moving], 0)
    assert little_ground_at_rest(velocity, np.ones(len(velocity), bool), 1.0).sum() == found


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_stationary_layer_under_fast_ice_lets_slow_ice_be_trusted_without_ground():
    """By their geolocation alone, two scenes could be misplaced by the slower motion."""
    cube, slow = (make_cube(speed, 0.7, DATES[[0, 3]], width=240, second=1) for speed in (50, 22))
    cube["reflectance"][..., 120:] = slow.reflectance[..., 120:]
    part = gdiv.velocity_from_stack(cube).isel(MIDDLE | {"x": slice(160, 220)})
    assert float(part.vx.mean()) == pytest.approx(22, abs=3)
    assert is_trusted(part["flags"]).mean() > 0.8
