"""Blocks cover all ice, fit the memory, and cut no glacier without need."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.stack import layout


@pytest.mark.slow
@pytest.mark.parametrize("scenes", [3, 200, 5000])
@pytest.mark.parametrize("cover", [0.02, 0.4, 1])
def test_blocks_cover_the_ice_within_the_budget(scenes, cover):
    relief = ndimage.zoom(np.random.default_rng(0).random((15, 12)), 100, order=1)
    ice = relief <= np.quantile(relief, cover)
    covered = np.zeros_like(ice)
    for window, frame in layout.place_blocks(ice, scenes, 3):
        covered[window] = True
        assert layout.overlap(window, frame) == window
        images = scenes * layout.SCENE_BYTES * ice[window].size
        assert images + layout.PIXEL_BYTES * ice[window].sum() <= layout.BUDGET
    assert covered[ice].all()


def test_neighbours_share_a_block_and_distant_glaciers_do_not():
    ice = np.zeros((3000, 3000), bool)
    ice[100:900, 100:200] = ice[100:900, 250:300] = ice[2900:, 2900:] = True
    windows = [place.window for place in layout.place_blocks(ice, 20, 3)]
    assert windows == [np.s_[60:940, 60:340], np.s_[2860:3000, 2860:3000]]
