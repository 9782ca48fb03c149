"""Maps of the speed, its errors and its trend, and rows of small maps on one scale."""

import textwrap
import warnings
from collections.abc import Mapping
from typing import Any, NamedTuple

import cv2
import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from gdiv.base.escaping import escape_figure
from gdiv.checks.stake_files import RESURVEYED, Where, read_where
from gdiv.figures.background import place_image
from gdiv.figures.graphs import state_change
from gdiv.figures.method_names import method_label
from gdiv.figures.style import (
    BAR_WIDTH,
    FIGURE_WIDTH,
    GRAPH_SIZE,
    GREY,
    HEADING,
    INK,
    METRES_PER_KM,
    NO_VALUE,
    OUTLINED,
    QUANTITY,
    SIGNED,
    SPEED,
    TITLE,
    TITLE_HEIGHT,
    VERMILION,
    WIDE,
    Panels,
    compute_extent,
    draw_colour_bar,
    draw_image,
    draw_name,
    draw_scale_bar,
    draw_stakes,
    draw_title,
    label_coordinates,
    largest_value,
    make_figure,
    rank_corners,
    scene_norm,
    signed_limit,
    speed_norm,
    styled,
    take_axes,
    take_axis,
    thin_image,
)
from gdiv.maps.derived_speed import with_speed_of_components
from gdiv.maps.field import ProductError, find_ice
from gdiv.maps.flags import DOUBT_BITS, FLAGS, describe_doubts, is_doubted, share_flagged
from gdiv.maps.overlays import CHECK_PLACE, Places
from gdiv.maps.standard_form import standardise_velocity
from gdiv.maps.stores import north_up
from gdiv.maps.uncertainty import solved_side, stands_out
from gdiv.maps.units import in_metres_per_year
from gdiv.maps.years import without_years
from gdiv.pixels.arrays import Image, Mask

#: Longer side of the large map, inches.
MAP_SIDE = 6.5
#: Height of a row of a legend, inches.
LEGEND_ROW = 0.2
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
#: Height of a map below which a row is wrapped, and above which it is not enlarged; inches.
LOWEST, HIGHEST = 1.5, 4.8
#: Most maps in a row.
LONGEST = 6
#: Size of the titles in points, their letters per inch, and the height of a line in inches.
FONT, LETTERS, LINE = 8, 13, 0.14
#: Pixels along the longer side of a panel.
SHOWN_SIDE = 800
#: Fraction of the ice that the colour scale covers at least.
FAST_QUANTILE = 0.99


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
    """Plot the speed and the flow direction as a single map with coordinates.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v``, ``vx``, ``vy`` and optionally ``v_error`` (m/yr), each ``(y, x)``. If it has
        ``flags``, only the speed inside the outline is shown, and flagged vectors are hatched.
    max_speed, image, ax, stakes, gates : optional
        As for ``velocity.gdiv.plot_map``, which also writes the title. The image is north up.

    Returns
    -------
    matplotlib.figure.Figure
        The figure of the map.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_speed_map(examples.velocity(), max_speed=40)
    """
    velocity = north_up(with_speed_of_components(standardise_velocity(without_years(velocity))))
    image = place_image(image, velocity)
    points = None if stakes is None else _read_shown(stakes, "stake", "Point", velocity)
    lines = None if gates is None else _read_shown(gates, "gate", "LineString", velocity)
    ice = find_ice(velocity)
    speed = thin_image(np.where(ice, velocity.v.values, np.nan))
    if max_speed is None:  # a lower percentile than this would saturate a fast branch
        smooth = np.asarray(cv2.medianBlur(np.nan_to_num(speed).astype("f4"), 5), "f4")
        max_speed = largest_value(smooth[smooth > 0], 99.9)
    # A panel of the user's figure has room for only one entry of the legend.
    doubts = [Doubt(DOUBT_BITS, "xx", "flagged")] if ax is not None else _list_doubts(velocity)
    axis = take_axis(ax)[1] if ax is not None else _make_map(speed.shape, _legend_height(doubts))

    norm = speed_norm(speed, max_speed)
    picture = draw_image(axis, speed, velocity, axis.get_title("left"), SPEED, norm, image)
    draw_colour_bar(picture, axis, "speed (m/yr)", "max", shrink=0.6)
    _draw_arrows(axis, velocity, ice, min_speed=0)
    handles = _draw_flags(axis, velocity, doubts)
    label_coordinates(axis, velocity)
    if points is not None:
        draw_stakes(axis, points)
    for name, line in () if lines is None else lines.items():
        axis.plot(*line.xy, lw=1.5, **OUTLINED)
        draw_name(axis, name, max(line.coords[0], line.coords[-1]))

    figure = axis.get_figure(root=True)
    assert figure is not None
    if ax is None:
        axis.set_anchor("C")
        _add_legend(figure, handles)
    else:
        _add_panel_legend(axis, handles, np.isfinite(speed))
    if ax and velocity.attrs.get("synthetic") == "true":
        draw_title(axis, axis.get_title("left") or "Speed", velocity)
    return figure


@styled()
def plot_velocity(
    velocity: xr.Dataset,
    max_speed: float | None = None,
    image: Image | None = None,
    *,
    ax: Panels | None = None,
) -> Figure:
    """Plot the speed with the flow direction, its uncertainty, and the number of pairs.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v``, ``vx``, ``vy``, ``v_error`` (m/yr) and, if known, ``count``, each ``(y, x)``. If it
        has ``flags``, the outline and flagged vectors are drawn on the speed.
    max_speed : float, optional
        Upper colour limit in m/yr; by default the 98th percentile of the speed. Pixels slower than
        10 % of it, or than twice their uncertainty, have no arrow.
    image : ndarray, shape (H, W), optional
        Background image, north up.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, one per panel. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        Three panels, or two without ``count``.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_velocity(examples.velocity(), max_speed=40)
    """
    velocity = north_up(with_speed_of_components(standardise_velocity(without_years(velocity))))
    image = place_image(image, velocity)
    speed, error = velocity.v.values, velocity.v_error.values
    limit = largest_value(speed, 98) if max_speed is None else max_speed
    layers = {
        "speed (m/yr)": (speed, SPEED, speed_norm(speed, limit)),
        "1-sigma error (m/yr)": (error, QUANTITY, Normalize(0, 1.1 * largest_value(error, 99))),
    }
    if "count" in velocity:
        count = np.where(np.isfinite(speed), velocity["count"].values, np.nan)
        layers["number of pairs"] = count, QUANTITY, Normalize(0, largest_value(count, 100))

    if ax is None:
        doubts = _list_doubts(velocity)
        figure, axes = _make_row(len(layers), speed.shape, _legend_height(doubts))
    else:
        doubts = [Doubt(DOUBT_BITS, "xx", "flagged")]
        figure, axes = take_axes(ax, len(layers))
    for number, (title, (values, colours, norm)) in enumerate(layers.items()):
        picture = draw_image(axes[number], values, velocity, title, colours, norm, image)
        bar = draw_colour_bar(picture, axes[number], extend="max" if number < 2 else "neither")
        if title == "number of pairs":
            bar.locator = MaxNLocator(6, integer=True)
    _draw_arrows(axes[0], velocity, np.isfinite(speed), min_speed=limit / 10)
    handles = _draw_flags(axes[0], velocity, doubts)
    if ax is None:
        _add_legend(figure, handles)
    else:
        _add_panel_legend(axes[0], handles, np.isfinite(speed))
        draw_title(axes[0], axes[0].get_title("left"), velocity)
    draw_scale_bar(axes[0], np.isfinite(speed))
    return figure


@styled()
def plot_trend(
    velocity: xr.Dataset, image: Image | None = None, *, ax: Axes | None = None
) -> Figure:
    """Map the trend of the speed, with hatching where it is flagged or not significant.

    The test allows for the number of places: chance leaves a spot unhatched on one map in twenty.

    Parameters
    ----------
    velocity : xarray.Dataset
        A stack with ``flags``, ``v_trend`` and ``v_trend_error`` (m/yr per year).
    image : ndarray, shape (H, W), optional
        Background image, north up.
    ax : matplotlib.axes.Axes, optional
        Axes to draw into. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        The map; its colours span at least twice the median uncertainty, so that noise appears pale.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> figure = gdiv.figures.plot_trend(examples.velocity())
    """
    if not has_trend(velocity):
        raise ProductError("the velocity has no trend; solve a stack of three or more summers")
    velocity = north_up(standardise_velocity(velocity))
    image = place_image(image, velocity)
    ice = thin_image(find_ice(velocity))
    trend = np.where(ice, thin_image(velocity.v_trend.values), np.nan)
    error = np.where(ice, thin_image(velocity.v_trend_error.values), np.nan)
    side = solved_side(velocity, velocity.x.size / ice.shape[1])
    is_unsure = is_doubted(thin_image(velocity["flags"].values)) | ~stands_out(trend, error, side)
    limit = signed_limit(trend, error)

    height = 4.3 * np.clip(trend.shape[0] / trend.shape[1], 0.6, 1.1) + 1.1
    size, margins = (GRAPH_SIZE[0], height), (0.1, 0.35, 0.3, 0.75)
    figure, axis = make_figure(size, margins) if ax is None else take_axis(ax)
    picture = draw_image(axis, trend, velocity, "", SIGNED, Normalize(-limit, limit), image)
    draw_colour_bar(picture, axis, "slower   ←   m/yr per year   →   faster", "both")
    styles = {
        "not significant, or flagged": (is_unsure & np.isfinite(trend), "none", "////"),
        "no value": (ice & np.isnan(trend), NO_VALUE, ""),
    }
    handles = []
    for label, (area, colour, hatch) in styles.items():
        _fill(axis, area, velocity, colour, hatch, INK)
        handles.append(Patch(facecolor=colour, edgecolor=INK, lw=0, hatch=hatch, label=label))
    _draw_margin(axis, ice, velocity, INK)
    axis.set(anchor="C", frame_on=False)  # without a scene, the ground is then white
    draw_scale_bar(axis, ice)
    draw_title(axis, "Trend of the speed", velocity)
    if ax is None:
        figure.legend(handles=handles, loc="lower center", ncols=2)
        state_change(figure, velocity)  # such as that of a surge, which no trend describes
    else:
        axis.legend(handles=handles, loc="upper center", bbox_to_anchor=(0.5, 0))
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
        draw_name(axis, f"{mark:g} km", place)


def _read_shown(source: Where, kind: str, shape: str, velocity: xr.Dataset) -> gpd.GeoSeries:
    """Read the shapes of one type that lie on a map, indexed by their names."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", f".*{RESURVEYED}")  # a map shows each stake once
        features = read_where(source, velocity)
    shapes = features.set_index("name").geometry.explode()
    left, right, bottom, top = compute_extent(velocity)
    is_on_map = shapes.intersects(shapely.box(left, bottom, right, top))
    shown = shapes[is_on_map & (shapes.geom_type == shape)]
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
    rows, columns = (count, 1) if aspect < WIDE else (1, count)
    height = rows * (min(0.7 * aspect * FIGURE_WIDTH / columns, MAP_SIDE) + TITLE_HEIGHT)
    bottom = 0.1 + legend_height
    margins = (0.1, bottom, 0.25, HEADING + TITLE_HEIGHT / 2)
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
        figure.legend(handles=handles, title="flagged vectors", ncols=2, **style)


def _add_panel_legend(axis: Axes, handles: list[Patch], is_taken: Mask) -> None:
    """Put a legend into the emptiest corner of a panel of the user's figure."""
    if handles:
        corner: Any = rank_corners(is_taken)[0]
        axis.legend(handles=handles, loc=corner, frameon=True)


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


@styled()
def plot_maps(
    maps: Mapping[str, xr.Dataset],
    ice: xr.DataArray,
    max_speed: float = 0,
    sites: pd.DataFrame | None = None,
    *,
    ax: Panels | None = None,
) -> Figure:
    """Plot several speed maps side by side on one linear colour scale, including flagged vectors.

    Parameters
    ----------
    maps : mapping of str to xarray.Dataset
        ``vx`` and ``vy`` by title, or by the name of their method. Large ones are subsampled.
    ice : xarray.DataArray of bool
        Pixels to show.
    max_speed : float, optional
        Upper colour limit in m/yr; it is raised if much ice of the last map is faster.
    sites : pandas.DataFrame, optional
        ``x``, ``y`` and ``speed`` of stakes. They are drawn as circles on the same colour scale, so
        they blend in where a map is correct.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, one per map. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per map.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> annual = gdiv.annual_velocity(examples.velocity())
    >>> maps = {str(year): annual.sel(year=year) for year in (2021, 2022)}
    >>> figure = gdiv.figures.plot_maps(maps, examples.cube().glacier, max_speed=40)
    """
    speeds = {}
    for name, velocity in maps.items():
        step = max(velocity.vx.shape) // SHOWN_SIDE + 1
        shown = in_metres_per_year(velocity[["vx", "vy"]].thin(step).compute())
        own = ice.sel(y=shown.y.values, x=shown.x.values).compute()
        speed = own.copy(data=np.hypot(shown.vx.values, shown.vy.values)).where(own)
        speeds[method_label(name)] = speed
    limit = np.fmax(max_speed, speed.to_series().quantile(FAST_QUANTILE)) or 1
    scale, label = Normalize(0, limit), "speed (m/yr)"
    figure, axes = _draw_row(speeds, SPEED, scale, ax)
    if sites is not None and len(sites):
        for axis in axes:
            axis.scatter(sites.x, sites.y, 22, sites.speed, cmap=SPEED, norm=scale, edgecolor="w")
        label += "\ncircles: stakes"
    draw_colour_bar(axes[0].images[0], axes, label, "max")
    draw_scale_bar(axes[0], np.isfinite(speed.values))
    return figure


@styled()
def plot_scenes(scenes: Mapping[str, xr.DataArray], *, ax: Panels | None = None) -> Figure:
    """Plot scenes side by side on one grey scale.

    Parameters
    ----------
    scenes : mapping of str to xarray.DataArray
        Images ``(y, x)`` by title. Large ones are subsampled.
    ax : array of matplotlib.axes.Axes, optional
        Axes to draw into, one per scene. By default, a new figure is created.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per scene. Pixels without data are orange.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> images = examples.cube().reflectance[:, 0]
    >>> figure = gdiv.figures.plot_scenes({"2020": images[0], "2022": images[-1]})
    """
    step = max(next(iter(scenes.values())).shape) // SHOWN_SIDE + 1
    scenes = {escape_figure(title): each.thin(step).compute() for title, each in scenes.items()}
    return _draw_row(scenes, GREY, scene_norm(np.vstack(list(scenes.values()))), ax)[0]


def _draw_row(
    maps: Mapping[str, xr.DataArray], colours: str, scale: Normalize, ax: Panels | None
) -> tuple[Figure, npt.NDArray[Any]]:
    grid, room = next(iter(maps.values())), FIGURE_WIDTH - BAR_WIDTH
    aspect = grid.sizes["y"] / grid.sizes["x"]
    columns = int(np.clip(room * aspect / LOWEST, 1, min(len(maps), LONGEST)))
    width, rows = min(room / columns, HIGHEST / aspect), -(-len(maps) // columns)
    wrap = textwrap.TextWrapper(int(LETTERS * max(width, 1))).wrap
    titles = [[part for line in title.splitlines() for part in wrap(line)] for title in maps]
    height = width * aspect + LINE * max(map(len, titles))
    size = columns * max(width, 1) + BAR_WIDTH, rows * height + HEADING
    if ax is None:
        figure, cells = plt.subplots(
            rows, columns, figsize=size, squeeze=False, layout="compressed"
        )
    else:
        figure, cells = take_axes(ax, len(maps))
    axes, unused = np.split(cells.ravel(), [len(maps)])
    for axis in unused:
        axis.set_axis_off()
    for axis, lines, values in zip(axes, titles, maps.values(), strict=True):
        draw_image(axis, values.values, grid, "", colours, scale)
        axis.set_title("\n".join(lines), fontsize=FONT, **TITLE)
    return figure, axes
