"""Maps that compare matchers."""

import numpy as np
import pytest
from figure_data import make_map, make_outline, make_stakes, titles_of

from gdiv.figures import plot_differences, plot_mosaics, plot_speeds

pytestmark = pytest.mark.usefixtures("close_figures")

IMAGE = np.random.default_rng(0).normal(size=(40, 40))


def test_speed_maps_share_one_colour_bar():
    data = make_map()
    speeds = {"dis": data.values, "raft": data.values}
    figure = plot_speeds(speeds, data, 50)
    *panels, bar = figure.axes
    assert titles_of(panels) == ["DIS", "RAFT hybrid"]
    assert all(panel.images[-1].get_clim() == (0, 50) for panel in panels)
    assert bar.get_ylabel() == "speed (m/yr)"


def test_mosaics_follow_the_scene_and_its_stakes():
    speeds = {"horn-schunck": make_map(), "raft": make_map()}
    figure = plot_mosaics(speeds, make_stakes(), make_outline(), IMAGE, 50)
    assert titles_of(figure.axes[:3]) == ["scene and stakes", "Horn-Schunck", "RAFT hybrid"]
    first, _ = figure.axes[0].collections[-1].get_offsets().tolist()
    assert first == pytest.approx([340.15, 5089.8], abs=1e-3), "kilometres"
    for no_stakes in (None, make_stakes()[:0]):
        figure = plot_mosaics(speeds, no_stakes, make_outline(), IMAGE, 50)
        assert titles_of(figure.axes[:1]) == ["scene"]


def test_differences_have_symmetric_colour_limits():
    speeds = {"raft": make_map(30), "dis": make_map(20), "horn-schunck": make_map(31)}
    figure = plot_differences(speeds, "raft", IMAGE)
    *panels, bar = figure.axes
    assert titles_of(panels) == ["DIS − RAFT hybrid", "Horn-Schunck − RAFT hybrid"]
    low, high = panels[0].images[-1].get_clim()
    assert low == -high
    assert high == pytest.approx(9.5, abs=0.5)
    assert panels[0].images[-1].get_array().min() == -10, "DIS is slower"
    assert bar.get_ylabel() == "speed difference (m/yr)"
