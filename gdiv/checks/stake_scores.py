"""Score the table of `gdiv.compare_with_stakes`."""

import numpy as np
import pandas as pd

from gdiv.checks.stake_comparison import COMPARED
from gdiv.maps.years import REPEATS_LABEL


def score_stakes(table: pd.DataFrame) -> dict[str, float]:
    """Score the surveys that are ``compared``, except where a RAFT ``repeated`` its labels.

    ``misfit`` and ``vector_misfit`` are the mean absolute differences of the speeds and of the
    vectors (m/yr), ``speed_bias`` is the sum of the differences relative to that of the measured
    speeds, and ``within`` counts the differences within one stated sigma.
    """
    table = table.reindex(columns=table.columns.union(["vector_difference", REPEATS_LABEL]))
    is_repeated = table[REPEATS_LABEL].eq(True)
    rows = table[(table.status == COMPARED) & ~is_repeated]
    lacks_errors = len(rows) and rows.error.isna().all()
    return {
        "compared": len(rows),
        "repeated": int(is_repeated.sum()),
        "within": np.nan if lacks_errors else int((rows.difference.abs() <= rows.error).sum()),
        "misfit": float(rows.difference.abs().mean()),
        "vector_misfit": float(rows.vector_difference.mean()),
        "speed_bias": float(rows.difference.sum() / (rows.measured.sum() or np.nan)),
    }
