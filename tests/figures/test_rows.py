"""Rows of maps."""

import numpy as np
import pytest
import xarray as xr

from gdiv.figures.rows import plot_speed_row


@pytest.mark.parametrize(("shape", "rows"), [((90, 40), 1), ((40, 40), 1), ((10, 40), 3)])
def test_maps_share_a_linear_scale_and_their_titles_stay_apart(shape, rows):
    speed = xr.DataArray(np.ones(shape), {"y": -np.arange(shape[0]), "x": np.arange(shape[1])})
    titles = [f"Horn-Schunck, paper's method\nerror {n}.0 m/yr" for n in range(6)]
    figure = plot_speed_row(dict.fromkeys(titles, speed), 100)
    figure.canvas.draw()
    axes = [axis for axis in figure.axes if axis.images]
    assert {axis.images[0].norm(25) for axis in axes} == {0.25}
    assert len({round(axis.bbox.y0) for axis in axes}) == rows
    boxes = [axis.get_tightbbox() for axis in axes]
    assert [box.count_overlaps(boxes) for box in boxes] == [1] * 6
