"""Scenes get their tracks, their versions, their clouds and their elevation models by one rule."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from scipy import ndimage
from two_layers import make_cube

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.own_cube import standardise_cube
from gdiv.scenes.passes import complete_orbits, date_terrain_change

TRACKS = np.array([0, 0, 0, 1, 1, 0, 1, 1, 1, 0])
DAYS = pd.to_timedelta(5 * np.array([0, 3, 8, 74, 77, 80, 148, 151, 156, 160]) + 3 * TRACKS, "D")


def orbits(times, named=0, size=10.0):
    return complete_orbits(pd.DataFrame({"time": times, "orbit": named, "resolution": size})).orbit


def test_the_repeat_cycle_tells_two_tracks_also_around_midnight():
    times = pd.Timestamp("2019-07-01") + DAYS + pd.to_timedelta([-2, 2] * 5, "min")
    assert pd.factorize(orbits(times))[0].tolist() == TRACKS.tolist()
    assert (orbits(times, [65] + [0] * 9)[TRACKS == 0] == 65).all()
    assert not orbits(times, size=3).any()


def test_leap_years_and_arbitrary_dates_make_no_tracks():
    assert not orbits(pd.date_range("2015", periods=9, freq="YS-AUG")).any()
    assert not orbits(pd.date_range("2020-06-01", periods=12, freq="11D")).any()


def test_a_mask_hides_a_cloud_but_not_ice_that_it_always_takes_for_one():
    cube = make_cube(masked=False)
    classes = xr.full_like(cube.reflectance, 11, int)
    classes[:, :40] = classes[0] = 9
    images = standardise_cube(cube.assign(scl=classes)).reflectance[:, 0]
    assert images[:, :40].notnull().all() and images[0, 40:].isnull().all()


def test_overcast_scenes_are_left_out_and_do_not_discredit_the_masks_of_others():
    cube = make_cube(masked=False, dates=pd.date_range("2020-07-01", periods=16, freq="5D"))
    classes = xr.full_like(cube.reflectance, 11, int)
    classes[5:] = classes[0, :40] = 9
    images = standardise_cube(cube.assign(scl=classes)).reflectance[:, 0]
    assert list(images.time.values) == list(cube.time.values[:5])
    assert images[0, :40].isnull().all() and images[1:].notnull().all()


def test_an_older_version_of_a_scene_does_not_fill_the_gaps_of_the_newest():
    cube = make_cube(masked=False)
    versions = cube.isel(scene=[0, *range(9)]).copy(deep=True)
    versions["s2:processing_baseline"] = "scene", ["02.14"] + ["05.00"] * 9
    versions.reflectance[1, :40] = np.nan
    images = standardise_cube(versions.set_coords("s2:processing_baseline")).reflectance[:, 0]
    assert len(images) == 9 and images[0, :40].isnull().all()


def test_no_orbit_is_inferred_while_three_satellites_fly():
    dates = pd.date_range("2024-07-01", periods=8, freq="5D")
    times = dates.union(dates + pd.Timedelta(365, "D"))
    orbits = complete_orbits(pd.DataFrame({"time": times, "orbit": 0, "resolution": 10.0})).orbit
    assert orbits[:8].all() and not orbits[8:].any()


TEXTURE = fractal_texture(192, 1.2, seed=1)
ROWS, COLUMNS = np.indices(TEXTURE.shape)


def count_models(baselines, distortion=0.0, has_ground=True):
    relief = 0.4 + distortion * np.sin(ROWS / 25)
    other = ndimage.map_coordinates(TEXTURE, [ROWS, COLUMNS + relief], mode="reflect")
    axes = {"y": 5.09e6 - 10 * ROWS[:, 0], "x": 5e5 + 10 * COLUMNS[0]}
    axes |= {"time": pd.to_datetime(["2023-08-01", "2024-08-02"]), "baseline": ("time", baselines)}
    layers = {"reflectance": (("time", "y", "x"), 9 + np.stack([TEXTURE, other]))}
    layers |= {"glacier": (("y", "x"), ROWS < 20), "stable": (("y", "x"), (ROWS > 30) & has_ground)}
    return len(set(standardise_cube(xr.Dataset(layers, axes, {"crs": 32632})).terrain.values))


@pytest.mark.slow
def test_the_ground_decides_between_later_baselines():
    assert count_models([5.09, 5.11]) == 1
    assert count_models([5.09, 5.11], distortion=1.0) == 2
    assert count_models([5.09, 5.11], distortion=1.0, has_ground=False) == 1
    assert count_models([2.14, 5.11]) == 2, "the documented change needs no evidence"


@pytest.mark.slow
def test_a_gap_in_the_cloud_does_not_prove_one_model(monkeypatch):
    spreads = iter([0.1, 0.4, 0.5])
    monkeypatch.setattr(
        "gdiv.scenes.passes.measure_shift", lambda *_: {"shift_spread": next(spreads)}
    )
    images = np.tile(9 + TEXTURE, (6, 1, 1))
    images[0, 60:] = np.nan
    days = [f"{year}-08-{day}" for year in (2023, 2024) for day in ("01", "11", "21")]
    axes = {"y": 5.09e6 - 10 * ROWS[:, 0], "x": 5e5 + 10 * COLUMNS[0], "time": pd.to_datetime(days)}
    axes["baseline"] = "time", np.repeat([5.09, 5.11], 3)
    layers = {"reflectance": (("time", "y", "x"), images)}
    layers |= {"glacier": (("y", "x"), ROWS < 20), "stable": (("y", "x"), ROWS > 30)}
    assert len(set(standardise_cube(xr.Dataset(layers, axes, {"crs": 32632})).terrain.values)) == 2


@pytest.mark.parametrize(
    ("terrains", "resolution", "longitude", "expected"),
    [
        ([-1, -1], 10, 8, "2021-03-30"),
        ([-1, -1], 10, 87, "2021-08-23"),
        ([-1, -1], 15, 8, None),  # Landsat
        ([0, 0], 10, 8, None),
        ([0, 1], 15, 8, "2022-08-01"),
    ],
)
def test_the_terrain_model_changes_as_stated_or_as_in_the_first_products(
    terrains, resolution, longitude, expected
):
    scenes = pd.DataFrame({"time": pd.to_datetime(["2020-08-01", "2022-08-01"])})
    scenes = scenes.assign(terrain=terrains, resolution=resolution)
    assert date_terrain_change(scenes, longitude) == (expected and pd.Timestamp(expected))
