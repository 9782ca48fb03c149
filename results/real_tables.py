"""Generated blocks from `bench/real_chain.py`."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
from published_values import format_table

__all__ = ["chain_table"]

MAPS = {"labels": "Horn-Schunck", "untrained": "RAFT before training", "network": "**RAFT**"}
#: Place, score and format of each column.
COLUMNS = {
    "Zmutt: share": ("zmutt", "share", ".2f"),
    "Zmutt: distance, m/yr": ("zmutt", "distance", ".1f"),
    "Rhone: share": ("rhone", "share", ".2f"),
    "Rhone: error at GPS, m/yr": ("rhone", "gps", ".1f"),
}


def _with_range(values: pd.Series, form: str) -> str:
    mean, low, high = (format(each, form) for each in values.agg(["mean", "min", "max"]))
    return mean if low == high else f"{mean} ({low} to {high})"


def chain_table(results: Mapping[str, Any], names: list[str], maps: list[str]) -> str:
    """Tabulate some maps of some variants of the paper's method."""
    groups = dict(list(pd.DataFrame(results["rows"]).groupby(["name", "map", "place"])))
    rows = [
        (
            name,
            MAPS[kind],
            *(_with_range(groups[name, kind, at][key], form) for at, key, form in COLUMNS.values()),
        )
        for name in names
        for kind in maps
        if (name, kind, "zmutt") in groups
    ]
    return "\n".join(format_table(("images", "map", *COLUMNS), rows))
