"""Truth of the twin: exact motion, consistent with the scenes."""

import numpy as np
import xarray as xr
from scipy import ndimage
from twin_scenes import choose_clear_pair, read_asset, true_displacement

from gdiv.checks.twin_scores import true_mosaic
from gdiv.pixels.contrast import local_contrast
from gdiv.twin.truth import read_truth, true_velocity


def test_true_displacement_aligns_the_scenes_of_a_pair(twin_folder, items, truth, twin):
    first, second = choose_clear_pair(twin, 2020)
    u, v = true_displacement(truth, first, second)
    reference, secondary = (read_asset(twin_folder, items[name]) for name in (first, second))
    rows, columns = np.mgrid[: u.shape[0], : u.shape[1]]
    moved = ndimage.map_coordinates(secondary, [rows + v, columns + u], order=3, mode="nearest")
    inner = np.zeros(u.shape, bool)
    inner[20:-20, 20:-20] = True
    ice = inner & (np.hypot(truth.vx, truth.vy).values > 15)
    contrast = [local_contrast(image) for image in (reference, secondary, moved)]
    unaligned = np.corrcoef(contrast[0][ice], contrast[1][ice])[0, 1]
    aligned = np.corrcoef(contrast[0][ice], contrast[2][ice])[0, 1]
    # The texture decorrelates within a year.
    assert 0.5 < aligned < 0.85 and unaligned < 0.25
    rock = inner & ~ice & (np.hypot(truth.vx, truth.vy).values == 0)
    unaligned = np.corrcoef(contrast[0][rock], contrast[1][rock])[0, 1]
    assert np.corrcoef(contrast[0][rock], contrast[2][rock])[0, 1] > max(0.6, unaligned)


def test_real_sources_have_no_truth(tmp_path):
    assert read_truth(tmp_path, xr.Dataset()) is None


def test_true_velocity_over_a_short_time_equals_the_velocity(truth):
    brief, year = (true_velocity(truth, years) for years in (0.01, 1.0))
    assert np.abs(brief.vx - truth.vx).max() < 0.5
    assert np.abs(brief.vy - truth.vy).max() < 0.5
    assert np.abs(year.vx - truth.vx).max() > np.abs(brief.vx - truth.vx).max()
    of_short_pairs = true_mosaic(xr.Dataset(attrs={"longest_years": 0.01}), truth)
    assert of_short_pairs.equals(brief)
