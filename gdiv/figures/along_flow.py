"""Figures along a line on the glacier: its course, its speed, and its speed in each year."""

import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from gdiv.base.escaping import escape_figure
from gdiv.figures.change import (
    BAND_OPACITY,
    GRAPH_SIZE,
    draw_scale_beside,
    draw_title,
    largest_value,
    make_map,
    mark_dates,
    require_years,
)
from gdiv.figures.panels import (
    BLUE,
    INK,
    METRES_PER_KM,
    NO_VALUE,
    SIGNED,
    SPEED,
    VERMILION,
    dark_outline,
    draw_colour_bar,
    draw_image,
    speed_norm,
    styled,
    white_text,
)
from gdiv.figures.velocity import draw_flags
from gdiv.maps.export import north_up
from gdiv.maps.field import find_ice
from gdiv.maps.flags import is_doubted
from gdiv.maps.years import annual_velocity
from gdiv.pixels.arrays import Image, Mask

DISTANCE = "distance along the glacier (km)"
#: Most distances that are labelled on a map.
MAX_MARKS = 9
DOUBT_HATCH = "xxxx"
#: Height of the two panels of distance against time, inches.
PANELS_HEIGHT = 4.8


@styled()
def plot_course(velocity: xr.Dataset, profile: xr.Dataset | None, image: Image | None) -> Figure:
    """Map the speed of the ice, with the line of a profile and its distances."""
    velocity = north_up(velocity)
    speed = np.where(find_ice(velocity), velocity.v.values, np.nan)
    figure, axis = make_map(velocity)
    norm = speed_norm([speed], largest_value(speed))
    picture = draw_image(axis, speed, velocity, "", SPEED, norm, image)
    draw_colour_bar(figure, picture, axis, "speed (m/yr)", "max")
    draw_flags(figure, axis, velocity)
    draw_title(axis, "Mean speed", velocity)
    draw_scale_beside(axis, np.isfinite(speed))
    if profile is not None:
        x, y, distance = (profile[name].values / METRES_PER_KM for name in ("x", "y", "distance"))
        axis.plot(x, y, color="white", lw=1.2, path_effects=dark_outline())
        marks = np.array(MaxNLocator(MAX_MARKS, steps=[1, 2, 5]).tick_values(0, distance[-1]))
        for mark in marks[marks <= distance[-1]]:
            place = np.interp(mark, distance, x), np.interp(mark, distance, y)
            axis.plot(*place, "o", color="white", markeredgecolor=INK)
            axis.annotate(f"{mark:g}", place, (5, 2), textcoords="offset points", **white_text())
    return figure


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
    figure, axis = plt.subplots(figsize=GRAPH_SIZE, layout="compressed")
    distance = profile.distance.values / METRES_PER_KM
    speed, error = profile.v.values, profile.v_error.values
    axis.plot(distance, speed, color=BLUE, label="speed")
    low, high = speed - error, speed + error
    axis.fill_between(distance, low, high, color=BLUE, alpha=BAND_OPACITY, lw=0, label="1 sigma")
    if "flags" in profile and (doubted := is_doubted(profile["flags"].values)).any():
        axis.plot(distance[doubted], speed[doubted], ".", color=VERMILION, label="in doubt")
    for label, speeds in (others or {}).items():
        axis.plot(distance, speeds, "--", color=INK, label=escape_figure(label))
    axis.set(xlabel=DISTANCE, ylabel="speed (m/yr)", xlim=(0, distance[-1]), ylim=(0, None))
    figure.legend(loc="outside lower center", ncols=2 if others else 3)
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
    require_years(profile)
    figure, axes = plt.subplots(
        2, sharex=True, sharey=True, figsize=(GRAPH_SIZE[0], PANELS_HEIGHT), layout="compressed"
    )
    annual = annual_velocity(profile)
    speed = annual.v.values
    change = speed - profile.v.values
    error = annual.get("v_change_error", annual.v_error).values
    limit = max(largest_value(change), 2 * largest_value(error, percentile=50))
    panels = {
        "Speed of each year": (speed, SPEED, Normalize(0, largest_value(speed))),
        "Difference from the mean of all years": (change, SIGNED, Normalize(-limit, limit)),
    }
    distance = profile.distance.values / METRES_PER_KM
    edges = np.concatenate([[0], (distance[:-1] + distance[1:]) / 2, distance[-1:]])
    periods = np.stack([annual.start.values, annual.end.values], 1)
    doubted = is_doubted(annual["flags"].values) & np.isfinite(speed)
    for axis, (title, (values, colours, norm)) in zip(axes, panels.items(), strict=True):
        for period, row, doubts in zip(periods, values, doubted, strict=True):
            mesh = axis.pcolormesh(edges, period, row[None], cmap=colours, norm=norm)
            _hatch(axis, edges, period, doubts)
        draw_colour_bar(figure, mesh, axis, "m/yr", shrink=1)
        axis.set_facecolor(NO_VALUE)
        draw_title(axis, title, profile)
    mark_dates(axes[0].yaxis)
    axes[-1].set_xlabel(DISTANCE)
    handles = [
        Patch(facecolor="none", edgecolor=INK, lw=0, hatch=DOUBT_HATCH, label="in doubt"),
        Patch(facecolor=NO_VALUE, label="no value"),
    ]
    figure.legend(handles=handles, loc="outside lower center", ncols=2)
    return figure


def _hatch(axis: Axes, edges: Image, period: Image, doubted: Mask) -> None:
    sides = np.repeat(edges, 2)[1:-1]
    where = np.repeat(doubted, 2).tolist()
    first, last = period
    # Grey shows on both ends of the colour maps.
    axis.fill_between(
        sides, first, last, where=where, fc="none", ec="0.55", lw=0, hatch=DOUBT_HATCH
    )
