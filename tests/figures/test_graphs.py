"""The figures of time show the numbers of their stack."""

import matplotlib.pyplot as plt
import numpy as np
import pytest
from known_flow import make_channel, with_years
from matplotlib.collections import QuadMesh
from yearly_maps import with_time_axis

from gdiv import figures
from gdiv.maps.areas import average_years


@pytest.fixture
def stack():
    yield with_years(make_channel())
    plt.close("all")


def test_speed_in_time_has_the_years_and_their_error_of_change(stack):
    (axis,) = figures.plot_speed_in_time(stack).axes
    np.testing.assert_allclose(axis.lines[0].get_ydata()[::3], [48, 40, 32], rtol=1e-3)
    bands = [np.ptp(band.get_paths()[0].vertices[:, 1]) for band in axis.collections]
    assert bands == pytest.approx([1, 2])
    assert "Slowed by 20" in axis.figure.get_suptitle() and "synthetic" in axis.get_title("left")


def test_a_gap_in_one_year_of_an_older_stack_is_no_change():
    steady = with_time_axis(with_years(make_channel(), dict.fromkeys([2021, 2022, 2023], 1)))
    for name in ("annual_v", "annual_vx"):
        steady[name][0, 30:70] = steady[name][1] = np.nan
    first, missing, last = average_years(steady.drop_vars("glacier_speed")).v
    assert first == pytest.approx(last, rel=1e-3) and np.isnan(missing)


def test_distance_against_time_has_each_year_and_its_difference(stack):
    axes = figures.plot_profile_in_time(stack.gdiv.profile()).axes
    for axis, expected in zip(axes, ([60, 50, 40], [10, 0, -10]), strict=False):
        rows = [np.ma.median(mesh.get_array()) for mesh in axis.findobj(QuadMesh)]
        np.testing.assert_allclose(rows, expected, atol=0.1)
