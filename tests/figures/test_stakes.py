"""Graphs of speed."""

import numpy as np
import pandas as pd
import pytest
from figure_data import legend_of, make_stake_table
from matplotlib.dates import num2date

from gdiv.catalog import load_catalog
from gdiv.figures import plot_profile, plot_series, plot_stakes
from gdiv.study.published import paper_stakes


def test_stakes_show_the_difference_from_the_measured_speed_of_every_matcher():
    table = make_stake_table()
    figure = plot_stakes(table)
    (axis,) = figure.axes
    assert axis.get_ylabel() == "estimated − measured (m/yr)"
    assert legend_of(figure) == ["DIS", "RAFT hybrid"]
    labels = [label.get_text() for label in axis.get_xticklabels()]
    assert labels == ["A\n10.0", "B\n20.0"]
    bars, dis, _, raft = axis.collections
    dis, raft = dis.get_offsets(), raft.get_offsets()
    lengths = [np.ptp(segment[:, 1]) for segment in bars.get_segments()]
    assert lengths == [2, 4], "error bars of one sigma in both directions"
    assert dis[:, 1].tolist() == [-1, 1]
    assert raft[:, 1].tolist() == [0, 0]
    assert dis[0, 0] < raft[0, 0], "points of one stake lie side by side"


def test_the_stakes_of_the_paper_are_drawn_beside_ours_on_the_same_scale():
    figure = plot_stakes(make_stake_table(), paper_stakes())
    ours, paper = figure.axes
    assert "real" in paper.get_title("left")
    assert ours.get_ylim() == paper.get_ylim()
    assert paper.collections[-1].get_offsets()[-1, 1] == pytest.approx(29.97 - 40.43)
    handles = figure.legends[0].legend_handles
    shapes = {handle.get_paths()[0].vertices.tobytes() for handle in handles}
    assert len(shapes) == len(handles) == 4, "methods can be distinguished without colour"


def test_profiles_show_the_error_of_the_highlighted_matcher():
    table = pd.DataFrame({"distance": [0.0, 1.0], "speed": [10.0, 20.0], "error": [1.0, 2.0]})
    stakes = pd.DataFrame({"name": ["A"], "distance": [0.5], "speed": [14.0]})
    slower = table.assign(speed=table.speed - 2)
    above, below = plot_profile({"dis": slower, "raft": table}, stakes, "raft").axes
    assert below.get_xlabel() == "distance along the centreline (km)"
    assert above.get_ylabel() == "speed (m/yr)"
    assert legend_of(above) == ["RAFT hybrid", "1 sigma", "stakes"]
    assert below.get_title("left").startswith("difference from RAFT hybrid (m/yr)")
    assert below.get_ylabel() == "DIS"
    assert below.lines[-1].get_ydata().tolist() == [-2, -2]
    band = above.collections[0].get_paths()[0].get_extents()
    assert (band.ymin, band.ymax) == (9, 22)


def test_series_show_measured_speeds_where_there_are_any():
    dates = pd.to_datetime(["2020-08-01", "2020-09-01", "2021-08-01"])
    table = pd.DataFrame(
        {"name": ["A", "A", "B", "B"], "start": [*dates[:2]] * 2, "end": [*dates[1:]] * 2}
        | {"speed": [10.0, 12.0, 20.0, 22.0], "error": [1.0, 2.0, 1.0, 2.0]}
    )
    measured = pd.DataFrame({"name": ["A"], "year": [2021], "speed": [11.0]})
    season = load_catalog().glaciers["mer-de-glace"].season
    (axis,) = plot_series(table, measured, season).axes
    assert axis.get_ylabel() == "speed (m/yr)"
    assert legend_of(axis) == ["from the images", "measured at the stake"]
    assert [(text.get_text(), text.xy[1]) for text in axis.texts] == [("A", 12), ("B", 22)]
    opacity = axis.collections[0].get_alpha()
    assert opacity[0] > opacity[1], "an interval with a larger error is fainter"
    (survey,) = (
        line for line in axis.lines if line.get_linestyle() == "--" and line.get_xdata().size
    )
    surveys = [season.dates(year)[1] for year in (2020, 2021)]
    assert [date.date() for date in num2date(survey.get_xdata())] == surveys
    (axis,) = plot_series(table, measured[:0], season).axes
    assert legend_of(axis) == ["from the images"]


def test_names_of_stakes_are_not_read_as_mathematics():
    name = r"$\frac$"
    table = pd.DataFrame({"distance": [0.0, 1.0], "speed": 10.0, "error": 1.0})
    stakes = pd.DataFrame({"name": [name], "distance": 0.5, "speed": 14.0})
    plot_profile({"raft": table, "dis": table}, stakes, "raft").canvas.draw()
    figure = plot_stakes(make_stake_table().replace("A", name))
    figure.canvas.draw()
    assert figure.axes[0].get_xticklabels()[0].get_text().startswith(r"\$\frac\$")
