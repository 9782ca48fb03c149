"""Extension of fast motion into ice whose motion was missed."""

import numpy as np
import pytest
from texture_pairs import shift_texture

from gdiv.flow.horn_schunck.start import FinestLevel
from gdiv.flow.raft.hybrid import extend_fast_ice


def extend(images, start):
    """Extend a start, on images without missing data."""
    images = [image.astype(np.float32) for image in images]
    return extend_fast_ice(FinestLevel(*images), *images, start.astype(np.float32))


@pytest.fixture
def half_found():
    """A displacement of (12, -3) pixels, found in the left half only."""
    images = shift_texture(12, -3)
    start = np.zeros((2, *images[0].shape))
    start[:, :, : images[0].shape[1] // 2] = [[[12]], [[-3]]]
    return images, start


def test_fast_motion_is_extended(half_found):
    images, start = half_found
    u, v = extend(images, start)[:, 16:-16, 16:-16]
    assert np.median(np.abs(u - 12)) < 0.1 and np.abs(u - 12).mean() < 0.3
    assert np.median(np.abs(v + 3)) < 0.1 and np.abs(v + 3).mean() < 0.3


def test_motion_is_not_extended_where_the_images_contradict_it(half_found):
    (reference, _), start = half_found
    unrelated = shift_texture(0, 0)[0][::-1]
    assert np.array_equal(extend((reference, unrelated), start), start)


def test_slow_ice_keeps_its_start(half_found):
    images, start = half_found
    assert np.array_equal(extend(images, start / 2), start / 2)
