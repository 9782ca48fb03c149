"""The front page of a study: the map to quote, the scores, all links, and that map's report."""

from typing import Any

import pandas as pd
import xarray as xr

from gdiv.base.safe_writing import replacing
from gdiv.checks.stake_comparison import compare_with_surveys
from gdiv.figures.markup import Html, as_sentence, bullets, join, show_picture, tabulate, tag
from gdiv.figures.method_names import method_label
from gdiv.figures.report import SECTIONS, join_sections, render_page
from gdiv.figures.report_contents import Contents, Context
from gdiv.figures.report_map import collect_map
from gdiv.figures.report_sections import list_surveys, state_verdict
from gdiv.study.answer import ADVICE, STACK, list_claims
from gdiv.study.job import remove_checkpoints
from gdiv.study.runner.execution import read_notebook
from gdiv.study.runner.run import notebooks
from gdiv.study.stored.page import FRONT_PAGE, PAGE_RESULT
from gdiv.study.stored.workspace import wait_for_earlier
from gdiv.study.story.samples import load_overview
from gdiv.study.study import Study
from gdiv.study.summary import list_warnings
from gdiv.study.tables import HEADINGS, join_intervals

SCORED = (
    "Each map is the mean of the years that it has. Flagged vectors count, and a gap counts as no "
    "motion. Brackets are 95 % intervals. A few stakes cannot rank close methods. The paper's "
    "methods use one band, and the others up to three."
)
#: Scores that are shown in per cent.
SHARES = ("unflagged", "repeated")
UNSCORED = "This study has no stakes, so no field measurement confirms its maps."
IN_JUPYTERLAB = "JupyterLab does not follow the links of this page. There, use its file browser."


def publish_page(study: Study, stack: xr.Dataset, scores: pd.DataFrame) -> None:
    """Write ``index.html``, which needs no network, and record the claims on the map to quote.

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
    remove_checkpoints(study.folder)  # no notebook needs the stack's blocks any more
    quoted = None if stack.attrs.get("verdict") else STACK
    shown = load_overview(stack)
    scene = stack.v.copy(data=study.background()).sel(y=shown.y.values, x=shown.x.values)

    # The verdict states the notes of its own map.
    own = tuple(shown.attrs.get("notes", "").splitlines())
    others = [each for each in list_warnings(study.folder) if not each.endswith(own)]
    surveys = compare_with_surveys(stack, study.stakes(), crs=study.glacier.crs)
    credits = f"Scenes: {study.source.label}.", study.note
    context = Context(image=scene.values, stakes=surveys, credits=credits)
    contents = Contents(shown, context)
    bodies = {
        "The methods compared": _show_scores(study, scores),
        "Further warnings": bullets(map(as_sentence, others), class_="notes"),
        "Products": _link_products(study),
        "Notebooks": _link_notebooks() if any(study.folder.glob("notebooks/*.ipynb")) else Html(),
    }
    report = SECTIONS | {"Stakes": list_surveys}  # the table of the methods has the one score
    bodies |= {title: write(contents) for title, write in report.items()}
    advice, reason = ADVICE[quoted]
    lead = tag("p", tag("b", advice), " ", reason, class_="lead")
    texts: dict[str, Any] = {
        "name": study.subject,
        "title": "A study of its surface velocity, made with gdiv",
        "verdict": join(lead, state_verdict(contents)),
        "caption": "This map and the report below are those of the stack.",
        "sections": join_sections(bodies),
    }
    data = collect_map(contents.field, contents.line, contents.context.image)
    for key, value in list_claims(quoted, contents.field).items():
        study.record(key, value)
    study.save(PAGE_RESULT, {"quoted": quoted, "data": "synthetic" if study.synthetic else "real"})
    with study._publishing(study.folder, FRONT_PAGE) as written:
        with replacing(study.folder / FRONT_PAGE) as partial:
            partial.write_text(render_page(texts, data), encoding="utf-8", errors="replace")
        written.append(study.folder / FRONT_PAGE)
    print(f"published {FRONT_PAGE}")


def _show_scores(study: Study, scores: pd.DataFrame) -> Html:
    table = join_intervals(scores.assign(**{name: 100 * scores[name] for name in SHARES}))
    table = table.dropna(how="all").dropna(axis=1, how="all")

    def format_cell(column: str, value: Any) -> str:
        if isinstance(value, str):
            return value.replace(" ", "\N{NO-BREAK SPACE}")
        return "–" if pd.isna(value) else format(value, ".0f" if column in SHARES else ".1f")

    rows = [
        [method_label(str(name)), *map(format_cell, table.columns, row)]
        for name, row in table.iterrows()
    ]
    picture = study.folder / "figures" / "standing.png"
    page = "products/stack/map.html"
    link = tag("a", "The interactive map", href=page)
    return join(
        tabulate(["method", *(HEADINGS[column] for column in table)], rows),
        tag("p", SCORED if {"rmse", "at_stakes"} & set(table) else UNSCORED),
        join(*(tag("p", as_sentence(f"stakes {note}")) for note in study._select_stakes().notes)),
        show_picture(picture.read_bytes() if picture.exists() else None, "Speed by each method."),
        tag("p", link, " shows all methods with one zoom.")
        if (study.folder / page).exists()
        else "",
    )


def _link_products(study: Study) -> Html:
    contents = {
        "products/stack/": "the velocity of the stack, as GeoTIFF and Zarr",
        "products/": "the velocity of the joint RAFT",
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
