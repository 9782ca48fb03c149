"""Truth of the twin: exact motion, consistent with the scenes."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage
from twin_scenes import choose_clear_pair, read_asset
from velocity_fields import add_scene_ids, make_displacement

from gdiv.images.contrast import local_contrast
from gdiv.images.sampling import pixel_grid
from gdiv.twin import acquisitions
from gdiv.twin.ice import advect
from gdiv.twin.truth import match_perfectly, read_truth, true_displacement, true_velocity
from gdiv.velocity import mosaic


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


def test_both_scenes_of_a_true_displacement_show_the_same_material(truth, twin):
    """Exact to 1e-4 px, with all geolocation errors of both scenes."""
    first, second = choose_clear_pair(twin, 2020)
    flow = np.stack(true_displacement(truth, first, second)).astype(float)
    patterns = acquisitions.Patterns(truth.relief.values, truth.thinning_pattern.values)
    errors = {}
    for name in (first, second):
        one = truth.sel(scene=name)
        errors[name] = acquisitions.Distortion(
            one["shift"].values,
            float(one.relief_shift),
            float(one.thinning_shift),
            one.jitter.values,
        )
    assert abs(errors[first].thinning_shift - errors[second].thinning_shift) > 0.05
    columns, rows = pixel_grid(flow.shape[1:], float)
    start = errors[first].to_world(patterns, columns, rows)
    end = errors[second].to_world(patterns, columns + flow[0], rows + flow[1])
    days = [float(truth.day.sel(scene=name)) for name in (first, second)]
    years = acquisitions.Clock(*(truth.attrs[f"clock_{key}"] for key in acquisitions.Clock._fields))
    moved = advect(
        truth.vx.values,
        truth.vy.values,
        truth.attrs["spacing"],
        np.stack(start),
        years.ice_years(*days),
    )
    assert np.abs(np.stack(end) - moved).max() < 1e-4


def test_a_perfect_match_is_the_displacement_of_the_images_minus_the_shift(truth, twin):
    first, second = choose_clear_pair(twin, 2020)
    still = 0 * truth[["vx", "vy"]].rename(vx="u", vy="v").expand_dims("pair")
    shifts = {"shift_x": ("pair", [0.3]), "shift_y": ("pair", [-0.2])}
    matched = add_scene_ids(still, [first], [second]).assign_coords(shifts)
    perfect = match_perfectly(truth, matched).isel(pair=0)
    u, v = true_displacement(truth, first, second)
    assert perfect.u.values == pytest.approx(u - 0.3, abs=1e-5, nan_ok=True)
    assert perfect.v.values == pytest.approx(v + 0.2, abs=1e-5, nan_ok=True)


def test_ice_beyond_a_calving_front_moves_by_its_drift(truth, twin):
    first, second = choose_clear_pair(twin, 2020)
    resting = truth.assign(front=xr.full_like(truth.front, -1), drift=0 * truth.drift)
    drifting = resting.copy(deep=True)
    drifting.drift.loc[second] = [2, -1]
    with_drift, without = (true_displacement(t, first, second) for t in (drifting, resting))
    assert np.median(np.subtract(with_drift, without), (1, 2)) == pytest.approx([2, -1], abs=0.1)


def test_real_sources_have_no_truth(tmp_path):
    assert read_truth(tmp_path, xr.Dataset()) is None


def test_true_velocity_over_a_short_time_equals_the_velocity(truth):
    brief, year = (true_velocity(truth, years) for years in (0.01, 1.0))
    assert np.abs(brief.vx - truth.vx).max() < 0.5
    assert np.abs(brief.vy - truth.vy).max() < 0.5
    assert np.abs(year.vx - truth.vx).max() > np.abs(brief.vx - truth.vx).max()
    combined = mosaic.combine_pairs(mosaic.to_velocity(make_displacement(1, 1, years=0.03)))
    assert combined.attrs["longest_years"] == pytest.approx(0.03)
