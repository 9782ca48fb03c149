"""Figures of the methods at work: a pyramid, Dask's tasks, and the parts of RAFT."""

from collections.abc import Iterable, Sequence
from typing import Any

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.figures.panels import draw_colour_bar, draw_pixel_scale
from gdiv.figures.style import (
    BLUE,
    FIGURE_WIDTH,
    GREY,
    INK,
    SPEED,
    styled,
)
from gdiv.pixels.arrays import Component, Image

CONTRAST_LIMIT = 2  # local standard deviations shown as black and white
#: Shortest task that is drawn, as a fraction of the whole time; the others would hide it.
MIN_DURATION = 0.003
#: Text and position of each part of RAFT.
PARTS = {
    "reference": ("reference\nimage", 0, 1),
    "secondary": ("secondary\nimage", 0, 2),
    "features": ("feature\nencoder", 1, 2),
    "context": ("context\nencoder", 1, 0),
    "costs": ("cost volume:\nsimilarity of all\npairs of places", 2.15, 2),
    "lookup": ("lookup:\nthe costs around\nthe current flow", 3.5, 2),
    "unit": ("recurrent unit:\npredicts a step", 3.5, 0),
    "flow": ("flow:\nstarts at zero,\nadds each step", 4.8, 1),
}
LEARNED = ("features", "context", "unit")
ARROWS = (
    ("reference", "features"),
    ("secondary", "features"),
    ("reference", "context"),
    ("features", "costs"),
    ("costs", "lookup"),
    ("context", "unit"),
    ("lookup", "unit"),
    ("unit", "flow"),
    ("flow", "lookup"),
)


@styled()
def plot_pyramid(
    levels: Iterable[tuple[Image, Component, Component]],
    shape: tuple[int, int],
    max_displacement: float,
) -> Figure:
    """Plot the image and the displacement on every level of a coarse-to-fine solution.

    Parameters
    ----------
    levels : iterable of tuple of ndarray
        Local contrast of the reference, ``u`` and ``v`` of each level, the coarsest first, in
        pixels of the level, from `gdiv.coarse_to_fine`.
    shape : tuple of int
        Rows and columns of the full image. Padding of the levels beyond it is cut off.
    max_displacement : float
        Upper colour limit in pixels of the full image.

    Returns
    -------
    matplotlib.figure.Figure
        One column per level: local contrast above, length of the displacement below.
    """
    levels = list(levels)
    size = (FIGURE_WIDTH, 0.3 + 2 * FIGURE_WIDTH / (len(levels) + 0.5))
    figure, axes = plt.subplots(2, len(levels), figsize=size, squeeze=False, layout="constrained")
    contrast = Normalize(-CONTRAST_LIMIT, CONTRAST_LIMIT)
    for index, (image, u, v) in enumerate(levels):
        above, below = axes[:, index]
        scale = 2 ** (len(levels) - 1 - index)
        inside = (slice(-(-shape[0] // scale)), slice(-(-shape[1] // scale)))
        length = scale * np.hypot(u[inside], v[inside])
        above.imshow(image[inside], GREY, contrast, interpolation="nearest")
        motion = Normalize(0, max_displacement)
        picture = below.imshow(length, SPEED, motion, interpolation="nearest")
        above.set_title(f"1/{scale} resolution" if scale > 1 else "full resolution")
    plt.setp(axes, xticks=[], yticks=[])
    draw_pixel_scale(axes[0, -1])
    axes[0, 0].set_ylabel("local contrast")
    axes[1, 0].set_ylabel("displacement")
    draw_colour_bar(picture, axes, "displacement (px)", "max", shrink=0.9)
    return figure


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
    figure, axis = plt.subplots(
        figsize=(FIGURE_WIDTH, 1.1 + 0.3 * len(threads)), layout="constrained"
    )
    for task in tasks:
        seconds = task.end_time - task.start_time
        if seconds >= MIN_DURATION * duration:
            row = threads.index(task.worker_id) + 1
            axis.barh(row, seconds, left=task.start_time - start, color=BLUE, edgecolor="white")
    axis.set(xlabel="time (s)", ylabel="thread", yticks=range(1, len(threads) + 1))
    axis.set_title(f"{len(tasks)} Dask tasks; the shortest are not drawn", loc="left")
    return figure


@styled()
def plot_raft() -> Figure:
    """Draw the parts of RAFT, and the loop in which it refines the flow.

    Returns
    -------
    matplotlib.figure.Figure
        The diagram; the parts with weights are blue.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 2.6), layout="constrained")
    boxes = {}
    for name, (text, x, y) in PARTS.items():
        fill, ink = (BLUE, "white") if name in LEARNED else ("white", INK)
        box = {"boxstyle": "round,pad=0.5", "facecolor": fill, "edgecolor": INK}
        boxes[name] = axis.text(x, y, text, color=ink, size=9, ha="center", va="center", bbox=box)
    for start, end in ARROWS:
        style: dict[str, Any] = {"arrowstyle": "-|>", "color": INK}
        style |= {"patchA": boxes[start].get_bbox_patch(), "patchB": boxes[end].get_bbox_patch()}
        axis.annotate("", PARTS[end][1:], PARTS[start][1:], arrowprops=style)
    axis.text(3.9, 1, "repeat", ha="center", va="center", style="italic")
    axis.set(xlim=(-0.45, 5.35), ylim=(-0.4, 2.5))
    axis.set_axis_off()
    figure.suptitle("RAFT. Only the blue parts have weights to learn.", fontsize=10)
    return figure
