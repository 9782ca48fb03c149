"""Generated block from `bench/learning.py`."""

from collections.abc import Mapping
from typing import Any

import numpy as np
from published_values import format_table

__all__ = ["learning_table"]

#: Title and runs of each network.
NETWORKS = {"full size": ("paper",), "narrow": ("narrow", "narrow-seed-1")}
#: Title and key of each score.
SCORES = {
    "from labels, px": "from labels",
    "share": "share",
    "identical": "identical",
    "reversed": "reversed",
    "shifted": "shifted",
}


def _span(values: list[float]) -> str:
    """Format the score of one seed, or the range of several."""
    return "…".join(dict.fromkeys(f"{each:z.2f}" for each in np.sort(values)))


def learning_table(runs: Mapping[str, Any]) -> str:
    """Tabulate the distances and the controls of both sizes in each test."""
    rows = []
    for title, names in NETWORKS.items():
        for test in runs[names[0]]["controls"]:
            seeds = [runs[name]["controls"][test] for name in names]
            cells = (_span([seed[key] for seed in seeds]) for key in SCORES.values())
            rows.append((f"{title}, {test}", *cells))
    return "\n".join(format_table(("test", *SCORES), rows))
