"""Common mistakes of a user's matcher are reported."""

import numpy as np
import pytest

from gdiv.flow.plugins import warn_of_mistakes


def uniform(u, v):
    return np.stack([np.full((8, 8), float(u)), np.full((8, 8), float(v))])


@pytest.mark.parametrize(
    ("flow", "message"),
    [
        (uniform(-2, -1), "check the sign"),
        (uniform(1, 2), "and the order"),
        (uniform(2, 1) / 8, "0.12 times the displacement"),
        (uniform(2, 1) * 2, "2 times the displacement"),
        (uniform(2, np.nan), "only NaN"),
    ],
)
def test_a_mistake_is_named(flow, message):
    with pytest.warns(UserWarning, match=f"mine returns .*{message}"):
        warn_of_mistakes("mine", flow)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("flow", [uniform(2, 1), uniform(1.6, 0.9), uniform(0, 0)])
def test_inaccurate_matchers_and_the_baseline_are_accepted(flow):
    warn_of_mistakes("mine", flow)
