"""The stack of an archive has every useful pass once, with its offset, and names lost scenes."""

import copy

import numpy as np
import pytest
import rasterio
from small_world import write_scenes

from gdiv import open_glacier
from gdiv.base.errors import SceneError, UnreachableError
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.rasters import DamageError

pytestmark = pytest.mark.slow
DRY = ["2020-06-01", "2020-08-01", "2021-06-01", "2021-08-01"]


@pytest.fixture
def screen(twin, glacier):
    def screen_twin(items=twin["items"], source=twin["source"]):
        scenes = ArchiveStack(items, source, glacier, twin["grid"], twin["masks"].glacier.values)
        scenes.screen(100)
        return scenes

    return screen_twin


def test_the_stack_has_the_pixels_of_the_pairs_and_the_scenes_that_they_drop(
    twin, twin_cube, screen
):
    cube, table = screen().open(), twin["table"]
    assert cube.reflectance.dims == ("scene", "band", "y", "x") and cube.reflectance.chunks
    assert cube.band.values.tolist() == ["nir", "blue", "red"]
    is_useful = table.reason.str.contains("^clear|^only|^snow on|^no partner")
    assert cube.scene.values.tolist() == table.id[is_useful].tolist()
    assert (table.verdict[is_useful] == "drop").sum() >= 3
    image = cube.reflectance.sel(band="nir", scene=twin_cube.scene)
    assert np.allclose(image, twin_cube.reflectance, rtol=0, atol=1e-7, equal_nan=True)


@pytest.mark.parametrize("fault", ["absent", "coarse", "gone"])
def test_a_band_is_added_only_if_all_scenes_have_it_on_their_pixels(fault, twin, twin_cube, screen):
    items = copy.deepcopy(twin["items"])
    assets = next(item["assets"] for item in items if item["id"] == twin_cube.scene.item(0))
    assets["blue"] = {"absent": None, "coarse": assets["scl"], "gone": {"href": "gone.tif"}}[fault]
    assert screen(items).bands == ["nir", "red"]


def test_the_matched_band_is_not_added_again(twin, screen):
    assert screen(source=twin["source"].model_copy(update={"image": "red"})).bands == [
        "red",
        "blue",
    ]


@pytest.fixture
def zongo(small_world):
    small_world.items += write_scenes(small_world.folder, "16-00001", DRY, mistaken=False)
    return small_world


def change_image(server, day, change, band="nir"):
    (path,) = server.folder.glob(f"*{day}-{band}.tif")
    with rasterio.open(path, "r+") as file:
        file.write(change(file.read()))


@pytest.mark.parametrize("fetch", [False, True])
def test_dark_pixels_overrule_a_stated_offset_in_all_bands(fetch, zongo):
    """The second scene has lost its offset, and nothing says so."""

    def remove_offset(numbers):
        numbers[:, :8] = 1100  # a lake
        return numbers - 1000

    for band in ("nir", "blue"):
        change_image(zongo, "20200801", remove_offset, band)
    image = open_glacier("Zongo", (2020, 2020), fetch=fetch).reflectance.values
    assert image[1, :, :8] == pytest.approx(0.01, abs=1e-6)
    assert image[0].mean((1, 2)) == pytest.approx([0.4, 0.48], abs=0.04)


@pytest.mark.parametrize(("number", "reason"), [(0, "has no data"), (500, "the same value")])
def test_a_scene_that_shows_nothing_is_left_out(number, reason, zongo):
    change_image(zongo, "20200801", lambda numbers: np.full_like(numbers, number))
    cube = open_glacier("Zongo", (2020, 2021), fetch=True)
    assert cube.sizes["scene"] == 3 and reason in cube.attrs["left_out"]


@pytest.mark.parametrize("band", ["scl", "nir", "blue"])
def test_one_missing_file_costs_its_scene_and_many_end_the_run(band, zongo):
    zongo.broken = {f"0801-{band}": 404}
    with pytest.raises(SceneError, match="2 of 4 scenes are missing or damaged"):
        open_glacier("Zongo", (2020, 2021), fetch=True)
    zongo.broken = {f"20210801-{band}": 404}
    with pytest.warns(UserWarning, match="unreadable: synthetic-16-00001-20210801"):
        assert open_glacier("Zongo", (2020, 2021), fetch=True).sizes["scene"] == 3


def test_one_failed_request_ends_the_run_which_then_resumes(zongo):
    zongo.broken = {"20210801-blue": 503}
    with pytest.raises(UnreachableError, match=r"20210801 .*HTTP 503.*resumes"):
        open_glacier("Zongo", (2020, 2021), fetch=True)
    zongo.broken, zongo.requested = {}, []
    assert open_glacier("Zongo", (2020, 2021), fetch=True).sizes["scene"] == 4
    assert set(zongo.requested) == {"synthetic-16-00001-20210801-blue.tif"}


@pytest.mark.parametrize(
    ("fault", "error", "remedy"),
    [(404, DamageError, "fetch=True"), (503, UnreachableError, "resumes")],
)
def test_a_lazy_cube_names_the_scene_that_it_cannot_read(fault, error, remedy, zongo):
    zongo.broken = {"20210801-blue": fault}
    cube = open_glacier("Zongo", (2020, 2021))
    with pytest.raises(error, match=f"20210801 could not be read .*{remedy}"):
        cube.load()


def test_neighbours_and_water_are_not_stable(small_world):
    small_world.items += write_scenes(small_world.folder, "17-00001", ["2020-01-01", "2020-02-01"])
    stable = open_glacier("Nirre", (2020, 2020)).stable
    assert stable[0, 20] and stable[-1, 100] and not stable[-1, 20] and not stable[0, 100]
