"""All ways to a cube follow the same rules, and give the same velocity."""

import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from small_world import write_scenes
from two_layers import make_cube

import gdiv
from gdiv.scenes.own_cube import standardise_cube
from gdiv.scenes.passes import complete_orbits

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


@pytest.mark.slow
def test_the_way_in_does_not_change_the_velocity(small_world, tmp_path):
    dates = [
        f"{year}-0{month}-0{year % 10 + month - 5}"
        for year in (2020, 2021, 2022)
        for month in (6, 7, 8)
    ]
    small_world.items += write_scenes(small_world.folder, "16-00001", dates)
    archive = gdiv.open_glacier("Zongo", (2020, 2022), fetch=True)
    (folder := tmp_path / "own").mkdir()
    for item in small_world.items:
        for band, asset in item["assets"].items():
            orbit = item["properties"]["sat:relative_orbit"]
            path = folder / f"{item['id'][-8:]}T120000_R{orbit:03}_{band}.tif"
            path.write_bytes((small_world.folder / asset["href"]).read_bytes())
            with rasterio.open(path, "r+") as file:
                file.scales, file.offsets = [1e-4], [-0.1]
                file.update_tags(SYNTHETIC="true")
    files = gdiv.open_stack(folder, outline=gdiv.find_glacier("Zongo").outline).drop_vars(
        "map_scale"
    )
    twice = archive.isel(scene=[8, 3, *range(9)]).drop_vars("scene").load()
    expected = gdiv.velocity_from_stack(archive).vx
    assert expected.where(archive.glacier).median() == pytest.approx(40, abs=4)
    for cube in (files.assign(stable=archive.stable), twice):
        np.testing.assert_allclose(gdiv.velocity_from_stack(cube).vx, expected, atol=0.05)


def test_no_orbit_is_inferred_while_three_satellites_fly():
    dates = pd.date_range("2024-07-01", periods=8, freq="5D")
    times = dates.union(dates + pd.Timedelta(days=365))
    orbits = complete_orbits(pd.DataFrame({"time": times, "orbit": 0, "resolution": 10.0})).orbit
    assert orbits[:8].all() and not orbits[8:].any()
