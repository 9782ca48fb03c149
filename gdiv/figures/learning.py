"""Figures of making labels and training: Dask's tasks, learning curves and predictions."""

from collections.abc import Sequence
from itertools import cycle
from typing import TYPE_CHECKING, Any

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator, NullLocator, StrMethodFormatter

from gdiv.figures.panels import (
    BLUE,
    FIGURE_WIDTH,
    GREY,
    INK,
    MARKERS,
    NO_DATA,
    NO_VALUE,
    PALETTE,
    QUANTITY,
    SPEED,
    draw_colour_bar,
    draw_pixel_scale,
    styled,
)
from gdiv.pixels.arrays import Flow

if TYPE_CHECKING:
    from gdiv.raft.pair_samples import Sample

LINE_STYLES = ("--", ":", "-.")
DIFFERENCE_SCALE = 3  # the last colour of a difference is three times the largest RMS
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


@styled()
def plot_learning(history: pd.DataFrame, lines: dict[str, float]) -> Figure:
    """Plot training loss and validation error over the training steps.

    Parameters
    ----------
    history : pandas.DataFrame
        ``network``, ``step``, ``loss`` and ``validation`` (mean endpoint error), in pixels.
    lines : dict of str to float
        Validation errors in pixels for comparison, by name; drawn as horizontal lines.

    Returns
    -------
    matplotlib.figure.Figure
        Two panels with logarithmic scales, one line per network.
    """
    figure, (left, right) = plt.subplots(1, 2, figsize=(FIGURE_WIDTH, 3.2))
    networks = history.groupby("network", sort=False)
    for colour, marker, (name, rows) in zip(cycle(PALETTE), cycle(MARKERS), networks):
        line = {"color": colour, "marker": marker, "ms": 7, "mfc": "none"}
        left.plot(rows.step, rows.loss, **line)
        right.plot(rows.step, rows.validation, label=name, **line)
    for style, (name, value) in zip(cycle(LINE_STYLES), lines.items()):
        right.axhline(value, color=INK, ls=style, lw=1, label=name)
    left.set(xlabel="training step", ylabel="training loss (px)", yscale="log")
    right.set(xlabel="training step", yscale="log")
    for axis in (left, right):
        axis.locator_params(axis="x", integer=True)
        axis.yaxis.set_major_locator(LogLocator(subs=(1, 1.5, 2, 3, 5, 7)))
        axis.yaxis.set_major_formatter(StrMethodFormatter("{x:g}"))
        axis.yaxis.set_minor_locator(NullLocator())
    right.set_ylabel("distance from labels on\nvalidation tiles (px)")
    figure.legend(*right.get_legend_handles_labels(), loc="outside lower center", ncols=4)
    return figure


@styled()
def plot_tiles(
    samples: Sequence["Sample"], predictions: Sequence[Flow], factor: float, max_speed: float
) -> Figure:
    """Plot test samples: image difference, label, prediction and their difference (Figure 2).

    Parameters
    ----------
    samples : sequence of (pair, flow)
        Reference and secondary ``(2, H, W)``, and labels ``(2, H, W)`` in pixels; NaN is no label.
    predictions : sequence of ndarray, shape (2, H, W)
        Flow predicted by the network for each sample, in pixels.
    factor, max_speed : float
        Velocity of one pixel of displacement, and the upper colour limit; m/yr.

    Returns
    -------
    matplotlib.figure.Figure
        One row per sample. The label below the last panel gives the RMS difference.
    """
    from gdiv.raft.pair_scores import rms_differences  # the other figures need no PyTorch

    differences = rms_differences(predictions, samples, factor)
    largest = DIFFERENCE_SCALE * np.nanmax(differences)
    rows = len(samples)
    size = (FIGURE_WIDTH, 2.1 * rows + 0.7)
    figure, axes = plt.subplots(rows, 4, figsize=size, squeeze=False, layout="compressed")
    for number, (pair, label) in enumerate(samples):
        images, horn_schunck, raft, error = axes[number]
        images.imshow(pair[1] - pair[0], cmap=GREY)
        predicted = np.where(np.isfinite(label), predictions[number], np.nan)
        for axis, flow in ((horn_schunck, label), (raft, predicted)):
            speeds = axis.imshow(factor * np.hypot(*flow), cmap=SPEED, vmin=0, vmax=max_speed)
        distance = factor * np.hypot(*(predicted - label))
        errors = error.imshow(distance, cmap=QUANTITY, vmin=0, vmax=largest)
        error.set_xlabel(f"RMS {differences[number]:.2f} m/yr")
    draw_pixel_scale(axes[0, 0])
    titles = ("secondary − reference", "Horn-Schunck (label)", "RAFT", "difference")
    for axis, title in zip(axes[0], titles, strict=True):
        axis.set_title(title)
    plt.setp(axes, xticks=[], yticks=[], facecolor=NO_VALUE)
    plt.setp(axes[:, 0], facecolor=NO_DATA)
    draw_colour_bar(figure, speeds, axes[:, 1:3], "speed (m/yr)", "max", 0.6, "bottom")
    draw_colour_bar(figure, errors, axes[:, 3], "difference (m/yr)", "max", 0.9, "bottom")
    return figure
