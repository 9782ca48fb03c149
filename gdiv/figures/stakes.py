"""Graphs of speed: at the stakes, along the centreline and through time."""

from itertools import cycle

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.base.escaping import escape_figure
from gdiv.base.methods import method_colour, method_label
from gdiv.catalog import Season
from gdiv.figures.panels import FIGURE_WIDTH, INK, MARKERS, PALETTE, styled

MIN_OPACITY = 0.25  # of an interval with a large error
COLUMN_WIDTH = 0.6  # of the distance between two stakes, for the points of all matchers
PROFILE_HEIGHT = 2.4  # inch, of the panel of the speed
STRIP_HEIGHT = 0.7  # inch, of the panel of the difference of one matcher


@styled()
def plot_stakes(table: pd.DataFrame, paper: pd.DataFrame | None = None) -> Figure:
    """Plot estimated minus measured speed at the stakes.

    Parameters
    ----------
    table : pandas.DataFrame
        One row per stake and matcher, with ``matcher``, ``name`` of the stake, ``measured`` and
        ``estimated`` speed and the ``error`` of the latter (1 sigma), in m/yr.
    paper : pandas.DataFrame, optional
        Speeds of the paper for a second panel, from `gdiv.study.published.paper_stakes`.

    Returns
    -------
    matplotlib.figure.Figure
        One column per stake, the slowest first, and one marker per matcher, with error bars.
    """
    panels = {"": table}
    if paper is not None:
        # The legend must tell these apart from our own runs of the paper's method.
        paper = paper.assign(matcher=paper.matcher.str.replace(" of the paper", ", as printed"))
        panels = {"this study": table, "for comparison, the paper:\nreal Mer de Glace": paper}
    matchers = dict.fromkeys(name for rows in panels.values() for name in rows.matcher)
    markers = dict(zip(matchers, cycle(MARKERS)))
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
    matchers = list(table.matcher.unique())
    axis.axhline(0, color=INK, lw=0.8)
    for number, matcher in enumerate(matchers):
        rows = table[table.matcher == matcher].groupby("name").mean(numeric_only=True)
        rows = rows.reindex(measured.index)
        # Draw points side by side, since coinciding points would hide each other.
        offset = COLUMN_WIDTH * ((number + 0.5) / len(matchers) - 0.5)
        places = np.arange(len(measured)) + offset
        differences = rows.estimated - rows.measured
        colour = method_colour(matcher)
        axis.errorbar(places, differences, rows.error, color=colour, fmt="none", elinewidth=1)
        label = method_label(matcher)
        axis.scatter(places, differences, color=colour, marker=markers[matcher], s=26, label=label)
    labels = [f"{escape_figure(name)}\n{speed:.1f}" for name, speed in measured.items()]
    axis.set_xticks(range(len(measured)), labels)
    axis.set(xlabel="stake, measured speed (m/yr)", xlim=(-0.5, len(measured) - 0.5))


@styled()
def plot_profile(tables: dict[str, pd.DataFrame], stakes: pd.DataFrame, highlighted: str) -> Figure:
    """Plot the speed along the centreline, and the differences between the matchers.

    Parameters
    ----------
    tables : dict of str to pandas.DataFrame
        By name of the matcher: ``distance`` (km), ``speed`` and ``error`` (1 sigma, m/yr), from
        `gdiv.validation.profiles.sample_along`; under ``"truth"`` the true speed, if it is known.
    stakes : pandas.DataFrame
        ``name``, ``distance`` (km) and ``speed`` (m/yr) of the stakes near the line; may be empty.
    highlighted : str
        Name of the matcher whose speed is drawn, with its error.

    Returns
    -------
    matplotlib.figure.Figure
        The speed; below, each matcher's difference from the truth, or from the highlighted one.
    """
    best = tables[highlighted]
    baseline = "truth" if "truth" in tables else highlighted
    known = tables[baseline]
    colour = method_colour(highlighted)
    compared = [name for name in tables if name != baseline]
    heights = [PROFILE_HEIGHT] + [STRIP_HEIGHT] * len(compared)
    figure = plt.figure(figsize=(FIGURE_WIDTH, sum(heights) + 1))
    figure.subplots(len(heights), sharex=True, height_ratios=heights)
    above, *strips = figure.axes
    above.plot(best.distance, best.speed, color=colour, lw=1.5, label=method_label(highlighted))
    if baseline == "truth":
        above.plot(known.distance, known.speed, color=INK, lw=1, ls="--", label="truth")
    low, high = best.speed - best.error, best.speed + best.error
    above.fill_between(best.distance, low, high, label="1 sigma", color=colour, alpha=0.2, lw=0)
    if len(stakes):
        above.scatter(stakes.distance, stakes.speed, color=INK, zorder=5, s=22, label="stakes")
    for row in stakes.itertuples():
        name, place = escape_figure(row.name), (row.distance, row.speed)
        above.annotate(name, place, (5, 6), textcoords="offset points", fontsize=7, color=INK)
    above.set(ylabel="speed (m/yr)", ylim=(0, None))
    above.legend(loc="upper right")
    for strip, name in zip(strips, compared, strict=True):
        strip.sharey(strips[0])
        table, colour = tables[name], method_colour(name)
        difference = table.speed - known.speed
        low, high = difference - table.error, difference + table.error
        strip.axhline(0, color=INK, lw=0.6)
        strip.fill_between(table.distance, low, high, color=colour, alpha=0.2, lw=0)
        strip.plot(table.distance, difference, color=colour, lw=1)
        strip.set_ylabel(method_label(name), rotation=0, ha="right", va="center")
    if strips:
        title = f"difference from {method_label(baseline)} (m/yr), with 1 sigma"
        strips[0].set_title(title, loc="left")
    figure.axes[-1].set_xlabel("distance along the centreline (km)")
    return figure


def _spread_labels(heights: pd.Series, top: float) -> pd.Series:
    """Raise labels until they are a line apart, on an axis from zero to `top`."""
    lines = max(14, 2 * len(heights))  # 14 fit beside the axis; many labels stay near their place
    steps = top / lines * np.arange(len(heights))
    return (heights.sort_values() - steps).cummax() + steps


@styled()
def plot_series(table: pd.DataFrame, measured: pd.DataFrame, season: Season) -> Figure:
    """Plot the speed between consecutive scenes at each stake.

    Parameters
    ----------
    table : pandas.DataFrame
        ``name`` of the stake, ``start``, ``end``, ``speed`` and ``error`` (m/yr), one row per
        interval, from `gdiv.validation.stakes.sample_series`.
    measured : pandas.DataFrame
        ``name``, ``year`` and ``speed`` (m/yr) of the stakes. A speed of a year is the mean from
        the end of the season before to the end of the season of that year.
    season : gdiv.catalog.Season
        Season of the glacier.

    Returns
    -------
    matplotlib.figure.Figure
        One colour per stake, with bands of one sigma; fainter where the error is larger.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 2.8))
    surveyed = False
    stakes = table.groupby("name", sort=False)
    heights = _spread_labels(stakes.speed.last(), (table.speed + table.error).max())
    for colour, (name, rows) in zip(cycle(PALETTE), stakes):
        start, end = mdates.date2num(rows.start), mdates.date2num(rows.end)
        # Intervals that are weakly constrained by the pairs fade. No line joins them, since a step
        # between intervals is not an observed change.
        opacity = (rows.error.min() / rows.error).clip(MIN_OPACITY, 1).fillna(1)
        axis.hlines(rows.speed, start, end, color=colour, lw=2, alpha=opacity.to_numpy())
        beside = (1.01, heights[name])
        axis.annotate(escape_figure(name), beside, xycoords=axis.get_yaxis_transform(), va="center")
        low, high = (rows.speed - rows.error).clip(0), rows.speed + rows.error
        edges = [*start, end[-1]]
        axis.stairs(high, edges, baseline=low, fill=True, color=colour, alpha=0.15, lw=0)
        for row in measured[measured.name == name].itertuples():
            year = mdates.date2num([season.dates(each)[1] for each in (row.year - 1, row.year)])
            axis.plot(year, [row.speed] * 2, color=colour, ls="--", lw=1)
            surveyed = True
    axis.plot([], [], color=INK, lw=2, label="from the images")
    if surveyed:
        axis.plot([], [], color=INK, ls="--", lw=1, label="measured at the stake")
    axis.xaxis_date()
    axis.set(ylabel="speed (m/yr)", ylim=(0, None))
    axis.set_xlim(mdates.date2num([table.start.min(), table.end.max()]))
    axis.legend(ncols=4)
    return figure
