"""Stated errors increase for worse matches, and the quality is independent of them."""

import numpy as np
from scipy import ndimage

import gdiv
from gdiv.flow.calibration import FAILED
from gdiv.flow.matching import local_correlation
from gdiv.images.contrast import quick_contrast
from gdiv.images.textures import fractal_texture
from gdiv.images.warping import warp_back
from gdiv.velocity.filters import is_reliable


def test_motion_along_stripes_is_uncertain():
    """The brightness varies ten times as fast along rows as along columns."""
    rng = np.random.default_rng(0)
    stripes = ndimage.gaussian_filter(rng.normal(size=(128, 128)), (15, 1.5))
    images = stripes / stripes.std() + 0.05 * rng.normal(size=(2, 128, 128))
    match = gdiv.match_images(*images, "dis")
    assert np.nanmedian(match.sigma_u) < 0.5 * np.nanmedian(match.sigma_v)


def test_quality_is_the_local_correlation_even_where_the_match_has_failed():
    first, second = (fractal_texture(128, 1.3, seed) for seed in (1, 2))
    match = gdiv.match_images(first, second, "dis")
    moved, inside = warp_back(quick_contrast(second), match.u, match.v)
    correlation, _ = local_correlation(quick_contrast(first), moved, inside)
    inner = np.s_[40:-40, 40:-40]  # vectors that leave the image are NaN
    np.testing.assert_allclose(match.quality[inner], correlation[inner], atol=1e-3)
    assert (match.quality[match.match_error > FAILED] > 0.3).any()
    assert is_reliable(match).mean() < 0.1
    same = gdiv.match_images(first, first, "dis")
    assert same.quality.min() > 0.9 and np.nanmax(same.sigma_u) < np.nanmedian(match.sigma_u)
