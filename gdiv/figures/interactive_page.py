"""Lay out the interactive map, and render it as an offline page or as a frame in a notebook."""

import re
from html import escape
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt
import xarray as xr

if TYPE_CHECKING:
    from bokeh.models import Column, Row, Tabs
    from bokeh.models.widgets import Slider

MAP_WIDTH = 900  # screen pixels; a narrower window scales the map down
#: Least widths of the map and of the time series beside it, screen pixels. Together they fit the
#: text column of a notebook.
MIN_MAP_WIDTH = 440
MIN_SIDE_WIDTH = 280
#: Maximum height in screen pixels; the map of a tall glacier is narrower to fit the screen.
MAP_HEIGHT = 720
#: Style of the tabs, which wrap in a narrow window.
TABS_STYLE = ".bk-headers-wrapper { flex-wrap: wrap !important; }"
#: Format of values on hover: one decimal, none for whole numbers.
FORMAT = "return Number.isInteger(value) ? value.toString() : value.toFixed(1)"
#: Filter that hides the tooltip of a layer where it has no value, and where a stake has a tooltip.
HAS_VALUE = """export default ({stakes}, tool, {value}) =>
  !isNaN(value) && stakes.every(source => source.inspected.is_empty())"""
SCALE_LENGTH = 0.15  # about, as a fraction of the map's width
#: Width and height of the colour bar and of the scale, as fractions of the map.
CORNER = (0.25, 0.1)
#: Makes phones display the page at device width, and ends the page where its content ends.
HEAD = """
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <style>html, body { height: auto !important; background: white; }</style>"""
#: Height of a frame until its page is drawn, in screen pixels.
FRAME_HEIGHT = 700
#: Text that JupyterLab shows instead of a frame, which it removes from an untrusted notebook.
UNTRUSTED = "To see the map, run this cell or trust the notebook, or open the map.html named above."
WHEN_READY = Path(__file__).with_name("when_ready.js").read_text("utf-8")


def opacity_slider(tabs: "Tabs") -> "Slider":
    """Make a slider for the opacity of all layers above the image; it needs no kernel."""
    from bokeh.models.widgets import Slider

    slider = Slider(start=0, end=1, value=1, step=0.05, title="opacity of the layer")
    panels: list[Any] = tabs.tabs
    for panel in panels:
        _, layer = [
            each.glyph for each in panel.child.renderers if "image" in each.data_source.data
        ]
        slider.js_link("value", layer, "global_alpha")
    return slider


def place_side_by_side(tabs: "Tabs", others: list[Any]) -> "Row":
    """Place a column of other parts beside the maps in a wide window, below in a narrow one."""
    from bokeh.layouts import column, row

    panels: list[Any] = tabs.tabs
    width = panels[0].child.width
    tabs.styles = {"flex": f"3 1 {min(width, MIN_MAP_WIDTH)}px", "max-width": f"{width}px"}
    side = column(*others, sizing_mode="stretch_width")
    side.styles = {"flex": f"1 1 {MIN_SIDE_WIDTH}px", "max-width": f"{MAP_WIDTH}px"}
    return row(tabs, side, sizing_mode="stretch_width", styles={"flex-wrap": "wrap"})


def fit_to_window(tabs: "Tabs", grid: xr.Dataset) -> None:
    """Make rendered maps scale with the window, in place; ``grid.v`` is NaN where they are empty.

    Colour bar, scale and tools are inside the frame, so that the ground keeps its aspect ratio.
    """
    from bokeh.models import InlineStyleSheet
    from bokeh.models.tools import WheelZoomTool

    proportion = grid.sizes["y"] / grid.sizes["x"]
    width = round(min(MAP_WIDTH, MAP_HEIGHT / proportion))
    corners = _free_corners(grid)
    panels: list[Any] = tabs.tabs
    for panel in panels:
        plot = panel.child
        plot.update(
            frame_width=None,
            frame_height=None,
            width=width,
            height=round(width * proportion),
            max_width=width,
            sizing_mode="scale_width",
            min_border=0,
            title=None,
            match_aspect=False,
            # Opposite the colour bar, which it would cover.
            toolbar_location="left" if corners[0].endswith("right") else "right",
            toolbar_inner=True,
        )
        # Without Ctrl, the wheel scrolls the page; so does a finger.
        zoom = plot.select_one({"type": WheelZoomTool})
        zoom.update(modifiers={"ctrl": True}, maintain_focus=False)
        plot.toolbar.update(autohide=True, logo=None, active_scroll=zoom, active_drag=None)
        _show_whole(plot.x_range, grid.x.values)
        _show_whole(plot.y_range, grid.y.values)
        _place_keys(plot, corners)
        _format_tooltips(plot)
    tabs.stylesheets = [InlineStyleSheet(css=TABS_STYLE)]
    tabs.sizing_mode = "scale_width"


def _show_whole(bokeh_range: Any, centres: npt.NDArray[np.floating]) -> None:
    """Set a range of an axis to the outer edges of the pixels."""
    half = abs(centres[1] - centres[0]) / 2
    start, end = centres.min() - half, centres.max() + half
    bokeh_range.update(start=start, end=end, reset_start=start, reset_end=end, bounds=(start, end))


def _free_corners(grid: xr.Dataset) -> list[str]:
    measured = grid.v.notnull().transpose("y", "x").values
    if grid.y[0] < grid.y[-1]:
        measured = measured[::-1]
    width, height = int(CORNER[0] * grid.sizes["x"]), int(CORNER[1] * grid.sizes["y"])
    rows = {"top": slice(0, height), "bottom": slice(-height, None)}
    columns = {"left": slice(0, width), "right": slice(-width, None)}
    taken = {f"{y}_{x}": measured[rows[y], columns[x]].mean() for y in rows for x in columns}
    return sorted(taken, key=lambda corner: taken[corner])


def _place_keys(plot: Any, corners: list[str]) -> None:
    from bokeh.models.annotations import ColorBar, ScaleBar

    for bar in plot.select(ColorBar):
        plot.right.remove(bar)
        bar.update(
            orientation="horizontal",
            location=corners[0],
            width=120,
            height=8,
            margin=2,
            padding=6,
            title_standoff=3,
            background_fill_alpha=0.8,
        )
        plot.add_layout(bar, "center")
    for scale in plot.select(ScaleBar):
        scale.dimensional.include = ["m", "km"]
        scale.update(
            location=corners[1],
            margin=2,
            bar_length=SCALE_LENGTH,
            background_fill_alpha=0.8,
            title="N ↑",
        )


def _format_tooltips(plot: Any) -> None:
    """Round the values on hover, and show at most one tooltip."""
    from bokeh.models import CustomJS
    from bokeh.models.tools import CustomJSHover, HoverTool

    rounded = CustomJSHover(code=FORMAT)
    stakes = [each.data_source for each in plot.renderers if "name" in each.data_source.data]
    for tool in list(plot.select(HoverTool)):
        fields = re.findall(r"(@\w+|@{\w+}){custom}", str(tool.tooltips))
        if fields:
            tool.formatters = dict.fromkeys(fields, rounded)
            tool.filters = {fields[0]: CustomJS(args={"stakes": stakes}, code=HAS_VALUE)}
            # Last, so that the stakes have been inspected when its filter runs.
            plot.tools = [*(other for other in plot.tools if other is not tool), tool]


def render_page(view: "Column", title: str) -> str:
    """Render an interactive map as an HTML page that includes its scripts and data."""
    from bokeh.document import Document
    from bokeh.embed import file_html
    from bokeh.models import CustomJS
    from bokeh.models.tools import PanTool
    from bokeh.models.widgets import Slider
    from bokeh.resources import INLINE

    if view.document:  # a notebook that has displayed the map still holds it
        view.document.clear()
    document = Document()
    document.add_root(view)
    parts = {
        "sliders": list(view.select({"type": Slider})),
        "pan_tools": list(view.select({"type": PanTool})),
    }
    document.js_on_event("document_ready", CustomJS(args=parts, code=WHEN_READY))
    page = file_html(document, INLINE, title)
    document.clear()  # so that the map can be shown again
    # Panel, imported by hvplot, adds an external script that the map does not need.
    page = re.sub(r'<script src="static/.*?</script>', "", page, flags=re.DOTALL)
    return page.replace("<head>", f"<head>{HEAD}", 1)


def embed_page(page: str, title: str) -> str:
    """Put a page into an HTML frame for a notebook cell; `title` names it for screen readers.

    Bokeh's own output needs the scripts of an earlier cell and an element that is already on the
    screen. JupyterLab provides neither when it opens a saved notebook; a frame needs neither.
    """
    content = page.replace("&", "&amp;").replace('"', "&quot;")
    style = f"width: 100%; height: {FRAME_HEIGHT}px; border: 0"
    return (
        f'<iframe title="{escape(title)}" style="{style}" srcdoc="{content}">{UNTRUSTED}</iframe>'
    )
