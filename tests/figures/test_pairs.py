"""Figures of image pairs."""

import numpy as np
import pandas as pd
import pytest
from figure_data import legend_of, titles_of

from gdiv.figures import plot_pair_network, plot_pyramid


def test_the_network_has_one_row_per_orbit_and_counts_used_pairs():
    scenes = pd.DataFrame(
        {"id": list("abcd"), "date": pd.to_datetime(["2020-07-01", "2020-08-01"] * 2)}
        | {"orbit": [65, 65, 108, 108], "verdict": ["use"] * 3 + ["drop"]}
    )
    pairs = pd.DataFrame(
        {"reference": ["a", "a"], "secondary": ["b", "c"], "set": ["train", "validation"]}
        | {"verdict": ["use", "drop"]}
    )
    (axis,) = plot_pair_network(scenes, pairs).axes
    assert [label.get_text() for label in axis.get_yticklabels()] == ["orbit 65", "orbit 108"]
    assert legend_of(axis) == ["train (1 pair)", "validation (0 pairs)", "dropped pairs"]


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
