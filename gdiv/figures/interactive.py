"""Interactive map in one HTML file: one tab per layer, values on hover, a time series on click."""

from collections.abc import Mapping
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.figures.interactive_page import fit_to_window, opacity_slider, place_side_by_side
from gdiv.figures.method_names import method_label
from gdiv.figures.panels import (
    BACKGROUND_OPACITY,
    STRETCH,
    VERMILION,
)
from gdiv.pixels.arrays import Image

if TYPE_CHECKING:
    from bokeh.models import Column, ColumnDataSource, CustomJS, Tabs
    from bokeh.plotting import figure as BokehFigure
    from holoviews import Image as ImageLayer

MAP_OPTIONS: dict[str, Any] = {"xaxis": None, "yaxis": None}
MIN_CONTRAST = 1e-6  # of an image of one brightness
HEIGHT = 240  # screen pixels
DATE_TICKS = 5
HEADROOM = 1.05  # the speed axis ends at least this factor above the band
FAST = 0.99  # quantile of the speed of the pixel drawn first; the fastest are often outliers
MAX_VALUES = 400_000  # total of all time series, so that the saved page stays below 5 MB
REACH = 2  # maximum distance from a click to its time series, in steps between the series
ON_CHANGE = Path(__file__).with_name("on_change.js").read_text("utf-8")


class _Thinned(NamedTuple):
    """Time series of every n-th pixel of one method."""

    speed: npt.NDArray[np.float32]  # (N, interval), m/yr
    error: npt.NDArray[np.float32]
    flagged: npt.NDArray[np.uint8]  # one where an interval is in doubt
    x: npt.NDArray[np.floating]  # (N,), m
    y: npt.NDArray[np.floating]
    start: npt.NDArray[np.float64]  # (interval,), milliseconds
    end: npt.NDArray[np.float64]
    reach: float  # m


def arrange_map(
    tabs: list[tuple[str, Any]],
    product: xr.Dataset,
    series: Mapping[str, xr.Dataset],
    max_speed: float,
    legend: str,
) -> "Column":
    """Render overlays of HoloViews as tabs, beside the time series of the clicked pixel.

    Each tab is the name of a method, and a scene with the speed above it. The `series` of each
    method has ``vx``, ``vy``, ``error`` and optionally ``doubted`` along ``interval``, with the
    coordinates ``start`` and ``end``. The map needs no network and no running kernel.
    """
    import holoviews as hv
    from bokeh.layouts import column
    from bokeh.models.widgets import Div

    of_tab = [key for key, _ in tabs]
    rendered = hv.render(hv.Layout([tab for _, tab in tabs]).opts(tabs=True), backend="bokeh")
    fit_to_window(rendered, product)
    plot, lines = draw_series(series[of_tab[0]], max_speed)
    connect_series(rendered, (plot, lines), series, of_tab, max_speed)
    beside = [opacity_slider(rendered), plot, Div(text=legend)]
    text = ""
    if title := product.attrs.get("title"):
        text += f'<h1 style="font-size: 1.2em; margin: 0">{escape(title)}</h1>'
    if description := product.attrs.get("description"):  # for example, a note on synthetic scenes
        text += escape(description)
    header = Div(text=text, disable_math=True)
    return column(header, place_side_by_side(rendered, beside), sizing_mode="stretch_width")


def draw_background(image: Image, grid: xr.DataArray) -> "ImageLayer":
    """Draw an image in pale grey; it has no values on hover."""
    import holoviews as hv

    black, white = np.nanpercentile(image, STRETCH)
    grey = (np.nan_to_num(image, nan=black) - black) / max(white - black, MIN_CONTRAST)
    # One byte per pixel keeps the saved page small.
    levels = (255 * grey.clip(0, 1)).astype(np.uint8)
    picture = hv.Image((grid.x.values, grid.y.values, levels), ["x", "y"], "brightness")
    return picture.opts(cmap="gray", alpha=BACKGROUND_OPACITY, clim=(0, 255), **MAP_OPTIONS)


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
    highest = np.nanmax(np.fmax(speed, band["high"]), initial=0)  # errors may be unknown
    top = max(max_speed, HEADROOM * float(highest))
    plot = figure(
        height=HEIGHT,
        x_axis_type="datetime",
        y_range=Range1d(start=0, end=top),
        y_axis_label="speed (m/yr)",
        title="Speed over time, fast ice\n(click the map for another pixel)",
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
    """Update the plot from `draw_series` on a click or a new tab; `of_tab` names their methods."""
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
