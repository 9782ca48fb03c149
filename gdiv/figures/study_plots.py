"""Figures of the notebooks: the study site, its scenes, and the methods at work."""

from collections.abc import Iterable, Sequence
from typing import Any

import geopandas as gpd
import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.base.errors import require_installed
from gdiv.base.escaping import escape_figure
from gdiv.figures.style import (
    BLUE,
    FIGURE_WIDTH,
    GREY,
    INK,
    ORANGE,
    SPEED,
    TITLE,
    TITLE_HEIGHT,
    VERMILION,
    Gridded,
    Panels,
    compute_extent,
    draw_colour_bar,
    draw_length,
    draw_scale_bar,
    draw_stakes,
    label_coordinates,
    styled,
    take_axes,
    take_axis,
    thin_image,
)
from gdiv.pixels.arrays import Component, Image

WHITE_PERCENTILE = 97  # percentile of the reflectance shown as white
GAMMA = 0.75  # below 1 brightens dark rock, chosen by eye on the twin
SITE_WIDTH = 5.9  # inches, which leave room for the globe
GLOBE_BOX = (1.03, 0.73, 0.27, 0.27)  # of the panel: left, bottom, width and height
GLOBE_TILT = 0.7  # of the latitude, so that the globe shows more than the pole at high latitudes
MARGIN = pd.Timedelta(5, "D")  # before the first and after the last scene of all seasons
#: Days up to which a timeline has several ticks per month; a longer one has at least two months.
SHORT_SEASON = 62
ROW_HEIGHT = 0.2  # inches, of one row of a timeline
CONTRAST_LIMIT = 2  # local standard deviations shown as black and white
#: Shortest task that is drawn, as a fraction of the whole time; the others would hide it.
MIN_DURATION = 0.003
#: Text and position of each part of RAFT.
PARTS = {
    "reference": ("reference\nimage", 0, 1),
    "secondary": ("secondary\nimage", 0, 2),
    "features": ("feature\nencoder", 1, 2),
    "context": ("context\nencoder", 1, 0),
    "costs": ("cost volume:\nsimilarity of all\npairs of places", 2.15, 2),
    "lookup": ("lookup:\nthe costs around\nthe current flow", 3.5, 2),
    "unit": ("recurrent unit:\npredicts a step", 3.5, 0),
    "flow": ("flow:\nstarts at zero,\nadds each step", 4.8, 1),
}
LEARNED = ("features", "context", "unit")
ARROWS = (
    ("reference", "features"),
    ("secondary", "features"),
    ("reference", "context"),
    ("features", "costs"),
    ("costs", "lookup"),
    ("context", "unit"),
    ("lookup", "unit"),
    ("unit", "flow"),
    ("flow", "lookup"),
)


@styled()
def plot_site(
    picture: npt.NDArray[np.floating],
    data: Gridded,
    outline: gpd.GeoDataFrame,
    stakes: gpd.GeoDataFrame,
    title: str,
    *,
    ax: Axes | None = None,
) -> Figure:
    """Plot the study site with its outline, its stakes and a locator globe (the paper's Figure 1).

    Parameters
    ----------
    picture : ndarray, shape (H, W) or (H, W, 3)
        Reflectance; three bands are red, green and blue.
    data : xarray.DataArray or xarray.Dataset
        Grid of `picture`.
    outline, stakes : geopandas.GeoDataFrame
        Outline in the projection of the grid; stakes with ``name`` in any projection, or empty.
    title : str
        Title of the figure.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        The figure.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> study, image = examples.study(), examples.cube().reflectance[0, 0]
    >>> outline, stakes = study.outline(), study.stakes()
    >>> figure = gdiv.figures.plot_site(image.values, image, outline, stakes, "Synthetic strip")
    """
    height = data.sizes["y"] / data.sizes["x"] * SITE_WIDTH + TITLE_HEIGHT
    figure, axis = _open_panel(ax, height, "compressed")
    picture = thin_image(picture)
    white = np.nanpercentile(picture, WHITE_PERCENTILE)
    stretched = np.clip(np.nan_to_num(picture) / white, 0, 1) ** GAMMA
    axis.imshow(stretched, extent=compute_extent(data), cmap=GREY)
    axis.set_autoscale_on(False)
    outline.boundary.plot(ax=axis, color=ORANGE, lw=1.2)
    if len(stakes):
        draw_stakes(axis, stakes.set_index("name").geometry.to_crs(outline.crs))
    label_coordinates(axis, data)
    axis.set_title(escape_figure(title), **TITLE)
    draw_scale_bar(axis, np.isfinite(np.atleast_3d(picture)[..., 0]))
    # Across 180 degrees, the mean longitude is that of the other side of the Earth.
    middle = gpd.GeoSeries([shapely.box(*outline.total_bounds).centroid], crs=outline.crs)
    _draw_globe(axis, *middle.to_crs(4326)[0].coords[0])
    return figure


def _draw_globe(axis: Axes, longitude: float, latitude: float) -> None:
    """Mark a position in degrees on a globe; its relief is part of cartopy, not from the web."""
    require_installed("maps", "the globe", "cartopy")
    import cartopy.crs as ccrs

    projection = ccrs.Orthographic(longitude, GLOBE_TILT * latitude)
    # Any: the projection makes it a cartopy.mpl.geoaxes.GeoAxes, which matplotlib does not type.
    inset: Any = axis.inset_axes(GLOBE_BOX, projection=projection)
    inset.stock_img()
    place = {"transform": ccrs.PlateCarree()}
    inset.plot(longitude, latitude, "o", color=VERMILION, mec="white", ms=6, **place)
    inset.spines["geo"].set(edgecolor=INK, linewidth=0.7)


@styled()
def plot_timeline(scenes: pd.DataFrame, *, ax: Panels | None = None) -> Figure:
    """Plot a timeline of the scenes, with one row for those used and one per reason for rejection.

    Parameters
    ----------
    scenes : pandas.DataFrame
        One row per scene: ``date``, ``season_year`` and ``verdict`` ("use" or "drop"). The dropped
        scenes of each ``cause`` get their own row.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, one per season. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per season.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_timeline(examples.study().open("scenes"))
    """
    years = sorted(scenes.season_year.dropna().unique())
    causes = scenes.reindex(columns=["cause"]).cause.astype("string").fillna("")
    labels = causes.replace("", "other").mask(scenes.verdict == "use", "used")
    rows = list(dict.fromkeys(["used", *labels]))
    scenes = scenes.assign(row=labels.map(rows.index))
    size = (FIGURE_WIDTH, (ROW_HEIGHT * len(rows) + 0.6) * len(years) + 0.3)
    # Align the dates of all panels. Years are counted from March, after the leap day.
    starts = {year: pd.Timestamp(year=int(year), month=3, day=1) for year in years}
    days = scenes.date - scenes.season_year.map(starts)
    first, last = days.min() - MARGIN, days.max() + MARGIN
    tick_days = [1] if (last - first).days > SHORT_SEASON else [1, 5, 10, 15, 20, 25]
    figure, axes = _open_panels(ax, (len(years), 1), size)
    for axis, year in zip(axes.ravel(), years, strict=True):
        season = scenes[scenes.season_year == year].sort_values("date")
        used = season[season.verdict == "use"]
        dropped = season[season.verdict != "use"]
        axis.scatter(used.date, used.row, color=BLUE, s=34, clip_on=False)
        axis.scatter(dropped.date, dropped.row, color=VERMILION, marker="x", s=34, clip_on=False)
        axis.set_yticks(range(len(rows)), rows)
        axis.set_ylim(len(rows) - 0.4, -0.6)
        axis.grid(axis="y", linewidth=0.4)
        axis.set_title(f"season {year:.0f}", loc="left", color=INK)
        axis.spines["left"].set_visible(False)
        axis.xaxis.set_major_locator(mdates.DayLocator(tick_days))
        axis.xaxis.set_major_formatter(mdates.DateFormatter("%d %b"))
        axis.set_xlim(starts[year] + first, starts[year] + last)
    return figure


@styled()
def plot_pyramid(
    levels: Iterable[tuple[Image, Component, Component]],
    shape: tuple[int, int],
    max_displacement: float,
    *,
    ax: Panels | None = None,
) -> Figure:
    """Plot the image and the displacement at every level of a coarse-to-fine solution.

    Parameters
    ----------
    levels : iterable of tuple of ndarray
        Local contrast of the reference, ``u`` and ``v`` of each level, the coarsest first, in
        pixels of the level, from `gdiv.coarse_to_fine`.
    shape : tuple of int
        Rows and columns of the full image. Padding of the levels beyond it is cut off.
    max_displacement : float
        Upper colour limit in pixels of the full image.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, two rows with one column per level. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One column per level: local contrast above, length of the displacement below.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> images = examples.cube().reflectance.values[:, 0]
    >>> levels = gdiv.coarse_to_fine(images[0], images[3])
    >>> figure = gdiv.figures.plot_pyramid(levels, images[0].shape, max_displacement=4)
    """
    levels = list(levels)
    size = (FIGURE_WIDTH, 0.3 + 2 * FIGURE_WIDTH / (len(levels) + 0.5))
    figure, axes = _open_panels(ax, (2, len(levels)), size)
    contrast = Normalize(-CONTRAST_LIMIT, CONTRAST_LIMIT)
    for index, (image, u, v) in enumerate(levels):
        above, below = axes[:, index]
        scale = 2 ** (len(levels) - 1 - index)
        inside = (slice(-(-shape[0] // scale)), slice(-(-shape[1] // scale)))
        length = scale * np.hypot(u[inside], v[inside])
        above.imshow(image[inside], GREY, contrast, interpolation="nearest")
        motion = Normalize(0, max_displacement)
        picture = below.imshow(length, SPEED, motion, interpolation="nearest")
        above.set_title(f"1/{scale} resolution" if scale > 1 else "full resolution")
    plt.setp(axes, xticks=[], yticks=[])
    draw_length(axes[0, -1], "px")
    axes[0, 0].set_ylabel("local contrast")
    axes[1, 0].set_ylabel("displacement")
    draw_colour_bar(picture, axes, "displacement (px)", "max", shrink=0.9)
    return figure


@styled()
def plot_schedule(tasks: Sequence[Any], *, ax: Axes | None = None) -> Figure:
    """Plot a timeline of the Dask tasks that each thread computed.

    Parameters
    ----------
    tasks : sequence of dask.diagnostics.profile.TaskData
        The ``results`` of a `dask.diagnostics.Profiler`; at least one.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One row per thread, and one bar per task.

    Examples
    --------
    >>> import gdiv
    >>> import dask.array, dask.diagnostics
    >>> with dask.diagnostics.Profiler() as profiler:
    ...     total = dask.array.ones(1000, chunks=250).sum().compute()
    >>> figure = gdiv.figures.plot_schedule(profiler.results)
    """
    start = min(task.start_time for task in tasks)
    duration = max(task.end_time for task in tasks) - start
    threads = list(dict.fromkeys(task.worker_id for task in tasks))
    figure, axis = _open_panel(ax, 1.1 + 0.3 * len(threads))
    for task in tasks:
        seconds = task.end_time - task.start_time
        if seconds >= MIN_DURATION * duration:
            row = threads.index(task.worker_id) + 1
            axis.barh(row, seconds, left=task.start_time - start, color=BLUE, edgecolor="white")
    axis.set(xlabel="time (s)", ylabel="thread", yticks=range(1, len(threads) + 1))
    axis.set_title(f"{len(tasks)} Dask tasks; the shortest are not drawn", loc="left")
    return figure


@styled()
def plot_raft(*, ax: Axes | None = None) -> Figure:
    """Draw a diagram of RAFT's architecture, including the loop that refines the flow.

    Parameters
    ----------
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        The diagram; the parts with trainable weights are blue.

    Examples
    --------
    >>> import gdiv
    >>> figure = gdiv.figures.plot_raft()
    """
    figure, axis = _open_panel(ax, 2.6)
    boxes = {}
    for name, (text, x, y) in PARTS.items():
        fill, ink = (BLUE, "white") if name in LEARNED else ("white", INK)
        box = {"boxstyle": "round,pad=0.5", "facecolor": fill, "edgecolor": INK}
        boxes[name] = axis.text(x, y, text, color=ink, size=9, ha="center", va="center", bbox=box)
    for start, end in ARROWS:
        style: dict[str, Any] = {"arrowstyle": "-|>", "color": INK}
        style |= {"patchA": boxes[start].get_bbox_patch(), "patchB": boxes[end].get_bbox_patch()}
        axis.annotate("", PARTS[end][1:], PARTS[start][1:], arrowprops=style)
    axis.text(3.9, 1, "repeat", ha="center", va="center", style="italic")
    axis.set(xlim=(-0.45, 5.35), ylim=(-0.4, 2.5))
    axis.set_axis_off()
    write_title = figure.suptitle if ax is None else axis.set_title
    write_title("RAFT. Only the blue parts have trainable weights.", fontsize=10)
    return figure


def _open_panel(ax: Axes | None, height: float, layout: str = "constrained") -> tuple[Figure, Axes]:
    """Take the user's axes, or make a figure of this height in inches."""
    if ax is None:
        return plt.subplots(figsize=(FIGURE_WIDTH, height), layout=layout)
    return take_axis(ax)


def _open_panels(
    ax: Panels | None, shape: tuple[int, int], size: tuple[float, float]
) -> tuple[Figure, npt.NDArray[Any]]:
    """Arrange the user's axes in rows and columns, or make a figure of this size in inches."""
    if ax is None:
        return plt.subplots(*shape, figsize=size, squeeze=False, layout="constrained")
    figure, axes = take_axes(ax, shape[0] * shape[1])
    return figure, axes.reshape(shape)
