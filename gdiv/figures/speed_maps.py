"""Maps of one velocity: its speed and direction, its errors, and its trend."""

from typing import Any, NamedTuple

import cv2
import geopandas as gpd
import numpy as np
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from gdiv.checks.places import Where, read_where
from gdiv.figures import panels
from gdiv.figures.graphs import state_change
from gdiv.figures.panels import compute_extent, draw_colour_bar, draw_image, thin_image
from gdiv.figures.style import (
    FIGURE_WIDTH,
    GRAPH_SIZE,
    INK,
    METRES_PER_KM,
    NO_VALUE,
    OUTLINED,
    QUANTITY,
    SIGNED,
    SPEED,
    VERMILION,
    draw_title,
    largest_value,
    make_figure,
    signed_limit,
    styled,
)
from gdiv.maps.export import north_up
from gdiv.maps.field import ProductError, find_ice
from gdiv.maps.flags import DOUBT_BITS, FLAGS, describe_doubts, is_doubted, share_flagged
from gdiv.maps.shapes import CHECK_PLACE, Places, read_places
from gdiv.pixels.arrays import Image, Mask
from gdiv.scenes.grid import require_crs

#: Longer side of the large map, inches.
MAP_SIDE = 6.5
#: Room for the title of a figure, and for a row of its legend; inches.
HEADING, LEGEND_ROW = 0.45, 0.2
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


class Doubt(NamedTuple):
    """Flags that share one hatching and one entry of the legend."""

    bits: int
    hatch: str
    label: str


@styled()
def plot_speed_map(
    velocity: xr.Dataset,
    max_speed: float | None = None,
    image: Image | None = None,
    *,
    ax: Axes | None = None,
    stakes: Where | None = None,
    gates: Places | None = None,
) -> Figure:
    """Plot speed and flow direction as one map with coordinates.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v``, ``vx``, ``vy`` and perhaps ``v_error`` (m/yr), each ``(y, x)``. If it has ``flags``,
        only the speed inside the outline is shown, and vectors in doubt are hatched.
    max_speed : float, optional
        Upper colour limit in m/yr; by default it includes all but outliers.
    image : ndarray, shape (H, W), optional
        Image below the map, north up.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into; by default those of a new figure. They get the coordinates of the map in
        metres, and are labelled in kilometres.
    stakes, gates : path or geopandas.GeoDataFrame, optional
        Points and lines in any CRS, which are drawn with their names. Stakes may also be a table,
        as for `gdiv.compare_with_stakes`.

    Returns
    -------
    matplotlib.figure.Figure
        The figure of the map.
    """
    velocity = north_up(velocity)
    points = None if stakes is None else _read_stakes(stakes, velocity)
    lines = None if gates is None else _read_gates(gates, velocity)
    ice = find_ice(velocity)
    speed = thin_image(np.where(ice, velocity.v.values, np.nan))
    if max_speed is None:  # a lower percentile than this would saturate a fast branch
        smooth = np.asarray(cv2.medianBlur(np.nan_to_num(speed).astype("f4"), 5), "f4")
        max_speed = largest_value(smooth[smooth > 0], 99.9)
    # A panel of the user's figure has room for only one entry of the legend.
    doubts = [Doubt(DOUBT_BITS, "xx", "in doubt")] if ax else _list_doubts(velocity)
    axis = ax or _make_map(speed.shape, _legend_height(doubts))

    norm = panels.speed_norm([speed], max_speed)
    picture = draw_image(axis, speed, velocity, axis.get_title("left"), SPEED, norm, image)
    draw_colour_bar(picture, axis, "speed (m/yr)", "max", shrink=0.6)
    _draw_arrows(axis, velocity, ice, min_speed=0)
    handles = _draw_flags(axis, velocity, doubts)
    panels.label_coordinates(axis, velocity)
    if points is not None:
        panels.draw_stakes(axis, points)
    for name, line in () if lines is None else lines.items():
        axis.plot(*line.xy, lw=1.5, **OUTLINED)
        panels.draw_name(axis, name, max(line.coords[0], line.coords[-1]))

    figure = axis.get_figure(root=True)
    assert figure is not None
    if ax is None:
        axis.set_anchor("C")
        _add_legend(figure, handles)
    elif handles:
        corner: Any = panels.rank_corners(np.isfinite(speed))[0]
        axis.legend(handles=handles, loc=corner, frameon=True)
    if ax and velocity.attrs.get("synthetic") == "true":
        draw_title(axis, axis.get_title("left") or "Speed", velocity)
    return figure


@styled()
def plot_velocity(
    velocity: xr.Dataset, max_speed: float | None = None, image: Image | None = None
) -> Figure:
    """Plot speed and flow direction, the error, and the number of pairs.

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
        Image below the maps, north up.

    Returns
    -------
    matplotlib.figure.Figure
        Three panels, or two without ``count`` and ``quality``.
    """
    speed, error = velocity.v.values, velocity.v_error.values
    limit = largest_value(speed, 98) if max_speed is None else max_speed
    layers = {
        "speed (m/yr)": (speed, SPEED, panels.speed_norm([speed], limit)),
        "1-sigma error (m/yr)": (error, QUANTITY, Normalize(0, 1.1 * largest_value(error, 99))),
    }
    if "count" in velocity:
        count = np.where(np.isfinite(speed), velocity["count"].values, np.nan)
        layers["number of pairs"] = count, QUANTITY, Normalize(0, largest_value(count, 100))
    elif "quality" in velocity:
        layers["quality (0 to 1)"] = velocity.quality.values, QUANTITY, Normalize(0, 1)

    doubts = _list_doubts(velocity)
    figure, axes = _make_row(len(layers), speed.shape, _legend_height(doubts))
    for number, (title, (values, colours, norm)) in enumerate(layers.items()):
        picture = draw_image(axes[number], values, velocity, title, colours, norm, image)
        bar = draw_colour_bar(picture, axes[number], extend="max" if number < 2 else "neither")
        if title == "number of pairs":
            bar.locator = MaxNLocator(6, integer=True)
    _draw_arrows(axes[0], velocity, np.isfinite(speed), min_speed=limit / 10)
    _add_legend(figure, _draw_flags(axes[0], velocity, doubts))
    panels.draw_scale_bar(axes[0], np.isfinite(speed))
    return figure


@styled()
def plot_trend(velocity: xr.Dataset, image: Image | None = None) -> Figure:
    """Map the trend of the speed, hatched where it is in doubt or within twice its error.

    Parameters
    ----------
    velocity : xarray.Dataset
        A stack with ``flags``, ``v_trend`` and ``v_trend_error`` (m/yr per year).
    image : ndarray, shape (H, W), optional
        Image below the map, north up.

    Returns
    -------
    matplotlib.figure.Figure
        The map; its colours span at least twice the median error, so that noise stays pale.
    """
    if not has_trend(velocity):
        raise ProductError("the velocity has no trend; solve a stack of three or more summers")
    velocity = north_up(velocity)
    ice = thin_image(find_ice(velocity))
    trend = np.where(ice, thin_image(velocity.v_trend.values), np.nan)
    error = np.where(ice, thin_image(velocity.v_trend_error.values), np.nan)
    is_unsure = is_doubted(thin_image(velocity["flags"].values)) | (abs(trend) <= 2 * error)
    limit = signed_limit(trend, error)

    height = 4.3 * np.clip(trend.shape[0] / trend.shape[1], 0.6, 1.1) + 1.1
    figure, axis = make_figure((GRAPH_SIZE[0], height), (0.1, 0.35, 0.3, 0.75))
    picture = draw_image(axis, trend, velocity, "", SIGNED, Normalize(-limit, limit), image)
    draw_colour_bar(picture, axis, "slower   ←   m/yr per year   →   faster", "both")
    styles = {
        "within 2 sigma of zero, or in doubt": (is_unsure & np.isfinite(trend), "none", "////"),
        "no value": (ice & np.isnan(trend), NO_VALUE, ""),
    }
    handles = []
    for label, (area, colour, hatch) in styles.items():
        _fill(axis, area, velocity, colour, hatch, INK)
        handles.append(Patch(facecolor=colour, edgecolor=INK, lw=0, hatch=hatch, label=label))
    _draw_margin(axis, ice, velocity, INK)
    axis.set(anchor="C", frame_on=False)  # without a scene, the ground is then white
    figure.legend(handles=handles, loc="lower center", ncols=2)
    panels.draw_scale_bar(axis, ice)
    draw_title(axis, "Trend of the speed", velocity)
    state_change(figure, velocity)  # such as that of a surge, which no trend describes
    return figure


def has_trend(velocity: xr.Dataset) -> bool:
    """Check whether any pixel has a trend."""
    return "v_trend" in velocity and bool(np.isfinite(velocity.v_trend.values).any())


@styled()
def draw_course(axis: Axes, profile: xr.Dataset) -> None:
    """Draw the line of a profile on a map, with its distances in kilometres."""
    x, y, distance = profile.x.values, profile.y.values, profile.distance.values / METRES_PER_KM
    axis.plot(x, y, lw=1.2, **OUTLINED)
    marks = np.array(MaxNLocator(9, steps=[1, 2, 5]).tick_values(0, distance[-1]))
    for mark in marks[marks <= distance[-1]]:
        place = np.interp(mark, distance, x), np.interp(mark, distance, y)
        axis.plot(*place, "o", color="white", markeredgecolor=INK)
        panels.draw_name(axis, f"{mark:g} km", place)


def _read_stakes(source: Where, velocity: xr.Dataset) -> gpd.GeoSeries:
    features = read_where(source, velocity)
    assert features is not None
    shapes = features.set_index("name").geometry.explode()
    return _on_map(shapes[shapes.geom_type == "Point"], "stake", velocity)


def _read_gates(source: Places, velocity: xr.Dataset) -> gpd.GeoSeries:
    lines = read_places(source, "gate", "LineString", require_crs(velocity).rio.crs)
    return _on_map(lines, "gate", velocity)


def _on_map(shapes: gpd.GeoSeries, kind: str, velocity: xr.Dataset) -> gpd.GeoSeries:
    left, right, bottom, top = compute_extent(velocity)
    shown = shapes[shapes.intersects(shapely.box(left, bottom, right, top))]
    if shown.empty:
        raise ProductError(f"no {kind} lies on the map; {CHECK_PLACE}")
    return shown


def _make_map(shape: tuple[int, ...], legend_height: float) -> Axes:
    """Make the axes of one large map; its colour bar takes a fifth of their width."""
    height, width = MAP_SIDE * np.array(shape) / max(shape)
    width, height = 1.25 * max(width, 0.6 * MAP_SIDE), max(height, MAP_SIDE / 4)
    left, bottom, right = 0.8, 0.55 + legend_height, 0.3
    size = left + width + right, bottom + height + HEADING
    axis: Axes = make_figure(size, (left, bottom, right, HEADING))[1]
    return axis


def _make_row(count: int, shape: tuple[int, ...], legend_height: float) -> tuple[Figure, Any]:
    """Make panels that each get a colour bar; those of a wide glacier lie below each other."""
    aspect = shape[0] / shape[1]
    rows, columns = (count, 1) if aspect < panels.WIDE else (1, count)
    height = rows * (min(0.7 * aspect * FIGURE_WIDTH / columns, MAP_SIDE) + panels.TITLE_HEIGHT)
    bottom = 0.1 + legend_height
    margins = (0.1, bottom, 0.25, HEADING + panels.TITLE_HEIGHT / 2)
    gaps = {"wspace": 0.12, "hspace": 0.3}
    size = FIGURE_WIDTH, bottom + height + HEADING
    return make_figure(size, margins, rows, columns, gridspec_kw=gaps)


def _list_doubts(velocity: xr.Dataset) -> list[Doubt]:
    labels = describe_doubts(share_flagged(velocity))
    return [Doubt(FLAGS[name], HATCHES[name], label) for name, label in labels.items()]


def _legend_height(doubts: list[Doubt]) -> float:
    """Room for a title and two columns of doubts, inches."""
    return LEGEND_ROW * (1.3 + -(-len(doubts) // 2)) if doubts else 0


def _add_legend(figure: Figure, handles: list[Patch]) -> None:
    if handles:
        style: dict[str, Any] = {"loc": "lower center", "fontsize": 8, "title_fontsize": 8}
        figure.legend(handles=handles, title="vectors in doubt", ncols=2, **style)


def _draw_flags(axis: Axes, velocity: xr.Dataset, doubts: list[Doubt]) -> list[Patch]:
    """Draw the outline, hatch the vectors in doubt, and return the entries of the legend."""
    if "flags" not in velocity:
        return []
    flags = np.nan_to_num(thin_image(velocity["flags"].values)).astype(np.int16)
    ice = flags & FLAGS["outside_outline"] == 0
    _draw_margin(axis, ice, velocity, VERMILION)
    handles = []
    for bits, hatch, label in doubts:
        if not (flagged := ice & (flags & bits > 0)).any():
            continue
        _fill(axis, flagged, velocity, "none", hatch, "white")
        dense = hatch.ljust(4, hatch[0])  # for a small patch
        handles.append(Patch(facecolor=INK, edgecolor="white", hatch=dense, label=label))
    return handles


def _fill(axis: Axes, area: Mask, grid: xr.Dataset, colour: str, hatch: str, ink: str) -> None:
    if area.any():
        place: dict[str, Any] = {"extent": compute_extent(grid), "origin": "upper"}
        filled = axis.contourf(area, [0.5, 1.5], colors=colour, hatches=[hatch], **place)
        filled.set(edgecolor=ink, linewidth=0, rasterized=True)


def _draw_margin(axis: Axes, ice: Mask, grid: xr.Dataset, colour: str) -> None:
    if ice.any() and not ice.all():
        extent = compute_extent(grid)
        axis.contour(ice, [0.5], colors=colour, linewidths=0.6, extent=extent, origin="upper")


def _draw_arrows(axis: Axes, velocity: xr.Dataset, shown: Mask, min_speed: float) -> None:
    """Draw arrows of one length, where the speed exceeds `min_speed` and twice its error."""
    # The arrows are 0.11 inches apart on paper, however large the panel is.
    shares = np.array(axis.get_position(original=True).size)
    inches = shares * axis.figure.bbox.size / axis.figure.dpi
    step = max(round(0.11 * float(np.max(shown.shape[::-1] / inches))), 1)
    every = slice(step // 2, None, step)
    thinned = velocity.isel(x=every, y=every)
    x, y = np.meshgrid(thinned.x, thinned.y)
    vx, vy = thinned.vx.values, thinned.vy.values
    speed = np.hypot(vx, vy)
    least = np.fmax(min_speed, 2 * np.asarray(thinned.get("v_error", 0)))
    moves = shown[every, every] & (speed > least)
    east, north = vx[moves] / speed[moves], vy[moves] / speed[moves]
    lengths: dict[str, Any] = {"units": "inches", "width": 0.009, "scale": 11}
    axis.quiver(x[moves], y[moves], east, north, color="white", **lengths)
