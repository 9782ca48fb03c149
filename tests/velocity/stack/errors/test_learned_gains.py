"""The network that weighs the parts of the error."""

import numpy as np
import pytest

import gdiv
from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.stack.errors.network import KNOWN, LIMIT, load_network
from gdiv.velocity.stack.errors.parts import FACTORS


def test_features_far_beyond_the_training_cases_give_the_gains_of_their_edge():
    network = load_network()
    signs = np.random.default_rng(0).choice([-1, 1], (50, len(network.mean)))
    edge, far = (network.gains(network.mean + n * signs * network.spread) for n in (KNOWN, 1e6))
    assert far == pytest.approx(edge, rel=1e-3) and far.shape == (50, len(FACTORS))
    assert 1 < np.abs(np.log(far)).max() <= LIMIT


@pytest.mark.slow
@pytest.mark.parametrize(
    "tongue",
    [Tongue(power=4, noise=0.7, snow=0), Tongue(dead=0.25, half_width=16), Tongue(icefall=1.5)],
    ids=["clear", "dead margins", "icefall"],
)
def test_errors_are_neither_too_large_on_easy_ice_nor_too_small_on_hard_ice(tongue):
    cube = tongue.render()
    velocity, ice = gdiv.velocity_from_stack(cube, steady=True), cube.glacier.values
    error = np.array([velocity.vx, velocity.vy]) - tongue.truth(1)
    ratio = np.abs(error / np.array([velocity.vx_error, velocity.vy_error]))[:, ice]
    assert 0.55 < (ratio < 1).mean() < 0.9
    assert ((ratio > 3).any(0) & (velocity["flags"].values[ice] == 0)).mean() < 0.05
