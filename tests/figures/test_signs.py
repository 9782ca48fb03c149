"""Signs on maps with diverging colours."""

import matplotlib.pyplot as plt
import numpy as np
import pytest
import xarray as xr
from figure_data import make_map

from gdiv.figures.panels import draw_signs

pytestmark = pytest.mark.usefixtures("close_figures")


@pytest.mark.filterwarnings("error")
def test_only_clear_values_are_marked_with_their_sign():
    grid = make_map()
    by_column = np.repeat([-8, 0.5, np.nan, 8], 10)
    values = xr.ones_like(grid) * xr.DataArray(by_column, {"x": grid.x})
    _, axis = plt.subplots()
    draw_signs(axis, values, 10)
    plus, minus = (1000 * marks.get_offsets()[:, 0] for marks in axis.collections)
    assert len(plus) == len(minus) > 0
    assert minus.max() < grid.x[10] and plus.min() > grid.x[29]
