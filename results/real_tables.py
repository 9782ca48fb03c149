"""Generated blocks from `bench/real_chain.py` and `bench/composite_maps.py`."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
from published_values import format_table

from gdiv.flow.registry import matcher_label

__all__ = ["chain_table", "composite_table"]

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


def composite_table(results: Mapping[str, Any]) -> str:
    """Tabulate the matchers on composites beside the stack."""
    groups = pd.DataFrame(results["rows"]).groupby("name", sort=False)
    rows = [
        (
            matcher_label(str(name)),
            _with_range(each.gps, ".1f"),
            f"{100 * each.flagged.mean():.0f} %",
            f"{each.seconds.mean() / groups.seconds.mean()['stack']:.2f}",
            str(each.invented.sum()),
        )
        for name, each in groups
    ]
    heads = ("method", "error at GPS, m/yr", "ice flagged", "time", "false pixels")
    return "\n".join(format_table(heads, rows))
