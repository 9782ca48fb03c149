"""Interactive map in one HTML file: one tab per layer, values on hover, a time series on click."""

from collections.abc import Mapping
from html import escape
from typing import TYPE_CHECKING, Any

import geopandas as gpd
import matplotlib as mpl
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.colors import to_hex

from gdiv.extras import require_installed
from gdiv.figures.colour_bars import count_ticks
from gdiv.figures.interactive_layout import fit_to_window, opacity_slider, place_side_by_side
from gdiv.figures.interactive_series import connect_series, draw_series
from gdiv.figures.panels import BACKGROUND_OPACITY, STRETCH
from gdiv.figures.style import (
    BLUE,
    MOVING_FRACTION,
    ORANGE,
    QUANTITY,
    SIGNED,
    SPEED,
    VERMILION,
    speed_norm,
)
from gdiv.flow.matchers.registry import matcher_label
from gdiv.images.arrays import Image
from gdiv.velocity.flags import DOUBTS, describe_doubts, has_flag, share_flagged

if TYPE_CHECKING:
    from bokeh.models import Column
    from holoviews import Image as ImageLayer, VectorField

__all__ = ["interactive_map"]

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
    "○ pixel of the time series; the band is one standard error. It omits errors shared by all "
    "pairs of two seasons, so a change between years can exceed it without being real.<br>"
    "Hover over the map for values, hold Ctrl and scroll to zoom, and drag to move."
)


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

    The layers are the speed of the product, its error, its number of pairs, the speed of every
    other matcher, and the difference of the first other matcher from the product. Each doubt in
    the ``flags`` of the product adds a layer. The time series is that of the matcher whose tab is
    shown. Once drawn, the map needs neither a network nor a running kernel.

    Parameters
    ----------
    product : xarray.Dataset
        ``v``, ``vx``, ``vy``, ``v_error`` (m/yr) and ``count``, each ``(y, x)``. The attribute
        ``matcher`` is the name of its matcher, ``title`` the title of the map, and ``description``
        is printed below the title.
    others : dict of str to xarray.DataArray
        Speed ``(y, x)`` in m/yr by name of the matcher; may be empty.
    stake_table : pandas.DataFrame
        ``name``, ``measured`` and ``estimated`` speed (m/yr) of the stakes; may be empty.
    stakes : geopandas.GeoDataFrame
        Positions of the stakes, with ``name``, in any projection.
    crs : int or str
        Code of the projection of the map.
    max_speed : float
        Upper colour limit of all speeds in m/yr.
    series : mapping of str to xarray.Dataset
        Time series by name of the matcher, for the product and all others: ``vx``, ``vy`` and
        ``error`` (m/yr) ``(interval, y, x)`` with coordinates ``start`` and ``end``, from
        `gdiv.velocity.inversion.invert_network`. Pixels that are NaN in all intervals have no time
        series.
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
    from bokeh.layouts import column
    from bokeh.models.widgets import Div

    # This replaces `hv.extension`, which would also load five megabytes of scripts.
    hv.Store.set_current_backend("bokeh")
    cells = product.sizes["x"] * product.sizes["y"]
    step = int(np.ceil(np.sqrt(cells / MAX_CELLS)))
    every = {"x": slice(None, None, step), "y": slice(None, None, step)}
    doubts = describe_doubts(share_flagged(product))
    product = product.isel(every)
    below = [] if image is None else [_draw_background(image[::step, ::step], product)]
    thinned = {name: speed.isel(every).compute() for name, speed in others.items()}
    layers = _draw_layers(product, thinned, max_speed)
    layers += [_draw_doubt(product, name) for name in doubts]
    above = [_draw_stakes(stake_table, stakes, crs)] if len(stake_table) else []
    arrows = _draw_arrows(product, max_speed)
    own = product.attrs["matcher"]
    tabs = []
    for label, matcher, layer in layers:
        flow = [arrows] if matcher == own else []
        tabs.append(hv.Overlay([*below, layer, *flow, *above]).relabel(label))
    rendered = hv.render(hv.Layout(tabs).opts(tabs=True), backend="bokeh")
    fit_to_window(rendered, product)
    plot, lines = draw_series(series[own], max_speed)
    of_tab = [matcher for _, matcher, _ in layers]
    connect_series(rendered, (plot, lines), series, of_tab, max_speed)
    slider = [] if image is None else [opacity_slider(rendered)]
    legend = Div(text=STAKE_KEY + HOW_TO_USE if above else HOW_TO_USE)
    beside = [*slider, plot, legend]
    text = ""
    if title := product.attrs.get("title"):
        text += f'<h1 style="font-size: 1.2em; margin: 0">{escape(title)}</h1>'
    if description := product.attrs.get("description"):  # for example, a note on synthetic scenes
        text += escape(description)
    if doubts:
        text += f"<p><b>Vectors in doubt:</b> {escape(', '.join(doubts.values()))}</p>"
    header = Div(text=text, disable_math=True)
    return column(header, place_side_by_side(rendered, beside), sizing_mode="stretch_width")


def _draw_background(image: Image, grid: xr.Dataset) -> "ImageLayer":
    """Draw an image in pale grey; it has no values on hover."""
    import holoviews as hv

    black, white = np.nanpercentile(image, STRETCH)
    grey = np.clip(
        (np.nan_to_num(image, nan=black) - black) / max(white - black, MIN_CONTRAST), 0, 1
    )
    levels = (255 * grey).astype(np.uint8)  # one byte per pixel keeps the saved page small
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
    name = matcher_label(own)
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
        "color_levels": max_count,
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
        layers.append((matcher_label(other), other, _draw_layer(both, **speed_options)))
    if others:
        first, speed = next(iter(others.items()))
        difference = speed - product.v
        limit = float(np.nanpercentile(np.abs(difference), DIFFERENCE_PERCENTILE))
        options = {"cmap": SIGNED, "clim": (-limit, limit), "clabel": "difference (m/yr)"}
        layer = _draw_layer({"difference": difference}, **options)
        layers.append((f"{matcher_label(first)} − {name}", first, layer))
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
    """Draw arrows along the flow, where it is faster than a tenth of `max_speed`."""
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
    """Draw the stakes as points with their measured and estimated speed on hover."""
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
