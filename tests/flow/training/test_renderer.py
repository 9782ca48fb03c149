"""Draw training pairs with exact motion from splines."""

import numpy as np
import pytest
import torch
from gdiv.flow.training.renderer import PairRenderer, read_spline
from scipy import ndimage
from small_networks import TEXTURES, make_renderer


def test_drawn_pairs_are_exact_and_repeatable():
    """The secondary sampled along the flow equals the reference."""
    (pair, flow), *_ = make_renderer(96, reach=6).samples(2)
    points = np.stack(np.meshgrid(np.arange(96), np.arange(96))) + flow
    moved = ndimage.map_coordinates(pair[1], points[::-1], order=3, mode="constant", cval=np.nan)
    inner = np.isfinite(moved)
    # The dates differ only by gain and noise; a linear fit removes the gain.
    slope, level = np.polyfit(moved[inner], pair[0][inner], 1)
    rest = pair[0][inner] - slope * moved[inner] - level
    assert rest.std() < 0.05 * pair[0].std()
    single = make_renderer(difficulty=1).draw([5])
    several = make_renderer(difficulty=1).draw([4, 5, 6])
    for alone, among in zip(single, several, strict=True):
        assert torch.allclose(alone[0], among[1], atol=1e-4, equal_nan=True)


def test_too_few_or_small_textures_raise_an_error():
    with pytest.raises(ValueError, match=r"at least four textures.* 2"):
        PairRenderer(TEXTURES[:2], 64, 3)
    with pytest.raises(ValueError, match=r"too small .* 400; draw smaller"):
        PairRenderer(TEXTURES, 400, 3)


def test_read_spline_agrees_with_scipy():
    points = torch.rand(1, 2, 20, 20) * 400 + 50
    ours = read_spline(torch.from_numpy(TEXTURES[:1])[:, None], points)[0, 0].numpy()
    theirs = ndimage.map_coordinates(
        TEXTURES[0].astype(float), points[0].numpy()[::-1], order=3, prefilter=False
    )
    assert np.abs(ours - theirs).max() < 1e-4
