"""Table of the change in time, from the results of `bench/change.py`."""

from collections.abc import Mapping
from typing import Any

import pandas as pd
from comparison_tables import mean_with_interval
from published_values import format_table

__all__ = ["change_blocks"]

HEADS = ("method", "error of a year, m/yr", "error of its change, m/yr", "gaps, %")


def change_blocks(rows: Mapping[str, Any]) -> dict[str, str]:
    """Generated block by the name in its markers."""
    tables = {row["label"]: pd.DataFrame(row["cases"]) for row in rows.values()}
    cells = [
        (
            label,
            mean_with_interval(cases.error),
            mean_with_interval(cases.change),
            f"{100 * cases.gaps.mean():.0f}",
        )
        for label, cases in tables.items()
    ]
    stack = tables[rows["stack"]["label"]]
    caption = (
        f"Mean vector errors on {len(stack)} synthetic tongues, with 95 % intervals over them. "
        f"The ice moves by {stack.true_speed.mean():.0f} m/yr, and a year departs from the mean of "
        f"all years by {stack.true_change.mean():.1f} m/yr. A gap counts as no motion and no "
        "change."
    )
    return {"change": "\n".join([*format_table(HEADS, cells), "", caption])}
