"""Displacement after another matcher, and the local correlation."""

import numpy as np
import pytest

from gdiv.flow.matching import local_correlation, match_images
from gdiv.images.sampling import pixel_grid
from gdiv.images.textures import fractal_texture

TEXTURE = fractal_texture(64, 1.3, seed=0)


class Given:
    """A matcher that returns a given displacement along columns."""

    name = "given"

    def __init__(self, u):
        self.u = u

    def match(self, reference, secondary):
        return self.u, 0 * self.u


def test_the_first_displacement_is_sampled_where_the_second_ends():
    columns, _ = pixel_grid(TEXTURE.shape)
    match = match_images(TEXTURE, TEXTURE, Given(0 * columns + 2), prewarp=Given(0.1 * columns))
    assert match.u[:, :50] == pytest.approx((2 + 0.1 * (columns + 2))[:, :50], abs=1e-4)


def test_an_inverted_image_does_not_correlate():
    everywhere = np.ones(TEXTURE.shape, bool)
    assert local_correlation(TEXTURE, TEXTURE, everywhere)[0].min() > 0.99
    assert not local_correlation(TEXTURE, -TEXTURE, everywhere)[0].any()
