"""Scale bar and north arrow."""

import pytest
from figure_data import make_map

from gdiv.figures.panels import draw_image, draw_scale_bar, make_panels

pytestmark = pytest.mark.usefixtures("close_figures")


def draw_map(data):
    """Draw a map with its scale bar; return the panel."""
    _, (axis,) = make_panels(1, data)
    draw_image(axis, data.values, data, "speed")
    draw_scale_bar(axis)
    return axis


def test_the_scale_bar_has_a_round_length_and_north_is_up():
    axis = draw_map(make_map())
    assert [text.get_text() for text in axis.texts] == ["0.1 km", "N"]
    left, right = axis.lines[0].get_xdata()
    assert right - left == pytest.approx(0.1)


def test_short_scale_bars_are_in_metres():
    axis = draw_map(make_map(size=8))
    assert axis.texts[0].get_text() == "20 m"
