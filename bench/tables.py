"""Print the scores of a bench as Markdown, for `docs/results.md`."""

from typing import Any

import numpy as np
import pandas as pd
from scipy import stats

__all__ = ["format_interval", "mean_with_interval", "print_table"]


def mean_with_interval(values: Any) -> list[float]:
    """Return the mean of some values, and the ends of its 95 % interval by the bootstrap."""
    drawn = stats.bootstrap([np.asarray(values)], np.mean, method="percentile", random_state=0)
    return [np.mean(values), *drawn.confidence_interval]


def format_interval(interval: list[float]) -> str:
    """Format the result of `mean_with_interval`."""
    return "{:.1f} ({:.1f} to {:.1f})".format(*interval)


def print_table(title: str, table: pd.DataFrame) -> None:
    """Print a table with its index; a cell is a number, a text or an interval."""

    def format_cell(value: Any) -> str:
        if isinstance(value, list):
            return format_interval(value)
        return f"{value:.2f}" if isinstance(value, float | np.floating) else str(value)

    table = table.reset_index()
    print(f"\n## {title}\n")
    for row in (table.columns, ["---"] * table.shape[1], *table.itertuples(index=False)):
        print("|", " | ".join(map(format_cell, row)), "|", flush=True)
