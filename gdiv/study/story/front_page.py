"""The page with which a study ends: the map to quote, its warnings, the scores and all links."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
import xarray as xr

from gdiv.figures.report.contents import Contents
from gdiv.figures.report.context import Context
from gdiv.figures.report.map_data import collect_map
from gdiv.figures.report.markup import Html, as_sentence, bullets, join, show_picture, tabulate, tag
from gdiv.figures.report.page import write_page
from gdiv.figures.report.sections import state_verdict
from gdiv.flow.registry import matcher_label
from gdiv.study.published import JOINT
from gdiv.study.runner.execution import read_notebook
from gdiv.study.runner.run import notebooks
from gdiv.study.stored.page import FRONT_PAGE, PAGE_RESULT
from gdiv.study.stored.workspace import wait_for_earlier
from gdiv.study.story.samples import load_overview
from gdiv.study.study import Study
from gdiv.study.summary import list_warnings
from gdiv.study.tables import HEADINGS, join_intervals
from gdiv.velocity.flags import is_trusted

STACK, NETWORK = "stack", JOINT[1]
#: The network's map is quoted only if it has this many times the trusted ice of the stack.
MORE_ICE = 2
REASONS = {
    STACK: (
        "Quote the stack.",
        " It fits one model to all scenes and bands, needs no training, and measures each year. "
        "The other maps of this study serve to compare methods.",
    ),
    NETWORK: (
        "Quote the joint RAFT.",
        " The stack, which is the usual choice, confirms far less motion in these scenes.",
    ),
    None: ("Quote no map of this study.", " Neither the stack nor the joint RAFT has a result."),
}
SCORED = (
    "Each map is the mean of the years that it has. Flagged vectors count, and a gap counts as no "
    "motion. Brackets are 95 % intervals. A few stakes cannot rank close methods."
)
UNSCORED = "This study has no stakes, so no field measurement confirms its maps."
IN_JUPYTERLAB = "JupyterLab does not follow the links of this page. There, use its file browser."


def publish_page(study: Study, stack: xr.Dataset, scores: pd.DataFrame) -> None:
    """Write ``index.html`` into the folder of a study. The page needs no network.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose stack has been published.
    stack : xarray.Dataset
        The stack's velocity.
    scores : pandas.DataFrame
        From `score_means`.
    """
    wait_for_earlier()  # their products are linked
    network = study.open(f"mosaic-{NETWORK}").assign_attrs(study.marks)
    maps = {STACK: stack, NETWORK: network}
    quoted = choose_map(maps)
    shown = load_overview(maps[quoted or STACK])
    scene = stack.v.copy(data=study.background()).sel(y=shown.y.values, x=shown.x.values)

    # The verdict states the notes of its own map. A dispute between both maps belongs there too.
    warnings = list_warnings(study.folder)
    disputes = [each for each in warnings if each.startswith("note on both")]
    own = [*shown.attrs.get("notes", "").splitlines(), *disputes]
    others = [each for each in warnings if not each.endswith(tuple(own))]
    contents = Contents(shown, Context(image=scene.values, notes=disputes))
    bodies = {
        "Scores": _show_scores(study, scores),
        "Further warnings": bullets(map(as_sentence, others), class_="notes"),
        "Products": _link_products(study),
        "Notebooks": _link_notebooks() if any(study.folder.glob("notebooks/*.ipynb")) else Html(),
        "Data": _credit(study),
    }
    below = (tag("section", tag("h2", title), body) for title, body in bodies.items() if body)
    advice, reason = REASONS[quoted]
    texts: dict[str, Any] = {
        "name": study.subject,
        "title": "A study of its surface velocity, made with gdiv",
        "verdict": join(tag("p", tag("b", advice), reason, class_="lead"), state_verdict(contents)),
        "caption": f"The map is that of the {'joint RAFT' if quoted == NETWORK else STACK}.",
        "sections": join(*below),
    }
    data = collect_map(contents.field, contents.line, contents.context.image)
    study.save(PAGE_RESULT, {"quoted": quoted, "data": "synthetic" if study.synthetic else "real"})
    with study._publishing(study.folder, FRONT_PAGE) as written:
        written.append(write_page(texts, data, study.folder / FRONT_PAGE))
    print(f"published {FRONT_PAGE}")


def choose_map(maps: Mapping[str, xr.Dataset]) -> str | None:
    """Name the map to quote. The stakes take no part in this, so that they remain a test."""
    usable = [name for name in (STACK, NETWORK) if not maps[name].attrs.get("verdict")]
    if len(usable) < 2:
        return next(iter(usable), None)
    areas = {name: is_trusted(maps[name]["flags"].compute()).sum() for name in usable}
    return NETWORK if areas[NETWORK] > MORE_ICE * areas[STACK] else STACK


def _show_scores(study: Study, scores: pd.DataFrame) -> Html:
    table = join_intervals(scores.assign(unflagged=100 * scores.unflagged))
    table = table.dropna(how="all").dropna(axis=1, how="all")

    def format_cell(column: str, value: Any) -> str:
        if isinstance(value, str):
            return value.replace(" ", "\N{NO-BREAK SPACE}")
        return "–" if pd.isna(value) else format(value, ".0f" if column == "unflagged" else ".1f")

    rows = [
        [matcher_label(str(name)), *map(format_cell, table.columns, row)]
        for name, row in table.iterrows()
    ]
    picture = study.folder / "figures" / "standing.png"
    return join(
        tabulate(["method", *(HEADINGS[column] for column in table)], rows),
        tag("p", SCORED if {"rmse", "at_stakes"} & set(table) else UNSCORED),
        join(*(tag("p", as_sentence(f"stakes {note}")) for note in study._select_stakes().notes)),
        show_picture(picture.read_bytes() if picture.exists() else None, "Speed by each method."),
    )


def _link_products(study: Study) -> Html:
    joint = "products/joint" if study.profile.matchers else "products"
    tabs = "recipes.html" if study.profile.matchers else "map.html"
    contents = {
        "products/stack/report.html": "the stack's profile, years, stakes, scenes and methods",
        f"products/stack/{tabs}": "an interactive map with one tab per method",
        "products/stack/": "the velocity of the stack, as GeoTIFF and Zarr",
        "products/": "the velocity from single pairs",
        f"{joint}/": "the velocity of the joint RAFT",
        "figures/": "every figure, as PNG and SVG",
        "claims.json": "every number, with its unit and meaning",
    }
    present = [name for name in contents if (study.folder / name).exists()]
    rows = [(tag("a", name, href=name), contents[name]) for name in present]
    return join(
        tabulate(["file or folder", "content"], rows), tag("p", IN_JUPYTERLAB, class_="muted")
    )


def _link_notebooks() -> Html:
    links = []
    for path in notebooks():
        heading = "".join(read_notebook(path)["cells"][0]["source"]).partition("\n")[0]
        links.append(tag("a", heading.lstrip("# "), href=f"notebooks/{path.name}"))
    advice = tag(
        "p",
        "The copies that ",
        tag("code", "gdiv run"),
        " has executed need Jupyter. In a clone of gdiv, run ",
        tag("code", "make lab STUDY=FOLDER"),
        " with the folder of this page. Otherwise, run ",
        tag("code", "jupyter lab"),
        " in that folder.",
    )
    return join(advice, bullets(links))


def _credit(study: Study) -> Html:
    texts = f"Scenes: {study.source.label}. Licence: {study.source.licence}.", study.note
    return join(*(tag("p", text, class_="references") for text in texts if text))
