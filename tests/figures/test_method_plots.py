"""Figures of the methods at work."""

import numpy as np
import pandas as pd
import pytest
from dask.diagnostics.profile import TaskData
from figure_data import legend_of, titles_of

from gdiv.figures import plot_learning, plot_pyramid, plot_schedule, plot_tiles


@pytest.fixture(scope="module")
def samples():
    """Three pairs of images, each with its labels."""
    return np.random.default_rng(0).normal(size=(3, 2, 2, 32, 32))


def test_tiles_state_their_difference(samples):
    predictions = [flow + np.array([3.0, 4.0])[:, None, None] for _, flow in samples]
    figure = plot_tiles(samples, predictions, factor=2.0, max_speed=20)
    *panels, speed, difference = figure.axes
    titles = [axis.get_title() for axis in panels[:4]]
    assert titles == ["secondary − reference", "Horn-Schunck (label)", "RAFT", "difference"]
    stated = [axis.get_xlabel() for axis in panels[3::4]]
    assert stated == ["RMS 10.00 m/yr"] * 3
    assert speed.get_xlabel() == "speed (m/yr)"
    assert difference.get_xlabel() == "difference (m/yr)"
    shown = panels[3].images[0].get_array()
    assert np.allclose(shown, 10), "the length of the difference, in m/yr"


def test_learning_curves_have_logarithmic_scales_and_baselines():
    history = pd.DataFrame(
        {"network": ["a", "a", "b", "b"], "step": [1, 2] * 2, "loss": 0.5, "validation": 0.2}
    )
    figure = plot_learning(history, {"zero motion": 1.0})
    left, right = figure.axes
    assert left.get_yscale() == right.get_yscale() == "log"
    assert left.get_ylabel() == "training loss (px)"
    assert right.get_ylabel() == "distance from labels on\nvalidation tiles (px)"
    assert left.get_xlabel() == right.get_xlabel() == "training step"
    assert all(tick.is_integer() for tick in left.get_xticks())
    assert legend_of(figure) == ["a", "b", "zero motion"]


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
