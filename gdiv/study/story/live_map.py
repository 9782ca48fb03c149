"""The one interactive map of a study: both recipes, and the truth or the stakes, over a scene."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import require_installed
from gdiv.checks.mosaics import true_mosaic
from gdiv.figures.interactive import MAP_OPTIONS, arrange_map, draw_background
from gdiv.figures.method_names import method_label
from gdiv.figures.panels import MOVING_FRACTION, SPEED, VERMILION
from gdiv.maps.flags import is_trusted
from gdiv.maps.years import annual_velocity, is_stack
from gdiv.study.published import CHAIN, JOINT, JOINT_MAPS
from gdiv.study.story.pictures import list_surveyed
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth

#: Cells of a layer, so that the saved page stays below 5 MB.
MAX_CELLS = 60_000
#: Arrows, and dots on flagged ice, along the longer side of the map; chosen by eye.
ARROWS, DOTS = 36, 90
#: Further values under the pointer; hvPlot finds them only among the coordinates.
HOVERED = ["error", "east", "north", "flagged"]
LEGEND = (
    f'Arrows show the direction of flow. <span style="color: {VERMILION}">Dots</span> mark '
    "flagged ice: do not rely on it. Circles are stakes, coloured by their mean surveyed speed.<br>"
    "Hover for values, hold Ctrl and scroll to zoom, and click for the years of a place (○), with "
    "one standard error. The maps of the paper's method have neither errors nor flags."
)


def open_layers(study: Study, stack: xr.Dataset | None = None) -> dict[str, xr.DataArray]:
    """Open the maps of both recipes and any truth, thinned for a browser.

    It also selects Bokeh for hvPlot, without the scripts that ``import hvplot.xarray`` would store.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    stack : xarray.Dataset, optional
        The stack's velocity, which then comes first.

    Returns
    -------
    dict of str to xarray.DataArray
        The speed of the ice by method, with the coordinates ``east`` and ``north`` in m/yr. All but
        those of the paper's recipe also have an ``error`` in m/yr, and ``flagged``.
    """
    require_installed("maps", "the interactive map", "bokeh", "holoviews", "hvplot")
    import holoviews as hv
    import holoviews.plotting.bokeh

    hv.Store.set_current_backend("bokeh")
    return {
        name: layer.set_coords([each for each in HOVERED if each in layer]).speed
        for name, layer in _open_maps(study, stack).items()
    }


def _open_maps(study: Study, stack: xr.Dataset | None) -> dict[str, xr.Dataset]:
    masks, step = study.open("masks").load(), _step(study)
    maps = {} if stack is None else {"stack": stack}
    joint = JOINT[::-1] if stack is None else JOINT[1:]  # the labels are the stack
    maps |= {name: study.open(JOINT_MAPS[name]) for name in joint}
    maps |= {name: study.open(f"mosaic-{name}") for name in CHAIN[::-1]}
    if (truth := read_truth(study.companions, masks)) is not None:
        true = true_mosaic(maps[JOINT[1]], truth).assign_attrs(maps[JOINT[1]].attrs)
        maps["truth"] = true.assign(v_error=0 * true.vx, flags=xr.zeros_like(true.vx, np.int16))
    ice = masks.glacier.thin(step).reset_coords(drop=True)
    return {
        name: _as_layer(each.thin(x=step, y=step).load()).where(ice) for name, each in maps.items()
    }


def _step(study: Study) -> int:
    return int(np.ceil(np.sqrt(study.grid.width * study.grid.height / MAX_CELLS)))


def _as_layer(velocity: xr.Dataset) -> xr.Dataset:
    """Name the values under the pointer, and add the years along ``interval``."""
    vx, vy = velocity.vx.values, velocity.vy.values
    maps = {"speed": np.hypot(vx, vy), "east": vx, "north": vy}
    series = _as_series(velocity)
    years = series[["vx", "vy"]]
    if "flags" in velocity:
        maps |= {"error": velocity.v_error.values, "flagged": ~is_trusted(velocity["flags"])}
        years["v_error"] = series.v_error
        years["doubted"] = series["flags"].dims, ~is_trusted(series["flags"])
    else:  # the paper's recipe, whose years are drawn without a band
        years["v_error"] = xr.full_like(series.vx, np.nan)
    rounded = {name: (("y", "x"), each.astype("f4").round(1)) for name, each in maps.items()}
    return years.drop_vars(set(years.coords) - {"x", "y", "start", "end"}).assign(rounded)


def _as_series(velocity: xr.Dataset) -> xr.Dataset:
    """Arrange the years of a velocity, or else its one period, along ``interval``."""
    if is_stack(velocity):
        return annual_velocity(velocity).swap_dims(year="interval")
    keys = {"start": ("first_date", "date_start"), "end": ("last_date", "date_end")}
    days = {end: velocity.attrs.get(a) or velocity.attrs[b] for end, (a, b) in keys.items()}
    period = {end: ("interval", [np.datetime64(day, "ns")]) for end, day in days.items()}
    return velocity.expand_dims("interval").assign_coords(period)


def show_map(study: Study, images: Mapping[str, Any], stack: xr.Dataset | None = None) -> None:
    """Put images of hvPlot into tabs over a scene, with arrows, flags and stakes; show and save it.

    The page is ``map.html`` beside the product of the stack, or else of the joint RAFT.

    Parameters
    ----------
    study : gdiv.study.study.Study
        The study.
    images : mapping of str to holoviews.Image
        The speed of each layer. The stakes get the ``cmap`` and ``clim`` of the first.
    stack : xarray.Dataset, optional
        As in `open_layers`.
    """
    import holoviews as hv

    layers = _open_maps(study, stack)
    first, step = layers[next(iter(images))].speed, _step(study)
    shown = next(iter(images.values()))
    colours = {"cmap": shown.opts.get().kwargs.get("cmap", SPEED), "clim": shown.range("speed")}
    limit = study.speed_limit()
    scene = draw_background(study.background()[::step, ::step], first)
    stakes = _draw_stakes(study, colours)
    tabs = []
    for name, image in images.items():
        parts = [scene, _with_tooltips(image), *_draw_marks(layers[name], limit), *stakes]
        title = method_label(name)
        tabs.append((name, hv.Overlay(parts).relabel(title).opts(title=title, show_legend=False)))
    series = {name: layers[name].assign(error=layers[name].v_error) for name in images}
    grid = xr.Dataset({"v": first}, attrs=study.marks | {"title": f"Ice speed: {study.subject}"})
    page = "map.html" if stack is None else "stack/map.html"
    study.publish_map(arrange_map(tabs, grid, series, limit, LEGEND), page)


def _with_tooltips(image: Any) -> Any:
    names = [each.name for each in image.vdims]
    units = {name: "1 is yes" if name == "flagged" else "m/yr" for name in names}
    tooltips = [(f"{name} ({unit})", f"@{name}{{custom}}") for name, unit in units.items()]
    scale = {"scalebar": True, "scalebar_unit": ("m", "m"), "scalebar_tool": False}
    return image.opts(hover_tooltips=tooltips, clabel="speed (m/yr)", **scale, **MAP_OPTIONS)


def _draw_marks(layer: xr.Dataset, limit: float) -> list[Any]:
    """Draw dots on flagged ice, and arrows on moving ice."""
    from hvplot import hvPlot

    def sample(count: int) -> pd.DataFrame:
        coarse = layer.drop_dims("interval").thin(-(-max(layer.speed.shape) // count))
        return coarse.to_dataframe().reset_index()

    marks = []
    if "flagged" in layer and len(flagged := sample(DOTS).query("flagged == 1")):
        marks.append(hvPlot(flagged).points("x", "y", color=VERMILION, size=2, hover=False))
    if len(moving := sample(ARROWS).query(f"speed > {MOVING_FRACTION * limit}")):
        table = moving.assign(angle=np.arctan2(moving.north, moving.east))
        marks.append(
            hvPlot(table).vectorfield("x", "y", "angle", "speed", color="white", hover=False)
        )
    return marks


def _draw_stakes(study: Study, colours: dict[str, Any]) -> list[Any]:
    from hvplot import hvPlot

    if not len(stakes := list_surveyed(study)):
        return []
    table = stakes.get_coordinates().assign(name=stakes["name"], surveyed=stakes.speed.round(1))
    style = {"size": 150, "line_color": "white", "colorbar": False, **colours}
    circles = hvPlot(table).points("x", "y", c="surveyed", hover_cols=["name"], **style)
    return [
        circles.opts(hover_tooltips=[("stake", "@name"), ("surveyed (m/yr)", "@surveyed{0.0}")])
    ]
