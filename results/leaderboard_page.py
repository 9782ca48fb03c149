"""Leaderboard of the benchmark: the page `leaderboard.md`, and its appendix."""

from collections.abc import Mapping, Sequence
from typing import Any

from published_values import MISSING, format_interval, format_table

from gdiv.flow.registry import matcher_label
from gdiv.validation.benchmark.cases import KINDS
from gdiv.validation.benchmark.results import (
    REPEATED,
    TUNED,
    best_rows,
    label_row,
    shared_ranks,
    sorted_rows,
)
from gdiv.validation.benchmark.scores import DISPLACEMENT_CLASSES, WIDTH_CLASSES

__all__ = ["leaderboard_appendix", "leaderboard_page"]

#: Classes of pixels by their place.
PLACES = ("margin", "shear", "stable")
#: Titles of the sections.
TITLES = {"ice": "All cases with glacier-like motion", **{k: f"{k}: {v}" for k, v in KINDS.items()}}
UNIT_LABEL = "DIS, finest scale 0"
RANKS = (
    "A matcher begins a new rank if its error is significantly larger than that of the first "
    "matcher of the rank above (95 % interval of the ratio above 1)."
)
#: Number of settings tried during the design of gdiv's matchers on the dev split and similar pairs.
DESIGNED = {
    "horn-schunck, default settings": "about 500",
    "RAFT hybrid": "hundreds",
    "Learned solver": "6",
}
DESIGN = (
    "The default settings of gdiv's own matchers were designed there too, with about 500 settings "
    "of Horn-Schunck, hundreds of RAFT hybrid and six trainings of the learned solver, against "
    "nine settings of autoRIFT. The test split was scored nineteen times, five with the learned "
    "solver; for autoRIFT, it changed no setting."
)
TIMES = (
    "Times are for one thread, with the matchers interleaved. Those of the learned solver, RAFT "
    "hybrid and the default Horn-Schunck are from another run, scaled by DIS in both; they rank "
    "against other rows only where intervals do not overlap. Times on other pages were measured on "
    "other days."
)
#: Names of the real sites by their folder.
SITES = {
    "yahtse-2016-west": "Yahtse and Guyot",
    "zmutt-2017-2018": "Zmutt",
    "perito-moreno-2020": "Perito Moreno",
}


def leaderboard_page(results: Mapping[str, Any]) -> str:
    """The page in Markdown: one table and one plot of all test cases with glacier-like motion."""
    lines = [
        "# Leaderboard",
        "",
        f"Error on {results['test']['cases']['ice']} synthetic pairs of the test split, with "
        "exactly known displacement. Brackets are 95 % intervals.",
        "",
        *_best_lines(results),
        "",
        "![Relative error of every matcher against its time](published/leaderboard.png)",
        "",
        "## How to read it",
        "",
        "- **Pairs** are real textures moved by random and by published velocity fields, random "
        "textures, and synthetic twins.",
        f"- **Relative error** is the error on ice divided by that of {UNIT_LABEL} on local "
        "contrast (geometric mean over the pairs). **Bias** is along flow, where ice moves by more "
        "than 2 px.",
        f"- **Ranks.** {RANKS}",
        "- **Settings.** Every matcher has the settings that were best on the dev split, which "
        f"shares no texture, twin or seed with the test split. {DESIGN}",
        f"- **s/Mpx.** {TIMES}",
        "",
        "[The appendix](leaderboard_appendix.md) has the tables by kind of case, by displacement "
        "and width of the ice and for real pairs, and the settings of every row. Compare the "
        "output of `gdiv bench` with its tables.",
    ]
    return "\n".join(lines) + "\n"


def _best_lines(results: Mapping[str, Any]) -> list[str]:
    """Table with one row per matcher, at its best settings."""
    rows = best_rows(results)
    cells = [
        (
            str(rank),
            label_row(row["matcher"]) + (" *" if row["trained_on"] else ""),
            format_interval(row["relative"]["ice"]).replace(" ", "\u00a0"),  # on one line
            f"{row['classes']['ice']['error'][0]:.2f}",
            f"{100 * row['classes']['ice']['bias'][0]:+.0f} %",
            f"{row['seconds_per_megapixel']:.2f}",
        )
        for rank, row in zip(shared_ranks(rows), rows, strict=True)
    ]
    heads = ("rank", "matcher", "relative error", "error, px", "bias", "s/Mpx")
    return format_table(heads, cells)


def _rank_lines(results: Mapping[str, Any], rows: Sequence[Mapping[str, Any]]) -> list[str]:
    """Table of ranks."""
    heads = (
        "rank",
        "matcher",
        "relative error",
        "error, px",
        "within 3 px of the margin, px",
        "bias",
        "error > 2 px",
        "s/Mpx",
        "settings tried",
    )
    cells = []
    for rank, row in zip(shared_ranks(rows), rows, strict=True):
        ice = row["classes"]["ice"]
        margin = row["classes"].get("margin", {}).get("error")
        cells.append(
            (
                str(rank),
                matcher_label(row["matcher"]) + (" *" if row["trained_on"] else ""),
                format_interval(row["relative"]["ice"]),
                format_interval(ice["error"]),
                format_interval(margin) if margin else MISSING,
                _percent(ice["bias"]),
                _percent(ice["large"], sign=False),
                f"{row['seconds_per_megapixel']:.2f}",
                _count_tried(row["matcher"], results["rows"]),
            )
        )
    return format_table(heads, cells)


def _count_tried(name: str, facts: Mapping[str, Any]) -> str:
    """Number of settings tried for a row, or "default"."""
    if name in DESIGNED:
        return DESIGNED[name]
    default, tuned = (facts.get(each, {}) for each in (name, name + TUNED))
    kept = default.get("settings") == tuned.get("settings")
    return str((tuned if kept else default).get("tried") or "default")


def _percent(estimate: Sequence[float | None], sign: bool = True) -> str:
    """Percentage with its interval."""
    value, low, high = estimate
    if value is None or low is None or high is None:
        return MISSING
    form = "+.0f" if sign else ".1f"
    return f"{100 * value:{form}} % ({100 * low:{form}} to {100 * high:{form}})"


def leaderboard_appendix(results: Mapping[str, Any]) -> str:
    """The appendix in Markdown: every row by kind of case, by class of pixels and on real pairs."""
    test = results["test"]
    lines = [
        "# Appendix of the leaderboard",
        "",
        "[The leaderboard](leaderboard.md) has the main table, and explains scores, ranks and "
        "times.",
        "",
        "`gdiv bench --matchers package.module:function --split test --cases drawn,twin` scores "
        "your own matcher. Compare the result with the tables *drawn* and *twin*; the other "
        "glacier cases need real scenes that gdiv does not distribute.",
        "",
        "The row *DIS, finest scale 0* calls OpenCV directly. The matcher `dis`, the unit of "
        "relative errors, also leaves out vectors at gaps in the images, so the two differ. "
        "95 % intervals are from resampled cases and blocks of 64 px. The settings of *tuned* rows "
        "were chosen on the dev split; the other rows were not tuned, or tuning kept their default "
        "settings. An asterisk marks matchers that were trained on some of these cases. "
        "`python bench/leaderboard.py` measures all of this, and `python results/render.py` writes "
        f"the pages. The recipes of the test split have the SHA-256 `{test['hash'][:16]}`.",
    ]
    if test["skipped"]:
        lines += ["", f"Skipped: {'; '.join(sorted(set(test['skipped'].values())))}."]
    for group, count in test["cases"].items():
        rows = sorted_rows(results, group)
        lines += ["", f"## {TITLES[group]} ({count} cases)", "", *_rank_lines(results, rows)]
    rows = sorted_rows(results, "ice")
    lines += ["", "## Error by displacement, px", "", *_class_lines(rows, DISPLACEMENT_CLASSES)]
    lines += ["", "## Error by half-width of the ice, px", "", *_class_lines(rows, WIDTH_CLASSES)]
    lines += [
        "",
        "## Bias along flow by half-width, where ice moves by more than 2 px",
        "",
        *_class_lines(rows, WIDTH_CLASSES, "bias"),
    ]
    lines += [
        "",
        "## Error at margins, in the 10 % of ice with the largest shear, and on stable ground, px",
        "",
        *_class_lines(rows, PLACES),
    ]
    lines += _real_lines(results)
    lines += _settings_lines(results)
    return "\n".join(lines) + "\n"


def _class_lines(
    rows: Sequence[Mapping[str, Any]], classes: Sequence[str], score: str = "error"
) -> list[str]:
    """Table of a score in classes of pixels."""
    heads = ("matcher", *classes)
    form = _percent if score == "bias" else format_interval
    cells = [
        (
            matcher_label(row["matcher"]),
            *(
                form(row["classes"][name][score]) if name in row["classes"] else MISSING
                for name in classes
            ),
        )
        for row in rows
    ]
    return format_table(heads, cells)


def _real_lines(results: Mapping[str, Any]) -> list[str]:
    """Sections on the real pairs."""
    lines = []
    for place, result in results["real"].items():
        scores = {name: row for name, row in result["scores"].items() if name not in REPEATED}
        names = list(next(iter(scores.values())))
        cells = [
            (matcher_label(matcher), *(format_interval(row[name], ".3f") for name in names))
            for matcher, row in scores.items()
        ]
        lines += [
            "",
            f"## Real pairs of {SITES[place]}, no exact truth",
            "",
            f"{result['caveat']} Brightness steps at every eighth row and column are on "
            f"average {result['block_grid']:.2f} times as large as elsewhere. "
            "Without the block edges of JPEG compression, this ratio is close to 1. "
            "Values are medians in px, and the NMAD on stable ground; zero motion is best in "
            "*stable*, *null* and *closure*. *agreement* is the distance from reliably correlating "
            "chips, *field* that from a published velocity field, and *missing* the fraction of "
            "the ice without a vector, which the other columns leave out.",
            "",
            *format_table(("matcher", *names), cells),
        ]
    return lines


def _settings_lines(results: Mapping[str, Any]) -> list[str]:
    """Settings and parameters of every row."""
    cells = []
    for name, facts in results["rows"].items():
        if name in REPEATED:
            continue
        settings = ", ".join(f"{key} {value}" for key, value in facts["settings"].items())
        cells.append(
            (
                matcher_label(name),
                settings or "default",
                str(facts["tried"] or MISSING),
                f"{facts['parameters']:,}" if facts["parameters"] else MISSING,
            )
        )
    heads = ("matcher", "settings", "settings tried", "parameters")
    return ["", "## Settings", "", *format_table(heads, cells)]
