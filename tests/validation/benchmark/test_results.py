"""Rank matchers by the ratio of their errors in the same resamples."""

import numpy as np
import pytest
from block_scores import make_scores

from gdiv import load_published
from gdiv.validation.benchmark.evaluation import CaseScores, Contestant
from gdiv.validation.benchmark.results import (
    UNIT,
    best_rows,
    label_row,
    shared_ranks,
    summarise_benchmark,
)
from gdiv.validation.benchmark.suite import list_cases


def test_a_matcher_that_is_always_worse_has_a_lower_rank():
    """The errors of the cases differ far more than those of the matchers."""
    cases = list_cases("test", ["drawn"])
    rng = np.random.default_rng(0)
    typical = {case.name: 10 ** rng.normal() for case in cases}
    factors = {UNIT: lambda: 1, "worse": lambda: 1.2, "equal": lambda: rng.choice([0.9, 1.1])}
    scores = {
        matcher: {
            name: CaseScores(make_scores([factor() * error] * 4), 1.0, np.nan)
            for name, error in typical.items()
        }
        for matcher, factor in factors.items()
    }
    contestants = [Contestant(name, lambda a, b: a) for name in factors]
    rows = summarise_benchmark(contestants, cases, scores, {})["rows"]
    rows = {row["matcher"]: row for row in rows if row["group"] == "ice"}
    assert rows["worse"]["relative"]["ice"] == [1.2, 1.2, 1.2]
    assert UNIT in rows["worse"]["behind"]
    assert rows[UNIT]["behind"] == []
    assert shared_ranks([rows[UNIT], rows["equal"], rows["worse"]]) == [1, 1, 3]


def test_a_rank_is_shared_until_its_first_matcher_is_better():
    behind = {"a": [], "b": [], "c": ["a"], "d": ["a", "b"]}
    rows = [{"matcher": name, "behind": better} for name, better in behind.items()]
    assert shared_ranks(rows) == [1, 1, 3, 3]


@pytest.mark.filterwarnings("ignore:.*no longer computed")
def test_the_best_published_row_is_that_of_the_learned_solver():
    rows = best_rows(load_published("benchmark"))
    assert label_row(rows[0]["matcher"]) == "Learned solver"
