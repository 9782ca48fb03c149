"""Warp an image along a displacement."""

import numpy as np
from scipy import ndimage

from gdiv.pixels.sampling import sample_at
from gdiv.pixels.textures import fractal_texture
from gdiv.pixels.warping import interpolate, interpolate_spline, pad_for_bicubic, warp

SHAPE = (40, 56)


def warp_by(image, valid, u, v):
    """Warp an image by a uniform displacement."""
    moved = np.empty(SHAPE, np.float32)
    moved_valid = np.empty(SHAPE, np.float32)
    components = (np.full(SHAPE, value, np.float32) for value in (u, v))
    warp(pad_for_bicubic(image), valid, *components, moved, moved_valid)
    return moved, moved_valid


def test_whole_pixels_are_moved_exactly():
    image = fractal_texture(64, 1.3, 3)[: SHAPE[0], : SHAPE[1]].copy()
    valid = np.ones(SHAPE, np.float32)
    valid[10, 10] = 0
    moved, moved_valid = warp_by(image, valid, 3, -2)
    assert np.array_equal(moved[2:, :-3], image[:-2, 3:])
    assert moved_valid[12, 7] == 0
    assert moved_valid[2:, :-3].sum() == 38 * 53 - 1
    assert not moved_valid[:2].any()
    assert not moved_valid[:, -3:].any()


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
