"""Graphs of the speed along a line, in time, and at the places of a series."""

import textwrap
from math import ceil
from string import ascii_lowercase
from typing import Any

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.escaping import escape_figure
from gdiv.figures.style import (
    BAND_OPACITY,
    BLUE,
    FIGURE_WIDTH,
    GRAPH_SIZE,
    INK,
    METRES_PER_KM,
    NO_VALUE,
    SIGNED,
    SPEED,
    TITLE,
    VERMILION,
    Panels,
    draw_colour_bar,
    draw_title,
    largest_value,
    make_figure,
    mark_dates,
    signed_limit,
    styled,
    take_axes,
    take_axis,
)
from gdiv.maps.areas import average_years
from gdiv.maps.field import ProductError
from gdiv.maps.flags import HALF, is_doubted
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.uncertainty import choose_unit, format_value
from gdiv.maps.units import in_metres_per_year
from gdiv.maps.years import annual_velocity, is_stack
from gdiv.pixels.arrays import Image

DISTANCE = "distance along the glacier (km)"
DOUBT_HATCH = "xxxx"
#: Letters of a statement that fit above a graph.
LINE_WIDTH = 72

#: Most panels of a figure, which then fills a page.
MAX_PANELS = 12
COLUMNS = 3
#: Size of a panel, inches. A single one fits a column of a journal.
PANEL = (3.5, 2.3)
#: Characters of a name in the title of a panel.
NAME_LENGTH = 32


@styled()
def plot_speed_along(
    profile: xr.Dataset, others: dict[str, Image] | None = None, *, ax: Axes | None = None
) -> Figure:
    """Plot the speed along a line with its uncertainty band, and mark the flagged vectors.

    Parameters
    ----------
    profile : xarray.Dataset
        From ``velocity.gdiv.profile()`` of one map or a stack.
    others : dict of str to ndarray, optional
        Further speeds at its points, by their labels.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One graph.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_speed_along(examples.velocity().gdiv.profile())
    """
    profile = in_metres_per_year(profile)
    others = others or {}
    further = 0.17 * -(-len(others) // 2) + 0.17 * bool(others)  # inches, for rows of the legend
    size = GRAPH_SIZE[0], GRAPH_SIZE[1] + further
    margins = 0.7, 0.7 + further, 0.2, 0.3
    figure, axis = make_figure(size, margins) if ax is None else take_axis(ax)
    distance = profile.distance.values / METRES_PER_KM
    speed, error = profile.v.values, profile.v_error.values
    axis.plot(distance, speed, color=BLUE, label="speed")
    low, high = speed - error, speed + error
    axis.fill_between(distance, low, high, color=BLUE, alpha=BAND_OPACITY, lw=0, label="1 sigma")
    if "flags" in profile and (doubted := is_doubted(profile["flags"].values)).any():
        axis.plot(distance[doubted], speed[doubted], ".", color=VERMILION, label="flagged")
    for label, speeds in others.items():
        axis.plot(distance, speeds, "--", color=INK, label=escape_figure(label))
    axis.set(xlabel=DISTANCE, ylabel="speed (m/yr)", xlim=(0, distance[-1]), ylim=(0, None))
    if ax is None:
        figure.legend(loc="lower center", ncols=2 if others else 3)
    else:
        axis.legend()
    draw_title(axis, "Speed along the glacier", profile)
    return figure


@styled()
def plot_profile_in_time(profile: xr.Dataset, *, ax: Panels | None = None) -> Figure:
    """Plot the speed along the glacier in each year as a space-time diagram.

    Parameters
    ----------
    profile : xarray.Dataset
        From ``velocity.gdiv.profile()`` of a stack.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, two in all. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        The speed of each year, and its difference from the mean. The colours of the difference span
        at least twice its median uncertainty, so that noise appears pale.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_profile_in_time(examples.velocity().gdiv.profile())
    """
    _require_years(profile)
    profile = in_metres_per_year(profile)
    years = annual_velocity(profile)
    speed = years.v.values
    change = speed - profile.v.values
    limit = signed_limit(change, years.get("v_change_error", years.v_error).values)
    layers = {
        "Speed of each year": (speed, SPEED, Normalize(0, largest_value(speed))),
        "Difference from the mean of all years": (change, SIGNED, Normalize(-limit, limit)),
    }
    distance = profile.distance.values / METRES_PER_KM
    edges = np.concatenate([[0], (distance[:-1] + distance[1:]) / 2, distance[-1:]])
    sides = np.repeat(edges, 2)[1:-1]
    periods = np.stack([years.start.values, years.end.values], 1)
    doubted = np.repeat(is_doubted(years["flags"].values) & np.isfinite(speed), 2, axis=1)

    if ax is None:
        figure, axes = make_figure((GRAPH_SIZE[0], 4.8), (0.8, 0.7, 0.1, 0.3), 2, sharex=True)
    else:
        figure, axes = take_axes(ax, 2)
    for axis, (title, (values, colours, norm)) in zip(axes, layers.items(), strict=True):
        for period, row, doubts in zip(periods, values, doubted, strict=True):
            mesh = axis.pcolormesh(edges, period, row[None], cmap=colours, norm=norm)
            # Grey shows on both ends of the colour maps.
            axis.fill_between(
                sides, *period, where=doubts, fc="none", ec="0.55", lw=0, hatch=DOUBT_HATCH
            )
        draw_colour_bar(mesh, axis, "m/yr", shrink=1)
        axis.set_facecolor(NO_VALUE)
        mark_dates(axis.yaxis)
        draw_title(axis, title, profile)
    axes[-1].set_xlabel(DISTANCE)
    handles = [
        Patch(facecolor="none", edgecolor=INK, lw=0, hatch=DOUBT_HATCH, label="flagged"),
        Patch(facecolor=NO_VALUE, label="no value"),
    ]
    if ax is None:
        figure.legend(handles=handles, loc="lower center", ncols=2)
    else:
        axes[0].set_xlabel(DISTANCE)
        axes[0].legend(handles=handles, loc="lower right", frameon=True)
    return figure


def plot_speed_in_time(velocity: xr.Dataset, *, ax: Axes | None = None) -> Figure:
    """Plot the mean speed of the trusted ice in each year, with its uncertainty band.

    Parameters
    ----------
    velocity : xarray.Dataset
        From `gdiv.velocity_from_stack`, or its Zarr store.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One bar per year, as long as its period. The axis of the speed begins at zero.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_speed_in_time(examples.velocity())
    """
    _require_years(velocity)
    return plot_year_means(velocity, average_years(velocity), ax)


@styled()
def plot_year_means(velocity: xr.Dataset, years: pd.DataFrame, ax: Axes | None = None) -> Figure:
    """Draw `plot_speed_in_time` from a table of `average_years`, which the report also shows."""
    size, margins = (GRAPH_SIZE[0], 3.2), (0.7, 0.55, 0.3, 0.8)
    figure, axis = make_figure(size, margins) if ax is None else take_axis(ax)
    # A NaN after each period keeps it apart from the next, which need not adjoin it.
    dates = years[["start", "end", "end"]].to_numpy().ravel()
    speed, error = (np.outer(years[name], [1, 1, np.nan]).ravel() for name in ("v", "error"))
    axis.plot(dates, speed, color=BLUE, lw=2, solid_capstyle="butt", label="trusted ice")
    for sigmas in (1, 2):
        low, high = speed - sigmas * error, speed + sigmas * error
        label = f"{sigmas} sigma uncertainty of the change"
        axis.fill_between(dates, low, high, fc=BLUE, alpha=BAND_OPACITY / sigmas, label=label)
    doubted = years[years.doubted >= HALF]
    if len(doubted):
        middle = doubted.start + (doubted.end - doubted.start) / 2
        axis.plot(middle, doubted.v, "x", color=VERMILION, ms=7, label="mostly flagged")
    axis.set(ylabel="speed (m/yr)", ylim=(0, 1.15 * largest_value(np.fmax(speed, high), 100)))
    axis.update_datalim([(day, 0) for day in mdates.date2num(dates)])  # also years without a speed
    axis.autoscale(axis="x")
    mark_dates(axis.xaxis)
    draw_title(axis, "Speed over time", velocity)
    if ax is None:
        figure.legend(loc="lower center", ncols=4, columnspacing=1, handlelength=1.2)
        state_change(figure, velocity)
    else:
        axis.legend(loc="lower left")
    return figure


def state_change(figure: Figure, velocity: xr.Dataset) -> None:
    """Write the change that a stack states above a figure, in up to three lines."""
    change = "no result" if velocity.attrs.get("verdict") else velocity.attrs.get("change")
    if change:
        text = textwrap.fill(escape_figure(change[0].upper() + change[1:]), LINE_WIDTH)
        figure.suptitle(text, y=1 - 0.06 / figure.get_figheight(), color=INK, weight="bold")


def _require_years(velocity: xr.Dataset) -> None:
    if not is_stack(velocity):
        raise ProductError(
            "this figure needs the annual velocities of a stack; see gdiv.velocity_from_stack"
        )


@styled()
def plot_series(
    series: pd.DataFrame, *, stakes: pd.DataFrame | None = None, ax: Panels | None = None
) -> Figure:
    """Plot annual time series with their uncertainties and trends.

    Parameters
    ----------
    series : pandas.DataFrame
        From ``velocity.gdiv.series``, or its CSV file, with at most twelve places.
    stakes : pandas.DataFrame, optional
        From `gdiv.compare_with_stakes`. Each survey is drawn in the panel of the point with the
        same name.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, one per place. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per place. A trend is drawn solid if it is significant, and dotted otherwise.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_series(examples.velocity().gdiv.series())
    """
    series = series.assign(start=pd.to_datetime(series.start), end=pd.to_datetime(series.end))
    places = series.groupby("name", sort=False)
    if not 0 < len(places) <= MAX_PANELS:
        raise ProductError(
            f"a figure shows 1 to {MAX_PANELS} places, got {len(places)}; select some, such as "
            "series[series.name.isin(names)]"
        )
    if stakes is not None and not {"name", "measured"} <= set(stakes):
        raise ProductError(
            "stakes must be the table returned by gdiv.compare_with_stakes(velocity, stakes)"
        )
    figure, axes = _make_panels(len(places)) if ax is None else take_axes(ax, len(places))
    marks = [f"speeds within the {part}s" for part in series.get(PART_OF_YEAR, [])[:1]]
    marks += ["synthetic images"] * ("synthetic" in series)
    entries: dict[str, Any] = {}
    for axis, letter, (name, own) in zip(axes, ascii_lowercase, places, strict=False):
        label = f"({letter}) " * (len(places) > 1 and ax is None) + str(name)
        label = label if len(label) <= NAME_LENGTH else f"{label[: NAME_LENGTH - 1]}…"
        lines = [escape_figure(label), _draw_place(axis, own, _find_surveys(stakes, own))]
        lines += marks * (ax is not None)
        axis.set_title("\n".join(lines), **TITLE | {"fontsize": 8})
        handles, labels = axis.get_legend_handles_labels()
        entries |= dict(zip(labels, handles, strict=True))

    if ax is not None:
        axes[0].legend(entries.values(), entries.keys())
        return figure
    columns = 2 if len(places) == 1 else 3 if len(entries) > 4 else 4
    figure.legend(entries.values(), entries.keys(), loc="outside lower center", ncols=columns)
    if marks:
        figure.suptitle("; ".join(marks).capitalize(), x=0.01, ha="left", color=INK)
    return figure


def _make_panels(count: int) -> tuple[Figure, Any]:
    columns = 2 if count == 4 else min(count, COLUMNS)
    rows = ceil(count / columns)
    size = min(columns * PANEL[0], FIGURE_WIDTH), rows * PANEL[1] * (0.85 if rows > 1 else 1) + 0.5
    figure, axes = plt.subplots(rows, columns, figsize=size, layout="constrained", squeeze=False)
    for axis in axes.flat[count:]:
        axis.remove()
    return figure, axes.ravel()[:count]


def _find_surveys(stakes: pd.DataFrame | None, rows: pd.DataFrame) -> pd.DataFrame:
    """Find the ``start``, ``end`` and ``measured`` speed of a point's surveys within its years."""
    first = rows.iloc[0]
    if stakes is None or first.kind != "point":
        return pd.DataFrame(columns=["start", "end", "measured"])
    own = stakes[(stakes.name.astype(str) == str(first["name"])) & stakes.measured.notna()]
    own = own.reset_index(drop=True)
    # A speed without dates has those of its year in the series, or else of the whole series.
    own = own.reindex(columns=["year", "start", "end", "measured"])
    years = rows.set_index("year")
    for name, limit in (("start", rows.start.min()), ("end", rows.end.max())):
        of_year = years[name].reindex(own.year).set_axis(own.index).mask(own.year.isna(), limit)
        own[name] = pd.to_datetime(own[name]).where(own[name].notna(), of_year)
    middle = own.start + (own.end - own.start) / 2
    return own[middle.between(rows.start.min(), rows.end.max())]


def _draw_surveys(axis: Axes, surveys: pd.DataFrame) -> None:
    start, end = mdates.date2num(surveys.start), mdates.date2num(surveys.end)
    axis.hlines(surveys.measured, start, end, color=INK, lw=0.8)
    axis.plot((start + end) / 2, surveys.measured, "D", color=INK, ms=3.5, label="survey", zorder=4)


def _draw_place(axis: Axes, rows: pd.DataFrame, surveys: pd.DataFrame) -> str:
    """Draw the years of one place and its surveys, and return its trend in a few words."""
    first = rows.iloc[0]
    if len(surveys):
        _draw_surveys(axis, surveys)
    elif rows.value.isna().all():
        reason = textwrap.fill(str(first.reason), NAME_LENGTH)
        axis.text(0.5, 0.5, reason, ha="center", va="center", fontsize=7, transform=axis.transAxes)
        axis.set(xticks=[], yticks=[])
        return "no value"
    factor, unit = choose_unit(rows.value, first.unit)
    value, error, change_error = (rows[["value", "error", "change_error"]].to_numpy() / factor).T
    start, end = mdates.date2num(rows.start), mdates.date2num(rows.end)
    middle = (start + end) / 2

    # 1. Draw each year as long as its period, in front of the error that includes the shared part.
    whole: dict[str, Any] = {"color": INK, "alpha": 0.1, "lw": 0, "label": "total uncertainty (1σ)"}
    axis.bar(middle, 2 * error, end - start, value - error, **whole)
    axis.hlines(value, start, end, color=BLUE, lw=1.2)
    axis.errorbar(
        middle,
        value,
        change_error,
        fmt="o",
        color=BLUE,
        lw=1.2,
        label="uncertainty of the change (1σ)",
    )
    if (unsure := (rows.doubted.to_numpy() > HALF) & np.isfinite(value)).any():
        hollow: dict[str, Any] = {"color": BLUE, "mfc": "white", "zorder": 3}
        axis.plot(middle[unsure], value[unsure], "o", label="mostly flagged", **hollow)

    # 2. Draw the trend through the weighted mean.
    known = np.isfinite(value) & (change_error > 0)
    if first.get("unsteady"):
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
        verdict = "trend unknown" if np.isfinite(value).any() else "the map has no trusted value"
    axis.use_sticky_edges = False
    axis.set(xlim=(start.min(), end.max()), ylabel=f"{first.quantity} ({unit})")
    axis.margins(y=0.1)
    mark_dates(axis.xaxis)
    return verdict
