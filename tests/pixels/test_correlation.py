"""The kernels of the search, against NumPy."""

import numpy as np
import pytest
from scipy.interpolate import CubicSpline

from gdiv.pixels import correlation, semi_global
from gdiv.pixels.cells import PATCH, number_cells
from gdiv.pixels.contrast import VARIANCE
from gdiv.pixels.textures import fractal_texture

PATCHES = np.ones((6, 6), bool)


def test_the_correlation_of_a_patch_is_that_of_numpy():
    first, second = (fractal_texture(48, 0.5, seed).astype(np.float32) for seed in (1, 2))
    shifts = np.arange(-3.0, 4.0)
    volume = np.zeros((PATCHES.sum(), 7, 7), np.float32)
    correlation.Correlator([first, second].__getitem__, PATCHES).add(volume, 0, 1, shifts, square=2)

    taps = np.repeat([correlation.NEIGHBOUR, 1, correlation.NEIGHBOUR], PATCH)
    window = np.zeros_like(first)
    window[8:32, 16:40] = np.outer(taps, taps)
    floor = correlation.FLOOR * VARIANCE * window.sum()
    norm = np.sqrt(((window * first**2).sum() + floor) * ((window * second**2).sum() + floor))
    moved = [[np.roll(second, (-y, -x), (0, 1)) for x in range(-3, 4)] for y in range(-3, 4)]
    r = (window * first * np.array(moved)).sum((2, 3)) / norm
    np.testing.assert_allclose(volume[2 * 6 + 3], r + 2 * r.clip(0) ** 2, atol=1e-4)


def test_the_peak_lies_at_the_shift_between_the_images():
    first = fractal_texture(48, 0.5, 1).astype(np.float32)
    volume = np.zeros((PATCHES.sum(), 17, 17), np.float32)
    second = np.roll(first, (-1, 3), (0, 1))
    correlation.Correlator([first, second].__getitem__, PATCHES).add(
        volume, 0, 1, np.arange(-8, 9) / 2
    )
    shift, height = correlation.find_peaks(volume.mean(0))
    assert shift / 2 == pytest.approx([3, -1], abs=0.05) and height > 0.7


@pytest.mark.parametrize("reach", [2.3, 2.9, 6.6])
def test_the_outermost_shifts_hardly_depend_on_the_reach(reach):
    """These reaches lack a whole shift, which a wider one has."""
    images = [fractal_texture(48, 1.0, seed).astype(np.float32) for seed in (1, 2)]
    correlator = correlation.Correlator(images.__getitem__, PATCHES)
    narrow = correlator.sum_narrowly([(0, 1, 1.0)], np.array([-reach, 0.4, reach]))
    wide = correlator.sum_narrowly([(0, 1, 1.0)], np.array([-reach, 0.4, reach, reach + 1]))
    np.testing.assert_allclose(narrow[:, 1, 1], wide[:, 1, 1], atol=1e-5)
    assert abs(narrow - wide[:, :3, :3]).mean() < 0.05 * wide.std()


@pytest.mark.parametrize("known", [7, 71])
def test_the_spline_is_that_of_scipy(known):
    expected = CubicSpline(np.linspace(0, 1, known), np.eye(known))(np.linspace(0, 1, 73))
    np.testing.assert_allclose(correlation.spline_matrix(known, 73), expected, atol=1e-6)


def test_the_sums_along_a_row_are_those_of_dynamic_programming():
    cost = np.random.default_rng(0).uniform(0, 9, (5, 4, 4)).astype(np.float32)
    places = np.indices((4, 4)).reshape(2, -1)
    penalty = np.minimum(1.5 * np.abs(places[:, None] - places[..., None]).sum(0), 4)

    def along(costs):
        paths = [costs[0]]
        for own in costs[1:]:
            paths.append(own + (paths[-1] - paths[-1].min() + penalty).min(1))
        return np.array(paths)

    flat = cost.reshape(5, -1)
    expected = along(flat) + along(flat[::-1])[::-1] + 6 * flat
    numbers = number_cells(np.ones((1, 5), bool))
    found = semi_global.sum_along_paths(cost, numbers, np.float32(1.5), np.float32(4))
    np.testing.assert_allclose(found.reshape(5, -1), expected, rtol=1e-5)
