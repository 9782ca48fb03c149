"""The report of a velocity or a region: one HTML file that needs no network."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote

import geopandas as gpd
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.safe_writing import has_mark, require_ending, write_result
from gdiv.figures.animation import show_motion
from gdiv.figures.markup import Html, embed_json, fill_page, join, read_web, tabulate, tag
from gdiv.figures.report_contents import CENTRELINE, PICTURES, PROFILE, REPORT, Contents, Context
from gdiv.figures.report_map import collect_map, locate_shapes
from gdiv.figures.report_sections import (
    SYNTHETIC,
    compare_maps,
    describe_methods,
    list_scenes,
    show_change,
    show_profile,
    state_verdict,
)
from gdiv.figures.report_stakes import show_stakes
from gdiv.maps.centrelines import tabulate_profile
from gdiv.maps.field import Field
from gdiv.maps.flags import HALF
from gdiv.maps.uncertainty import format_area, format_value

#: Sections below the map; an empty one is left out.
SECTIONS = {
    "See the ice move": show_motion,
    "Along the glacier": show_profile,
    "Comparison with another map": compare_maps,
    "Change over time": show_change,
    "Stakes": show_stakes,
    "Scenes": list_scenes,
    "Methods": describe_methods,
}
#: Text by which the report of any release is recognised.
MARK = rb'<div id="verdict">'
#: Decimals in the table of the profile: millimetres, and millimetres per year.
DECIMALS = 3

#: Most cells of the map, with and without ice.
MAX_CELLS = 3_000_000
HEADINGS = ("glacier", "", "area, km²", "speed, m/yr", "flagged", "scenes", "verdict", "change")
EXPLANATION = (
    "Click a name to open that glacier's report, which has its annual speeds and warnings. The "
    'speed is the mean over the trusted (unflagged) ice. "Flagged" is the percentage of the ice '
    "where the vector is missing or flagged. Each glacier uses its own scenes, so the periods can "
    "differ."
)


def write_report(contents: Contents, path: Path) -> Path:
    """Write the report of one velocity; it replaces only another report."""
    require_ending(path, ".html")
    return write_result(path, render_report(contents), has_mark(MARK))


def companion_files(stack: xr.Dataset, context: Context) -> dict[str, bytes | str]:
    """Make the report, and those of the other `COMPANIONS` that a stack can carry."""
    contents = Contents(stack, context)
    files: dict[str, bytes | str] = {
        name: picture for name, picture in contents.pictures.items() if name in PICTURES
    }
    if contents.line is not None and contents.profile is not None:
        marks = {key: value for key, value in stack.attrs.items() if key == "synthetic"}
        line = gpd.GeoDataFrame(geometry=contents.line.to_crs(4326))
        files[CENTRELINE] = line.assign(**marks).to_json(drop_id=True)
        table = tabulate_profile(contents.profile).round(DECIMALS)
        files[PROFILE] = table.assign(**marks).to_csv(index=False, lineterminator="\n")
    return files | {REPORT: render_report(contents)}


def render_report(contents: Contents) -> str:
    """Make the page of one velocity."""
    context = contents.context
    has_date = context.image is not None and context.image_date
    texts = {
        "name": context.name or "Glacier velocity",
        "title": contents.velocity.attrs.get("title", ""),
        "verdict": state_verdict(contents),
        "caption": f"The background scene was acquired on {context.image_date}."
        if has_date
        else "",
        "sections": join_sections({title: write(contents) for title, write in SECTIONS.items()}),
    }
    return render_page(
        texts, collect_map(contents.field, contents.line, context.image, contents.stakes)
    )


def extend_report(page: str, lead: Html, bodies: Mapping[str, Html]) -> str:
    """Put a lead before the verdict of a report, and further sections before its own."""
    head, verdict, rest = page.partition(MARK.decode())
    return head + verdict + lead + rest.replace("<main>", f"<main>{join_sections(bodies)}", 1)


def join_sections(bodies: Mapping[str, Html]) -> Html:
    """Put each body that is not empty below its title."""
    return join(*(tag("section", tag("h2", title), body) for title, body in bodies.items() if body))


def render_page(texts: dict[str, Any], data: dict[str, Any]) -> str:
    """Fill ``web/report.html`` with its texts and the `data` of its map."""
    notes = "Grid north is up."
    if data["step"] > 1:
        spacing = data["step"] * data["pixel"]
        notes += f" To keep this page small, it shows only one pixel every {spacing:.0f} m."
    fields = texts | {
        "caption": f"{notes} {texts['caption']}",
        "style": read_web("report.css"),
        "script": join(read_web("common.js"), read_web("report.js")),
        "data": embed_json(data),
    }
    return fill_page("report.html", fields)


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
        "caption": "The GeoTIFFs in the same folder have the full resolution.",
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
    locate = partial(locate_shapes, field)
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
    verdict = "most vectors are flagged" if row.flagged >= HALF else "motion confirmed"
    if row.notes:
        verdict += "; see the warnings in its report"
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
