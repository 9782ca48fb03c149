"""Scores reproduce known errors, and intervals contain the mean with their nominal frequency."""

import numpy as np
import pytest
from block_scores import make_scores

from gdiv.validation.benchmark import scores
from gdiv.validation.benchmark.cases import Pair


@pytest.fixture
def pair():
    """A tongue of half-width 12 px that moves by 3 px down."""
    ice = np.zeros((128, 128), bool)
    ice[:, 52:76] = True
    flow = np.zeros((2, 128, 128), np.float32)
    flow[1, ice] = 3.0
    image = np.random.default_rng(0).normal(size=ice.shape).astype(np.float32)
    return Pair(image, image, flow, ice, np.ones_like(ice))


def total(blocks, name, score):
    return getattr(blocks, score)[:, scores.CLASSES.index(name)].sum()


def test_a_bias_of_one_third_is_detected(pair):
    blocks = scores.score_blocks(pair, pair.flow * np.float32(2 / 3))
    assert total(blocks, "ice", "error") / total(blocks, "ice", "pixels") == pytest.approx(1.0)
    bias = total(blocks, "fast", "along") / total(blocks, "fast", "length") - 1
    assert bias == pytest.approx(-1 / 3)
    assert total(blocks, "ice", "pixels") == pair.ice.sum()
    assert total(blocks, "stable", "error") == 0


def test_pixels_belong_to_their_classes(pair):
    classes = scores.pixel_classes(pair)
    assert classes["half-width 8-16 px"].sum() == pair.ice.sum()
    assert classes["1-4 px"].sum() == pair.ice.sum()
    assert classes["margin"][64].sum() == 4 * scores.MARGIN
    assert classes["shear"].sum() >= 0.1 * pair.ice.sum()


def test_missing_vectors_and_large_errors_are_counted(pair):
    flow = pair.flow.copy()
    flow[:, :10] = np.nan
    flow[0, 20:30] += 2.5
    blocks = scores.score_blocks(pair, flow)
    assert total(blocks, "ice", "missing") == 10 * 24
    assert total(blocks, "ice", "large") == 10 * 24
    assert total(blocks, "ice", "filled") == 10 * 24 * (3 + 2.5), "missing vectors count as zero"


def test_stated_errors_are_checked(pair):
    rng = np.random.default_rng(1)
    sigma = np.broadcast_to(rng.uniform(0.1, 1, (128, 128)), (2, 128, 128)).astype(np.float32)
    flow = pair.flow + sigma * rng.normal(size=sigma.shape).astype(np.float32)
    blocks = scores.score_blocks(pair, flow, sigma)
    coverage = total(blocks, "ice", "covered") / total(blocks, "ice", "pixels")
    assert coverage == pytest.approx(0.683, abs=0.03)
    good = scores.sparsification(pair, flow, sigma)
    bad = scores.sparsification(pair, flow, rng.permuted(sigma, axis=1))
    assert good < 0.5 * bad


def test_the_mean_over_cases_weights_each_case_equally():
    by_case = {"a": make_scores([1.0] * 10), "b": make_scores([3.0])}
    resampling = scores.Resampling({name: len(each.pixels) for name, each in by_case.items()})
    summary = scores.summarise(by_case, resampling)["ice"]
    assert summary["error"].value == pytest.approx(2.0)
    assert summary["error"].low == pytest.approx(1.0)
    assert summary["error"].high == pytest.approx(3.0)
    assert 1.0 <= summary["median"].value <= 3.1


def test_quantiles_are_those_of_the_pixels():
    by_case = {"a": make_scores(np.linspace(0.01, 10, 1000))}
    summary = scores.summarise(by_case, scores.Resampling({"a": 1000}))["ice"]
    assert summary["median"].value == pytest.approx(5, rel=0.03)
    assert summary["p95"].value == pytest.approx(9.5, rel=0.03)


@pytest.mark.slow
def test_intervals_cover_the_true_mean():
    rng = np.random.default_rng(0)
    inside = 0
    for _ in range(40):
        by_case = {f"{i}": make_scores(rng.exponential(1.0, 16) + 0.01) for i in range(20)}
        resampling = scores.Resampling(dict.fromkeys(by_case, 16))
        error = scores.summarise(by_case, resampling)["ice"]["error"]
        inside += error.low <= 1.01 <= error.high
    assert inside >= 34


def test_stated_errors_in_the_true_order_have_no_sparsification_error():
    assert scores.sparsification_area(np.array([1.0, 2.0, 3.0]), np.array([0.1, 0.2, 0.3])) == 0
