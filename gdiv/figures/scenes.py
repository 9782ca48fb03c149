"""Figures of the study site and its scenes, and a tool to draw an outline on a scene."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

import geopandas as gpd
import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import pandas as pd
import rioxarray
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.base.errors import require_installed
from gdiv.base.escaping import escape_figure
from gdiv.base.home import expanding_home
from gdiv.figures.panels import (
    BLUE,
    FIGURE_WIDTH,
    GREY,
    INK,
    METRES_PER_KM,
    ORANGE,
    STRETCH,
    VERMILION,
    Gridded,
    compute_extent,
    draw_image,
    draw_outline_patch,
    draw_scale_bar,
    has_room_on_right,
    make_panels,
    styled,
    thin_image,
    white_text,
)
from gdiv.pixels.arrays import Image

if TYPE_CHECKING:
    from holoviews import Overlay
    from holoviews.streams import PolyDraw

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
WIDTH = 700  # screen pixels
MAX_CELLS = 500_000  # maximum pixels of the image; larger images are subsampled
HOW_TO_DRAW = "hold the button to begin, click for each corner, hold again to end"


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
    figure, (axis,) = make_panels(1, data, bars=3)
    picture = thin_image(picture)
    white = np.nanpercentile(picture, WHITE_PERCENTILE)
    stretched = np.clip(np.nan_to_num(picture) / white, 0, 1) ** GAMMA
    extent = compute_extent(data)
    axis.imshow(stretched, extent=extent, cmap=GREY)
    draw_outline_patch(axis, outline, fill=False, edgecolor=ORANGE, lw=1.2, joinstyle="round")
    if len(stakes):
        points = stakes.drop_duplicates("name").to_crs(outline.crs)
        x, y = points.geometry.x / METRES_PER_KM, points.geometry.y / METRES_PER_KM
        axis.scatter(x, y, s=34, color=VERMILION, edgecolor="white", zorder=3)
        for name, east, north in zip(map(escape_figure, points.name), x, y, strict=True):
            axis.annotate(name, (east, north), (6, 4), textcoords="offset points", **white_text())
    left, right, bottom, top = extent
    axis.set(xlim=(left, right), ylim=(bottom, top))
    axis.set(xlabel="easting (km)", ylabel="northing (km)")
    axis.set_title(escape_figure(title), loc="left", color=INK)
    draw_scale_bar(axis, has_room_on_right(np.atleast_3d(picture)[..., 0]))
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
    figure, axes = plt.subplots(len(years), 1, figsize=size, squeeze=False)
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


@styled()
def plot_images(data: Gridded, **images: Image) -> Figure:
    """Plot grey images side by side.

    Parameters
    ----------
    data : xarray.DataArray or xarray.Dataset
        Grid of the images.
    **images : ndarray, shape (H, W)
        Images. Their names, with spaces for underscores, become the titles.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per image.
    """
    figure, axes = make_panels(len(images), data, bars=0)
    for axis, (name, image) in zip(axes, images.items(), strict=True):
        draw_image(axis, image, data, name.replace("_", " "))
    draw_scale_bar(axes[0])
    return figure


class OutlineDrawing:
    """Image with the polygons drawn on it, made by `draw_outline`; `crs` is WKT."""

    def __init__(self, view: "Overlay", stream: "PolyDraw", crs: str) -> None:
        self._view = view
        self._stream = stream
        self._crs = crs

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        return self._view._repr_mimebundle_(include, exclude)

    def to_frame(self) -> gpd.GeoDataFrame:
        """Return one row per polygon drawn so far, in the CRS of the image."""
        drawn = self._stream.data or {}
        corners = zip(drawn.get("xs", []), drawn.get("ys", []), strict=True)
        rings = [np.column_stack([x, y]) for x, y in corners if len(x) > 2]
        if not rings:
            raise ValueError(f"no polygon has been drawn yet: {HOW_TO_DRAW}")
        polygons = [shapely.make_valid(shapely.Polygon(ring)) for ring in rings]
        return gpd.GeoDataFrame(geometry=polygons, crs=self._crs)

    def save(self, path: str | Path) -> Path:
        """Write the polygons as GeoJSON.

        Parameters
        ----------
        path : str or Path
            File to write, such as ``outline.geojson``.

        Returns
        -------
        Path
            The file, for ``gdiv run --outline`` or `gdiv.open_pair`.
        """
        self.to_frame().to_crs(4326).to_file(path, driver="GeoJSON")
        return Path(path)


@expanding_home
def draw_outline(image: str | Path | xr.DataArray) -> OutlineDrawing:
    """Show an image in JupyterLab for drawing the outline of a glacier.

    Hold the mouse button for half a second to begin a polygon, click for each corner, and hold it
    again to end the polygon. This works offline.

    Parameters
    ----------
    image : str, Path or xarray.DataArray
        GeoTIFF, whose first band is shown, or an image ``(y, x)`` with a CRS.

    Returns
    -------
    OutlineDrawing
        Displayed if it is the last value of a cell; its method ``save`` writes the polygons.

    Raises
    ------
    ValueError
        If the image has no CRS.

    Examples
    --------
    In two cells of a notebook::

        outline = gdiv.draw_outline("scene_20200803.tif")
        outline

        outline.save("outline.geojson")
        !gdiv run --scenes my-scenes --outline outline.geojson
    """
    require_installed("maps", "drawing an outline", "bokeh", "holoviews")
    import holoviews as hv
    from holoviews.streams import PolyDraw

    scene: Any = image
    if not isinstance(image, xr.DataArray):
        scene = rioxarray.open_rasterio(image, masked=True)
    if "band" in scene.dims:
        scene = scene.isel(band=0)
    if scene.rio.crs is None:
        raise ValueError("the image has no CRS; write it with image.rio.write_crs(...)")
    hv.extension("bokeh", logo=False, inline=True)  # inline: scripts are not loaded from the web
    step = int(np.ceil(np.sqrt(scene.size / MAX_CELLS)))
    shown = scene.isel(x=slice(None, None, step), y=slice(None, None, step))
    black, white = np.nanpercentile(shown, STRETCH)
    height = round(WIDTH * shown.sizes["y"] / shown.sizes["x"])
    picture = hv.Image((shown.x.values, shown.y.values, shown.values), ["x", "y"]).opts(
        cmap=GREY,
        clim=(float(black), float(white)),
        frame_width=WIDTH,
        frame_height=height,
        xaxis=None,
        yaxis=None,
        title=HOW_TO_DRAW,
    )
    polygons = hv.Path([]).opts(color=ORANGE, line_width=2)
    stream = PolyDraw(source=polygons, show_vertices=True, vertex_style={"color": ORANGE})
    polygons = polygons.opts(active_tools=["poly_draw"])
    return OutlineDrawing(picture * polygons, stream, scene.rio.crs.to_wkt())
