"""Ice is still only on the evidence of every year."""

import re

import numpy as np
import pandas as pd
import pytest
from passing_things import crowded_dates
from two_layers import make_cube

import gdiv

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
DATES = crowded_dates(scenes=10)


def solve_slip(metres, year):
    """Solve a slope that rests, but for one slip in the winter before a year."""
    clock = DATES[0] + pd.to_timedelta(365 * (DATES.year >= year), "D")
    cube = make_cube(metres, 0.4, clock, masked=False, second=1)
    return gdiv.velocity_from_stack(cube.assign_coords(time=("scene", DATES)))


@pytest.mark.parametrize(("metres", "year"), [(40, 2023), (15, 2021), (120, 2022)])
def test_a_slope_that_slips_once_is_not_still_and_its_year_is_named(metres, year):
    velocity = solve_slip(metres, year)
    assert "still_below" not in velocity.attrs
    assert re.search(f"not (steady )?in {year}, as in a (slip|surge)", velocity.notes)


def test_a_slip_beyond_the_search_is_no_stillness_either():
    assert "still_below" not in solve_slip(450, 2023).attrs


def test_a_slip_of_a_third_of_a_pixel_lies_within_the_errors_of_its_year():
    year = gdiv.annual_velocity(solve_slip(3.5, 2023)).sel(year=2023)[["vx", "vx_error"]]
    middle = year.isel(y=slice(36, 60), x=slice(30, -30)).median()
    assert abs(middle.vx - 3.5) < 2.5 * middle.vx_error < 10


def test_a_snowy_summer_between_two_that_match_leaves_the_ice_still():
    cube = make_cube(0, 0.4, DATES, masked=False, second=1)
    snow = 0.4 * 1.1 ** np.random.default_rng(0).normal(size=cube.reflectance.shape)
    is_covered = (cube.time.dt.year == 2021) & cube.glacier
    cube["reflectance"] = cube.reflectance.where(~is_covered, snow)
    assert gdiv.velocity_from_stack(cube).still_below < 5


def test_still_ice_beside_moving_ice_has_a_small_error():
    cube, moving = (
        make_cube(n, 0.5, crowded_dates(), 240, masked=False, second=1) for n in (0, 30)
    )
    cube["reflectance"][..., 210:] = moving.reflectance[..., 210:]
    still = gdiv.velocity_from_stack(cube).isel(y=slice(36, 60), x=slice(20, 70))
    assert still.v.median() < 1 and still.vx_error.median() < 5
