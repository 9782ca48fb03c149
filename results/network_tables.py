"""Generated blocks of `networks.md`, from `bench/question.py` and `bench/full_size.py`."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
from published_values import format_table

__all__ = ["network_blocks"]

#: Columns of each place: the key of a result, by heading.
COLUMNS = {
    "twin": {
        "network from labels, m/yr": "from_labels.rmse",
        "error of network, m/yr": "network.rmse",
        "error of labels, m/yr": "labels.rmse",
        "bias of network, %": "network.bias",
        "bias of labels, %": "labels.bias",
    },
}


def network_blocks(question: Mapping[str, Any], full_size: Mapping[str, Any]) -> dict[str, str]:
    """Text of each block, by the name in its markers."""
    rows = pd.json_normalize(question["rows"])
    small = rows[rows.name == "split by space"].validation.mean()
    tables = {place: _table(rows[rows.place == place], keys) for place, keys in COLUMNS.items()}
    return tables | {"full": _full_size(full_size, small), "time": _time(question["seconds"])}


def _table(rows: pd.DataFrame, columns: Mapping[str, str]) -> str:
    """One line per exchanged step."""
    cells = [
        (str(name), *(_over_seeds(seeds[key], key) for key in columns.values()))
        for name, seeds in rows.groupby("name", sort=False)
    ]
    return "\n".join(format_table(("variant", *columns), cells))


def _over_seeds(values: pd.Series, key: str) -> str:
    """Mean over the seeds; for the scores of the network, also their range."""
    scale, form = (100, "+z.0f") if key.endswith("bias") else (1, ".1f")
    mean, low, high = (format(scale * each, form) for each in values.agg(["mean", "min", "max"]))
    return f"{mean} ({low} to {high})" if key.startswith("network") and low != high else mean


def _full_size(results: Mapping[str, Any], small: float) -> str:
    """Distance of the full-size RAFT from its labels, beside that of the small one, pixels."""
    final = results["final"]
    return (
        f"After {final['seconds'] / 3600:.1f} core-hours on images enlarged {results['zoom']} "
        f"times, it is {final['validation']:.2f} px from the labels of the validation tiles, and "
        f"{final['test']:.2f} px from those of the test tiles. On the former, the small RAFT has "
        f"{small:.2f} px and zero motion {results['zero']:.2f} px."
    )


def _time(seconds: Mapping[str, float]) -> str:
    """Time of each network, relative to that of the labels."""
    labels = seconds["labels"]
    return (
        f"The labels of one pair of the twin take {labels:.2f} s on one core of an AMD EPYC. The "
        f"small RAFT takes {seconds['small'] / labels:.1f} times as long, and the full-size RAFT "
        f"{seconds['paper'] / labels:.0f} times."
    )
