"""Edges that pass through a place are masked; texture and lasting edges are not."""

import numpy as np
import pytest

from gdiv.pixels.textures import fractal_texture
from gdiv.stack.covers import find_clear, mask_passing_edges, share_bare


def textured(count=10, contrast=0.05):
    image = 0.3 * np.exp(contrast * fractal_texture(96, 0.8, 1))
    return np.stack([np.roll(image, 3 * n, 1) for n in range(count)]).astype(np.float32)


def masked(images):
    mask_passing_edges(images)
    return np.isnan(images)


@pytest.mark.parametrize("factor", [0.3, 3], ids=["shadow", "snow"])
@pytest.mark.parametrize("scale", [1, 10_000])
def test_only_the_edge_of_a_passing_cover_is_masked(factor, scale):
    images = scale * textured()
    images[4, 40:] *= factor
    mask = masked(images)
    assert mask[4, 38:42].all()
    mask[4, 35:45] = False
    assert not mask.any()


def test_a_moraine_stays():
    images = textured()
    images[:, 40:52] *= 0.3
    assert not masked(images).any()


def test_strong_texture_and_narrow_crevasses_stay():
    assert masked(textured(contrast=0.5)).mean() < 0.02
    images = textured()
    for n, image in enumerate(images):
        image[:, 10 + 5 * n] *= 0.3
    assert not masked(images).any()


def test_gaps_make_no_edges():
    images = textured()
    images[0], images[1, :30], images[:, :, 70:] = np.nan, np.nan, np.nan
    gaps = np.isnan(images)
    np.testing.assert_array_equal(masked(images), gaps)


def test_bare_scenes_rank_above_snow_cloud_shadow_and_gaps():
    places = textured(20).reshape(20, -1)[:, :1000].copy()
    places[0] *= 3
    places[1, :500] *= 0.3
    places[2, :250] = np.nan
    assert share_bare(places)[:4] == pytest.approx([0, 0.5, 0.75, 1], abs=0.02)


def test_only_a_season_with_many_scenes_loses_its_poor_ones():
    shares = np.array([*np.linspace(0, 1, 6), *[0.1] * 5, *np.linspace(0.8, 1, 10)])
    places = np.where(np.linspace(0, 1, 100) <= shares[:, None], 0.3, 0.8)
    clear = find_clear(places, np.repeat([2020, 2021], [6, 15]))
    assert clear.tolist() == [True] * 6 + [False] * 5 + [True] * 10


def test_ice_beyond_the_swath_of_the_best_scenes_keeps_its_own():
    places = np.full((22, 100), 0.3)
    places[:10, 75:], places[10:20, :75], places[20:] = np.nan, np.nan, 0.8
    places[20:, 75:] = np.nan
    assert find_clear(places, np.zeros(22, int)).tolist() == [True] * 20 + [False] * 2
