"""The page of a region: the interactive map of its mosaic, and a table of its glaciers."""

from typing import Any
from urllib.parse import quote

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import counted
from gdiv.figures.markup import Html, join, tabulate, tag
from gdiv.figures.report import render_page
from gdiv.figures.report_map import collect_map
from gdiv.figures.report_sections import SYNTHETIC
from gdiv.maps.field import Field
from gdiv.maps.flags import HALF
from gdiv.maps.rounding import format_area, format_value

#: Most cells of the map, with and without ice.
MAX_CELLS = 3_000_000
HEADINGS = ("glacier", "", "area, km²", "speed, m/yr", "flagged", "scenes", "verdict", "change")
EXPLANATION = (
    "A name opens the report of its glacier, with its years and warnings. The speed is the "
    "mean of the trusted ice, as there. Flagged is the share of the ice whose vector is "
    "missing or in doubt. Each glacier has its own scenes, so the periods can differ."
)


def render_atlas_page(
    name: str, mosaic: xr.Dataset, table: pd.DataFrame, outlines: gpd.GeoSeries
) -> str:
    """Make the page of a mosaic with the `outlines` of its glaciers, by key.

    `table` is the summary of the region, with links to the ``report`` and the ``page`` of each.
    """
    field = Field(mosaic)
    names = table.set_index("glacier").name
    shapes = outlines.to_crs(field.crs).simplify(field.spacing / 2)
    glaciers = [_describe(key, names[key], shape, field) for key, shape in shapes.items()]
    data = collect_map(field, max_side=max(field.ice.shape)) | {"glaciers": glaciers}
    rows = [_row(row, row.glacier in outlines.index) for row in table.itertuples()]
    credit = f"{mosaic.attrs['source']}. Licence of the scenes: {mosaic.attrs['licence']}."
    section = join(
        tag("h2", "Glaciers"),
        tag("p", EXPLANATION),
        tabulate(HEADINGS, rows, len(rows)),
        tag("p", credit, class_="references"),
    )
    alarm = tag("p", SYNTHETIC, class_="alarm") if mosaic.attrs.get("synthetic") else ""
    texts = {
        "name": name,
        "title": mosaic.attrs["title"],
        "verdict": join(alarm, _count_results(table, len(outlines))),
        "caption": "The GeoTIFFs beside this page have every pixel.",
        "sections": tag("section", section, id="glaciers"),
    }
    return render_page(texts, data)


def _count_results(table: pd.DataFrame, mapped: int) -> Html:
    done = table[table.status == "done"]
    usable = done[done.verdict == ""]
    text = (
        f"{len(usable)} of {counted(len(table), 'glacier')}, with {format_area(usable.area.sum())}"
    )
    if elsewhere := len(done) - mapped:
        text += f". The table links to the maps of {counted(elsewhere, 'glacier')} on other grids"
    return tag("p", f"There are results for {text}.", class_="lead")


def _describe(key: str, name: str, shape: shapely.Geometry, field: Field) -> dict[str, Any]:
    def locate(part: shapely.Geometry) -> list[Any]:
        rows, columns = field.to_pixels(shapely.get_coordinates(part))
        return (np.stack([columns, rows], 1) + 0.5).round(1).tolist()

    west, south, east, north = shape.bounds
    return {
        "key": key,
        "name": name,
        "rings": [locate(ring) for ring in shapely.get_rings(shapely.get_parts(shape))],
        "centre": locate(shape.envelope.centroid)[0],
        "point": locate(shape.representative_point())[0],
        "size": [(east - west) / field.spacing, (north - south) / field.spacing],
    }


def _row(row: Any, is_here: bool) -> list[object]:
    if row.status != "done":
        return [row.name, "", *"––––", tag("span", f"failed: {row.reason}", class_="doubt"), "–"]
    verdict = "most vectors are in doubt" if row.flagged >= HALF else "motion confirmed"
    if row.notes:
        verdict += "; see the warnings of its report"
    return [
        tag("a", row.name, href=quote(row.report)),
        tag("a", "map", href=f"{'' if is_here else row.page}#{quote(row.glacier)}"),
        format_value(row.area),
        "–" if row.verdict else format_value(row.mean_speed, row.mean_error),
        f"{100 * row.flagged:.0f} %",
        f"{row.scenes:.0f}",
        tag("span", f"no result: {row.verdict}", class_="doubt") if row.verdict else verdict,
        row.change or "–",
    ]
