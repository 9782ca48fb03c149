"""Figures of the input: the study site, and its scenes."""

from typing import Any

import geopandas as gpd
import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.base.errors import require_installed
from gdiv.base.escaping import escape_figure
from gdiv.figures import panels
from gdiv.figures.panels import Gridded
from gdiv.figures.style import (
    BLUE,
    FIGURE_WIDTH,
    GREY,
    INK,
    ORANGE,
    TITLE,
    VERMILION,
    styled,
)

WHITE_PERCENTILE = 97  # percentile of the reflectance shown as white
GAMMA = 0.75  # below 1 brightens dark rock, chosen by eye on the twin
GLOBE_BOX = (1.03, 0.73, 0.27, 0.27)  # of the panel: left, bottom, width and height
GLOBE_TILT = 0.7  # of the latitude, so that the globe shows more than the pole at high latitudes
MARGIN = pd.Timedelta(days=5)  # before the first and after the last scene of all seasons
#: Days up to which a timeline has several ticks per month; a longer one has at least two months.
SHORT_SEASON = 62
LABEL_LIFT = 6  # points from a dropped scene to its label
LABEL_STEP = 9  # points, between the labels of neighbouring scenes
# Labels of dropped scenes: the first entry whose key occurs in the reason.
REASON_LABELS = {
    "snow": "snow",
    "clear": "cloud",
    "cloud": "cloud",
    "duplicate": "duplicate",
    "asset": "no image",
    "partner": "no partner",
    "orbit": "orbit",
    "could": "unreadable",
    "no data": "no data",
    "has data": "no data",
}


@styled()
def plot_site(
    picture: npt.NDArray[np.floating],
    data: Gridded,
    outline: gpd.GeoDataFrame,
    stakes: gpd.GeoDataFrame,
    title: str,
) -> Figure:
    """Plot the study site, its position on Earth, the glacier outline and the stakes (Figure 1).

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

    Returns
    -------
    matplotlib.figure.Figure
        The figure.
    """
    figure, (axis,) = panels.make_panels(1, data, bars=3)
    picture = panels.thin_image(picture)
    white = np.nanpercentile(picture, WHITE_PERCENTILE)
    stretched = np.clip(np.nan_to_num(picture) / white, 0, 1) ** GAMMA
    axis.imshow(stretched, extent=panels.compute_extent(data), cmap=GREY)
    axis.set_autoscale_on(False)
    panels.draw_outline_patch(axis, outline, fill=False, edgecolor=ORANGE, lw=1.2)
    if len(stakes):
        panels.draw_stakes(axis, stakes.set_index("name").geometry.to_crs(outline.crs))
    panels.label_coordinates(axis, data)
    axis.set_title(escape_figure(title), **TITLE)
    panels.draw_scale_bar(axis, np.isfinite(np.atleast_3d(picture)[..., 0]))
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
    inset.plot(
        longitude,
        latitude,
        marker="o",
        color=VERMILION,
        markeredgecolor="white",
        ms=6,
        transform=ccrs.PlateCarree(),
    )
    inset.spines["geo"].set(edgecolor=INK, linewidth=0.7)


@styled()
def plot_timeline(scenes: pd.DataFrame) -> Figure:
    """Plot all scenes by date: those used, and those dropped with a short reason.

    Parameters
    ----------
    scenes : pandas.DataFrame
        One row per scene: ``date``, ``season_year``, ``verdict`` ("use" or "drop") and ``reason``.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per season.
    """
    years = sorted(scenes.season_year.dropna().unique())
    size = (FIGURE_WIDTH, 1.3 * len(years) + 0.3)
    # Align the dates of all panels. Years are counted from March, after the leap day.
    starts = {year: pd.Timestamp(year=int(year), month=3, day=1) for year in years}
    days = scenes.date - scenes.season_year.map(starts)
    first, last = days.min() - MARGIN, days.max() + MARGIN
    tick_days = [1] if (last - first).days > SHORT_SEASON else [1, 5, 10, 15, 20, 25]
    figure, axes = plt.subplots(len(years), 1, figsize=size, squeeze=False, layout="constrained")
    for axis, year in zip(axes.ravel(), years, strict=True):
        season = scenes[scenes.season_year == year].sort_values("date")
        used = season[season.verdict == "use"]
        dropped = season[season.verdict != "use"]
        axis.scatter(used.date, [0] * len(used), color=BLUE, s=34, clip_on=False)
        axis.scatter(
            dropped.date, [1] * len(dropped), color=VERMILION, marker="x", s=34, clip_on=False
        )
        for number, row in enumerate(dropped.itertuples()):
            # Stagger labels, which would overlap for scenes a few days apart.
            lift = LABEL_LIFT + LABEL_STEP * (number % 2)
            labels = (label for key, label in REASON_LABELS.items() if key in row.reason)
            text = next(labels, "other")
            axis.annotate(
                text, (row.date, 1), (0, lift), textcoords="offset points", ha="center", fontsize=7
            )
        axis.set_yticks([0, 1], ["used", "dropped"])
        axis.set_ylim(-0.5, 2.3)
        axis.set_title(f"season {year:.0f}", loc="left", color=INK)
        axis.spines["left"].set_visible(False)
        axis.xaxis.set_major_locator(mdates.DayLocator(tick_days))
        axis.xaxis.set_major_formatter(mdates.DateFormatter("%d %b"))
        axis.set_xlim(starts[year] + first, starts[year] + last)
    return figure
