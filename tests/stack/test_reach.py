"""The region in which short pairs take over from long ones."""

import numpy as np
import pandas as pd
import pytest
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.pixels.cells import Cells
from gdiv.stack.short_pairs import join_region


@pytest.mark.parametrize("is_undecided", [True, False], ids=["no texture", "slow island"])
def test_a_hole_in_fast_ice_closes_unless_long_pairs_show_it(is_undecided):
    cells = Cells(*np.ones((2, 160, 320), bool))
    rows, columns = cells.places.T
    fast = (columns < 40) & (np.hypot(rows - 20, columns - 20) > 5)
    joined = cells.to_grid(join_region(cells, fast, ~fast & is_undecided))
    assert joined[20, 20] == is_undecided and not joined[:, 42:].any()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("speed", [750, 1050])
def test_ice_that_only_pairs_of_days_show_is_found_within_its_errors(speed):
    """The ice has a new texture in the second summer, and moves by 1 or 1.4 pixels in five days."""
    dates = pd.date_range("2020-08-01", periods=6, freq="5D")
    dates = dates.append(dates + pd.DateOffset(years=1))
    cube, later = (make_cube(speed, 0, dates, masked=False, second=1, seed=n) for n in (1, 7))
    cube["reflectance"][6:] = later.reflectance[6:]
    middle = gdiv.velocity_from_stack(cube).isel(MIDDLE)
    assert float(middle.vx.mean()) == pytest.approx(speed, rel=0.15)
    assert (abs(middle.vx - speed) < 2 * middle.vx_error).mean() > 0.9
