"""The rules against false motion, each alone: passing edges, slope, chance and counterflow."""

import numpy as np
import pytest
import xarray as xr

from gdiv.pixels.cells import Cells
from gdiv.pixels.textures import fractal_texture
from gdiv.stack.assembly import find_slope, is_uphill
from gdiv.stack.assessment import FOLDS, score_against_chance
from gdiv.stack.covers import find_clear, mask_passing_edges, share_bare
from gdiv.stack.false_motion import find_counterflow
from gdiv.stack.reach import join_region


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


def make_uniform(vx, vy, error=2.0, size=240):
    still = xr.DataArray(np.zeros((size, size)), dims=("y", "x"))
    return xr.Dataset({"vx": still + vx, "vy": still + vy, "v_error": still + error})


def find_uphill(velocity, elevation):
    return is_uphill(velocity, find_slope(elevation, spacing=10.0))


def falling_towards(azimuth, size=240, spacing=10.0, slope=0.2):
    """Plane that slopes down towards an azimuth, degrees clockwise from north."""
    rows, columns = np.indices((size, size)) * spacing
    east, north = np.sin(np.radians(azimuth)), np.cos(np.radians(azimuth))
    return 2000 - slope * (columns * east - rows * north)


@pytest.mark.parametrize("azimuth", [30, 150, 270])
def test_motion_against_the_slope_is_flagged_in_every_direction(azimuth):
    elevation = falling_towards(azimuth)
    for deviation, expected in ((0, False), (80, False), (100, True), (180, True)):
        angle = np.radians(azimuth + deviation)
        velocity = make_uniform(40 * np.sin(angle), 40 * np.cos(angle))
        # Near the frame, smoothing flattens the terrain.
        found = find_uphill(velocity, elevation)[90:-90, 90:-90]
        assert (found == expected).all(), (azimuth, deviation)


def test_slow_ice_flat_ground_and_unknown_ground_are_not_flagged():
    uphill = make_uniform(-40.0, 0.0)
    steep = falling_towards(90)
    assert find_uphill(uphill, steep)[:, 30:-30].all()
    assert not find_uphill(make_uniform(-5.0, 0.0), steep).any()
    assert not find_uphill(uphill, falling_towards(90, slope=0.02)).any()
    holes = np.where(np.arange(240) < 40, np.nan, steep)
    found = find_uphill(uphill, holes)
    assert not found[:, :40].any() and found[:, 120:-30].all()


def test_errors_that_belong_to_scenes_seldom_pass_the_check():
    rng = np.random.default_rng(0)
    first, second = np.triu_indices(12, 1)
    shared = rng.normal(size=(500, 12))
    gains = shared[:, first] + shared[:, second] + rng.normal(size=(500, 66))
    decoys = rng.normal(size=66)
    assert np.mean([score_against_chance(each, decoys, 12) > FOLDS.passed for each in gains]) < 0.05
    assert score_against_chance(gains[0] + 3, decoys, 12) > FOLDS.passed


def test_only_a_snout_that_runs_against_the_glacier_is_counterflow():
    ice = np.pad(np.ones((40, 280), bool), 20)
    cells = Cells(ice, ice)
    column = cells.places[:, 1]
    east = np.tile([1.0, 0], (cells.count, 1))
    snout = np.where(column > 55, -1, 1)[:, None]
    assert not find_counterflow(cells, 5 * east, 1.0).any()
    assert not find_counterflow(cells, -5 * snout * east, 1.0).any(), "a divide"
    found = find_counterflow(cells, 5 * snout * east, 1.0)
    np.testing.assert_array_equal(found, column > 55)


@pytest.mark.parametrize(("speed", "is_flagged"), [(1, True), (4, False)], ids=["cliffs", "lobe"])
def test_slow_motion_across_the_end_of_a_tongue_is_flagged(speed, is_flagged):
    ice = np.pad(np.ones((40, 280), bool), 20)
    cells = Cells(ice, ice)
    column = cells.places[:, 1]
    velocity = speed * np.where(column[:, None] > 66, [0.2, 1], [1.0, 0])
    found = find_counterflow(cells, velocity, 1.0)
    assert found[column > 68].all() == is_flagged and not found[column < 60].any()


@pytest.mark.parametrize("is_undecided", [True, False], ids=["no texture", "slow island"])
def test_a_hole_in_fast_ice_closes_unless_long_pairs_show_it(is_undecided):
    cells = Cells(*np.ones((2, 160, 320), bool))
    rows, columns = cells.places.T
    fast = (columns < 40) & (np.hypot(rows - 20, columns - 20) > 5)
    joined = cells.to_grid(join_region(cells, fast, ~fast & is_undecided))
    assert joined[20, 20] == is_undecided and not joined[:, 42:].any()
