"""Generated blocks from `bench/real_chain.py`."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
from published_values import format_table

__all__ = ["chain_table"]

#: Images, map and title of each row.
ROWS = (
    ("any", "zero", "zero motion"),
    ("all pairs", "labels", "Horn-Schunck"),
    ("clear pairs", "labels", "Horn-Schunck"),
    ("clear pairs", "untrained", "RAFT before training"),
    ("clear pairs", "network", "**RAFT**"),
    ("clear pairs", "one summer", "RAFT, given one summer"),
    ("composites", "labels", "Horn-Schunck, robust"),
    ("composites", "untrained", "RAFT before training"),
    ("composites", "network", "**RAFT**"),
    ("composites", "one summer", "RAFT, given one summer"),
)
#: Place and score of each column.
COLUMNS = {
    "Rhone, from GPS": ("rhone", "gps"),
    "Rhone, from the stack": ("rhone", "distance"),
    "Zmutt, from the stack": ("zmutt", "distance"),
}


def _with_range(values: pd.Series) -> str:
    mean, low, high = (f"{each:.1f}" for each in values.agg(["mean", "min", "max"]))
    return mean if low == high else f"{mean} ({low} to {high})"


def chain_table(results: Mapping[str, Any]) -> str:
    """Tabulate the distances of the paper's method and of its controls."""
    groups = dict(list(pd.DataFrame(results["rows"]).groupby(["name", "map", "place"])))
    rows = [
        (name, title, *(_with_range(groups[name, kind, at][key]) for at, key in COLUMNS.values()))
        for name, kind, title in ROWS
    ]
    return "\n".join(format_table(("images", "map", *COLUMNS), rows))
