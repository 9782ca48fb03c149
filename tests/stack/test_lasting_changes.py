"""Many scenes are no evidence against a fault that all of them share."""

import numpy as np
import pytest
from passing_things import crowded_dates
from two_layers import make_cube

import gdiv
from gdiv.pixels.cells import Cells
from gdiv.stack.false_motion import find_islands

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.mark.parametrize(
    ("side", "support", "is_still_around", "is_flagged"),
    [(4, 5, True, True), (40, 5, True, False), (4, 20, True, False), (4, 5, False, False)],
    ids=["island", "large", "beyond chance", "in snow"],
)
def test_only_a_small_weak_patch_in_still_ice_is_flagged(
    side, support, is_still_around, is_flagged
):
    cells = Cells(*np.ones((2, 320, 320), bool))
    patch = ((cells.places >= 20) & (cells.places < 20 + side)).all(1)
    found = find_islands(cells, patch, ~patch & is_still_around, support * patch)
    np.testing.assert_array_equal(found, patch & is_flagged)


@pytest.mark.slow
def test_still_ice_beside_moving_ice_has_a_small_error():
    cube, moving = (
        make_cube(n, 0.5, crowded_dates(), 240, masked=False, second=1) for n in (0, 30)
    )
    cube["reflectance"][..., 210:] = moving.reflectance[..., 210:]
    still = gdiv.velocity_from_stack(cube).isel(y=slice(36, 60), x=slice(20, 70))
    assert still.v.median() < 1 and still.vx_error.median() < 5
