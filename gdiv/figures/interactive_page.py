"""The interactive map as an offline HTML page, and as a frame inside a notebook."""

import re
from html import escape
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bokeh.models import Column

__all__ = ["embed_page", "render_page"]

#: Makes phones display the page at device width, and ends the page where its content ends.
HEAD = """
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <style>html, body { height: auto !important; background: white; }</style>"""
#: Height of a frame until its page is drawn, in screen pixels.
FRAME_HEIGHT = 700
#: Text that JupyterLab shows instead of a frame, which it removes from an untrusted notebook.
UNTRUSTED = "To see the map, run this cell or trust the notebook, or open products/map.html."

# JavaScript that runs once the map is drawn.
WHEN_READY = """
// Screen readers and the keyboard.
document.querySelector("[data-root-id]").role = "main"
document.addEventListener("keydown", event => {
  if (event.key == "Enter") event.composedPath()[0].closest(".bk-tab")?.click()
})
for (const slider of sliders) {
  const handle = Bokeh.index.find_one(slider).shadow_el.querySelector("[role=slider]")
  handle.setAttribute("aria-label", slider.title)
}
// A mouse drags the map. A finger scrolls the page, which it could otherwise not leave.
if (matchMedia("(pointer: fine)").matches)
  for (const tool of pan_tools) tool.active = true
// A frame takes the height of the page. A page from another file must ask its parent for that.
new ResizeObserver(() => {
  const height = `${Math.ceil(document.body.getBoundingClientRect().height)}px`
  if (frameElement) frameElement.style.height = height
  else parent.postMessage({mapHeight: height}, "*")
}).observe(document.body)
"""


def render_page(view: "Column", title: str) -> str:
    """Render an interactive map as an HTML page that includes its scripts and data.

    Parameters
    ----------
    view : bokeh.models.Column
        Map, from `gdiv.figures.interactive_map`.
    title : str
        Title of the page.

    Returns
    -------
    str
        The page.
    """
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
    """Put a page into a frame, as the output of a notebook cell.

    Bokeh's own output needs the scripts of an earlier cell and an element that is already on the
    screen. JupyterLab provides neither when it opens a saved notebook; a frame needs neither.

    Parameters
    ----------
    page : str
        HTML page, from `render_page`.
    title : str
        Name of the frame for screen readers.

    Returns
    -------
    str
        HTML element that contains the whole page.
    """
    content = page.replace("&", "&amp;").replace('"', "&quot;")
    style = f"width: 100%; height: {FRAME_HEIGHT}px; border: 0"
    return (
        f'<iframe title="{escape(title)}" style="{style}" srcdoc="{content}">{UNTRUSTED}</iframe>'
    )
