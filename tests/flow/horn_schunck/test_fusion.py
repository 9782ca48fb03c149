"""Choice among proposed displacements."""

import numpy as np
import pytest

from gdiv.flow.horn_schunck import start


@pytest.mark.parametrize("upwards", [False, True])
def test_paths_stay_within_the_image(upwards):
    """Python checks the indices that compiled code does not."""
    costs, u, v = np.random.default_rng(0).normal(size=(3, 2, 5, 6)).astype(np.float32)
    compiled, checked = np.zeros((2, *costs.shape), np.float32)
    start._add_paths(costs, u, v, compiled, upwards, 1)
    start._add_paths.py_func(costs, u, v, checked, upwards, 1)
    assert np.allclose(compiled, checked, atol=1e-5)
