"""Plot a table of `gdiv.compare_with_stakes`: the map against the field, and both over time."""

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from gdiv.checks.stake_comparison import COMPARED, FLAGGED, resurveyed
from gdiv.figures.style import BLUE, GRAPH_SIZE, GREY, INK, largest_value, styled

#: Height of the figure, inches.
HEIGHT = 2.7
#: Most stakes that are drawn over time.
MOST_STAKES = 8


@styled()
def plot_agreement(table: pd.DataFrame) -> Figure:
    """Plot each survey against the map, and the longest records beside the map's years."""
    repeated = resurveyed(table)
    columns = 1 + (not repeated.empty)
    figure = Figure((GRAPH_SIZE[0] * (1 + columns) / 3, HEIGHT), layout="constrained")
    axes = figure.subplots(1, columns, squeeze=False, width_ratios=[2, 3][:columns])[0]
    _draw_surveys(axes[0], table)
    if not repeated.empty:
        _draw_records(axes[1], repeated)
    return figure


def _draw_surveys(axis: Axes, table: pd.DataFrame) -> None:
    trusted, flagged = (table[table.status == each] for each in (COMPARED, FLAGGED))
    if len(trusted):
        points = trusted.measured, trusted.estimated, trusted.error.astype(float)
        axis.errorbar(*points, fmt="o", ms=3, color=BLUE, elinewidth=0.3, label="trusted")
    if len(flagged):
        axis.plot(flagged.measured, flagged.estimated, "x", ms=4, color=GREY, label="flagged")
    speeds = table.dropna(subset="estimated")[["measured", "estimated"]].to_numpy(float)
    limits = 0, 1.1 * largest_value(speeds, 100)
    axis.axline((0, 0), slope=1, color=INK, lw=0.6)
    axis.set(xlim=limits, ylim=limits, xlabel="field survey (m/yr)", ylabel="map (m/yr)")
    axis.legend(loc="upper left", handletextpad=0.2)


def _draw_records(axis: Axes, table: pd.DataFrame) -> None:
    years = table.groupby(["name", "year"])[["measured", "estimated"]].mean()
    longest = years.groupby("name").size().nlargest(MOST_STAKES).index
    for number, name in enumerate(longest):
        own, colour = years.loc[name], f"C{number}"
        axis.plot(own.index.astype(float), own.measured, "o", ms=3, color=colour)
        axis.plot(own.index.astype(float), own.estimated, lw=1, color=colour)
    axis.plot(np.nan, np.nan, "o", ms=3, color=INK, label="field survey")
    axis.plot(np.nan, np.nan, lw=1, color=INK, label="map")
    top = 1.25 * largest_value(years.to_numpy(float), 100)
    axis.set(ylim=(0, top), xlabel="year; one colour for each stake", ylabel="speed (m/yr)")
    axis.xaxis.set_major_locator(MaxNLocator(6, integer=True))
    axis.legend(loc="upper right", ncols=2)
