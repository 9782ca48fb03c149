"""The region in which short pairs take over from long ones."""

import numpy as np
import pytest

from gdiv.pixels.cells import Cells
from gdiv.stack.short_pairs import join_region


@pytest.mark.parametrize("is_undecided", [True, False], ids=["no texture", "slow island"])
def test_a_hole_in_fast_ice_closes_unless_long_pairs_show_it(is_undecided):
    cells = Cells(*np.ones((2, 160, 320), bool))
    rows, columns = cells.places.T
    fast = (columns < 40) & (np.hypot(rows - 20, columns - 20) > 5)
    joined = cells.to_grid(join_region(cells, fast, ~fast & is_undecided))
    assert joined[20, 20] == is_undecided and not joined[:, 42:].any()
