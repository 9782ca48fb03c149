"""Bands, and axes of arrays and netCDF files in any order and direction, are found by name."""

import numpy as np
import pytest
from gdiv.scenes.files.bands import has_name, list_bands
from moving_scenes import DATES, GRID, MOTION, cube, render, study_images

import gdiv
from gdiv.base.errors import InputError
from gdiv.scenes.sensors import band_names, find_band

FORMS = {
    "plain": cube,
    "Xee": lambda: cube("Y", "X").sortby("Y").transpose("time", "X", "Y"),
    "swapped": lambda: cube().transpose("time", "x", "y"),
    "reversed": lambda: cube().isel(x=slice(None, None, -1), y=slice(None, None, -1)),
    "words": lambda: cube("northing", "easting").transpose("time", "easting", "northing"),
    "attributes": lambda: with_axes(cube("a", "b")).transpose("time", "b", "a"),
}


def with_axes(image):
    image["a"].attrs = {"standard_name": "projection_y_coordinate"}
    image["b"].attrs = {"axis": "X"}
    return image


def assert_is_the_pair(pair):
    assert pair.odc.geobox == GRID and pair.attrs["secondary_date"].startswith(DATES[1])
    assert np.array_equal(pair.reference, render())
    assert np.array_equal(pair.secondary, render(moved=True))


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_arrays_and_netcdf_files_give_the_same_pair(form, tmp_path):
    images = FORMS[form]()
    assert_is_the_pair(gdiv.open_pair(images[0], images[1]))
    assert_is_the_pair(gdiv.open_pair(images, images, dates=DATES))
    files = [tmp_path / "first.nc", tmp_path / "second.nc"]
    for index, file in enumerate(files):
        images[index : index + 1].to_dataset(name="B08").to_netcdf(file)
    assert_is_the_pair(gdiv.open_pair(*files))
    assert np.array_equal(study_images(tmp_path, grid=GRID)[2], cube())


def test_one_netcdf_file_may_hold_all_times_bands_and_masks(tmp_path):
    images = cube().drop_attrs()
    classes = 0 * images + np.array([5, 9], np.int16)[:, None, None]
    dataset = images.to_dataset(name="B08").assign(B04=images // 2, SCL=classes)
    file = tmp_path / "cube.nc"
    dataset.rio.write_crs(32632).to_netcdf(file)
    assert_is_the_pair(gdiv.open_pair(file, file, dates=DATES))
    red = gdiv.open_pair(file, file, dates=DATES, band="red")
    assert np.array_equal(red.reference, render() // 2)
    for dates in (None, (DATES[0], "2021-08-04")):
        with pytest.raises(InputError, match=r"2020-08-03, 2021-08-03.*--dates"):
            gdiv.open_pair(file, file, dates=dates)
    items, _, read = study_images(tmp_path, grid=GRID)
    assert np.array_equal(read, images) and len({item["id"] for item in items}) == 2
    assert np.array_equal(study_images(tmp_path, role="mask", grid=GRID)[2], classes)


def test_axes_that_cannot_be_identified_are_refused(tmp_path):
    contradictory = with_axes(cube("a", "b")).rename(a="x", b="y")
    for images in (cube("a", "b"), contradictory):
        with pytest.raises(InputError, match=r"dimensions .*which is x .*image.rename"):
            gdiv.open_pair(images[0], images[1])
    for images in (cube().transpose("y", "x", "time"), cube("a", "b").transpose("time", "b", "a")):
        images.to_dataset(name="B08").to_netcdf(tmp_path / "a.nc")
        with pytest.raises(InputError, match=r"dimensions of a.nc .*y and x; rename"):
            gdiv.open_pair(tmp_path / "a.nc", tmp_path / "a.nc", dates=DATES)


@pytest.mark.filterwarnings("ignore:(the images are not registered|these scenes show no motion)")
def test_the_order_of_a_pair_does_not_change_its_velocity():
    pair = gdiv.open_pair(*cube())
    for other in (pair.sortby("y").transpose("x", "y"), pair.assign(secondary=pair.secondary.T)):
        velocity = gdiv.velocity_from_pair(other)
        assert [velocity.vx.median(), velocity.vy.median()] == pytest.approx(MOTION, abs=0.5)


def test_the_names_of_a_band_depend_on_the_sensor():
    assert (band_names("red", "LT05_L2SP_195028"), band_names("B04", "LC08_L2SP_195028")) == (
        ["red", "b3"],
        ["b4", "red"],
    )


def test_red_edge_is_not_red():
    assert (has_name("T32TLR_B04_10m", "b4"), has_name("red edge", "red")) == (True, False)


def test_a_band_is_found_by_its_description():
    assert find_band(["blue", "green", "red", "B08 (842 nm)"]) == 4
    assert find_band(["SR_B3", "SR_B4", "SR_B5"], "red", "LC08_195028_20200803.tif") == 2


def test_bands_without_a_description_are_listed_by_number():
    assert list_bands(["blue", None]) == "1 blue, 2"
