"""Figures that compare methods: rows of small maps on one scale, and the errors at stakes."""

import textwrap
from collections.abc import Mapping
from itertools import cycle
from typing import Any

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.base.escaping import escape_figure
from gdiv.figures import panels
from gdiv.figures.method_names import method_colour, method_label
from gdiv.figures.panels import draw_colour_bar
from gdiv.figures.style import (
    FIGURE_WIDTH,
    GREY,
    INK,
    MARKERS,
    NO_DATA,
    SPEED,
    TITLE,
    VERMILION,
    styled,
)
from gdiv.pixels.arrays import Image

#: Height of a map below which a row is wrapped, and above which it is not enlarged; inches.
LOWEST, HIGHEST = 0.8, 4.8
#: Most maps in a row.
LONGEST = 6
#: Size of the titles in points, their letters per inch, and the height of a line in inches.
FONT, LETTERS, LINE = 8, 15, 0.14
#: Room for the margins and a title of the whole figure, inches.
HEAD = 0.45
#: Style of ice without a match. In grey print, its colour alone would look like the fastest ice.
NO_MATCH = {"facecolor": NO_DATA, "edgecolor": INK, "linewidth": 0, "hatch": 7 * "/"}
COLUMN_WIDTH = 0.6  # of the distance between two stakes, for the points of all methods


@styled()
def plot_speed_row(
    speeds: Mapping[str, xr.DataArray], limit: float, stakes: gpd.GeoDataFrame | None = None
) -> Figure:
    """Plot speeds by title, on a linear scale; `stakes` have a ``speed`` and the maps' CRS."""
    scale, label = Normalize(0, limit), "speed (m/yr)"
    figure, axes = _draw_row(speeds, SPEED, scale)
    if stakes is not None and len(stakes):
        x, y = stakes.get_coordinates().to_numpy().T
        for axis in axes:
            axis.scatter(x, y, 22, stakes.speed, cmap=SPEED, norm=scale, edgecolor="w")
        label += "\ncircles: stakes"
    draw_colour_bar(axes[0].images[0], axes, label, "max")
    panels.draw_scale_bar(axes[0], np.isfinite(next(iter(speeds.values())).values))
    return figure


@styled()
def plot_scene_row(scenes: Mapping[str, xr.DataArray]) -> Figure:
    """Plot scenes by title, on one grey scale."""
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


@styled()
def plot_mosaics(
    speeds: dict[str, xr.DataArray],
    stakes: gpd.GeoDataFrame | None,
    outline: gpd.GeoDataFrame,
    image: Image,
    max_speed: float,
) -> Figure:
    """Plot the stakes on a scene and the annual speed of each method (Figure 3).

    Parameters
    ----------
    speeds : dict of str to xarray.DataArray
        Speed ``(y, x)`` in m/yr by name of the method, all on one grid.
    stakes, outline : geopandas.GeoDataFrame
        Stakes with ``name`` in any projection, empty or None; outline in that of the grid.
    image : ndarray, shape (H, W)
        Scene for the first panel and below the maps.
    max_speed : float
        Upper colour limit in m/yr.

    Returns
    -------
    matplotlib.figure.Figure
        The scene and one panel per method. Ice without a match is hatched.
    """
    has_stakes = stakes is not None and len(stakes)
    grid = next(iter(speeds.values()))
    figure, axes = panels.make_panels(len(speeds) + 1, grid)
    title = "scene and stakes" if has_stakes else "scene"
    panels.draw_image(axes[0], image, grid, title, norm=panels.scene_norm(image))
    norm = panels.speed_norm([values.values for values in speeds.values()], max_speed)
    for axis, (name, speed) in zip(axes[1:], speeds.items(), strict=True):
        picture = panels.draw_image(
            axis, speed.values, grid, method_label(name), SPEED, norm, image
        )
        # Between the scene and the speed, so that it shows where the ice has no match.
        panels.draw_outline_patch(axis, outline, zorder=0.5, **NO_MATCH)
        picture.set_zorder(0.6)
    for axis in axes:
        colour = "white" if axis is axes[0] else INK
        panels.draw_outline_patch(axis, outline, fill=False, edgecolor=colour, lw=0.7, zorder=2)
        if stakes is not None and has_stakes:
            points = stakes.drop_duplicates("name").to_crs(outline.crs).geometry
            axis.scatter(points.x, points.y, s=26, facecolor="none", edgecolor=VERMILION, lw=1.5)
    draw_colour_bar(picture, axes, "speed (m/yr); hatched: no vector kept", "max")
    panels.draw_scale_bar(axes[0], np.isfinite(grid.values))
    return figure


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
    tables = {"": table}
    if paper is not None:
        # The legend must tell these apart from our own runs of the paper's method.
        paper = paper.assign(matcher=paper.matcher.str.replace(" of the paper", ", as printed"))
        tables = {"this study": table, "for comparison, the paper:\nreal Mer de Glace": paper}
    methods = dict.fromkeys(name for rows in tables.values() for name in rows.matcher)
    markers = dict(zip(methods, cycle(MARKERS)))
    figure = plt.figure(figsize=(FIGURE_WIDTH, 3.4), layout="constrained")
    widths = [rows.name.nunique() for rows in tables.values()]
    figure.subplots(1, len(tables), sharey=True, width_ratios=widths)
    handles: dict[str, Artist] = {}
    for axis, (title, rows) in zip(figure.axes, tables.items(), strict=True):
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
