"""Maps of velocity: one product with its errors, and several methods side by side."""

from typing import Any

import cv2
import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import pyproj
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import BoundaryNorm, Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import AutoLocator

from gdiv.figures.change import largest_value
from gdiv.figures.method_names import method_label
from gdiv.figures.panels import (
    INK,
    METRES_PER_KM,
    MOVING_FRACTION,
    NO_DATA,
    QUANTITY,
    SPEED,
    VERMILION,
    Gridded,
    compute_extent,
    count_ticks,
    draw_colour_bar,
    draw_image,
    draw_outline_patch,
    draw_scale_bar,
    has_room_on_right,
    make_panels,
    scene_norm,
    speed_norm,
    styled,
    thin_image,
)
from gdiv.maps.flags import describe_doubts, has_flag, share_flagged
from gdiv.pixels.arrays import Image

SPEED_PERCENTILE = 98  # percentile of the speeds used as colour limit by default
SIGMA_PERCENTILE = 99  # percentile of the errors; the colour limit is slightly higher
SIGMA_HEADROOM = 1.1
ARROWS_PER_ROW = 20  # chosen by eye
ARROWS_PER_WIDTH = 22  # length of an arrow, as a fraction 1 / 22 of the panel's width
ARROW_WIDTH = 0.005  # of the panel's width
MAP_SIDE = 9.0  # inch, longer side of the large map
MAP_MARGINS = (1.8, 0.8)  # inch, for its colour bar, labels and title
LEGEND_HEIGHT = 0.5  # inch
MAP_PERCENTILE = 99.9  # of the speeds after a median filter; lower ones saturate a fast branch
MEDIAN_SIDE = 5  # pixels
#: Hatching of each doubt. That of a whole pair is sparse, because it covers the map.
HATCHES = {
    "unregistered": "/",
    "other_orbit": "\\",
    "uncertain": ".....",
    "stationary": "..",
    "filled": "xx",
    "against_slope": "++",
    "pairs_disagree": "--",
}
#: Style of ice without a match. In grey print, its colour alone would look like the fastest ice.
NO_MATCH = {"facecolor": NO_DATA, "edgecolor": INK, "linewidth": 0, "hatch": 7 * "/"}


@styled()
def plot_velocity(
    velocity: xr.Dataset, max_speed: float | None = None, image: Image | None = None
) -> Figure:
    """Plot speed and flow direction, the error, and the number of pairs or the quality.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v``, ``vx``, ``vy``, ``v_error`` (m/yr) and, if known, ``count``, each ``(y, x)``. Pairs
        that earlier releases stored have ``quality`` instead. If it has ``flags``, the outline and
        vectors in doubt are drawn on the speed.
    max_speed : float, optional
        Upper colour limit in m/yr; by default the 98th percentile of the speed. Pixels slower than
        10 % of it, or than twice their error, have no arrow.
    image : ndarray, shape (H, W), optional
        Image below the maps.

    Returns
    -------
    matplotlib.figure.Figure
        Three panels, or two without ``count`` and ``quality``.
    """
    panels = 3 if {"count", "quality"} & set(velocity) else 2
    figure, axes = make_panels(panels, velocity, bars=panels)
    speed = velocity.v.values
    limit = largest_value(speed, SPEED_PERCENTILE) if max_speed is None else max_speed
    norm = speed_norm([speed], limit)
    picture = draw_image(axes[0], speed, velocity, "speed (m/yr)", SPEED, norm, image)
    draw_colour_bar(figure, picture, axes[0], extend="max")
    _draw_arrows(axes[0], velocity, MOVING_FRACTION * limit)

    sigma = velocity.v_error.values
    sigma_limit = SIGMA_HEADROOM * largest_value(sigma, SIGMA_PERCENTILE)
    title = "1-sigma error (m/yr)"
    picture = draw_image(axes[1], sigma, velocity, title, QUANTITY, (0, sigma_limit), image)
    draw_colour_bar(figure, picture, axes[1], extend="max")

    if "count" in velocity:
        count = velocity["count"].where(velocity.v.notnull()).values
        _draw_counts(figure, axes[2], count, velocity, image)
    elif "quality" in velocity:
        quality, title = velocity.quality.values, "quality (0 to 1)"
        picture = draw_image(axes[2], quality, velocity, title, QUANTITY, (0, 1), image)
        draw_colour_bar(figure, picture, axes[2])
    draw_flags(figure, axes[0], velocity)
    draw_scale_bar(axes[0], has_room_on_right(speed))
    return figure


@styled()
def plot_speed_map(
    velocity: xr.Dataset, max_speed: float | None = None, image: Image | None = None
) -> Figure:
    """Plot speed and flow direction as one large map with coordinates.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v``, ``vx``, ``vy`` and perhaps ``v_error`` (m/yr), each ``(y, x)``. If it has ``flags``,
        only the speed inside the outline is shown, and vectors in doubt are hatched.
    max_speed : float, optional
        Upper colour limit in m/yr; by default it includes all but outliers.
    image : ndarray, shape (H, W), optional
        Image below the map.

    Returns
    -------
    matplotlib.figure.Figure
        The map.
    """
    shown = velocity[[name for name in ("v", "vx", "vy", "v_error") if name in velocity]]
    if "flags" in velocity:
        shown = shown.where(~has_flag(velocity["flags"], "outside_outline"))
    speed = thin_image(shown.v.values)
    if max_speed is None:
        smooth = np.asarray(cv2.medianBlur(np.nan_to_num(speed).astype("f4"), MEDIAN_SIDE), "f4")
        max_speed = largest_value(smooth[smooth > 0], MAP_PERCENTILE)
    sides = MAP_SIDE * np.array(speed.shape[::-1]) / max(speed.shape)
    width, height = np.maximum(sides, (MAP_SIDE / 2, MAP_SIDE / 4)) + MAP_MARGINS
    figure, axis = plt.subplots(figsize=(width, height), layout="compressed")
    picture = draw_image(axis, speed, shown, "", SPEED, speed_norm([speed], max_speed), image)
    draw_colour_bar(figure, picture, axis, "speed (m/yr)", "max", shrink=0.6)
    _draw_arrows(axis, shown, 0, 2 * ARROWS_PER_ROW)
    draw_flags(figure, axis, velocity)
    for ticks in (axis.xaxis, axis.yaxis):
        ticks.set_major_locator(AutoLocator())
    axis.ticklabel_format(useOffset=False)
    wkt = velocity["spatial_ref"].attrs.get("crs_wkt") if "spatial_ref" in velocity else None
    projection = f", {pyproj.CRS(wkt).name}" if wkt else ""
    axis.set(xlabel=f"easting (km){projection}", ylabel="northing (km)")
    return figure


def draw_flags(figure: Figure, axis: Axes, velocity: xr.Dataset) -> None:
    """Draw the outline, and hatch the vectors in doubt."""
    if "flags" not in velocity:
        return
    flags = xr.DataArray(thin_image(velocity["flags"].transpose("y", "x").values))
    place: dict[str, Any] = {"extent": compute_extent(velocity), "origin": "upper"}
    outside = has_flag(flags, "outside_outline").values
    if outside.any() and not outside.all():
        axis.contour(outside, [0.5], colors=VERMILION, linewidths=0.7, **place)
    handles = []
    for name, label in describe_doubts(share_flagged(velocity)).items():
        flagged = has_flag(flags, name).values & ~outside
        hatch = HATCHES[name]
        hatched = axis.contourf(flagged, [0.5, 1.5], colors="none", hatches=[hatch], **place)
        hatched.set(edgecolor="white", linewidth=0, rasterized=True)
        dense = hatch.ljust(4, hatch[0])  # for a small patch
        handles.append(Patch(facecolor=INK, edgecolor="white", hatch=dense, label=label))
    if handles:
        further_rows = (len(handles) - 1) // 2
        figure.set_figheight(figure.get_figheight() + LEGEND_HEIGHT * (1 + further_rows / 2))
        figure.legend(
            handles=handles,
            title="vectors in doubt",
            loc="outside lower center",
            ncols=min(len(handles), 2),
            fontsize="medium",
            title_fontsize="medium",
        )


def _draw_counts(
    figure: Figure, axis: Axes, count: Image, data: Gridded, image: Image | None
) -> None:
    max_count = int(np.nanmax(count, initial=1))
    edges = np.arange(0.5, max_count + 1)
    colours = plt.get_cmap(QUANTITY).N
    norm: Normalize = Normalize(edges[0], edges[-1])
    if max_count <= colours:
        norm = BoundaryNorm(edges, colours)
    picture = draw_image(axis, count, data, "number of pairs", QUANTITY, norm, image)
    bar = draw_colour_bar(figure, picture, axis)
    bar.set_ticks(count_ticks(max_count))
    bar.ax.minorticks_off()


def _draw_arrows(
    axis: Axes, product: xr.Dataset, min_speed: float, per_row: int = ARROWS_PER_ROW
) -> None:
    """Draw equal-length arrows along the flow, where the speed exceeds `min_speed` and 2 sigma."""
    step = max(product.sizes["x"] // per_row, 1)
    every = slice(step // 2, None, step)
    names = [name for name in ("vx", "vy", "v_error") if name in product]
    thinned = product[names].isel(x=every, y=every).transpose("y", "x", ...)
    x, y = np.meshgrid(thinned.x / METRES_PER_KM, thinned.y / METRES_PER_KM)
    vx, vy = thinned.vx.values, thinned.vy.values
    length = np.hypot(vx, vy)
    moving = length > np.fmax(min_speed, 2 * np.asarray(thinned.get("v_error", 0)))
    axis.quiver(
        x[moving],
        y[moving],
        vx[moving] / length[moving],
        vy[moving] / length[moving],
        color="white",
        scale=ARROWS_PER_WIDTH * per_row / ARROWS_PER_ROW,
        width=ARROW_WIDTH * ARROWS_PER_ROW / per_row,
    )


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
    if stakes is None:
        stakes = outline[:0]
    grid = next(iter(speeds.values()))
    figure, axes = make_panels(len(speeds) + 1, grid)
    title = "scene and stakes" if len(stakes) else "scene"
    draw_image(axes[0], image, grid, title, limits=scene_norm(image))
    norm = speed_norm([values.values for values in speeds.values()], max_speed)
    for axis, (name, values) in zip(axes[1:], speeds.items(), strict=True):
        title = method_label(name)
        picture = draw_image(axis, values.values, grid, title, SPEED, norm, image)
        # Between the scene and the speed, so that it shows where the ice has no match.
        draw_outline_patch(axis, outline, zorder=0.5, **NO_MATCH)
        picture.set_zorder(0.6)
    left, right, bottom, top = compute_extent(grid)
    for axis in axes:
        colour = "white" if axis is axes[0] else INK
        draw_outline_patch(axis, outline, fill=False, edgecolor=colour, lw=0.7, zorder=2)
        if len(stakes):
            points = stakes.drop_duplicates("name").to_crs(outline.crs).geometry
            x, y = points.x / METRES_PER_KM, points.y / METRES_PER_KM
            axis.scatter(x, y, s=26, facecolor="none", edgecolor=VERMILION, lw=1.5)
        axis.set(xlim=(left, right), ylim=(bottom, top))
    draw_colour_bar(figure, picture, axes, "speed (m/yr); hatched: no vector kept", "max")
    draw_scale_bar(axes[0], has_room_on_right(grid.values))
    return figure
