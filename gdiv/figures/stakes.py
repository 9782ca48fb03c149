"""Graph of the speed at the stakes."""

from itertools import cycle

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.base.escaping import escape_figure
from gdiv.figures.method_names import method_colour, method_label
from gdiv.figures.panels import FIGURE_WIDTH, INK, MARKERS, styled

COLUMN_WIDTH = 0.6  # of the distance between two stakes, for the points of all methods


@styled()
def plot_stakes(table: pd.DataFrame, paper: pd.DataFrame | None = None) -> Figure:
    """Plot estimated minus measured speed at the stakes.

    Parameters
    ----------
    table : pandas.DataFrame
        One row per stake and method, with the method as ``matcher``, the ``name`` of the stake,
        ``measured`` and ``estimated`` speed and the ``error`` of the latter (1 sigma), in m/yr.
    paper : pandas.DataFrame, optional
        Speeds of the paper for a second panel, from `gdiv.study.published.paper_stakes`.

    Returns
    -------
    matplotlib.figure.Figure
        One column per stake, the slowest first, and one marker per method, with error bars.
    """
    panels = {"": table}
    if paper is not None:
        # The legend must tell these apart from our own runs of the paper's method.
        paper = paper.assign(matcher=paper.matcher.str.replace(" of the paper", ", as printed"))
        panels = {"this study": table, "for comparison, the paper:\nreal Mer de Glace": paper}
    methods = dict.fromkeys(name for rows in panels.values() for name in rows.matcher)
    markers = dict(zip(methods, cycle(MARKERS)))
    figure = plt.figure(figsize=(FIGURE_WIDTH, 3.4))
    widths = [rows.name.nunique() for rows in panels.values()]
    figure.subplots(1, len(panels), sharey=True, width_ratios=widths)
    handles: dict[str, Artist] = {}
    for axis, (title, rows) in zip(figure.axes, panels.items(), strict=True):
        _draw_residuals(axis, rows, markers)
        axis.set_title(title, loc="left")
        points, labels = axis.get_legend_handles_labels()
        handles |= dict(zip(labels, points, strict=True))
    figure.axes[0].set_ylabel("estimated − measured (m/yr)")
    figure.legend(handles.values(), handles, loc="outside lower center", ncols=4)
    return figure


def _draw_residuals(axis: Axes, table: pd.DataFrame, markers: dict[str, str]) -> None:
    measured = table.groupby("name").measured.first().sort_values()
    methods = list(table.matcher.unique())
    axis.axhline(0, color=INK, lw=0.8)
    for number, method in enumerate(methods):
        rows = table[table.matcher == method].groupby("name").mean(numeric_only=True)
        rows = rows.reindex(measured.index)
        # Draw points side by side, since coinciding points would hide each other.
        offset = COLUMN_WIDTH * ((number + 0.5) / len(methods) - 0.5)
        places = np.arange(len(measured)) + offset
        differences = rows.estimated - rows.measured
        colour = method_colour(method)
        axis.errorbar(places, differences, rows.error, color=colour, fmt="none", elinewidth=1)
        label = method_label(method)
        axis.scatter(places, differences, color=colour, marker=markers[method], s=26, label=label)
    labels = [f"{escape_figure(name)}\n{speed:.1f}" for name, speed in measured.items()]
    axis.set_xticks(range(len(measured)), labels)
    axis.set(xlabel="stake, measured speed (m/yr)", xlim=(-0.5, len(measured) - 0.5))
