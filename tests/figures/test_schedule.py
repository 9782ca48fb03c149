"""Figure of the tasks that Dask has computed."""

from dask.diagnostics.profile import TaskData

from gdiv.figures import plot_schedule


def test_tasks_are_bars_in_the_row_of_their_thread(close_figures):
    times = [(100, 102, 7), (100, 103, 9), (102, 102.0001, 7), (102.5, 104, 7)]
    (axis,) = plot_schedule([TaskData("task", None, *each) for each in times]).axes
    bars = [(bar.get_x(), bar.get_width(), round(bar.get_center()[1])) for bar in axis.patches]
    assert bars == [(0, 2, 1), (0, 3, 2), (2.5, 1.5, 1)]
