"""Rows of small maps that share one scale: speeds of several methods, and scenes."""

import textwrap
from collections.abc import Mapping
from typing import Any

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import xarray as xr
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.figures import panels

#: Height of a map below which a row is wrapped, inches, and the most maps in a row.
LOWEST, LONGEST = 0.8, 6
#: Height of a map above which a few of them do not fill the width, inches.
HIGHEST = 4.8
#: Size of the titles in points, their letters per inch, and the height of a line in inches.
FONT, LETTERS, LINE = 8, 15, 0.14
#: Room for the margins and a title of the whole figure, inches.
HEAD = 0.45
#: Area of the circle of a stake, points squared.
STAKE = 22


@panels.styled()
def plot_speed_row(
    speeds: Mapping[str, xr.DataArray], limit: float, stakes: gpd.GeoDataFrame | None = None
) -> Figure:
    """Plot speeds by title, on a linear scale; `stakes` have a ``speed`` and the maps' CRS."""
    scale, label = Normalize(0, limit), "speed (m/yr)"
    figure, axes = _draw_row(speeds, panels.SPEED, scale)
    if stakes is not None and len(stakes):
        x, y = stakes.get_coordinates().to_numpy().T / panels.METRES_PER_KM
        for axis in axes:
            axis.autoscale(False)
            axis.scatter(x, y, STAKE, stakes.speed, cmap=panels.SPEED, norm=scale, edgecolor="w")
        label += "\ncircles: stakes"
    panels.draw_colour_bar(figure, axes[0].images[0], axes, label, "max")
    panels.draw_scale_bar(axes[0], panels.has_room_on_right(next(iter(speeds.values())).values))
    return figure


@panels.styled()
def plot_scene_row(scenes: Mapping[str, xr.DataArray]) -> Figure:
    """Plot scenes by title, on one grey scale."""
    return _draw_row(scenes, panels.GREY, panels.scene_norm(np.vstack(list(scenes.values()))))[0]


def _draw_row(
    maps: Mapping[str, xr.DataArray], colours: str, scale: Normalize
) -> tuple[Figure, npt.NDArray[Any]]:
    grid, room = next(iter(maps.values())), panels.FIGURE_WIDTH - panels.BAR_WIDTH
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
        axis.set_title("\n".join(lines), fontsize=FONT, **panels.TITLE)
    return figure, axes
