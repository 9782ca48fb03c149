"""Time series of the interactive map, for the clicked pixel and the matcher shown."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.figures.style import VERMILION
from gdiv.flow.matchers.registry import matcher_label

if TYPE_CHECKING:
    from bokeh.models import ColumnDataSource, CustomJS, Tabs
    from bokeh.plotting import figure as BokehFigure

__all__ = ["connect_series", "draw_series"]

HEIGHT = 240  # screen pixels
DATE_TICKS = 5
HEADROOM = 1.05  # the speed axis ends at least this factor above the band
FAST = 0.99  # quantile of the speed of the pixel drawn first; the fastest are often outliers
MAX_VALUES = 400_000  # total of all time series, so that the saved page stays below 5 MB
REACH = 2  # maximum distance from a click to its time series, in steps between the series

# JavaScript that runs on a click and when the tab changes. It shows the time series nearest to the
# last click, if there is one within reach.
ON_CHANGE = r"""
if (cb_obj.event_name == "tap") plot.tags = [cb_obj.x, cb_obj.y]
const m = of_tab[tabs.active], [px, py] = plot.tags
let nearest = -1, least = reach[m] * reach[m]
for (let i = 0; i < x[m].length; i++) {
  const distance = (x[m][i] - px) ** 2 + (y[m][i] - py) ** 2
  if (distance < least) { least = distance; nearest = i }
}
const found = nearest >= 0
mark.data = {x: [found ? x[m][nearest] : px], y: [found ? y[m][nearest] : py]}
if (found) {
  const n = start[m].length
  const speed = Array.from(speeds[m].slice(nearest * n, (nearest + 1) * n))
  const error = Array.from(errors[m].slice(nearest * n, (nearest + 1) * n))
  lines.data = {
    start: Array.from(start[m]), end: Array.from(end[m]), speed: speed,
    low: speed.map((v, i) => v - error[i]), high: speed.map((v, i) => v + error[i]),
  }
  plot.y_range.end = Math.max(max_speed, ...lines.data.high.filter(isFinite).map(v => headroom * v))
  const [east, north] = [x[m][nearest].toFixed(0), y[m][nearest].toFixed(0)]
  plot.title.text = `${labels[m]}: speed between scenes\nat ${east} E, ${north} N`
} else {
  lines.data = {start: [], end: [], speed: [], low: [], high: []}
  plot.title.text = `${labels[m]}: no time series here`
}
"""


class _Thinned(NamedTuple):
    """Time series of every n-th pixel of one matcher."""

    speed: npt.NDArray[np.float32]  # (N, interval), m/yr
    error: npt.NDArray[np.float32]
    x: npt.NDArray[np.floating]  # (N,), m
    y: npt.NDArray[np.floating]
    start: npt.NDArray[np.float64]  # (interval,), milliseconds
    end: npt.NDArray[np.float64]
    reach: float  # m


def draw_series(series: xr.Dataset, max_speed: float) -> tuple["BokehFigure", "ColumnDataSource"]:
    """Draw the time series of a fast pixel with a band of one standard error.

    Parameters
    ----------
    series : xarray.Dataset
        ``vx``, ``vy`` and ``error`` (m/yr) ``(interval, y, x)`` with coordinates ``start`` and
        ``end``.
    max_speed : float
        Upper end of the speed axis in m/yr, unless the band extends higher.

    Returns
    -------
    plot : bokeh.plotting.figure
        The time series. Its tags are the position of the pixel.
    lines : bokeh.models.ColumnDataSource
        Data of the plot.
    """
    from bokeh.models import ColumnDataSource, Range1d
    from bokeh.plotting import figure

    thinned = _thin_series(series, MAX_VALUES)
    speed, error = np.full((2, len(thinned.start)), np.nan)
    position = (0.0, 0.0)
    if len(thinned.speed):
        order = np.argsort(np.nanmean(thinned.speed, axis=-1))
        fast = order[int(FAST * len(order))]
        speed, error = thinned.speed[fast], thinned.error[fast]
        position = (float(thinned.x[fast]), float(thinned.y[fast]))
    lines = ColumnDataSource(
        {
            "start": thinned.start,
            "end": thinned.end,
            "speed": speed,
            "low": speed - error,
            "high": speed + error,
        }
    )
    top = max(max_speed, HEADROOM * float(np.nanmax(speed + error, initial=0)))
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
    return plot, lines


def connect_series(
    tabs: "Tabs",
    series_plot: tuple["BokehFigure", "ColumnDataSource"],
    series: Mapping[str, xr.Dataset],
    of_tab: list[str],
    max_speed: float,
) -> "CustomJS":
    """Update the time series on a click on the map or a change of the tab.

    Parameters
    ----------
    tabs : bokeh.models.Tabs
        The map.
    series_plot : tuple
        Plot and data source from `draw_series`.
    series : mapping of str to xarray.Dataset
        Time series by name of the matcher, as in `draw_series`.
    of_tab : list of str
        Name of the matcher of each tab.
    max_speed : float
        Upper end of the speed axis, as in `draw_series`.

    Returns
    -------
    bokeh.models.CustomJS
        Callback that runs in the browser.
    """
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
            "labels": [matcher_label(name) for name in names],
            "speeds": [each.speed.ravel() for each in thinned],
            "errors": [each.error.ravel() for each in thinned],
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
    """Subsample the time series, so that there are at most `max_values` values."""
    known = np.isfinite(series.vx).any("interval").values
    values = 2 * np.count_nonzero(known) * series.sizes["interval"]
    step = int(np.ceil(np.sqrt(values / max_values))) or 1
    every = slice(None, None, step)
    # Of a lazy series of a large scene, only the sampled pixels stay in memory.
    sampled = series[["vx", "vy", "error"]].isel(y=every, x=every)
    sampled = sampled.transpose("y", "x", "interval").load()
    speed = np.hypot(sampled.vx.values, sampled.vy.values)
    with_speed = np.nonzero(np.isfinite(speed).any(-1))
    start, end = (
        series[bound].values.astype("datetime64[ms]").astype(float) for bound in ("start", "end")
    )
    return _Thinned(
        np.round(speed[with_speed], 1).astype(np.float32),
        np.round(sampled.error.values[with_speed], 1).astype(np.float32),
        sampled.x.values[with_speed[1]],
        sampled.y.values[with_speed[0]],
        start,
        end,
        REACH * step * float(abs(series.x[1] - series.x[0])),
    )
