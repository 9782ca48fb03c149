"""The user's own call of stackstac gives the cube of gdiv, and a change in it changes that cube."""

import pickle

import numpy as np
import pytest
import stackstac
import xarray as xr
from local_archive import make_source
from stac_server import StacServer

import gdiv
from gdiv.base.errors import InputError, UnreachableError

pytestmark = pytest.mark.usefixtures("short_waits", "use_catalog")


def stack(prepared, grid, **changes):
    options = {
        "items": prepared.items,
        "assets": prepared.assets,
        "reader": prepared.reader,
        "bounds": tuple(grid.boundingbox),
        "resolution": grid.resolution.x,
        "snap_bounds": False,
        "xy_coords": "center",
    }
    return stackstac.stack(**options | changes)


@pytest.fixture(scope="module")
def arguments(twin):
    return twin["items"], twin["table"], twin["source"], twin["grid"]


@pytest.fixture(scope="module")
def prepared(arguments):
    return gdiv.prepare_items(*arguments)


@pytest.mark.slow
def test_the_cubes_are_those_of_load_stack_and_load_cube(prepared, arguments, twin, twin_cube):
    assert prepared.assets == ["nir", "blue", "red"]
    numbers = stack(prepared, twin["grid"])
    xr.testing.assert_identical(prepared.calibrate(numbers), gdiv.load_stack(*arguments))
    xr.testing.assert_identical(prepared.calibrate_clear(numbers), twin_cube)


@pytest.mark.slow
def test_the_items_assets_and_numbers_of_the_call_make_the_cube(prepared, twin, twin_cube):
    first, second = twin_cube.scene.values[:2].tolist()
    items = [item for item in prepared.items if item["id"] in (first, second)]
    numbers = stack(prepared, twin["grid"], items=items, assets=["red", "nir"], sortby_date="desc")
    cube = prepared.calibrate(numbers.where(numbers.x > numbers.x[9]))
    assert cube.scene.values.tolist() == [first, second]
    assert cube.band.values.tolist() == ["red", "nir"] and "water" in cube
    assert cube.reflectance[..., :10].isnull().all()

    expected = twin_cube.reflectance[:2, :, 10:].values
    is_clear = np.isfinite(expected)
    np.testing.assert_array_equal(
        cube.reflectance[:, 1, :, 10:].values[is_clear], expected[is_clear]
    )
    assert prepared.calibrate_clear(numbers).scene.values.tolist() == [first, second]


@pytest.mark.slow
def test_an_edit_of_the_pixel_values_leaves_the_cloud_mask_alone(prepared, twin, twin_cube):
    numbers = stack(prepared, twin["grid"])
    for calibrate in (prepared.calibrate, prepared.calibrate_clear):
        usual, edited = (calibrate(each).reflectance.notnull() for each in (numbers, 2 * numbers))
        xr.testing.assert_equal(usual, edited)
        assert 0 < usual.mean() < 1


@pytest.mark.slow
def test_a_cloud_mask_that_is_stacked_too_can_be_edited_but_must_keep_classes(prepared, twin):
    numbers = stack(prepared, twin["grid"], assets=["nir", "scl"])
    cloudy = numbers.where((numbers.band != "scl") | (numbers.x > numbers.x[9]), 9)
    shown = prepared.calibrate_clear(cloudy).reflectance.notnull().compute()
    assert not shown[..., :10].any() and shown[..., 10:].any()
    with pytest.raises(InputError, match="cloud mask .* not classes"):
        prepared.calibrate(numbers + 100)


@pytest.mark.parametrize(
    "changes", [{"resolution": 20}, {"xy_coords": "topleft"}, {"bounds": None, "resolution": 5}]
)
def test_another_grid_is_refused_with_its_cure(changes, prepared, twin):
    with pytest.raises(InputError, match="grid .*xy_coords"):
        prepared.calibrate(stack(prepared, twin["grid"], **changes))


def test_numbers_on_another_grid_are_not_read(prepared, twin):
    with pytest.raises(InputError, match="not on .*grid"):
        stack(prepared, twin["grid"], resolution=20)[0, 0].compute()


def test_a_stack_without_a_band_or_a_clear_scene_is_refused(prepared, twin):
    numbers = stack(prepared, twin["grid"])
    with pytest.raises(InputError, match="one band"):
        prepared.calibrate(stack(prepared, twin["grid"], assets=["scl"]))
    with pytest.raises(InputError, match="select with a list"):
        prepared.calibrate(numbers.sel(band="nir"))
    cloudy = numbers.id.isin(twin["table"].query("verdict == 'drop'").id.tolist())
    with pytest.raises(InputError, match="none .*usable scenes"):
        prepared.calibrate_clear(numbers[cloudy.values])


@pytest.mark.slow
def test_remote_pixels_are_cached_in_any_chunks_and_a_download_resumes(
    twin, twin_cube, twin_folder, glacier
):
    with StacServer(twin_folder) as server:
        source = make_source(server)
        items = gdiv.find_items(source, glacier, [2020, 2021, 2022])
        prepared = gdiv.prepare_items(items, twin["table"], source, twin["grid"])
        cube = prepared.calibrate_clear(stack(prepared, twin["grid"], chunksize=100))
        images = pickle.loads(pickle.dumps(cube.reflectance))  # as on a cluster
        last = twin_cube.scene.item(-1)

        server.broken = {last: 503}
        images[:-1].compute()
        with pytest.raises(UnreachableError, match="resume"):
            images.compute()
        server.broken, server.requested = {}, []
        np.testing.assert_array_equal(images, twin_cube.reflectance)
        assert server.requested and all(last in name for name in server.requested)
