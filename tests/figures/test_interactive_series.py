"""Time series below the interactive map."""

import numpy as np
import pytest
from bokeh.models import TabPanel, Tabs
from bokeh.plotting import figure
from figure_data import make_series

from gdiv.figures import interactive
from gdiv.figures.interactive import connect_series, draw_series


@pytest.fixture
def series():
    """Time series without data in the first rows."""
    series = make_series()
    series.vx[:, :5] = np.nan
    return series


@pytest.fixture
def connect(series):
    """Connect the series of two methods with a map of three tabs."""

    def connect(**changed):
        tabs = Tabs(tabs=[TabPanel(child=figure(), title=title) for title in "abc"])
        both = {"stack": series, "truth": changed.get("truth", series)}
        of_tab = ["stack", "stack", "truth"]
        return connect_series(tabs, draw_series(series, 40), both, of_tab, 40), tabs

    return connect


def test_fast_ice_is_drawn_first_with_its_error(series):
    plot, lines = draw_series(series, 40)
    assert lines.data["speed"].tolist() == [10, 20]
    assert lines.data["high"].tolist() == [13, 23]
    assert plot.y_range.end == 40
    assert plot.yaxis.axis_label == "speed (m/yr)"


def test_the_axis_includes_the_whole_band(series):
    plot, _ = draw_series(series, 21)
    assert plot.y_range.end > 23


def test_the_axis_includes_a_series_without_errors(series):
    plot, _ = draw_series(series.assign(error=series.error * np.nan), 15)
    assert plot.y_range.end > 20


def test_an_outlier_is_not_drawn_first(series):
    series.vx[:, -1, 0] = 25
    _, lines = draw_series(series, 40)
    assert lines.data["speed"].tolist() == [10, 20]


def test_each_tab_has_the_series_of_its_method(connect, series):
    on_change, tabs = connect(truth=2 * series)
    assert on_change.args["of_tab"] == [0, 0, 1]
    assert on_change.args["labels"] == ["Stack", "truth"]
    assert on_change.args["speeds"][1].max() == 2 * on_change.args["speeds"][0].max()
    assert on_change in tabs.js_property_callbacks["change:active"]
    assert all(on_change in tab.child.js_event_callbacks["tap"] for tab in tabs.tabs)


def test_pixels_without_data_have_no_series(connect):
    on_change, _ = connect()
    assert len(on_change.args["x"][0]) == 35 * 40
    assert on_change.args["x"][0].min() == 340_000
    assert on_change.args["y"][0].max() == 5_089_950
    assert len(on_change.args["speeds"][0]) == 2 * 35 * 40
    assert on_change.args["reach"][0] == 20


def test_large_maps_are_thinned(connect, monkeypatch):
    monkeypatch.setattr(interactive, "MAX_VALUES", 3200)
    on_change, _ = connect()
    assert 0 < sum(map(len, on_change.args["speeds"] + on_change.args["errors"])) <= 3200
    assert on_change.args["reach"][0] == 40


def test_a_map_without_data_has_an_empty_series(series):
    plot, lines = draw_series(series * np.nan, 40)
    assert np.isnan(lines.data["speed"]).all()
    assert plot.y_range.end == 40
