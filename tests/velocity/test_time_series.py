"""Invert a network of pairs into a time series."""

import numpy as np
import pytest
import xarray as xr

from gdiv.velocity import time_series


def make_pairs(pairs, days, truth, size=(6, 5), noise=0.0):
    """Make mean velocities of scene pairs `(i, j)` from one true `(vx, vy)` per interval."""
    dates = np.datetime64("2020-07-01", "ns") + np.cumsum([0, *days]) * np.timedelta64(1, "D")
    rng, means = np.random.default_rng(7), []
    for i, j in pairs:
        means.append(np.average(truth[i:j], axis=0, weights=days[i:j]))
    values = np.array(means)[:, :, None, None] + rng.normal(
        0, noise or 1e-9, (len(pairs), 2, *size)
    )
    return xr.Dataset(
        {
            n: (("pair", "y", "x"), values[:, k].astype(np.float32))
            for k, n in enumerate(("vx", "vy"))
        }
        | {"quality": (("pair", "y", "x"), np.full((len(pairs), *size), 0.8, np.float32))},
        coords={
            "reference_date": ("pair", dates[[i for i, _ in pairs]]),
            "secondary_date": ("pair", dates[[j for _, j in pairs]]),
            "years": ("pair", [sum(days[i:j]) / 365.25 for i, j in pairs]),
        },
    )


ALL_PAIRS = [(i, j) for i in range(5) for j in range(i + 1, 5)]


def test_inversion_recovers_the_velocity_averaged_by_pairs():
    truth, days = np.array([[10.0, 0], [40, -5], [20, 5], [30, 0]]), [30, 60, 20, 90]
    series = time_series.invert_network(make_pairs(ALL_PAIRS, days, truth), smooth=1e-3)
    assert np.abs(series.vx.values - truth[:, 0, None, None]).max() < 0.05
    assert np.abs(series.vy.values - truth[:, 1, None, None]).max() < 0.05
    assert float(series.closure.max()) < 0.05
    assert ((series.end - series.start) / np.timedelta64(1, "D")).values.tolist() == days
    steady = time_series.invert_network(make_pairs(ALL_PAIRS, days, truth), smooth=100)
    assert np.ptp(steady.vx.values, axis=0).max() < 0.5


def test_inversion_is_robust_to_an_outlier_that_the_closure_reveals():
    truth, days = np.full((4, 2), 30.0), [30, 60, 20, 90]
    data = make_pairs(ALL_PAIRS, days, truth, noise=0.3)
    data.vx[2] += 60  # one outlier among ten pairs
    data.vy[5, 0, 0] = np.nan
    series = time_series.invert_network(data, smooth=0.1)
    assert np.abs(series.vx.values - 30).max() < 3
    assert np.isfinite(series.vy.values).all() and float(series.closure.min()) > 10, (
        "the closure must reveal it"
    )


def test_the_closure_is_the_difference_of_the_pairs_from_the_series():
    pairs = make_pairs([(0, 1), (0, 1)], [365], np.array([[30.0, 0]]))
    pairs.vx[1] += 20
    series = time_series.invert_network(pairs, smooth=0.1)
    assert series.vx.values == pytest.approx(40, abs=0.1)
    assert series.closure.values == pytest.approx(10, abs=0.1)


def test_one_long_pair_does_not_flatten_a_series_of_short_ones():
    truth, days = np.stack([30 + 10 * np.sin(np.arange(12)), np.zeros(12)], axis=1), [30] * 12
    short = [(i, i + 1) for i in range(12)]
    series = time_series.invert_network(make_pairs([*short, (0, 12)], days, truth))
    assert np.ptp(series.vx.values[:, 0, 0]) > 0.8 * np.ptp(truth[:, 0])


@pytest.mark.parametrize("ice_rows", [2, 10])
def test_a_season_is_recovered_with_and_without_stable_ground(ice_rows):
    days = [60] * 11
    truth = np.stack([80 + 40 * np.sin(np.arange(11)), np.zeros(11)], axis=1)
    network = [(i, j) for i in range(12) for j in range(i + 1, 12)]
    pairs = make_pairs(network, days, truth, (10, 40))
    pairs["vx"][:, ice_rows:] = 0
    scenes = 2 * np.random.default_rng(0).normal(size=(12, 10, 40))  # errors of scenes, m
    first, last = np.transpose(network)
    pairs["vx"] += (scenes[last] - scenes[first]) / pairs.years.values[:, None, None]
    series = time_series.invert_network(pairs).vx[:, :ice_rows].mean(("y", "x"))
    assert np.abs(series - truth[:, 0]).max() < 5


def test_a_season_seen_by_ten_scenes_in_two_years_is_recovered():
    """The pairs of the first and the last scene are hard to predict, whatever the smoothing."""
    days = [45, 45, 90, 90, 90, 50, 70, 120, 125]
    middle = (np.cumsum(days) - np.array(days) / 2) / 365.25
    truth = np.stack([40 + 25 * np.cos(2 * np.pi * middle), 0 * middle], axis=1)
    network = [(i, j) for i in range(10) for j in range(i + 1, 10)]
    pairs = make_pairs(network, days, truth, (20, 20), noise=0.3)
    series = time_series.invert_network(pairs)
    assert np.abs(series.vx.mean(("y", "x")) - truth[:, 0]).max() < 2
    # Residuals above the stated errors reveal a series that is too smooth.
    stated = pairs.assign(sigma_x=0 * pairs.vx + 0.3, sigma_y=0 * pairs.vx + 0.3)
    smooth = time_series.invert_network(stated, smooth=3)
    assert float(smooth.error.mean()) > 3 * 0.3


@pytest.mark.parametrize("reach", [1, 2])
def test_a_surge_on_a_tenth_of_the_ice_is_recovered(reach):
    """Also from pairs of consecutive scenes, among which no outlier can be recognised."""
    days = [18] * 19
    truth = np.where(np.arange(19)[:, None] > 11, [2000.0, 0], [300.0, 0])
    network = [(i, j) for i in range(20) for j in range(i + 1, 20) if j - i <= reach]
    pairs = make_pairs(network, days, truth, (10, 40), noise=5)
    pairs["vx"][:, 1:] = 500 + (pairs.vx - pairs.vx.mean(("y", "x")))[:, 1:]
    stated = pairs.assign(sigma_x=0 * pairs.vx + 5, sigma_y=0 * pairs.vx + 5)
    series = time_series.invert_network(stated)
    assert np.abs(series.vx[:, 0].mean("x") - truth[:, 0]).max() < 20
    assert np.abs(series.vx[:, 1:].mean(("y", "x")) - 500).max() < 5


def test_a_series_does_not_depend_on_chunks_and_is_nan_without_data():
    data = make_pairs(ALL_PAIRS, [30, 60, 20, 90], np.full((4, 2), 30.0), noise=1)
    data.vx[:, 2, 3] = np.nan
    whole, lazy = (time_series.invert_network(d) for d in (data, data.chunk(pair=1, y=2, x=2)))
    assert lazy.vx.chunks is not None
    xr.testing.assert_allclose(whole.compute(), lazy.compute())
    assert (
        np.isnan(whole.vx[:, 2, 3]).all()
        and np.isnan(whole.closure[2, 3])
        and np.isfinite(whole.closure[0, 0])
    )
    with pytest.raises(ValueError, match="at least one pair"):
        time_series.invert_network(data.isel(pair=[]))


def test_the_error_covers_noise_and_grows_where_few_pairs_constrain_an_interval():
    truth, days = np.tile([[20.0, 5]], (6, 1)), [30] * 6
    pairs = [(i, j) for i in range(5) for j in range(i + 1, 5)]
    series = time_series.invert_network(make_pairs(pairs, days, truth, (40, 40), noise=2.0))
    inside = np.abs(series.vx.values - 20) <= series.error.values
    # Half of the pairs count as independent: errors of independent pairs are overestimated.
    assert 0.68 < inside.mean() < 0.97
    few = [*[(0, 1)] * 6, (1, 2)]
    few_pairs = make_pairs(few, days, truth, (40, 40), noise=2.0)
    error = time_series.invert_network(few_pairs, smooth=0.01).error.median(("y", "x")).values
    assert error[1] > 2 * error[0]


def test_errors_common_to_all_pairs_remain_in_the_series():
    truth, days = np.tile([[20.0, 5]], (4, 1)), [30, 60, 20, 90]
    pairs = make_pairs(ALL_PAIRS, days, truth, noise=0.01)
    stated = pairs.assign(sigma_x=0 * pairs.vx + 3, sigma_y=0 * pairs.vx + 3)
    series = time_series.invert_network(stated, smooth=1e-3)
    assert float(series.error.min()) > 2.9


def test_errors_of_scenes_remain_in_the_series_of_their_pairs():
    """Pairs agree on the error of a scene that they share, so that no residual shows it."""
    truth, days = np.tile([[20.0, 0]], (6, 1)), [30] * 6
    network = [(i, j) for i in range(7) for j in range(i + 1, 7)]
    pairs = make_pairs(network, days, truth, (40, 40))
    scenes = np.random.default_rng(0).normal(size=(7, 40, 40))  # m
    first, last = np.transpose(network)
    years = pairs.years.values[:, None, None]
    pairs["vx"] += (scenes[last] - scenes[first]) / years
    sigma = 0 * pairs.vx + np.sqrt(2) / years
    series = time_series.invert_network(pairs.assign(sigma_x=sigma, sigma_y=sigma), smooth=0.01)
    expected = np.sqrt(2) / (30 / 365.25)  # m/yr, however many pairs span an interval
    assert (series.vx - 20).std(("y", "x")).values == pytest.approx(expected, rel=0.1)
    assert series.error.values.mean((1, 2)) == pytest.approx(expected, rel=0.1)


def test_a_series_is_empty_where_no_pair_has_a_vector():
    truth, days = np.full((4, 2), 30.0), [30, 60, 20, 90]
    data = make_pairs(ALL_PAIRS, days, truth)
    data["vx"][:, :3] = np.nan
    series = time_series.invert_network(data)
    assert series.vx[:, :3].isnull().all() and series.closure[:3].isnull().all()
    assert np.abs(series.vx.values[:, 3:] - 30).max() < 0.1
    nothing = time_series.invert_network(data.isel(y=slice(0, 3)))
    assert nothing.error.isnull().all()


def test_noisy_pairs_of_steady_ice_are_smoothed_more_than_by_default():
    dates = np.datetime64("2020-07-01", "ns") + np.arange(5) * np.timedelta64(20, "D")
    first, last = np.triu_indices(5, 1)
    noise = np.random.default_rng(0).normal(size=(2, 5, 20, 20))
    years = (last - first) * 20 / 365.25
    vx, vy = ((part[last] - part[first]) / years[:, None, None] for part in noise)
    axes = ("pair", "y", "x")
    velocity = xr.Dataset(
        {"vx": (axes, 50 + vx), "vy": (axes, vy), "quality": (axes, np.ones((10, 20, 20)))},
        coords={
            "reference_date": ("pair", dates[first]),
            "secondary_date": ("pair", dates[last]),
            "years": ("pair", years),
        },
    )
    assert time_series.choose_smoothing(velocity) > 0.3


@pytest.mark.parametrize("is_empty", [False, True])
def test_time_that_no_pair_measures_is_named_and_has_no_mean(is_empty):
    """The winter has no pair, or one without any vector."""
    truth, days = np.array([[200.0, 0], [100, 0], [200, 0]]), [60, 300, 60]
    pairs = make_pairs([(0, 1), (1, 2), (2, 3)], days, truth)
    whole = time_series.invert_network(pairs, smooth=1e-3).gdiv.mean_over_time()
    assert whole.v.values == pytest.approx(np.average(truth[:, 0], weights=days), abs=0.1)
    pairs.vx[1] = np.nan
    with pytest.warns(UserWarning, match=r"2020-08-30 to 2021-06-26.*add pairs"):
        series = time_series.invert_network(pairs if is_empty else pairs.isel(pair=[0, 2]), 0.1)
    assert series.gaps == "2020-08-30 to 2021-06-26" and series.v[1].isnull().all()
    assert series.gdiv.mean_over_time().v.isnull().all()
