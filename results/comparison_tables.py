"""Tables of the other methods, from the results of `bench/comparison.py`."""

from collections.abc import Mapping
from typing import Any

import numpy as np
from published_values import format_interval, format_table
from scipy import stats

__all__ = ["comparison_blocks", "mean_with_interval"]

Published = Mapping[str, Any]
MAPPED = {
    "ischmeer": "Ischmeer",
    "lang": "Lang",
    "mittelaletsch": "Mittelaletsch",
    "oberer-grindelwald": "Oberer Grindelwald",
}


def comparison_blocks(rows: Published) -> dict[str, str]:
    """Generated blocks by the name in their markers."""
    tables = {"peers": _peers(rows), "sites": _sites(rows), "millan": _millan(rows)}
    return {"lead": _lead(rows)} | {name: "\n".join(lines) for name, lines in tables.items()}


def mean_with_interval(values: Any) -> str:
    """Format a mean with its 95 % interval, from a bootstrap."""
    drawn = stats.bootstrap([values], np.mean, method="percentile", random_state=0)
    return format_interval([np.mean(values), *drawn.confidence_interval], "z.1f")


def _lead(rows: Published) -> str:
    """Differences from the best peer, and the slow glacier."""
    errors = {key: np.array(row["rhone-all"]["sites"]["error"]) for key, row in rows.items()}
    best = min((key for key in rows if "autorift" in key), key=lambda key: errors[key].mean())
    peer = errors[best] - errors["stack"]
    slow = {key: rows[key]["silvretta"]["error"][0] for key in ("stack", "zero")}
    return (
        f"On Rhone, the stack gains {mean_with_interval(peer)} m/yr over the best autoRIFT, and is "
        f"closer at {sum(peer > 0)} of {len(peer)} sites. On the slow Silvretta Glacier, the stack "
        f"errs by {slow['stack']:.1f} m/yr, and zero motion by only {slow['zero']:.1f}. The "
        "stack confirms no motion there, and flags every site."
    )


def _peers(rows: Published) -> list[str]:
    """The other methods; the study has the scores of the stack and of zero motion on Rhone."""
    heads = ("input", "method", "Rhone, all 12 sites", "6 test sites", "Silvretta")
    cells = []
    for key, row in rows.items():
        if key not in ("stack", "zero"):
            given, _, method = row["label"].rpartition(", ")
            everywhere = format_interval(row["rhone-all"]["error"], ".1f")
            others = (f"{row[sites]['error'][0]:.1f}" for sites in ("rhone-test", "silvretta"))
            cells.append((given or "annual pairs", method, everywhere, *others))
    return format_table(heads, cells)


def _sites(rows: Published) -> list[str]:
    """Each site of Rhone, with the doubts that the stack states there."""
    stack = rows["stack"]["rhone-all"]
    others = ("composites-autorift-16", "clear-autorift-16")
    heads = ("site", "speed", "error of the stack", "its stated error", "crops with a flag")
    cells = [
        (
            f"{site} (test)" if site in rows["stack"]["rhone-test"]["doubts"] else site,
            *(f"{stack['sites'][name][number]:.1f}" for name in ("measured", "error")),
            f"{doubts['sigma']:.0f}",
            f"{len(stack['crops']) * doubts['flagged']:.0f}",
            *(f"{rows[key]['rhone-all']['sites']['error'][number]:.1f}" for key in others),
        )
        for number, (site, doubts) in enumerate(stack["doubts"].items())
    ]
    return format_table((*heads, *(rows[key]["label"] for key in others)), cells)


def _millan(rows: Published) -> list[str]:
    """The stack beside the closest mosaic of each glacier, which favours the pairs."""
    heads = ("glacier", "scenes", "stack", "flagged, %", "closest other method", "its gaps, %")
    mosaics = [row for key, row in rows.items() if key not in ("stack", "zero")]
    cells = []
    for name, label in MAPPED.items():
        stack = rows["stack"][name]
        best = min(mosaics, key=lambda row: row[name]["difference"])
        own = (f"{100 * stack[key]:.0f}" for key in ("difference", "flagged"))
        other, gaps = (f"{100 * best[name][key]:.0f}" for key in ("difference", "gaps"))
        cells.append((label, str(stack["scenes"]), *own, f"{other}, {best['label']}", gaps))
    return format_table(heads, cells)
