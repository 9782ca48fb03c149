"""Distances are exact, so that a repeated stack has the same bits."""

import numpy as np
from scipy import ndimage

from gdiv.pixels.cells import distance_from


def test_distances_equal_those_of_scipy_in_every_bit():
    mask = np.random.default_rng(0).random((101, 123)) < 0.002
    exact = ndimage.distance_transform_edt(~mask).astype(np.float32)
    assert np.array_equal(distance_from(mask), exact)
