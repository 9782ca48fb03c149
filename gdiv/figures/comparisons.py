"""Figures that compare methods: rows of small maps on one scale, and the errors at stakes."""

import textwrap
from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.base.escaping import escape_figure
from gdiv.figures import panels
from gdiv.figures.method_names import method_label
from gdiv.figures.panels import draw_colour_bar
from gdiv.figures.style import (
    FIGURE_WIDTH,
    GREY,
    SPEED,
    TITLE,
    styled,
)

#: Height of a map below which a row is wrapped, and above which it is not enlarged; inches.
LOWEST, HIGHEST = 1.5, 4.8
#: Most maps in a row.
LONGEST = 6
#: Size of the titles in points, their letters per inch, and the height of a line in inches.
FONT, LETTERS, LINE = 8, 13, 0.14
#: Room for the margins and a title of the whole figure, inches.
HEAD = 0.45
#: Pixels along the longer side of a panel.
SHOWN_SIDE = 800
#: Fraction of the ice that the colour scale covers at least.
FAST_QUANTILE = 0.99


@styled()
def plot_maps(
    maps: Mapping[str, xr.Dataset],
    ice: xr.DataArray,
    max_speed: float = 0,
    sites: pd.DataFrame | None = None,
) -> Figure:
    """Plot the speed of some maps in a row, with every vector and on one linear scale.

    Parameters
    ----------
    maps : mapping of str to xarray.Dataset
        ``vx`` and ``vy`` by title, or by the name of their method. Large ones are thinned.
    ice : xarray.DataArray of bool
        Pixels to show.
    max_speed : float, optional
        Upper colour limit in m/yr; it is raised if much ice of the last map is faster.
    sites : pandas.DataFrame, optional
        ``x``, ``y`` and ``speed`` of stakes. Their circles vanish where a map is right.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per map.
    """
    speeds = {}
    for name, velocity in maps.items():
        step = max(velocity.vx.shape) // SHOWN_SIDE + 1
        shown = velocity[["vx", "vy"]].thin(step).compute()
        own = ice.sel(y=shown.y.values, x=shown.x.values).compute()
        speed = own.copy(data=np.hypot(shown.vx.values, shown.vy.values)).where(own)
        speeds[method_label(name)] = speed
    limit = np.fmax(max_speed, speed.to_series().quantile(FAST_QUANTILE)) or 1
    scale, label = Normalize(0, limit), "speed (m/yr)"
    figure, axes = _draw_row(speeds, SPEED, scale)
    if sites is not None and len(sites):
        for axis in axes:
            axis.scatter(sites.x, sites.y, 22, sites.speed, cmap=SPEED, norm=scale, edgecolor="w")
        label += "\ncircles: stakes"
    draw_colour_bar(axes[0].images[0], axes, label, "max")
    panels.draw_scale_bar(axes[0], np.isfinite(speed.values))
    return figure


@styled()
def plot_scenes(scenes: Mapping[str, xr.DataArray]) -> Figure:
    """Plot scenes side by side, on one grey scale.

    Parameters
    ----------
    scenes : mapping of str to xarray.DataArray
        Images ``(y, x)`` by title. Large ones are thinned.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per scene; orange has no data.
    """
    step = max(next(iter(scenes.values())).shape) // SHOWN_SIDE + 1
    scenes = {escape_figure(title): each.thin(step).compute() for title, each in scenes.items()}
    return _draw_row(scenes, GREY, panels.scene_norm(np.vstack(list(scenes.values()))))[0]


def _draw_row(
    maps: Mapping[str, xr.DataArray], colours: str, scale: Normalize
) -> tuple[Figure, npt.NDArray[Any]]:
    grid, room = next(iter(maps.values())), FIGURE_WIDTH - panels.BAR_WIDTH
    aspect = grid.sizes["y"] / grid.sizes["x"]
    columns = int(np.clip(room * aspect / LOWEST, 1, min(len(maps), LONGEST)))
    width, rows = min(room / columns, HIGHEST / aspect), -(-len(maps) // columns)
    figure, axes = panels.make_panels(len(maps), grid, columns=columns)
    wrap = textwrap.TextWrapper(int(LETTERS * max(width, 1))).wrap
    titles = [[part for line in title.splitlines() for part in wrap(line)] for title in maps]
    height = width * aspect + LINE * max(map(len, titles))
    figure.set_size_inches(columns * max(width, 1) + panels.BAR_WIDTH, rows * height + HEAD)
    for axis, lines, values in zip(axes, titles, maps.values(), strict=True):
        panels.draw_image(axis, values.values, grid, "", colours, scale)
        axis.set_title("\n".join(lines), fontsize=FONT, **TITLE)
    return figure, axes
