"""Figures of image pairs: the pair network, and the pyramid of one pair."""

from collections.abc import Iterable
from itertools import cycle

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.base.errors import counted
from gdiv.figures.panels import (
    FIGURE_WIDTH,
    GREY,
    INK,
    PALETTE,
    SPEED,
    draw_colour_bar,
    draw_pixel_scale,
    styled,
)
from gdiv.pixels.arrays import Component, Image

ARC_POINTS = 30
ARC_HEIGHT = 0.7  # of the spacing of rows, for a pair that spans all dates
FLATTER = 0.85  # factor of the height of each further set
CONTRAST_LIMIT = 2  # local standard deviations shown as black and white


@styled()
def plot_pair_network(scenes: pd.DataFrame, pairs: pd.DataFrame) -> Figure:
    """Plot the used scenes as points and image pairs as arcs between them.

    Parameters
    ----------
    scenes, pairs : pandas.DataFrame
        Each with ``verdict``. Scenes have ``id``, ``date`` and ``orbit``; pairs have ``set`` (such
        as "train"), ``reference`` and ``secondary``.

    Returns
    -------
    matplotlib.figure.Figure
        One row of points per relative orbit and one colour per set; dropped pairs are dotted.
    """
    # Sources without orbits have missing values, which cannot be sorted; use zero instead.
    used = scenes[scenes.verdict == "use"].assign(orbit=lambda table: table.orbit.fillna(0))
    levels = {orbit: -number for number, orbit in enumerate(sorted(used.orbit.unique()))}
    x = mdates.date2num(used.date)
    y = used.orbit.map(levels)
    points = dict(zip(used.id, zip(x, y, strict=True), strict=True))
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 1.6 + 0.9 * len(levels)))
    sets = pairs.groupby("set", sort=False)
    steps = np.linspace(0, 1, ARC_POINTS)
    for number, (colour, (name, table)) in enumerate(zip(cycle(PALETTE), sets)):
        height = ARC_HEIGHT * FLATTER**number  # so that sets with the same pairs stay visible
        kept_line = "--" if number % 2 else "-"
        for pair in table.itertuples():
            line = kept_line if pair.verdict == "use" else ":"
            start, level = points[pair.reference]
            days = points[pair.secondary][0] - start
            arc = level + 4 * (height / np.ptp(x) * days) * steps * (1 - steps)  # a parabola
            axis.plot(start + steps * days, arc, color=colour, ls=line, lw=0.8, alpha=0.7)
        count = (table.verdict == "use").sum()
        axis.plot([], [], color=colour, ls=kept_line, label=f"{name} ({counted(count, 'pair')})")
    if (pairs.verdict != "use").any():
        axis.plot([], [], color=INK, lw=0.8, ls=":", label="dropped pairs")
    axis.scatter(x, y, color=INK, s=16, zorder=3)
    labels = [f"orbit {orbit:.0f}" if orbit else "scenes" for orbit in levels]
    axis.set_yticks(list(levels.values()), labels)
    axis.set_ylim(-len(levels) + 0.75, 1.05 * ARC_HEIGHT)
    axis.spines["left"].set_visible(False)
    axis.xaxis.set_major_locator(mdates.AutoDateLocator())
    axis.xaxis.set_major_formatter(mdates.ConciseDateFormatter(axis.xaxis.get_major_locator()))
    axis.legend(loc="lower left", ncols=3, bbox_to_anchor=(0, 1))
    return figure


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
        pixels of the level, from `gdiv.paper.coarse_to_fine`.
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
    figure, axes = plt.subplots(2, len(levels), figsize=size, squeeze=False)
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
    draw_colour_bar(figure, picture, axes, "displacement (px)", "max", shrink=0.9)
    return figure
