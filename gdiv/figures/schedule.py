"""Figure of the tasks that Dask has computed."""

from collections.abc import Sequence
from typing import Any

import matplotlib.pyplot as plt
from matplotlib.figure import Figure

from gdiv.figures.style import BLUE, FIGURE_WIDTH, styled

__all__ = ["plot_schedule"]

#: Shortest task that is drawn, as a fraction of the whole time; the others would hide it.
MIN_DURATION = 0.003


@styled()
def plot_schedule(tasks: Sequence[Any]) -> Figure:
    """Plot when each thread computed which task.

    Parameters
    ----------
    tasks : sequence of dask.diagnostics.profile.TaskData
        The ``results`` of a `dask.diagnostics.Profiler`; at least one.

    Returns
    -------
    matplotlib.figure.Figure
        One row per thread, and one bar per task.
    """
    start = min(task.start_time for task in tasks)
    duration = max(task.end_time for task in tasks) - start
    threads = list(dict.fromkeys(task.worker_id for task in tasks))
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 1.1 + 0.3 * len(threads)))
    for task in tasks:
        seconds = task.end_time - task.start_time
        if seconds >= MIN_DURATION * duration:
            row = threads.index(task.worker_id) + 1
            axis.barh(row, seconds, left=task.start_time - start, color=BLUE, edgecolor="white")
    axis.set(xlabel="time (s)", ylabel="thread", yticks=range(1, len(threads) + 1))
    axis.set_title(f"{len(tasks)} Dask tasks; the shortest are not drawn", loc="left")
    return figure
