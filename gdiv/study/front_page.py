"""The answer of a study, as ``index.html``, as ``claims.json`` and as text for a terminal."""

import json
from itertools import zip_longest
from pathlib import Path
from textwrap import fill, wrap
from typing import Any

import pandas as pd

from gdiv.base.files import read_record
from gdiv.figures.markup import Html, as_sentence, bullets, join, show_picture, tabulate, tag
from gdiv.figures.method_names import method_label
from gdiv.figures.report import extend_report
from gdiv.figures.report_contents import REPORT
from gdiv.maps.flags import HALF
from gdiv.maps.headline import MOSTLY_DOUBTED, Headline
from gdiv.study.records import CLAIMS, PAGE
from gdiv.study.results import read_result
from gdiv.study.scores import SCORES, format_scores
from gdiv.study.study import Study

#: Folder of the map to quote.
STACK = "products/stack"
QUOTE = "Quote the stack, which fits one model to all scenes."
OTHERS = "The other maps show how the paper's method works, and what a network adds."
NO_MAP = "Quote no map of this study. The stack has no result, and the joint RAFT learns from it."
SCORED = (
    "Each map is the mean of all years. Flagged vectors count, and a gap counts as no motion. "
    "Brackets are 95 % intervals; a few stakes cannot rank close methods. The paper's methods use "
    "one band, and the others up to three. For the match with unseen scenes, each map was made "
    "again without them; higher is better. On stable ground, the true speed is zero."
)
UNSURVEYED = "This study has no stakes, so no field measurement confirms its maps."
IN_JUPYTERLAB = "JupyterLab does not follow the links of this page. There, use its file browser."
#: Files and folders that the page links.
LINKS = {
    f"{STACK}/map.html": "an interactive map of all methods, with one zoom",
    f"{STACK}/": "the velocity of the stack, as GeoTIFF and Zarr",
    "products/raft/": "the velocity of the joint RAFT",
    "notebooks/": "the executed notebooks; open them with make lab, or with jupyter lab",
    CLAIMS: "the answer and the scores, with their units and meanings",
}
#: Unit and meaning of each number of the answer.
ANSWER = {
    "speed": ("m/yr", "mean speed of its trusted ice"),
    "error": ("m/yr", "standard error of that mean"),
    "fast": ("m/yr", "speed that the fastest 5 % of that ice exceed"),
    "pixel_error": ("m/yr", "median stated error of that ice"),
    "share": ("1", "fraction of all ice that is trusted"),
    "area": ("km²", "area of all ice"),
    "rough": ("1", "fraction of the trusted ice whose error exceeds half its speed"),
    "below": ("m/yr", "limit of the mean speed of ice that is measured as still"),
    "is_stack": ("1", "1 if it is the stack, and 0 if the study has none"),
    "is_seasonal": ("1", "1 if its speeds are those of a part of the year"),
}
#: Characters of a line in the terminal, and of a heading there.
WIDTH, HEADING = 100, 9


def publish_page(study: Study, scores: pd.DataFrame, picture: bytes | None = None) -> str:
    """Write ``index.html``, which is the report of the stack with the scores, and ``claims.json``.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study whose stack `gdiv.publish_maps` has written.
    scores : pandas.DataFrame
        As for `gdiv.format_scores`.
    picture : bytes, optional
        PNG file of all maps.

    Returns
    -------
    str
        The answer of the study: the map to quote, and its mean speed.
    """
    report, summary = (study.read_file(f"{STACK}/{name}") for name in (REPORT, "summary.json"))
    claims = list_answer(json.loads(summary)) | _list_scores(scores)
    with study.writing(CLAIMS) as path:
        path.write_text(json.dumps(claims, indent=1, ensure_ascii=False), encoding="utf-8")

    has_result = claims["answer.is_stack"]["value"]
    lead = (
        tag("p", tag("b", QUOTE), f" {OTHERS}", class_="lead") if has_result else tag("p", NO_MAP)
    )
    links = [
        (tag("a", n, href=n), text) for n, text in LINKS.items() if (study.folder / n).exists()
    ]
    sections = {
        "The methods compared": _show_scores(scores, study.sites().attrs["notes"], picture),
        "Files": join(
            tabulate(["file", "content"], links), tag("p", IN_JUPYTERLAB, class_="muted")
        ),
    }
    with study.writing(PAGE) as path:
        path.write_text(extend_report(report, lead, sections), encoding="utf-8")
    return state_answer(study.folder)


def _show_scores(scores: pd.DataFrame, notes: list[str], picture: bytes | None) -> Html:
    table = format_scores(scores).map(lambda cell: cell.replace(" ", "\N{NO-BREAK SPACE}"))
    return join(
        tabulate(["method", *table.columns], list(table.itertuples())),
        tag("p", SCORED),
        tag("p", UNSURVEYED) if "at_stakes" not in scores else "",
        bullets((as_sentence(f"stakes {note}") for note in notes), class_="notes"),
        show_picture(picture, "Speed by each method, with the flagged vectors."),
    )


def list_answer(summary: dict[str, Any]) -> dict[str, Any]:
    """List the claims on the map to quote, from the summary of the stack."""
    values = {} if summary.get("verdict") else dict(summary.get("trusted_ice", {}))
    if "below" in values:  # the speeds of still ice are noise
        values |= dict.fromkeys(("speed", "error", "fast"))
    values["is_stack"] = not summary.get("verdict")
    if values.pop("during", None):
        values["is_seasonal"] = True
    return {
        f"answer.{name}": _claim(values[name], unit, f"map to quote: {meaning}")
        for name, (unit, meaning) in ANSWER.items()
        if pd.notna(values.get(name))
    }


def _list_scores(scores: pd.DataFrame) -> dict[str, Any]:
    ends = {"": "", "_low": "; lower end of its 95 % interval", "_high": "; upper end"}
    return {
        f"means.{method}.{score}{end}": _claim(
            value,
            unit if unit == "m/yr" else "1",
            f"{method_label(str(method))}: {meaning}{remark}",
        )
        for method, row in scores.iterrows()
        for score, (_, unit, meaning) in SCORES.items()
        for end, remark in ends.items()
        if pd.notna(value := row.get(score + end))
    }


def _claim(value: Any, unit: str, meaning: str) -> dict[str, Any]:
    return {"value": float(value), "unit": unit, "meaning": meaning}


def state_answer(folder: Path) -> str:
    """Name the map to quote with its mean speed."""
    summary = read_record(folder / STACK / "summary.json")
    if summary.get("verdict"):
        return f"{NO_MAP} {as_sentence(summary['verdict'])}"
    if "trusted_ice" not in summary:
        return f"{QUOTE} No vector of it is free of doubt, so no mean speed is stated."
    headline = Headline(**summary["trusted_ice"])
    speed = headline.state_speed("synthetic ice" if summary.get("synthetic") else "ice")
    doubt = [MOSTLY_DOUBTED] if headline.share < HALF else []
    return " ".join([QUOTE, f"In it, {speed}.", *doubt, OTHERS])


def _arrange_for_terminal(table: pd.DataFrame) -> str:
    """Wrap the headings of the main scores, and leave out their intervals."""
    columns = [name for name in table if "that ice" not in name and "labels" not in name]
    cells = table[columns].map(lambda cell: cell.partition(" ")[0])
    headings = zip_longest(*(wrap(name, HEADING) for name in columns), fillvalue="")
    cells.columns = pd.MultiIndex.from_arrays(list(headings))
    return cells.to_string(sparsify=False)


def summarise_study(folder: Path) -> str:
    """State the scores, the warnings and the answer for a terminal; empty without a fresh page."""
    if not (folder / PAGE).exists() or not (folder / "data" / "scores.csv").exists():
        return ""
    table = format_scores(read_result(folder / "data" / "scores.csv").set_index("method"))
    notes = read_record(folder / STACK / "summary.json").get("notes", [])
    texts = [*(f"note: {note}" for note in notes), state_answer(folder)]
    return "\n\n".join([_arrange_for_terminal(table), *(fill(text, WIDTH) for text in texts)])
