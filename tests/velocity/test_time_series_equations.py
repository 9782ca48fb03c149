"""The banded equations of a series agree with the same equations as full matrices."""

import numpy as np
import pytest
from gdiv.old_names.series import normal_matrix, solve_series, steadiness_matrix
from gdiv.velocity.time_series import Equations, design_matrix

SMOOTH = 0.2


@pytest.fixture(params=[(3, 2), (30, 1), (30, 3), (12, 11)], ids=str)
def network(request):
    """Design, values, weights and pairs of scenes that are at most some scenes apart."""
    scenes, reach = request.param
    rng = np.random.default_rng(0)
    dates = np.datetime64("2020-01-01") + np.cumsum(rng.integers(5, 40, scenes))
    gaps = np.arange(scenes) - np.arange(scenes)[:, None]
    first, last = rng.permutation(np.argwhere((gaps > 0) & (gaps <= reach))).T
    weights = rng.uniform(-0.2, 1, (len(first), 5)).clip(0)
    values = rng.normal(50, 10, (len(first), 2, 5))
    signs = np.eye(scenes)[first] - np.eye(scenes)[last]
    return design_matrix(dates[first], dates[last])[0], values, weights, signs


def solve_in_full(design, values, weights):
    steadiness = steadiness_matrix(design.shape[1], SMOOTH)
    return solve_series(values.transpose(2, 0, 1)[None], weights.T[None], design, steadiness)[0]


def test_the_series_and_its_variances_are_those_of_full_matrices(network):
    design, values, weights, signs = network
    equations = Equations(design)
    series, _, normal = equations.fit(values, weights, SMOOTH)
    assert series.transpose(2, 0, 1) == pytest.approx(solve_in_full(design, values, weights))
    steadiness = steadiness_matrix(design.shape[1], SMOOTH)
    inverse = np.linalg.inv(normal_matrix(weights.T[None], design, steadiness)[0])
    assert pytest.approx(inverse.diagonal(0, 1, 2)) == normal.invert().diagonal().T
    effects = inverse @ np.einsum("px,pi,ps->xis", 3 * weights, design, signs)
    variances = equations.scene_variances(weights, SMOOTH, np.full(weights.shape, 3))
    assert pytest.approx((effects**2).sum(-1) / 2) == variances.T


def test_cross_validation_equals_one_fit_without_each_scene(network):
    design, values, weights, signs = network
    found = Equations(design).cross_validate(values, weights, SMOOTH)
    for errors, left_out in zip(found, signs.T != 0, strict=True):
        others = weights * ~left_out[:, None]
        predicted = design @ solve_in_full(design, values, others)
        lengths = np.linalg.norm(predicted - values.transpose(2, 0, 1), axis=-1) * weights.T**0.5
        is_predicted = left_out & (weights.T > 0) & others.any(0)[:, None]
        assert errors == pytest.approx(lengths[is_predicted], rel=1e-5)
