"""The compiled interpolation."""

import numpy as np
from scipy import ndimage
from texture_pairs import sample_at

from gdiv.pixels.warping import interpolate, interpolate_spline


def test_interpolation_equals_that_of_scipy_also_beyond_the_frame():
    rng = np.random.default_rng(0)
    field, points = rng.random((9, 7)), rng.uniform(-2, 11, (2, 5, 40))
    np.testing.assert_allclose(interpolate(field, *points), sample_at(field, points), atol=1e-12)


def test_splines_are_sampled_as_scipy_samples_them():
    rng = np.random.default_rng(0)
    layers = rng.normal(size=(2, 20, 30)).astype(np.float32)
    columns, rows = rng.uniform(0, 29, (9, 40)), rng.uniform(0, 19, (9, 40))
    expected = [
        ndimage.map_coordinates(each, [rows, columns], mode="nearest", prefilter=False)
        for each in layers
    ]
    np.testing.assert_allclose(interpolate_spline(layers, columns, rows), expected, atol=1e-5)
