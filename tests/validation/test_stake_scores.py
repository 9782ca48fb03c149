"""Scores at stakes."""

import numpy as np
import pandas as pd
import pytest

from gdiv.validation.stakes import score_matchers, score_stakes


def test_gaps_count_and_surveys_of_other_periods_do_not():
    table = pd.DataFrame(
        {
            "name": list("AABCD"),
            "measured": [40, 10, 30, 30, np.nan],
            "difference": [-8, 3, np.nan, np.nan, np.nan],
            "error": 4.0,
            "status": ["compared", "compared", "no vector", "other period", "not measured"],
        }
    )
    scores = score_stakes(table)
    assert [scores[name] for name in ("sites", "surveys", "compared", "within")] == [2, 3, 2, 1]
    assert (scores["misfit"], scores["speed_bias"]) == (5.5, -0.1)
    assert np.isnan([scores["vector_misfit"], scores["misfit_low"]]).all()
    without_vectors = score_stakes(table.iloc[2:3])
    assert without_vectors["compared"] == 0 and np.isnan(without_vectors["misfit"])


def test_repeated_surveys_of_a_site_do_not_narrow_the_interval():
    once = pd.DataFrame({"name": list("ABCDEF"), "measured": 30, "difference": np.arange(6.0)})
    repeated = pd.concat([once] * 10).assign(matcher="repeated")
    scores = score_matchers(pd.concat([once.assign(matcher="once"), repeated]))
    low, value, high = scores.loc["once", ["misfit_low", "misfit", "misfit_high"]]
    assert low < value == 2.5 < high
    assert scores.misfit_low.tolist() == pytest.approx([low, low])


def test_a_map_without_errors_has_no_count_within_them():
    table = pd.DataFrame({"name": ["A"], "measured": 40.0, "difference": -10.0, "error": np.nan})
    assert np.isnan(score_stakes(table)["within"])
