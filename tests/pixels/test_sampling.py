"""Sample between pixels."""

import numpy as np
import pytest

from gdiv.pixels.sampling import pixel_grid, sample_at

SHAPE = (48, 64)


def test_a_linear_ramp_is_sampled_exactly():
    columns, rows = pixel_grid(SHAPE, np.float64)
    points = np.random.default_rng(0).uniform(0, 47, (2, 100))
    samples = sample_at(2 * columns - rows, points)
    assert samples == pytest.approx(2 * points[0] - points[1])


def test_images_are_extended_by_the_nearest_pixel():
    image = np.arange(12.0).reshape(3, 4)
    outside = np.array([[-5.0, 9.0], [0.0, 2.0]])
    assert sample_at(image, outside).tolist() == [0, 11]


def test_the_grid_has_columns_before_rows():
    assert pixel_grid((2, 3)).tolist() == [[[0, 1, 2], [0, 1, 2]], [[0, 0, 0], [1, 1, 1]]]
