"""The report of a velocity: one HTML file that needs no network and no optional package."""

import json
from collections.abc import Mapping
from importlib import resources
from pathlib import Path
from string import Template
from typing import Any

import geopandas as gpd
import xarray as xr

from gdiv.base.safe_writing import has_mark, write_result
from gdiv.figures.animation import show_motion
from gdiv.figures.markup import Html, join, tag
from gdiv.figures.report_contents import CENTRELINE, PICTURES, PROFILE, REPORT, Contents, Context
from gdiv.figures.report_map import collect_map
from gdiv.figures.report_sections import (
    compare_maps,
    describe_methods,
    list_scenes,
    show_change,
    show_profile,
    show_stakes,
    state_verdict,
)
from gdiv.maps.centrelines import tabulate_profile

#: Sections below the map; an empty one is left out.
SECTIONS = {
    "See the ice move": show_motion,
    "Along the glacier": show_profile,
    "Beside another map": compare_maps,
    "Change in time": show_change,
    "Stakes": show_stakes,
    "Scenes": list_scenes,
    "Methods": describe_methods,
}
#: Text by which the report of any release is recognised.
MARK = rb'<div id="verdict">'
#: Decimals in the table of the profile: millimetres, and millimetres per year.
DECIMALS = 3


def write_report(contents: Contents, path: Path) -> Path:
    """Write the report of one velocity; it replaces only another report."""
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
        "caption": f"The scene is of {context.image_date}." if has_date else "",
        "sections": join_sections({title: write(contents) for title, write in SECTIONS.items()}),
    }
    return render_page(texts, collect_map(contents.field, contents.line, context.image))


def extend_report(page: str, lead: Html, bodies: Mapping[str, Html]) -> str:
    """Put a lead before the verdict of a report, and further sections before its own."""
    head, verdict, rest = page.partition(MARK.decode())
    return head + verdict + lead + rest.replace("<main>", f"<main>{join_sections(bodies)}", 1)


def join_sections(bodies: Mapping[str, Html]) -> Html:
    """Put each body that is not empty below its title."""
    return join(*(tag("section", tag("h2", title), body) for title, body in bodies.items() if body))


def render_page(texts: dict[str, Any], data: dict[str, Any]) -> str:
    """Fill ``web/report.html`` with its texts and the `data` of its map."""
    cells = f"The cells are {data['step'] * data['pixel']:.0f} m wide, and grid north is up."
    fields = texts | {
        "caption": f"{cells} {texts['caption']}",
        "style": _read("report.css"),
        "script": _read("report.js"),
        # No text may end the element of the data.
        "data": Html(json.dumps(data, allow_nan=False).replace("<", r"\u003c")),
    }
    return Template(_read("report.html")).substitute({k: join(v) for k, v in fields.items()})


def _read(name: str) -> Html:
    return Html((resources.files(__package__) / "web" / name).read_text(encoding="utf-8"))
