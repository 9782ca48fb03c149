"""Graphs of the speed along a line, in time, and against both."""

import textwrap

import matplotlib.dates as mdates
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from gdiv.base.escaping import escape_figure
from gdiv.figures.style import (
    BAND_OPACITY,
    BLUE,
    GRAPH_SIZE,
    INK,
    METRES_PER_KM,
    NO_VALUE,
    SIGNED,
    SPEED,
    VERMILION,
    draw_colour_bar,
    draw_title,
    largest_value,
    make_figure,
    mark_dates,
    signed_limit,
    styled,
)
from gdiv.maps.areas import average_years
from gdiv.maps.field import ProductError
from gdiv.maps.flags import HALF, is_doubted
from gdiv.maps.years import annual_velocity, is_stack
from gdiv.pixels.arrays import Image

DISTANCE = "distance along the glacier (km)"
DOUBT_HATCH = "xxxx"
#: Letters of a statement that fit above a graph.
LINE_WIDTH = 72


@styled()
def plot_speed_along(profile: xr.Dataset, others: dict[str, Image] | None = None) -> Figure:
    """Plot the speed along a line with its error band, and mark the vectors in doubt.

    Parameters
    ----------
    profile : xarray.Dataset
        From ``velocity.gdiv.profile()`` of one map or a stack.
    others : dict of str to ndarray, optional
        Further speeds at its points, by their labels.

    Returns
    -------
    matplotlib.figure.Figure
        One graph.
    """
    others = others or {}
    further = 0.17 * -(-len(others) // 2) + 0.17 * bool(others)  # inches, for rows of the legend
    size = GRAPH_SIZE[0], GRAPH_SIZE[1] + further
    figure, axis = make_figure(size, (0.7, 0.7 + further, 0.2, 0.3))
    distance = profile.distance.values / METRES_PER_KM
    speed, error = profile.v.values, profile.v_error.values
    axis.plot(distance, speed, color=BLUE, label="speed")
    low, high = speed - error, speed + error
    axis.fill_between(distance, low, high, color=BLUE, alpha=BAND_OPACITY, lw=0, label="1 sigma")
    if "flags" in profile and (doubted := is_doubted(profile["flags"].values)).any():
        axis.plot(distance[doubted], speed[doubted], ".", color=VERMILION, label="in doubt")
    for label, speeds in others.items():
        axis.plot(distance, speeds, "--", color=INK, label=escape_figure(label))
    axis.set(xlabel=DISTANCE, ylabel="speed (m/yr)", xlim=(0, distance[-1]), ylim=(0, None))
    figure.legend(loc="lower center", ncols=2 if others else 3)
    draw_title(axis, "Speed along the glacier", profile)
    return figure


@styled()
def plot_profile_in_time(profile: xr.Dataset) -> Figure:
    """Plot distance along the glacier against time, with the speed and its change as colours.

    Parameters
    ----------
    profile : xarray.Dataset
        From ``velocity.gdiv.profile()`` of a stack.

    Returns
    -------
    matplotlib.figure.Figure
        The speed of each year, and its difference from the mean. The colours of the difference
        span at least twice its median error, so that noise stays pale.
    """
    _require_years(profile)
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

    figure, axes = make_figure((GRAPH_SIZE[0], 4.8), (0.8, 0.7, 0.1, 0.3), 2, sharex=True)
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
        Patch(facecolor="none", edgecolor=INK, lw=0, hatch=DOUBT_HATCH, label="in doubt"),
        Patch(facecolor=NO_VALUE, label="no value"),
    ]
    figure.legend(handles=handles, loc="lower center", ncols=2)
    return figure


def plot_speed_in_time(velocity: xr.Dataset) -> Figure:
    """Plot the mean speed of the trusted ice in each year, with its error band.

    Parameters
    ----------
    velocity : xarray.Dataset
        From `gdiv.velocity_from_stack`, or its Zarr store.

    Returns
    -------
    matplotlib.figure.Figure
        One bar per year, as long as its period. The axis of the speed begins at zero.
    """
    _require_years(velocity)
    return plot_year_means(velocity, average_years(velocity))


@styled()
def plot_year_means(velocity: xr.Dataset, years: pd.DataFrame) -> Figure:
    """Draw `plot_speed_in_time` from a table of `average_years`, which the report also shows."""
    figure, axis = make_figure((GRAPH_SIZE[0], 3.2), (0.7, 0.55, 0.3, 0.8))
    # A NaN after each period keeps it apart from the next, which need not adjoin it.
    dates = years[["start", "end", "end"]].to_numpy().ravel()
    speed, error = (np.outer(years[name], [1, 1, np.nan]).ravel() for name in ("v", "error"))
    axis.plot(dates, speed, color=BLUE, lw=2, solid_capstyle="butt", label="trusted ice")
    for sigmas in (1, 2):
        low, high = speed - sigmas * error, speed + sigmas * error
        label = f"{sigmas} sigma of the change"
        axis.fill_between(dates, low, high, fc=BLUE, alpha=BAND_OPACITY / sigmas, label=label)
    doubted = years[years.doubted >= HALF]
    if len(doubted):
        middle = doubted.start + (doubted.end - doubted.start) / 2
        axis.plot(middle, doubted.v, "x", color=VERMILION, ms=7, label="mostly in doubt")
    axis.set(ylabel="speed (m/yr)", ylim=(0, 1.15 * largest_value(np.fmax(speed, high), 100)))
    axis.update_datalim([(day, 0) for day in mdates.date2num(dates)])  # also years without a speed
    axis.autoscale(axis="x")
    mark_dates(axis.xaxis)
    figure.legend(loc="lower center", ncols=4, columnspacing=1, handlelength=1.2)
    draw_title(axis, "Speed in time", velocity)
    state_change(figure, velocity)
    return figure


def state_change(figure: Figure, velocity: xr.Dataset) -> None:
    """Write the change that a stack states above a figure, in up to three lines."""
    change = "no result" if velocity.attrs.get("verdict") else velocity.attrs.get("change")
    if change:
        text = textwrap.fill(escape_figure(change[0].upper() + change[1:]), LINE_WIDTH)
        figure.suptitle(text, y=1 - 0.06 / figure.get_figheight(), color=INK, weight="bold")


def _require_years(velocity: xr.Dataset) -> None:
    if not is_stack(velocity):
        raise ProductError("this figure needs the years of a stack; see gdiv.velocity_from_stack")
