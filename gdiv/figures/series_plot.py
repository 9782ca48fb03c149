"""The figure of a series: one panel for each place, with its years and its trend."""

import textwrap
from math import ceil
from string import ascii_lowercase
from typing import Any

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.escaping import escape_figure
from gdiv.figures.style import BLUE, FIGURE_WIDTH, INK, TITLE, VERMILION, mark_dates, styled
from gdiv.maps.field import ProductError
from gdiv.maps.flags import HALF
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.rounding import choose_unit, format_value

#: Most panels of a figure, which then fills a page.
MAX_PANELS = 12
COLUMNS = 3
#: Size of a panel, inches. A single one fits a column of a journal.
PANEL = (3.5, 2.3)
#: Characters of a name in the title of a panel.
NAME_LENGTH = 32


@styled()
def plot_series(series: pd.DataFrame) -> Figure:
    """Plot each year of some places with its errors, and their trends.

    Parameters
    ----------
    series : pandas.DataFrame
        From ``velocity.gdiv.series``, or its CSV file, with at most twelve places.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per place. A trend is drawn solid if it is significant, and else dotted.

    Examples
    --------
    >>> plot_series(velocity.gdiv.series("stakes.gpkg")).savefig("series.pdf")  # doctest: +SKIP
    """
    series = series.assign(start=pd.to_datetime(series.start), end=pd.to_datetime(series.end))
    places = series.groupby("name", sort=False)
    if not 0 < len(places) <= MAX_PANELS:
        raise ProductError(
            f"a figure shows 1 to {MAX_PANELS} places, got {len(places)}; select some, such as "
            "series[series.name.isin(names)]"
        )
    columns = 2 if len(places) == 4 else min(len(places), COLUMNS)
    rows = ceil(len(places) / columns)
    size = min(columns * PANEL[0], FIGURE_WIDTH), rows * PANEL[1] * (0.85 if rows > 1 else 1) + 0.5
    figure, axes = plt.subplots(rows, columns, figsize=size, layout="constrained", squeeze=False)
    for axis, letter, (name, own) in zip(axes.flat, ascii_lowercase, places, strict=False):
        label = f"({letter}) " * (len(places) > 1) + str(name)
        label = label if len(label) <= NAME_LENGTH else f"{label[: NAME_LENGTH - 1]}…"
        verdict = _draw_place(axis, own)
        axis.set_title(f"{escape_figure(label)}\n{verdict}", **TITLE | {"fontsize": 8})
    for axis in axes.flat[len(places) :]:
        axis.remove()

    entries: dict[str, Any] = {}
    for axis in figure.axes:
        handles, labels = axis.get_legend_handles_labels()
        entries |= dict(zip(labels, handles, strict=True))
    figure.legend(
        entries.values(), entries.keys(), loc="outside lower center", ncols=min(2 * columns, 4)
    )
    marks = [f"speeds within the {part}s" for part in series.get(PART_OF_YEAR, [])[:1]]
    marks += ["synthetic images"] * ("synthetic" in series)
    if marks:
        figure.suptitle("; ".join(marks).capitalize(), x=0.01, ha="left", color=INK)
    return figure


def _draw_place(axis: Axes, rows: pd.DataFrame) -> str:
    """Draw the years of one place, and return its trend in a few words."""
    first = rows.iloc[0]
    if rows.value.isna().all():
        reason = textwrap.fill(str(first.reason), NAME_LENGTH)
        axis.text(0.5, 0.5, reason, ha="center", va="center", fontsize=7, transform=axis.transAxes)
        axis.set(xticks=[], yticks=[])
        return "no value"
    factor, unit = choose_unit(rows.value, first.unit)
    value, error, change_error = (rows[["value", "error", "change_error"]].to_numpy() / factor).T
    start, end = mdates.date2num(rows.start), mdates.date2num(rows.end)
    middle = (start + end) / 2

    # 1. Draw each year as long as its period, in front of the error that includes the shared part.
    whole: dict[str, Any] = {"color": INK, "alpha": 0.1, "lw": 0, "label": "whole error (1σ)"}
    axis.bar(middle, 2 * error, end - start, value - error, **whole)
    axis.hlines(value, start, end, color=BLUE, lw=1.2)
    axis.errorbar(
        middle, value, change_error, fmt="o", color=BLUE, lw=1.2, label="error of change (1σ)"
    )
    if (unsure := (rows.doubted.to_numpy() > HALF) & np.isfinite(value)).any():
        hollow: dict[str, Any] = {"color": BLUE, "mfc": "white", "zorder": 3}
        axis.plot(middle[unsure], value[unsure], "o", label="mostly in doubt", **hollow)

    # 2. Draw the trend through the weighted mean.
    known = np.isfinite(value) & (change_error > 0)
    if first.change.startswith("not steady"):
        verdict = "not steady"
    elif np.isfinite(first.trend):
        trend, trend_error = first.trend / factor, first.trend_error / factor
        weights = change_error[known] ** -2.0
        years = (middle - np.average(middle[known], weights=weights)) / DAYS_PER_YEAR
        line = np.average(value[known], weights=weights) + trend * years
        style, label = ("-", "trend beyond 2σ") if first.significant else (":", "trend within 2σ")
        axis.plot(middle[known], line[known], style, color=VERMILION, lw=1.2, label=label)
        sign = "−" if trend < 0 else "+"
        verdict = f"{sign}{format_value(abs(trend), trend_error)} {unit} per year"
    else:
        verdict = "no trend is known"
    axis.use_sticky_edges = False
    axis.set(xlim=(start.min(), end.max()), ylabel=f"{first.quantity} ({unit})")
    axis.margins(y=0.1)
    mark_dates(axis.xaxis)
    return verdict
