"""Textures for pretraining."""

import numpy as np

from gdiv.pretraining.sources import draw_textures


def test_textures_of_real_scenes_are_added(real):
    drawn = draw_textures(real / "aletsch-2020-07")
    assert drawn.shape == (48, 512, 512) and np.isfinite(drawn).all()
    assert len(draw_textures(None)) == 40
