"""Generated blocks of the pages that show the benchmark of pairs."""

from collections.abc import Mapping
from typing import Any

from published_values import format_interval, format_table

from gdiv.flow.registry import matcher_label
from gdiv.validation.benchmark.results import best_rows, label_row, shared_ranks

__all__ = ["RANKED", "calibration_table", "leaderboard_table"]

#: Kind of cases that sets the ranks, with real textures, and the others that are shown.
RANKED = "moved"
KINDS = ("drawn", "twin")
#: Classes of pixels whose coverage is listed, by heading.
CLASSES = {"coverage": "ice", "on narrow ice": "half-width < 8 px", "on fast ice": "> 16 px"}


def leaderboard_table(results: Mapping[str, Any]) -> str:
    """One row per matcher at its best settings, with its relative error on each kind of case."""
    rows = best_rows(results, RANKED)
    relative = {
        (row["matcher"], row["group"]): row["relative"]["ice"][0] for row in results["test"]["rows"]
    }
    cells = [
        (
            str(rank),
            label_row(row["matcher"]) + (" *" if row["trained_on"] else ""),
            format_interval(row["relative"]["ice"]).replace(" ", "\u00a0"),  # on one line
            *(f"{relative[row['matcher'], kind]:.2f}" for kind in KINDS),
            f"{100 * row['classes']['ice']['bias'][0]:+.0f}",
            f"{row['seconds_per_megapixel']:.2f}",
        )
        for rank, row in zip(shared_ranks(rows), rows, strict=True)
    ]
    heads = ("rank", "matcher", "relative error", *KINDS, "bias, %", "s/Mpx")
    return "\n".join(format_table(heads, cells))


def calibration_table(results: Mapping[str, Any]) -> str:
    """Coverage of the stated errors, and the failures that pass the filter; one row per matcher."""
    cells = []
    for name, methods in results["matchers"].items():
        scores = methods["with second predictor"]
        coverage = (f"{scores['coverage'][key]:.2f}" for key in CLASSES.values())
        failed = f"{100 * scores['far_off']:.1f} ({100 * scores['worst']:.0f})"
        cells.append((matcher_label(name), *coverage, f"{100 * scores['kept']:.0f}", failed))
    return "\n".join(format_table(("matcher", *CLASSES, "kept, %", "failed, %"), cells))
