"""Intervals contain the mean with their nominal frequency."""

import numpy as np
import pytest
from block_scores import make_scores

from gdiv.validation.benchmark import scores as intervals


def test_the_mean_over_cases_weights_each_case_equally():
    scores = {"a": make_scores([1.0] * 10), "b": make_scores([3.0])}
    resampling = intervals.Resampling({name: len(each.pixels) for name, each in scores.items()})
    summary = intervals.summarise(scores, resampling)["ice"]
    assert summary["error"].value == pytest.approx(2.0)
    assert summary["error"].low == pytest.approx(1.0)
    assert summary["error"].high == pytest.approx(3.0)
    assert 1.0 <= summary["median"].value <= 3.1


def test_quantiles_are_those_of_the_pixels():
    scores = {"a": make_scores(np.linspace(0.01, 10, 1000))}
    summary = intervals.summarise(scores, intervals.Resampling({"a": 1000}))["ice"]
    assert summary["median"].value == pytest.approx(5, rel=0.03)
    assert summary["p95"].value == pytest.approx(9.5, rel=0.03)


def test_intervals_cover_the_true_mean():
    rng = np.random.default_rng(0)
    inside = 0
    for _ in range(40):
        scores = {f"{i}": make_scores(rng.exponential(1.0, 16) + 0.01) for i in range(20)}
        resampling = intervals.Resampling(dict.fromkeys(scores, 16))
        error = intervals.summarise(scores, resampling)["ice"]["error"]
        inside += error.low <= 1.01 <= error.high
    assert inside >= 34
