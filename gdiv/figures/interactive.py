"""Interactive map in one HTML file: one tab per layer, values on hover, a time series on click."""

from collections.abc import Mapping
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import geopandas as gpd
import matplotlib as mpl
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from matplotlib.colors import to_hex

from gdiv.base.errors import require_installed
from gdiv.base.methods import method_label
from gdiv.figures.interactive_page import fit_to_window, opacity_slider, place_side_by_side
from gdiv.figures.panels import (
    BACKGROUND_OPACITY,
    BLUE,
    MOVING_FRACTION,
    ORANGE,
    QUANTITY,
    SIGNED,
    SPEED,
    STRETCH,
    VERMILION,
    count_ticks,
    speed_norm,
)
from gdiv.images.arrays import Image
from gdiv.velocity.flags import DOUBTS, describe_doubts, has_flag, share_flagged

if TYPE_CHECKING:
    from bokeh.models import Column, ColumnDataSource, CustomJS, Tabs
    from bokeh.plotting import figure as BokehFigure
    from holoviews import Image as ImageLayer, VectorField

MAP_OPTIONS: dict[str, Any] = {"xaxis": None, "yaxis": None}
MIN_CONTRAST = 1e-6  # of an image of one brightness
ERROR_PERCENTILE = 99  # percentile of the errors used as colour limit
MAX_CELLS = 40_000  # maximum per layer, so that the saved page stays below 5 MB
DIFFERENCE_PERCENTILE = 98  # percentile of the absolute differences used as colour limit
COLOURS = 1024  # of speeds, enough for slow ice where the colours are stretched
ARROW_STEP = 12  # spacing of arrows in cells, chosen by eye
#: Legend and instructions. They are beside the map, where they hide no ice.
STAKE_KEY = f'<span style="color: {VERMILION}">●</span> stake<br>'
HOW_TO_USE = (
    "○ pixel of the time series; the band is one standard error. For matchers of pairs, it omits "
    "errors shared by two seasons, so a change between years can exceed it without being real.<br>"
    "Hover over the map for values, hold Ctrl and scroll to zoom, and drag to move."
)
HEIGHT = 240  # screen pixels
DATE_TICKS = 5
HEADROOM = 1.05  # the speed axis ends at least this factor above the band
FAST = 0.99  # quantile of the speed of the pixel drawn first; the fastest are often outliers
MAX_VALUES = 400_000  # total of all time series, so that the saved page stays below 5 MB
REACH = 2  # maximum distance from a click to its time series, in steps between the series
ON_CHANGE = Path(__file__).with_name("on_change.js").read_text("utf-8")


class _Thinned(NamedTuple):
    """Time series of every n-th pixel of one matcher."""

    speed: npt.NDArray[np.float32]  # (N, interval), m/yr
    error: npt.NDArray[np.float32]
    flagged: npt.NDArray[np.uint8]  # one where an interval is in doubt
    x: npt.NDArray[np.floating]  # (N,), m
    y: npt.NDArray[np.floating]
    start: npt.NDArray[np.float64]  # (interval,), milliseconds
    end: npt.NDArray[np.float64]
    reach: float  # m


def interactive_map(
    product: xr.Dataset,
    others: dict[str, xr.DataArray],
    stake_table: pd.DataFrame,
    stakes: gpd.GeoDataFrame,
    crs: int | str,
    max_speed: float,
    series: Mapping[str, xr.Dataset],
    image: Image | None = None,
) -> "Column":
    """Draw an interactive map with one tab per layer and a time series of the clicked pixel.

    The layers are the speed of the product, its error, its number of pairs, each doubt in its
    ``flags``, the speed of every other matcher, and the difference of the first from the product.
    The time series is that of the tab's matcher. The map needs no network and no running kernel.

    Parameters
    ----------
    product : xarray.Dataset
        ``v``, ``vx``, ``vy``, ``v_error`` (m/yr) and ``count``, each ``(y, x)``, with the attribute
        ``matcher``. The attributes ``title`` and ``description`` are printed above the map.
    others : dict of str to xarray.DataArray
        Speed ``(y, x)`` in m/yr by name of the matcher; may be empty.
    stake_table, stakes : pandas.DataFrame, geopandas.GeoDataFrame
        By ``name`` of the stake: its ``measured`` and ``estimated`` speed (m/yr; may be empty), and
        its geometry in any projection.
    crs : int or str
        Code of the projection of the map.
    max_speed : float
        Upper colour limit of all speeds in m/yr.
    series : mapping of str to xarray.Dataset
        From `gdiv.invert_network`, by name of the matcher, for the product and all others.
    image : ndarray, shape (H, W), optional
        Image below the layers, on the grid of the product.

    Returns
    -------
    bokeh.models.Column
        Title, map and time series; the last two are beside each other in a wide window.
    """
    require_installed("maps", "the interactive map", "bokeh", "holoviews", "hvplot")
    import holoviews as hv
    import holoviews.plotting.bokeh

    # This replaces `hv.extension`, which would also load five megabytes of scripts.
    hv.Store.set_current_backend("bokeh")
    cells = product.sizes["x"] * product.sizes["y"]
    step = int(np.ceil(np.sqrt(cells / MAX_CELLS)))
    every = {"x": slice(None, None, step), "y": slice(None, None, step)}
    doubts = describe_doubts(share_flagged(product))
    product = product.isel(every)
    below = [] if image is None else [draw_background(image[::step, ::step], product.v)]
    thinned = {name: speed.isel(every).compute() for name, speed in others.items()}
    layers = _draw_layers(product, thinned, max_speed)
    layers += [_draw_doubt(product, name) for name in doubts]
    above = [_draw_stakes(stake_table, stakes, crs)] if len(stake_table) else []
    arrows = _draw_arrows(product, max_speed)
    own = product.attrs["matcher"]
    tabs = []
    for label, matcher, layer in layers:
        flow = [arrows] if matcher == own else []
        tabs.append((matcher, hv.Overlay([*below, layer, *flow, *above]).relabel(label)))
    legend = STAKE_KEY + HOW_TO_USE if above else HOW_TO_USE
    note = ", ".join(doubts.values())
    return arrange_map(tabs, product, series, max_speed, legend, note, has_scene=bool(below))


def arrange_map(
    tabs: list[tuple[str, Any]],
    product: xr.Dataset,
    series: Mapping[str, xr.Dataset],
    max_speed: float,
    legend: str,
    doubts: str = "",
    has_scene: bool = True,
) -> "Column":
    """Render overlays of HoloViews as tabs, each after the key of its time series."""
    import holoviews as hv
    from bokeh.layouts import column
    from bokeh.models.widgets import Div

    of_tab = [key for key, _ in tabs]
    rendered = hv.render(hv.Layout([tab for _, tab in tabs]).opts(tabs=True), backend="bokeh")
    fit_to_window(rendered, product)
    plot, lines = draw_series(series[of_tab[0]], max_speed)
    connect_series(rendered, (plot, lines), series, of_tab, max_speed)
    slider = [opacity_slider(rendered)] if has_scene else []
    beside = [*slider, plot, Div(text=legend)]
    text = ""
    if title := product.attrs.get("title"):
        text += f'<h1 style="font-size: 1.2em; margin: 0">{escape(title)}</h1>'
    if description := product.attrs.get("description"):  # for example, a note on synthetic scenes
        text += escape(description)
    if doubts:
        text += f"<p><b>Vectors in doubt:</b> {escape(doubts)}</p>"
    header = Div(text=text, disable_math=True)
    return column(header, place_side_by_side(rendered, beside), sizing_mode="stretch_width")


def draw_background(image: Image, grid: xr.DataArray) -> "ImageLayer":
    """Draw an image in pale grey; it has no values on hover."""
    import holoviews as hv

    black, white = np.nanpercentile(image, STRETCH)
    grey = (np.nan_to_num(image, nan=black) - black) / max(white - black, MIN_CONTRAST)
    levels = (255 * grey.clip(0, 1)).astype(
        np.uint8
    )  # one byte per pixel keeps the saved page small
    picture = hv.Image((grid.x.values, grid.y.values, levels), ["x", "y"], "brightness")
    return picture.opts(cmap="gray", alpha=BACKGROUND_OPACITY, clim=(0, 255), **MAP_OPTIONS)


def _draw_layers(
    product: xr.Dataset, others: dict[str, xr.DataArray], max_speed: float
) -> list[tuple[str, str, "ImageLayer"]]:
    """Draw the layer of every tab; return it with the title of the tab and the matcher."""
    from bokeh.models import FixedTicker

    # Bokeh has no stretched colour scale, so the colours themselves are stretched.
    norm = speed_norm([speed.values for speed in (product.v, *others.values())], max_speed)
    colours = mpl.colormaps[SPEED](norm(np.linspace(0, max_speed, COLOURS)))
    speed_options = {
        "cmap": [to_hex(colour) for colour in colours],
        "clim": (0, max_speed),
        "clabel": "speed (m/yr)",
    }
    own = product.attrs["matcher"]
    name = method_label(own)
    values = {
        "speed": product.v,
        "error": product.v_error,
        "east": product.vx,
        "north": product.vy,
    }
    error = {"error": product.v_error, "speed": product.v}
    pairs = {"pairs": product["count"].where(product.v.notnull())}
    largest = float(np.nanpercentile(product.v_error, ERROR_PERCENTILE))
    max_count = max(int(product["count"].max()), 1)
    error_options = {"clim": (0, largest), "clabel": "1-sigma error (m/yr)"}
    pairs_options = {
        "clim": (0.5, max_count + 0.5),
        "color_levels": min(max_count, mpl.colormaps[QUANTITY].N),
        "clabel": "number of pairs",
        "colorbar_opts": {"ticker": FixedTicker(ticks=count_ticks(max_count))},
    }
    layers = [
        (name, own, _draw_layer(values, **speed_options)),
        (f"{name}: error", own, _draw_layer(error, cmap=QUANTITY, **error_options)),
        (f"{name}: pairs", own, _draw_layer(pairs, cmap=QUANTITY, **pairs_options)),
    ]
    for other, speed in others.items():
        both = {"speed": speed, name: product.v}
        layers.append((method_label(other), other, _draw_layer(both, **speed_options)))
    if others:
        first, speed = next(iter(others.items()))
        difference = speed - product.v
        limit = float(np.nanpercentile(np.abs(difference), DIFFERENCE_PERCENTILE))
        options = {"cmap": SIGNED, "clim": (-limit, limit), "clabel": "difference (m/yr)"}
        layer = _draw_layer({"difference": difference}, **options)
        layers.append((f"{method_label(first)} − {name}", first, layer))
    return layers


def _draw_doubt(product: xr.Dataset, name: str) -> tuple[str, str, "ImageLayer"]:
    """Draw the vectors with and without a flag, as one of the layers of `_draw_layers`."""
    from bokeh.models import FixedTicker

    label = DOUBTS[name].partition(" (")[0]
    flagged = has_flag(product["flags"], name).where(product.v.notnull())
    bar = {"ticker": FixedTicker(ticks=[0, 1]), "major_label_overrides": {0: "no", 1: "yes"}}
    options = {"clim": (-0.5, 1.5), "clabel": label, "colorbar_opts": bar}
    layer = _draw_layer({"flagged": flagged}, cmap=[BLUE, ORANGE], **options)
    return label, product.attrs["matcher"], layer


def _draw_layer(values: dict[str, xr.DataArray], **options: Any) -> "ImageLayer":
    """Draw the first of `values` as an image; all of them appear on hover."""
    import holoviews as hv

    first = next(iter(values.values()))
    rounded = [np.round(value.values, 1).astype(np.float32) for value in values.values()]
    image = hv.Image((first.x.values, first.y.values, *rounded), ["x", "y"], list(values))
    tooltips = [("position", "$x{0} E, $y{0} N")]
    for name in values:
        unit = "" if name in ("pairs", "flagged") else " (m/yr)"
        tooltips.append((f"{name}{unit}", f"@{name}{{custom}}"))
    return image.opts(
        colorbar=True,
        tools=["hover"],
        hover_tooltips=tooltips,
        scalebar=True,
        scalebar_unit=("m", "m"),
        scalebar_tool=False,
        **MAP_OPTIONS,
        **options,
    )


def _draw_arrows(product: xr.Dataset, max_speed: float) -> "VectorField":
    import holoviews as hv

    every = slice(None, None, ARROW_STEP)
    coarse = product.isel(x=every, y=every)
    x, y = np.meshgrid(coarse.x, coarse.y)
    moving = (coarse.v > MOVING_FRACTION * max_speed).values
    angle = np.arctan2(coarse.vy, coarse.vx).values
    speed = coarse.v.values
    arrows = hv.VectorField((x[moving], y[moving], angle[moving], speed[moving]))
    length = hv.dim("Magnitude") / max_speed
    return arrows.opts(color="white", magnitude=length, line_width=1.2)


def _draw_stakes(table: pd.DataFrame, stakes: gpd.GeoDataFrame, crs: int | str) -> Any:
    import hvplot

    speeds = ["measured", "estimated"]
    points = stakes.drop_duplicates("name").to_crs(crs)
    positions = pd.DataFrame({"name": points.name, "x": points.geometry.x, "y": points.geometry.y})
    rows = positions.merge(table[["name", *speeds]], on="name").round(1)
    dots = hvplot.hvPlot(rows).points(
        "x", "y", hover_cols=["name", *speeds], color=VERMILION, size=110
    )
    tooltips = [("stake", "@name"), *((f"{name} (m/yr)", f"@{name}") for name in speeds)]
    return dots.opts(line_color="white", hover_tooltips=tooltips, **MAP_OPTIONS)


def draw_series(series: xr.Dataset, max_speed: float) -> tuple["BokehFigure", "ColumnDataSource"]:
    """Draw the time series of a fast pixel with a band of one sigma; return the plot and its data.

    The tags of the plot are the position of the pixel. Its axis reaches at least `max_speed`.
    """
    from bokeh.models import ColumnDataSource, Range1d
    from bokeh.plotting import figure

    thinned = _thin_series(series, MAX_VALUES)
    speed, error = np.full((2, len(thinned.start)), np.nan)
    position, flagged = (0.0, 0.0), np.zeros(len(speed), np.uint8)
    if len(thinned.speed):
        order = np.argsort(np.nanmean(thinned.speed, axis=-1))
        fast = order[int(FAST * len(order))]
        speed, error, flagged = thinned.speed[fast], thinned.error[fast], thinned.flagged[fast]
        position = (float(thinned.x[fast]), float(thinned.y[fast]))
    band = {"low": speed - error, "high": speed + error, "flagged": flagged}
    lines = ColumnDataSource({"start": thinned.start, "end": thinned.end, "speed": speed, **band})
    top = max(max_speed, HEADROOM * float(np.nanmax(band["high"], initial=0)))
    plot = figure(
        height=HEIGHT,
        x_axis_type="datetime",
        y_range=Range1d(start=0, end=top),
        y_axis_label="speed (m/yr)",
        title="Speed between scenes, fast ice\n(click the map for another pixel)",
        tools="pan,box_zoom,reset,save",
        active_drag=None,  # a finger moves the page
        toolbar_location="above",
        tags=list(position),
        sizing_mode="stretch_width",
    )
    plot.toolbar.update(autohide=True, logo=None)  # on a phone it would cover the title
    ticker: Any = plot.xaxis.ticker
    ticker.desired_num_ticks = DATE_TICKS
    plot.quad(
        left="start", right="end", bottom="low", top="high", source=lines,
        fill_color=VERMILION, fill_alpha=0.2, line_color=None,
    )  # fmt: skip
    plot.segment("start", "speed", "end", "speed", source=lines, line_width=3, line_color=VERMILION)
    note: dict[str, Any] = {"text_alpha": "flagged", "text_font_size": "11px", "source": lines}
    plot.text("start", "speed", {"value": "flagged"}, x_offset=3, y_offset=-3, **note)
    return plot, lines


def connect_series(
    tabs: "Tabs",
    series_plot: tuple["BokehFigure", "ColumnDataSource"],
    series: Mapping[str, xr.Dataset],
    of_tab: list[str],
    max_speed: float,
) -> "CustomJS":
    """Update the plot from `draw_series` on a click or a new tab; `of_tab` names their matchers."""
    from bokeh.models import ColumnDataSource, CustomJS

    plot, lines = series_plot
    x, y = plot.tags
    mark = ColumnDataSource({"x": [x], "y": [y]})
    names = list(series)
    thinned = [_thin_series(each, MAX_VALUES // len(names)) for each in series.values()]
    on_change = CustomJS(
        args={
            "tabs": tabs,
            "plot": plot,
            "lines": lines,
            "mark": mark,
            "of_tab": [names.index(name) for name in of_tab],
            "labels": [method_label(name) for name in names],
            "speeds": [each.speed.ravel() for each in thinned],
            "errors": [each.error.ravel() for each in thinned],
            "flags": [each.flagged.ravel() for each in thinned],
            "x": [each.x for each in thinned],
            "y": [each.y for each in thinned],
            "start": [each.start for each in thinned],
            "end": [each.end for each in thinned],
            "reach": [each.reach for each in thinned],
            "max_speed": max_speed,
            "headroom": HEADROOM,
        },
        code=ON_CHANGE,
    )
    panels: list[Any] = tabs.tabs
    for panel in panels:
        panel.child.js_on_event("tap", on_change)
        panel.child.scatter("x", "y", source=mark, size=9, color="white", line_color="black")
    tabs.js_on_change("active", on_change)
    return on_change


def _thin_series(series: xr.Dataset, max_values: int) -> _Thinned:
    known = np.isfinite(series.vx).any("interval").values
    values = 2 * np.count_nonzero(known) * series.sizes["interval"]
    step = int(np.ceil(np.sqrt(values / max_values))) or 1
    every = slice(None, None, step)
    # Of a lazy series of a large scene, only the sampled pixels stay in memory.
    names = [name for name in ("vx", "vy", "error", "doubted") if name in series]
    sampled = series[names].isel(y=every, x=every)
    sampled = sampled.transpose("y", "x", "interval").load()
    speed = np.hypot(sampled.vx.values, sampled.vy.values)
    doubted = sampled.doubted.values > 0 if "doubted" in sampled else np.zeros(speed.shape)
    with_speed = np.nonzero(np.isfinite(speed).any(-1))
    start, end = (
        series[bound].values.astype("datetime64[ms]").astype(float) for bound in ("start", "end")
    )
    return _Thinned(
        np.round(speed[with_speed], 1).astype(np.float32),
        np.round(sampled.error.values[with_speed], 1).astype(np.float32),
        doubted[with_speed].astype(np.uint8),
        sampled.x.values[with_speed[1]],
        sampled.y.values[with_speed[0]],
        start,
        end,
        REACH * step * float(abs(series.x[1] - series.x[0])),
    )
