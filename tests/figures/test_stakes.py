"""Graph of the speed at the stakes."""

import numpy as np
import pytest
from figure_data import legend_of, make_stake_table

from gdiv.figures import plot_stakes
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
