"""Tables of results/comparison.md, from the results of `bench/comparison.py`."""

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
    tables = {"gps": _gps(rows), "sites": _sites(rows), "millan": _millan(rows)}
    return {"lead": _lead(rows)} | {name: "\n".join(lines) for name, lines in tables.items()}


def mean_with_interval(values: Any) -> str:
    """Format a mean with its 95 % interval, from a bootstrap."""
    drawn = stats.bootstrap([values], np.mean, method="percentile", random_state=0)
    return format_interval([np.mean(values), *drawn.confidence_interval], ".1f")


def _lead(rows: Published) -> str:
    """Differences from the best peer and from the default matcher, site by site."""
    errors = {key: np.array(row["rhone-all"]["sites"]["error"]) for key, row in rows.items()}
    best = min((key for key in rows if "autorift" in key), key=lambda key: errors[key].mean())
    peer, own = (errors[key] - errors["stack"] for key in (best, "composites"))
    return (
        f"On Rhone, the stack errs by {mean_with_interval(peer)} m/yr less than the best autoRIFT, "
        f"and is closer at {sum(peer > 0)} of {len(peer)} sites. Its lead over the learned solver "
        f"on composites is {mean_with_interval(own)} m/yr."
    )


def _gps(rows: Published) -> list[str]:
    heads = (
        "method",
        "every vector, 12 sites",
        "its range over crops",
        "development sites",
        "test sites",
        "trusted alone",
        "sites withheld",
        "Silvretta, every vector",
    )
    return format_table(heads, ((row["label"], *_at_sites(key, row)) for key, row in rows.items()))


def _at_sites(key: str, row: Published) -> list[str]:
    rhone = row["rhone-all"]
    trusted = [format_interval(rhone["trusted"], ".1f"), f"{rhone['withheld']:.1f}"]
    has_foreign_flags = key.startswith("composites-autorift")  # they are gdiv's, not its own
    return [
        format_interval(rhone["error"], ".1f"),
        f"{min(rhone['crops']):.1f} to {max(rhone['crops']):.1f}",
        *(f"{row[half]['error'][0]:.1f}" for half in ("rhone", "rhone-test")),
        *(["", ""] if has_foreign_flags else trusted),
        f"{row['silvretta']['error'][0]:.1f}",
    ]


def _sites(rows: Published) -> list[str]:
    """Each site of Rhone, with the doubts that the stack states there."""
    stack = rows["stack"]["rhone-all"]
    others = ("composites", "clear-learned-solver", "composites-autorift-16")
    heads = ("site", "speed", "the stack", "its stated error", "flagged in crops")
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
    heads = ("glacier", "scenes", "stack", "flagged", "closest other method", "its gaps")
    mosaics = [row for key, row in rows.items() if key not in ("stack", "zero")]
    cells = []
    for name, label in MAPPED.items():
        stack = rows["stack"][name]
        best = min(mosaics, key=lambda row: row[name]["difference"])
        own = (f"{100 * stack[key]:.0f}" for key in ("difference", "flagged"))
        other, gaps = (f"{100 * best[name][key]:.0f}" for key in ("difference", "gaps"))
        cells.append((label, str(stack["scenes"]), *own, f"{other}, {best['label']}", gaps))
    return format_table(heads, cells)
