"""Score the table of `gdiv.compare_with_stakes`, with intervals from a bootstrap over sites."""

import numpy as np
import pandas as pd

from gdiv.checks.stake_comparison import FLAGGED, OTHER_PERIOD
from gdiv.maps.years import REPEATS_LABEL

#: Resamples of the bootstrap, and the minimum number of sites for an interval.
RESAMPLES = 2000
MIN_SITES = 5


def score_stakes(table: pd.DataFrame) -> dict[str, float]:
    """Summarise the trusted estimates of a comparison with stakes.

    ``sites`` and ``surveys`` were measured in the period of the velocity, and ``compared`` surveys
    have a trusted estimate. Of these, ``misfit`` and ``vector_misfit`` are the mean absolute
    differences of the speeds and of the vectors (m/yr), ``speed_bias`` is the sum of the
    differences relative to that of the measured speeds, and ``within`` counts those within one
    stated sigma. From five sites on, ``_low`` and ``_high`` give 95 % intervals. Surveys at which a
    joint RAFT repeats its labels count only as ``repeated``.
    """
    optional = [name for name in ("error", "vector_difference", "status") if name not in table]
    table = table.assign(**dict.fromkeys(optional, np.nan))
    counted = table[table.measured.notna() & (table.status != OTHER_PERIOD)]
    is_repeated = counted.reindex(columns=[REPEATS_LABEL])[REPEATS_LABEL].eq(True)
    is_left_out = is_repeated | (counted.status == FLAGGED)
    compared = counted[counted.difference.notna() & ~is_left_out].assign(one=1)
    compared = compared.assign(absolute=compared.difference.abs())
    scores: dict[str, float] = {
        "sites": counted.name.nunique(),
        "surveys": len(counted),
        "compared": len(compared),
        "within": int((compared.absolute <= compared.error).sum()),
    }
    if is_repeated.any():
        scores["repeated"] = int(is_repeated.sum())
    if len(compared) and compared.error.isna().all():  # the map states no errors
        scores["within"] = np.nan
    ratios = {
        "misfit": ["absolute", "one"],
        "vector_misfit": ["vector_difference", "one"],
        "speed_bias": ["difference", "measured"],
    }
    for name, columns in ratios.items():
        sums = compared.groupby("name")[columns].sum(min_count=1).to_numpy(float)
        value, low, high = _ratio_with_interval(sums)
        scores |= {name: value, f"{name}_low": low, f"{name}_high": high}
    return scores


def _ratio_with_interval(sums: np.ndarray) -> tuple[float, float, float]:
    """Ratio of the totals of two columns with one row per site, and its 95 % interval."""
    numerator, denominator = sums.sum(0)
    value = float(numerator / denominator) if denominator else np.nan
    if len(sums) < MIN_SITES or not (sums[:, 1] > 0).all():
        return value, np.nan, np.nan
    drawn = np.random.default_rng(0).choice(sums, (RESAMPLES, len(sums))).sum(1)
    low, high = np.percentile(drawn[:, 0] / drawn[:, 1], [2.5, 97.5])
    return value, float(low), float(high)
