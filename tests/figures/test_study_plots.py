"""Figures of the study site, its scenes and the methods at work."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
from dask.diagnostics.profile import TaskData
from known_flow import make_channel, point

from gdiv.figures import plot_pyramid, plot_scenes, plot_schedule, plot_site, plot_timeline


def list_rows(axis):
    """Name the row of each mark of a timeline: first of the used scenes, then of the others."""
    names = [label.get_text() for label in axis.get_yticklabels()]
    return [names[int(row)] for marks in axis.collections for _, row in marks.get_offsets()]


def test_the_timeline_has_a_row_for_each_cause_and_prints_no_label_over_another():
    causes = ["enough clearer scenes", "cloud", "cloud", "shadow", "no data", "", None]
    dates = pd.date_range("2020-07-01", periods=len(causes))
    scenes = pd.DataFrame({"date": dates, "cause": causes})
    figure = plot_timeline(scenes.assign(season_year=2020, verdict="drop"))
    (axis,) = figure.axes
    assert list_rows(axis) == [*causes[:-2], "other", "other"]
    figure.draw_without_rendering()
    boxes = [text.get_window_extent() for text in (*axis.get_yticklabels(), *axis.texts)]
    assert all(box.count_overlaps(boxes) == 1 for box in boxes)


def test_the_timeline_has_one_panel_per_season_and_short_reasons():
    scenes = pd.DataFrame(
        {
            "date": pd.to_datetime(["2020-07-01", "2020-08-01", "2021-07-01", "2021-08-01"]),
            "season_year": [2020, 2020, 2021, 2021],
            "verdict": ["use", "drop", "drop", "drop"],
            "cause": ["", "snow", "unreadable", ""],
        }
    )
    axes = plot_timeline(scenes).axes
    assert [list_rows(axis) for axis in axes] == [["used", "snow"], ["unreadable", "other"]]
    first, second = (axis.get_xlim()[0] for axis in axes)
    assert second - first == 365, "the dates must be aligned, also after a leap day"
    assert len(plot_timeline(scenes[:1]).axes[0].get_xticks()) >= 2, "also for a single day"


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
    coarsest, middle, finest = (panel.images[0].get_array() for panel in figure.axes[3:6])
    assert (coarsest.shape, finest.shape) == ((8, 8), (30, 30)), "padding is cut off"
    assert (coarsest.max(), middle.max(), finest.max()) == (4, 2, 1)


@pytest.mark.slow
def test_the_site_has_its_stakes_and_its_globe_and_names_are_no_mathematics():
    scene, name = make_channel().v, r"$\frac$"
    outline = gpd.GeoDataFrame(geometry=[point(0, 0).buffer(200)], crs=32632)
    stakes = gpd.GeoDataFrame({"name": [name]}, geometry=[point(0, 0)], crs=32632).to_crs(4326)
    site = plot_site(scene.values, scene, outline, stakes, name)
    for figure in (site, plot_scenes({name: scene})):
        figure.canvas.draw()
        assert figure.axes[0].get_title("left") == r"\$\frac\$"
    marked = np.ravel(site.axes[0].child_axes[0].lines[0].get_data())
    assert marked == pytest.approx(stakes.geometry[0].coords[0])
