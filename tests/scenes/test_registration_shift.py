"""Measure the shift between two images."""

import numpy as np
import pytest
import rasterio
from real_sets import need_set
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes import pair_registration


def test_too_little_stable_ground_gives_no_shift():
    image = np.random.default_rng(0).normal(size=(64, 64))
    result = pair_registration.measure_shift(image, image, np.zeros((64, 64), bool))
    assert result["shift_x"] == 0
    assert np.isnan(result["shift_spread"])
    assert result["blocks"] == 0


def test_ice_between_stable_ground_does_not_count():
    """Most pixels of each block are ice that moves by three pixels."""
    texture = fractal_texture(256, 1.2, seed=3)[:192, :192]
    stable = np.broadcast_to(np.arange(192)[:, None] % 64 < 24, texture.shape)
    moved = np.where(stable, texture, np.roll(texture, 3, axis=1))
    result = pair_registration.measure_shift(texture, moved, stable)
    assert result["blocks"] >= pair_registration.MIN_BLOCKS
    assert abs(result["shift_x"]) < 0.1


def test_shift_between_two_real_orbits_equals_an_independent_correlation():
    """Aletsch, two orbits within a week: (0.54, 0.76) px by an independent correlation."""
    files = sorted((need_set("real/aletsch-2020-07") / "nir08").glob("*.tif"))
    images = [rasterio.open(path).read(1).astype(np.float32) for path in files]
    measured = pair_registration.measure_shift(*images, np.ones(images[0].shape, bool))
    assert (measured["shift_x"], measured["shift_y"]) == pytest.approx((0.54, 0.76), abs=0.1)


def test_strips_of_a_large_scene_give_the_shift_of_the_whole(monkeypatch):
    texture = ndimage.gaussian_filter(np.random.default_rng(0).normal(size=(390, 160)), 1.5)
    inputs = texture, ndimage.shift(texture, (0.3, -0.6)), np.ones(texture.shape, bool)
    whole = pair_registration.measure_shift(*inputs)
    monkeypatch.setattr("gdiv.scenes.shifts.STRIP_PIXELS", 128 * 160)
    assert pair_registration.measure_shift(*inputs) == pytest.approx(whole, abs=1e-3)
