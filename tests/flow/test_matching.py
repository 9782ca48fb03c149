"""The common interface of all matchers, prewarping, and the local correlation."""

import numpy as np
import pytest
from texture_pairs import shift_texture

import gdiv
from gdiv.flow.matching import local_correlation, match_images
from gdiv.images.sampling import pixel_grid
from gdiv.images.textures import fractal_texture


def test_the_matcher_may_come_first_as_in_version_0_2():
    images = shift_texture(1, 1)
    with pytest.warns(DeprecationWarning, match="takes the images first"):
        match = gdiv.match_images("dis", *images)
    assert np.array_equal(match.u, gdiv.match_images(*images, "dis").u, equal_nan=True)


def test_images_in_place_of_the_matcher_are_named():
    with pytest.raises(TypeError, match=r"a matcher, .*or a function.* ndarray"):
        gdiv.match_images(*shift_texture(1, 1), np.zeros((8, 8)))


def test_images_of_different_shape_raise_an_error():
    reference, secondary = shift_texture(1, 1)
    with pytest.raises(ValueError, match="the same .H, W. shape"):
        gdiv.match_images(reference, secondary[:-1], "dis")


def test_forward_backward_error_reveals_changed_surface(clean_pairs):
    pair, _ = clean_pairs[3]
    degraded = pair.copy()
    degraded[1, 40:70, 40:70] = clean_pairs[0][0][0][40:70, 40:70]
    result = match_images(*degraded, "horn-schunck", check_consistency=True)
    assert np.median(result.residual[45:65, 45:65]) > 3 * np.median(result.residual[80:110, 80:110])
    assert np.median(result.quality[45:65, 45:65]) < 0.5 < np.median(result.quality[80:110, 80:110])
    assert np.isnan(match_images(*pair, "horn-schunck").residual).all()


@pytest.mark.parametrize("matcher", ["dis", "farneback"])
def test_prewarping_extends_the_reach_of_a_matcher(matcher):
    reference, secondary = shift_texture(24, -17)
    inner = (slice(32, -32),) * 2
    first = match_images(reference, secondary, "horn-schunck")
    result = match_images(reference, secondary, matcher, prewarp="horn-schunck")
    assert np.abs(np.median(result.u[inner]) - np.median(first.u[inner])) < 0.05
    assert np.median(np.hypot(result.u - 24, result.v + 17)[inner]) < 0.1
    alone = match_images(reference, secondary, matcher)
    assert np.median(np.hypot(alone.u - 24, alone.v + 17)[inner]) > 1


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
