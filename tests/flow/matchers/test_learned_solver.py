"""The default matcher with its shipped networks, on synthetic pairs."""

import cv2
import numpy as np
import pytest
from texture_pairs import move_texture

import gdiv
from gdiv.flow.matchers import learned_solver
from gdiv.images.textures import fractal_texture


@pytest.mark.parametrize("shift", [0.05, 0.2, 0.5])
def test_a_fraction_of_a_pixel_is_not_pulled_towards_zero(shift):
    noise = np.random.default_rng(0).normal(0, 0.03, (2, 128, 128))
    match = gdiv.match_images(*(move_texture(np.array([[[shift]], [[-shift]]])) + noise))
    assert np.nanmedian(match.u) == pytest.approx(shift, abs=0.02)
    assert np.nanmedian(match.v) == pytest.approx(-shift, abs=0.02)


@pytest.mark.parametrize(("u", "v"), [(64, 0), (0, -64), (-45, 45)])
def test_the_reach_is_64_pixels(u, v):
    texture = fractal_texture(288, 1.3, 1)
    match = gdiv.match_images(texture, np.roll(texture, (v, u), (0, 1)))
    assert np.mean(np.hypot(match.u - u, match.v - v)[88:-88, 88:-88] < 0.2) > 0.98


def test_blocks_agree_with_the_whole_image_on_any_number_of_threads(monkeypatch):
    pair = move_texture(np.array([[[3.4]], [[-7.7]]]), size=200)
    whole = np.array(learned_solver.MATCHER.match(*pair))
    monkeypatch.setattr(learned_solver, "BLOCK", (96, 112))
    found = []
    for threads in (1, 3):
        monkeypatch.setattr(cv2, "getNumThreads", lambda threads=threads: threads)
        found.append(np.array(learned_solver.MATCHER.match(*pair)))
    np.testing.assert_array_equal(*found)
    assert np.abs(found[0] - whole)[:2, 10:-10, 10:-10].max() < 0.02


def test_the_stated_error_is_large_where_the_surface_has_changed():
    reference, secondary = move_texture(np.array([[[2.0]], [[1.0]]]))
    secondary[:, 64:] = fractal_texture(128, 1.5, 9)[:, 64:]
    error = gdiv.match_images(reference, secondary).match_error
    assert np.nanmedian(error[:, :48]) < 0.05 and np.nanmedian(error[:, 90:]) > 0.3


def test_a_folder_without_networks_is_refused(tmp_path):
    with pytest.raises(ValueError, match=r"no networks .*; name .*training.solver"):
        gdiv.match_images(*np.ones((2, 16, 16)), weights=tmp_path)
