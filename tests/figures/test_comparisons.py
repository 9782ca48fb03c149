"""Rows of maps, and the graph of the speed at the stakes."""

import numpy as np
import pytest
import xarray as xr
from figure_data import legend_of, make_map, make_outline, make_stake_table, make_stakes, titles_of

from gdiv.figures import plot_mosaics, plot_stakes
from gdiv.figures.comparisons import plot_speed_row
from gdiv.study.published import paper_stakes


def test_stakes_show_the_difference_from_the_measured_speed_of_every_method():
    table = make_stake_table()
    figure = plot_stakes(table)
    (axis,) = figure.axes
    assert axis.get_ylabel() == "estimated − measured (m/yr)"
    assert legend_of(figure) == ["RAFT, joint", "Stack"]
    labels = [label.get_text() for label in axis.get_xticklabels()]
    assert labels == ["A\n10.0", "B\n20.0"]
    bars, joint, _, stack = axis.collections
    joint, stack = joint.get_offsets(), stack.get_offsets()
    lengths = [np.ptp(segment[:, 1]) for segment in bars.get_segments()]
    assert lengths == [2, 4], "error bars of one sigma in both directions"
    assert joint[:, 1].tolist() == [-1, 1]
    assert stack[:, 1].tolist() == [0, 0]
    assert joint[0, 0] < stack[0, 0], "points of one stake lie side by side"


def test_the_stakes_of_the_paper_are_drawn_beside_ours_on_the_same_scale():
    figure = plot_stakes(make_stake_table(), paper_stakes())
    ours, paper = figure.axes
    assert "real" in paper.get_title("left")
    assert ours.get_ylim() == paper.get_ylim()
    assert paper.collections[-1].get_offsets()[-1, 1] == pytest.approx(29.97 - 40.43)
    handles = figure.legends[0].legend_handles
    shapes = {handle.get_paths()[0].vertices.tobytes() for handle in handles}
    assert len(shapes) == len(handles) == 4, "methods can be distinguished without colour"


def test_names_of_stakes_are_not_read_as_mathematics():
    name = r"$\frac$"
    figure = plot_stakes(make_stake_table().replace("A", name))
    figure.canvas.draw()
    assert figure.axes[0].get_xticklabels()[0].get_text().startswith(r"\$\frac\$")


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


IMAGE = np.random.default_rng(0).normal(size=(40, 40))


def test_mosaics_follow_the_scene_and_its_stakes():
    speeds = {"joint-labels": make_map(), "joint-raft": make_map()}
    figure = plot_mosaics(speeds, make_stakes(), make_outline(), IMAGE, 50)
    assert titles_of(figure.axes[:3]) == ["scene and stakes", "Labels, joint", "RAFT, joint"]
    first, _ = figure.axes[0].collections[-1].get_offsets().tolist()
    assert first == pytest.approx([340_150, 5_089_800], abs=1)
    for no_stakes in (None, make_stakes()[:0]):
        figure = plot_mosaics(speeds, no_stakes, make_outline(), IMAGE, 50)
        assert titles_of(figure.axes[:1]) == ["scene"]
