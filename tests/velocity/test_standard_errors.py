"""Uncertainty of mosaics and of their means: well calibrated where it can be estimated."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage
from velocity_fields import make_displacement, make_mosaic

from gdiv.validation import mosaics
from gdiv.velocity import mosaic as annual, standard_errors


def test_errors_cover_independent_noise():
    ice = np.ones((80, 80), bool)
    noisy = annual.combine_pairs(
        annual.to_velocity(make_displacement(3, 0, pairs=30, size=80, noise=0.3))
    )
    noisy = standard_errors.add_errors(noisy, ice, ~ice)
    covered = standard_errors.coverage((noisy.vx - 30).values, noisy.vx_error.values)
    # Half of the pairs count as independent: errors of independent pairs are overestimated.
    assert 0.68 < covered < 0.95


@pytest.mark.parametrize("ratio", [1.0, 4.0])
@pytest.mark.parametrize(("shared", "alone"), [(0.2, 0.05), (0.05, 0.2)])
def test_one_season_pair_is_well_calibrated_if_its_pairs_are(ratio, shared, alone):
    """Errors may be common or independent, and may vary in space."""
    ice = np.ones((120, 120), bool)
    mosaic = make_mosaic(1, shared, alone, rough=ratio, stated=1.0)
    with_errors = standard_errors.add_errors(mosaic, ice, ~ice)
    for half in (slice(0, 60), slice(60, 120)):
        error = (mosaic.vx - 30).values[half]
        covered = standard_errors.coverage(error, with_errors.vx_error.values[half])
        # Independent errors are overestimated: only half of the pairs count as independent, and
        # their spread is noisy.
        assert 0.6 < covered < (0.76 if shared > alone else 0.96)


def test_uncertainty_without_evidence_is_nan():
    ice = np.ones((40, 40), bool)
    single = standard_errors.add_errors(
        annual.combine_pairs(annual.to_velocity(make_displacement(3, 0, pairs=1))), ice, ~ice
    )
    assert np.isnan(single.v_error).all() and single.vx.notnull().all()


def test_a_second_season_pair_increases_underestimated_errors():
    ice = np.ones((120, 120), bool)
    first, second = (
        standard_errors.add_errors(make_mosaic(seed, 0.2, 0.05, stated=0.25), ice, ~ice)
        for seed in (1, 2)
    )
    assert standard_errors.coverage((first.vx - 30).values, first.vx_error.values) < 0.3
    checked = standard_errors.add_errors(first, ice, ~ice, second)
    assert checked.attrs["error_factor"] > 2
    assert 0.6 < standard_errors.coverage((first.vx - 30).values, checked.vx_error.values) < 0.76


def test_a_second_season_pair_never_decreases_errors():
    ice = np.ones((120, 120), bool)
    first, second = (
        standard_errors.add_errors(make_mosaic(seed, 0.2, 0.05, stated=4.0), ice, ~ice)
        for seed in (1, 2)
    )
    checked = standard_errors.add_errors(first, ice, ~ice, second)
    assert checked.attrs["error_factor"] < 0.5
    assert np.array_equal(checked.vx_error, first.vx_error)


def test_a_pixel_with_one_pair_takes_the_spread_of_the_others():
    ice = np.ones((120, 120), bool)
    mosaic = make_mosaic(1, 0.05, 0.2, rough=1.0)
    mosaic["count"][0, 0] = 1
    mosaic["spread_x"][0, 0] = 0
    error = standard_errors.add_errors(mosaic, ice, ~ice).vx_error
    assert float(error[0, 0]) > 2 * float(error.median())


@pytest.mark.parametrize("change", [0.0, 0.05, 0.2])
def test_a_change_of_speed_is_not_an_error(change):
    ice = np.ones((120, 120), bool)
    later = make_mosaic(1, 0.2, 0.05, stated=1.0, motion=3 * (1 + change))
    earlier = standard_errors.add_errors(make_mosaic(2, 0.2, 0.05, stated=1.0), ice, ~ice)
    checked = standard_errors.add_errors(later, ice, ~ice, earlier)
    assert checked.attrs["season_change"] == pytest.approx(change, abs=0.01)
    assert checked.attrs["error_factor"] == pytest.approx(1, abs=0.1)
    error = (later.vx - 30 * (1 + change)).values
    assert 0.63 < standard_errors.coverage(error, checked.vx_error.values) < 0.76


def test_too_few_pixels_give_no_check():
    few = np.zeros((120, 120), bool)
    few[:10, :10] = True
    first, second = (
        standard_errors.add_errors(make_mosaic(seed, 0.2, 0.05, stated=1.0), few, ~few)
        for seed in (1, 2)
    )
    assert np.isnan(standard_errors.season_check(first, second, few)).all()
    checked = standard_errors.add_errors(first, few, ~few, second)
    xr.testing.assert_allclose(checked.vx_error, first.vx_error)


def test_different_grids_raise_an_error():
    ice = np.ones((120, 120), bool)
    first, second = make_mosaic(1, 0.2, 0.05), make_mosaic(2, 0.2, 0.05)
    with pytest.raises(ValueError, match="repeat has no errors"):
        standard_errors.add_errors(first, ice, ~ice, second)
    second = standard_errors.add_errors(second, ice, ~ice)
    with pytest.raises(ValueError, match=r"repeat .*\(119, 120\).*same pixels"):
        standard_errors.add_errors(first, ice, ~ice, second.isel(y=slice(1, None)))
    with pytest.raises(ValueError, match=r"stable .*\(60, 120\).*same pixels"):
        standard_errors.add_errors(first, ice, ~ice[:60])
    here, shifted = (
        data.assign_coords(y=start + np.arange(120))
        for data, start in ((first, 0.0), (second, 5.0))
    )
    with pytest.raises(ValueError, match="exact"):
        standard_errors.add_errors(here, ice, ~ice, shifted)
    with pytest.raises(ValueError, match="exact"):
        mosaics.compare_with_truth(here, shifted, ice)


def test_apparent_motion_of_stable_ground_adds_to_the_error_of_ice():
    ice = np.zeros((120, 120), bool)
    ice[:60] = True
    mosaic = make_mosaic(4, 0.01, 0.05)
    apparent = mosaic.assign(vx=mosaic.vx - 30 + 5, vy=mosaic.vy)
    with_errors = standard_errors.add_errors(apparent, ice, ~ice)
    assert (with_errors.vx_error >= 5).all() and float(with_errors.vy_error.median()) < 2


def test_a_mosaic_cut_to_the_ice_has_errors_there():
    ice = np.ones((120, 120), bool)
    ice[:40] = False
    whole = make_mosaic(1, 0.2, 0.05, stated=1.0)
    cut = standard_errors.add_errors(whole.where(xr.DataArray(ice, dims=("y", "x"))), ice, ~ice)
    assert np.array_equal(cut.vx_error.notnull().values, ice)


@pytest.mark.parametrize("sigma", [2.0, 5.0])
def test_correlation_length_and_error_of_mean_match_blurred_noise(sigma):
    """Noise blurred by a Gaussian of s pixels has the correlation exp(-d^2 / 4 s^2)."""
    rng, size = np.random.default_rng(6), 240
    coords = {"y": -10.0 * np.arange(size), "x": 10.0 * np.arange(size)}
    fields = [
        ndimage.gaussian_filter(rng.normal(size=(40, size, size)), (0, sigma, sigma))
        for _ in range(2)
    ]
    fields = [noise / noise.std() for noise in fields]
    errors = xr.Dataset(
        {name: (("y", "x"), noise[0]) for name, noise in zip(("vx", "vy"), fields, strict=True)},
        coords,
    )
    length = standard_errors.correlation_length(errors, np.ones((size, size), bool))
    assert length == pytest.approx(20 * sigma, rel=0.25)
    # These errors have no part that is common to all pixels.
    random = standard_errors.error_of_mean(np.ones((size, size)), 10.0, length).random
    random /= np.sqrt(1 - standard_errors.COMMON)
    means = [noise.mean() for noise in np.concatenate(fields)]
    assert random == pytest.approx(np.std(means), rel=0.4)
    assert np.isnan(standard_errors.correlation_length(errors * 0, np.ones((size, size), bool)))


def test_the_systematic_part_does_not_decrease_with_the_area():
    near, far = (
        standard_errors.error_of_mean(np.ones((side, side)), 10.0, 100.0) for side in (100, 400)
    )
    assert far.systematic == near.systematic and far.random < near.random / 3


def test_the_correlation_length_of_a_small_map_is_found():
    """The map is smaller than the maximum lag."""
    rng = np.random.default_rng(0)
    smooth = ndimage.gaussian_filter(rng.normal(size=(2, 30, 40)), (0, 2, 2), mode="wrap")
    coords = {"y": -10.0 * np.arange(30), "x": 10.0 * np.arange(40)}
    errors = xr.Dataset(
        {n: (("y", "x"), e) for n, e in zip(("vx", "vy"), smooth, strict=True)}, coords
    )
    length = standard_errors.correlation_length(errors, np.ones((30, 40), bool))
    assert 20 <= length <= 60


def test_the_error_of_a_mean_has_a_random_and_a_systematic_part():
    error = standard_errors.error_of_mean(np.full((100, 100), 2.0), spacing=10.0, length=100.0)
    assert (*error, error.total) == pytest.approx((0.34, 0.63, 0.72), abs=0.005)


def test_coverage_ignores_missing_errors():
    errors = np.array([0.5, -0.5, 2.0, np.nan])
    assert standard_errors.coverage(errors, np.ones(4)) == pytest.approx(2 / 3)


def test_a_common_change_of_speed_is_not_counted_as_error():
    noise = np.random.default_rng(0).normal(size=(2, 2, 40, 40))
    ones = np.ones((40, 40))
    axes = ("y", "x")
    errors = {"vx_error": (axes, ones), "vy_error": (axes, ones)}
    first, second = (
        xr.Dataset({"vx": (axes, speed + x), "vy": (axes, y), **errors})
        for speed, (x, y) in zip((55.0, 50.0), noise, strict=True)
    )
    change, factor = standard_errors.season_check(first, second, ones > 0)
    assert (round(change, 1), round(factor)) == (0.1, 1)
