"""Dates without data change nothing, and copies are no measurements."""

from collections import Counter

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from shapely import box
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from gdiv.base.errors import InputError
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.screening import ScreenedCube

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
CUBE = make_cube(standing=0.5, masked=False, second=1)
IMAGES = CUBE.reflectance.swap_dims(scene="time").assign_attrs(CUBE.attrs)
MASKS = CUBE[["glacier", "stable"]].assign_attrs(CUBE.attrs)
#: The dates of the scenes, and those of every month around them.
REGULAR = DATES.union(pd.date_range("2020-01-01", "2023-03-01", freq="MS"))
EMPTY = IMAGES.reindex(time=REGULAR)
CLOUD = (IMAGES.x < IMAGES.x[70]) & IMAGES.time.isin(DATES[[3, 6]])


def screen(images, masks=MASKS):
    return ScreenedCube(standardise_cube(images, masks))


def dates_of(images):
    return screen(images).cube.time.to_index().tolist()


def count_reads(images, reads, **chunks):
    def read(values, block_id=None):
        reads[block_id] += 1
        return values

    lazy = images.chunk(time=1, **chunks)
    return lazy.copy(data=lazy.data.map_blocks(read, meta=np.empty((0, 0, 0), np.float32)))


@pytest.mark.parametrize(
    "images",
    [
        EMPTY,
        EMPTY.fillna(0).chunk(time=1),
        EMPTY.fillna(0.3),
        EMPTY.fillna(IMAGES[0].where(~MASKS.glacier).drop_vars(["time", "orbit"])),
        EMPTY.interpolate_na("time"),
        xr.Dataset({"nir": EMPTY, "red": EMPTY * np.nan}, attrs=CUBE.attrs),
    ],
    ids=["empty", "zero", "constant", "only ground", "interpolated", "an empty band"],
)
def test_only_dates_that_show_ice_of_their_own_remain(images):
    assert dates_of(images) == DATES.tolist()


@pytest.mark.slow
def test_empty_dates_change_nothing_and_no_chunk_is_read_more_often():
    with_empty, without = Counter(), Counter()
    velocity = gdiv.velocity_from_stack(count_reads(EMPTY, with_empty), MASKS)
    xr.testing.assert_identical(velocity, gdiv.velocity_from_stack(IMAGES, MASKS))
    standardise_cube(count_reads(EMPTY, without), MASKS).reflectance.compute()
    assert with_empty == without


def test_further_blocks_are_read_only_for_scenes_without_ice_so_far(monkeypatch):
    ice = MASKS.glacier.values & (np.abs(np.arange(112) - 55.5) > 45)
    images = IMAGES.where((IMAGES.time != DATES[4]) | (IMAGES.x > IMAGES.x[56]))
    cube = standardise_cube(images, MASKS).copy(deep=True)
    reads = Counter()
    lazy = count_reads(images, reads, x=56).data[:, None]
    cube["reflectance"] = cube.reflectance.copy(data=lazy)
    cube.glacier[:], cube.stable[:] = ice, ~ice
    monkeypatch.setattr("gdiv.stack.layout.WHOLE", 96 * 60)
    assert ScreenedCube(cube).cube.sizes["scene"] == 9
    assert reads == Counter([(scene, 0, 0) for scene in range(9)] + [(4, 0, 1)])


def test_added_dates_do_not_take_the_places_of_the_clearest_scenes():
    is_clear = (IMAGES.time.dt.year != 2021) | (IMAGES.x < 500_050)
    classes = xr.full_like(IMAGES, 11).where(is_clear, 9)
    cube = xr.Dataset({"nir": IMAGES, "scl": classes}, attrs=CUBE.attrs)
    assert dates_of(cube.reindex(time=REGULAR)) == dates_of(cube) == DATES.tolist()


def test_added_dates_do_not_hide_the_repeat_cycle():
    dates = DATES[0] + pd.to_timedelta([0, 25, 50, 365, 390, 420, 730, 755, 785], "D")
    images = IMAGES.drop_vars("orbit").assign_coords(time=dates)
    filled = images.reindex(time=dates.union(pd.date_range(dates[0], periods=9)))
    assert screen(filled).cube.orbit.values.tolist() == [9001] * 9


@pytest.mark.slow
def test_filled_clouds_leave_the_years_right_and_the_users_cube_unchanged():
    filled = IMAGES.where(~CLOUD, IMAGES.shift(time=1))
    given = filled.copy(deep=True)
    velocity = gdiv.velocity_from_stack(given, MASKS)
    years = gdiv.annual_velocity(velocity).vx.isel(MIDDLE).mean(("y", "x"))
    assert years.values == pytest.approx(40, abs=2)
    assert "parts of 4 scenes" in velocity.notes and "2021-07-20" in velocity.notes
    xr.testing.assert_identical(given, filled)


def test_a_scene_that_is_left_out_still_reveals_its_copies_in_others():
    images = IMAGES.copy(deep=True)
    images[3], images[4, :, :70] = images[2].values, images[2, :, :70].values
    scenes = screen(images)
    kept, losses = scenes.screen.apply(scenes.images, MASKS.glacier.values, MASKS.stable.values)
    assert len(kept) == 7 and losses.has_copies.nonzero()[0].tolist() == [2]
    assert np.isnan(kept[2, 0, :, :70]).all() and np.isfinite(kept[2, 0, :, 70:]).all()


@pytest.mark.slow
def test_a_folder_loses_its_empty_files_and_those_of_two_names(tmp_path):
    files = {f"{date:%Y%m%d}": image for date, image in zip(DATES, IMAGES, strict=True)}
    files |= {"20210301": 2 * files["20200815"], "20231201": IMAGES[0].where(~MASKS.glacier)}
    for name, image in files.items():
        image.rio.write_crs(32632).rio.to_raster(tmp_path / f"{name}.tif")
    outline = gpd.GeoDataFrame(geometry=[box(500_000, 5_089_160, 501_120, 5_089_880)], crs=32632)
    velocity = gdiv.velocity_from_stack(gdiv.open_stack(tmp_path, outline=outline))
    assert velocity.scene_dates.split() == DATES.delete(1).strftime("%Y-%m-%d").tolist()
    assert "2 scenes" in velocity.notes and "2020-08-15, 2021-03-01" in velocity.notes
    assert float(velocity.vx.isel(MIDDLE).mean()) == pytest.approx(40, abs=2)


def test_copies_alone_are_refused_by_name():
    with pytest.raises(InputError, match=r"2020-07-20, 2020-08-15 have the same pixels"):
        gdiv.velocity_from_pair(IMAGES[:2].copy(data=IMAGES.values[[0, 0]]), masks=MASKS)
    with pytest.raises(InputError, match="same pixels"):
        gdiv.velocity_from_stack(IMAGES.resample(time="5D").ffill(), MASKS)


def test_ice_with_data_on_one_date_is_refused_at_once():
    images = IMAGES.where(~MASKS.glacier | (IMAGES.time == DATES[1]))
    with pytest.raises(InputError, match=r"no data.* all dates but 2020-08-15.*mask"):
        gdiv.velocity_from_stack(images, MASKS)


@pytest.mark.slow
def test_raft_leaves_out_the_same_dates_and_names_one_summer():
    pytest.importorskip("torch")
    dates = pd.date_range("2017-06-26", periods=8, freq="15D")
    cube = make_cube(200, 0.3, dates, masked=False, second=1)
    images = cube.reflectance.swap_dims(scene="time").assign_attrs(CUBE.attrs)
    added = pd.to_datetime(["2016-08-01", "2018-08-01"])
    images = images.reindex(time=dates.union(added), method="ffill")
    velocity = gdiv.velocity_from_raft(images, MASKS, steps=2)
    assert velocity.scene_dates.split() == dates[:-1].strftime("%Y-%m-%d").tolist()
    assert "2017-10-09, 2018-08-01" in velocity.notes
    assert velocity.part_of_year == "summer" and velocity.title.startswith("Summer")
