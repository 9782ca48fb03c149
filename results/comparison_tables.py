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
    return {"lead": _lead(rows), "gps": "\n".join(_gps(rows)), "millan": "\n".join(_millan(rows))}


def mean_with_interval(values: Any) -> str:
    """Format a mean with its 95 % interval, from a bootstrap."""
    drawn = stats.bootstrap([values], np.mean, method="percentile", random_state=0)
    return format_interval([np.mean(values), *drawn.confidence_interval], ".1f")


def _lead(rows: Published) -> str:
    """Differences from the best peer and from the default matcher, site by site."""
    errors = {key: np.array(row["rhone"]["sites"]["error"]) for key, row in rows.items()}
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
        "seconds",
        "every vector",
        "its range over crops",
        "trusted alone",
        "sites withheld",
        "Silvretta, every vector",
    )
    return format_table(heads, ((row["label"], *_at_sites(key, row)) for key, row in rows.items()))


def _at_sites(key: str, row: Published) -> list[str]:
    rhone = row["rhone"]
    trusted = [format_interval(rhone["trusted"], ".1f"), f"{rhone['withheld']:.1f}"]
    has_foreign_flags = key.startswith("composites-autorift")  # they are gdiv's, not its own
    return [
        f"{rhone['seconds']:.0f}",
        format_interval(rhone["error"], ".1f"),
        f"{min(rhone['crops']):.1f} to {max(rhone['crops']):.1f}",
        *(["", ""] if has_foreign_flags else trusted),
        f"{row['silvretta']['error'][0]:.1f}",
    ]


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
