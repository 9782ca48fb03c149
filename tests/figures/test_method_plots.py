"""Figures of the methods at work."""

import numpy as np
import pytest
from dask.diagnostics.profile import TaskData
from figure_data import titles_of

from gdiv.figures import plot_pyramid, plot_schedule


def test_tasks_are_bars_in_the_row_of_their_thread():
    times = [(100, 102, 7), (100, 103, 9), (102, 102.0001, 7), (102.5, 104, 7)]
    (axis,) = plot_schedule([TaskData("task", None, *each) for each in times]).axes
    bars = [(bar.get_x(), bar.get_width(), round(bar.get_center()[1])) for bar in axis.patches]
    assert bars == [(0, 2, 1), (0, 3, 2), (2.5, 1.5, 1)]


def test_levels_are_drawn_in_pixels_of_the_full_image():
    levels = [
        (np.zeros((side, side)), np.ones((side, side)), np.zeros((side, side)))
        for side in (8, 16, 32)
    ]
    figure = plot_pyramid(levels, (30, 30), 4.0)
    *panels, bar = figure.axes
    assert titles_of(panels[:3]) == ["1/4 resolution", "1/2 resolution", "full resolution"]
    coarsest, middle, finest = (panel.images[0].get_array() for panel in panels[3:])
    assert coarsest.shape == (8, 8)
    assert finest.shape == (30, 30), "padding is cut off"
    assert (coarsest.max(), middle.max(), finest.max()) == (4, 2, 1)
    assert bar.get_ylabel() == "displacement (px)"
    figure.draw_without_rendering()
    above, below = panels[2].get_position(), panels[5].get_position()
    assert above.x0 == pytest.approx(below.x0), "the bar does not shift one of the rows"
