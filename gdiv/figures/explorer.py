"""The interactive map of one or more velocities: one HTML page that needs no kernel or network."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import require_installed
from gdiv.base.files import expanding_home
from gdiv.base.safe_writing import has_mark, require_ending, write_result
from gdiv.figures.background import place_image
from gdiv.figures.explorer_data import collect_maps, select_shown
from gdiv.figures.explorer_stakes import collect_stakes
from gdiv.figures.markup import Html, embed_json, embed_page, fill_page, join, read_web, tag
from gdiv.figures.method_names import method_label
from gdiv.figures.report_sections import SYNTHETIC, list_credits
from gdiv.geo.grid import require_crs
from gdiv.maps.field import ProductError

#: Text by which a saved map is recognised.
MARK = rb'<meta name="generator" content="gdiv interactive map">'
#: Name of a velocity that does not record its method.
UNNAMED = "this map"


@dataclass(frozen=True, repr=False, eq=False)
class InteractiveMap:
    """The map of ``velocity.gdiv.explore()``. A notebook shows it if it ends a cell."""

    name: str
    #: Sentences below the map that name the sources of its data.
    credits: tuple[str, ...]
    is_synthetic: bool
    verdict: str
    #: Data of ``web/explorer.js``, with the figure of Bokeh.
    data: dict[str, Any]

    @cached_property
    def page(self) -> str:
        """The HTML of the map."""
        from bokeh.resources import Resources

        alarms = [SYNTHETIC] * self.is_synthetic
        alarms += [f"No result: {self.verdict}."] * bool(self.verdict)
        fields = {
            "name": self.name or "Glacier velocity",
            "alarms": join(*(tag("p", text, class_="alarm") for text in alarms)),
            "credits": join(*(tag("p", text) for text in self.credits if text)),
            "style": read_web("explorer.css"),
            "bokeh": Html("\n".join(Resources(mode="inline", components=["bokeh"]).js_raw)),
            "script": join(read_web("common.js"), read_web("explorer.js")),
            "data": embed_json(self.data),
        }
        return fill_page("explorer.html", fields)

    @expanding_home
    def save(self, path: str | Path) -> Path:
        """Write the map as one HTML file, which works offline.

        Parameters
        ----------
        path : path
            File, such as ``map.html``. It may replace an earlier map, but no other file.

        Returns
        -------
        Path
            The file.
        """
        require_ending(path, ".html")
        return write_result(path, self.page, has_mark(MARK))

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        return embed_page(self.page, f"Interactive map: {self.name or 'glacier velocity'}")


def check_others(others: Any) -> Mapping[str, xr.Dataset]:
    """Check the form of the argument ``others``."""
    if others is None:
        return {}
    if not isinstance(others, Mapping) or not all(
        isinstance(each, xr.Dataset) for each in others.values()
    ):
        raise ProductError('others must map names to velocities, such as {"RAFT": velocity}')
    return others


def explore(
    velocity: xr.Dataset,
    others: Mapping[str, xr.Dataset],
    image: Any,
    stakes: pd.DataFrame | str | Path | None,
    overlay: Any,
    name: str,
) -> InteractiveMap:
    """Make the map of ``velocity.gdiv.explore``; the velocities and the image are north up."""
    require_installed("maps", "the interactive map", "bokeh", "holoviews", "hvplot")
    from bokeh.embed import json_item
    from holoviews import Element, Overlay

    from gdiv.figures.explorer_plot import draw_layers

    if not isinstance(overlay, Element | Overlay | None):
        raise ProductError(
            "the overlay must be an hvPlot plot without widgets, such as "
            'table.hvplot.paths("x", "y"), or several joined by *; got a '
            f"{type(overlay).__name__}"
        )
    velocity = require_crs(velocity)
    maps = _name_maps(velocity, others)
    scene = None if image is None else _as_scene(image, velocity)
    maps = {label: select_shown(each) for label, each in maps.items()}
    surveys = [] if stakes is None else collect_stakes(maps, stakes)
    cells, data = collect_maps(maps)
    data |= {"stakes": surveys, "hasScene": scene is not None}
    data["figure"] = json_item(draw_layers(cells, scene, overlay))
    attributes = velocity.attrs
    return InteractiveMap(
        name=name,
        credits=tuple(list_credits(cells, ())),
        is_synthetic=any(each.attrs.get("synthetic") == "true" for each in maps.values()),
        verdict=attributes.get("verdict", ""),
        data=data,
    )


def _name_maps(velocity: xr.Dataset, others: Mapping[str, xr.Dataset]) -> dict[str, xr.Dataset]:
    """Put the velocity before the others, which must share its grid."""
    for name, other in others.items():
        is_same = all(_is_same_axis(velocity[axis], other[axis]) for axis in "xy")
        if not is_same or other.rio.crs not in (None, velocity.rio.crs):
            raise ProductError(
                f"the map {name!r} is on another grid; select the same pixels in all maps, or "
                "give them one grid with .gdiv.reproject(crs, resolution) and xarray.align"
            )
    own = method_label(str(velocity.attrs.get("matcher", UNNAMED)))
    if own in map(method_label, others):
        own += " (reference)"
    return {own: velocity} | {str(name): other for name, other in others.items()}


def _is_same_axis(first: xr.DataArray, second: xr.DataArray) -> bool:
    return first.size == second.size and np.allclose(first.values, second.values, rtol=0, atol=0.01)


def _as_scene(image: Any, velocity: xr.Dataset) -> xr.DataArray:
    """Give an image the coordinates of the velocity, without reading it."""
    values = place_image(image, velocity)
    return xr.DataArray(values, {"y": velocity.y.values, "x": velocity.x.values}, ("y", "x"))


def render_plot(plot: Any, name: str, is_synthetic: bool) -> str:
    """Make an offline page of any plot of hvPlot, below the name of its glacier."""
    import holoviews as hv
    from bokeh.embed import file_html
    from bokeh.layouts import column
    from bokeh.models.widgets import Div
    from bokeh.resources import INLINE

    text = join(tag("b", name), tag("p", SYNTHETIC) if is_synthetic else "")
    heading = Div(text=str(text), disable_math=True)
    page = file_html(column(heading, hv.render(plot, backend="bokeh")), INLINE, name)
    # Panel, which hvPlot imports, adds scripts of other hosts that the plot does not need.
    return re.sub(r'<script src="[^"]*">\s*</script>', "", page)
