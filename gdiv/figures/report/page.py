"""Assemble a report from its sections, its style and its scripts."""

import json
from collections.abc import Mapping
from importlib import resources
from pathlib import Path
from string import Template
from typing import Any

from gdiv.base.safe_writing import replacing
from gdiv.figures.report import sections
from gdiv.figures.report.animation import show_motion
from gdiv.figures.report.contents import Contents
from gdiv.figures.report.map_data import collect_map
from gdiv.figures.report.markup import Html, join, tag
from gdiv.figures.report.methods import describe_methods

#: Scripts of the page, in the order in which they need each other.
SCRIPTS = ("cells.js", "point.js", "map.js", "glaciers.js", "controls.js", "animation.js")
#: Sections below the map; an empty one is left out.
SECTIONS = {
    "See the ice move": show_motion,
    "Along the glacier": sections.show_profile,
    "Beside another map": sections.compare_maps,
    "Change in time": sections.show_change,
    "Stakes": sections.show_stakes,
    "Scenes": sections.list_scenes,
    "Methods": describe_methods,
}


def write_report(contents: Contents, path: Path) -> Path:
    """Write the report of one velocity."""
    context = contents.context
    has_date = context.image is not None and context.image_date
    texts = {
        "name": context.name or "Glacier velocity",
        "title": contents.velocity.attrs.get("title", ""),
        "verdict": sections.state_verdict(contents),
        "caption": f"The scene is of {context.image_date}." if has_date else "",
        "sections": join_sections({title: write(contents) for title, write in SECTIONS.items()}),
    }
    return write_page(texts, collect_map(contents.field, contents.line, context.image), path)


def join_sections(bodies: Mapping[str, Html]) -> Html:
    """Put each body that is not empty below its title."""
    return join(*(tag("section", tag("h2", title), body) for title, body in bodies.items() if body))


def write_page(texts: dict[str, Any], data: dict[str, Any], path: Path) -> Path:
    """Write ``page.html`` with its texts and the `data` of its map, completely or not at all."""
    cells = f"The cells are {data['step'] * data['pixel']:.0f} m wide, and grid north is up."
    fields = texts | {
        "caption": f"{cells} {texts['caption']}",
        "style": _read("style.css"),
        "script": join(*map(_read, SCRIPTS)),
        # No text may end the element of the data.
        "data": Html(json.dumps(data, allow_nan=False).replace("<", r"\u003c")),
    }
    page = Template(_read("page.html")).substitute({k: join(text) for k, text in fields.items()})
    path.parent.mkdir(parents=True, exist_ok=True)
    with replacing(path) as partial:
        partial.write_text(page, encoding="utf-8", errors="replace")
    return path


def _read(name: str) -> Html:
    return Html((resources.files(__package__) / "web" / name).read_text(encoding="utf-8"))
