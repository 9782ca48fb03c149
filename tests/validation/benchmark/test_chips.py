"""Reliable chips, and the estimate of their own error."""

import numpy as np
import pytest

from gdiv.images.statistics import nmad
from gdiv.images.textures import fractal_texture
from gdiv.validation.benchmark.real_scenes import chip_error, match_chips


@pytest.fixture(scope="module")
def images():
    """Texture that moves by two pixels to the right, with noise in both images."""
    texture = fractal_texture(502, 1.0, seed=3)
    noise = 0.3 * texture.std() * np.random.default_rng(4).normal(size=(2, 500, 500))
    reference, secondary = texture[:500, 2:], texture[:500, :500]
    return reference + noise[0], secondary + noise[1]


def test_error_of_chips_is_that_of_their_displacements(images):
    images = [image.astype(np.float32) for image in images]
    chips = match_chips(*images, np.ones((500, 500), bool), side=24)
    estimated = chip_error(*images, chips, side=24)
    actual = [nmad(chips[:, 2], 2.0), nmad(chips[:, 3], 0.0)]
    assert estimated == pytest.approx(actual, rel=0.3)


def test_error_of_no_chips_is_unknown(images):
    assert np.isnan(chip_error(*images, np.empty((0, 4)))).all()
