"""Ground that is too small to register on counts only if it is still."""

import numpy as np
import pytest

from gdiv.stack.drift import little_ground_at_rest


@pytest.mark.parametrize(("still", "moving", "found"), [(60, 20, 60), (60, 70, 0), (30, 0, 0)])
def test_little_ground_needs_a_still_majority_of_some_size(still, moving, found):
    velocity = np.repeat([[0.1, 0], [2, 0]], [still, moving], 0)
    assert little_ground_at_rest(velocity, np.ones(len(velocity), bool), 1.0).sum() == found
