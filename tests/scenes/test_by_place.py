"""The season and the grid of a glacier follow from its place and the items."""

from datetime import date

import pytest
from small_world import write_scenes

from gdiv.base.errors import SceneError
from gdiv.catalog import Season, load_catalog
from gdiv.jobs.glacier_plan import plan_glacier
from gdiv.scenes.by_place import grid_of_items, recent_years
from gdiv.scenes.grid import same_zone, study_grid


@pytest.mark.slow
def test_the_place_chooses_season_and_grid(small_world):
    dates = ["2019-12-20", "2020-02-20", "2020-05-20", "2020-08-01", "2020-10-20", "2020-11-20"]
    places = {
        "Nirre": ("17-00001", 32718, [12, 2]),
        "Zongo": ("16-00001", 32719, [5, 8]),
        "Khumbu": ("15-00001", 32645, [10, 11]),
        "Hintereisferner": ("11-00897", 32632, [8, 10]),
    }
    for name, (key, epsg, months) in places.items():
        small_world.items += write_scenes(small_world.folder, key, dates)
        scenes = plan_glacier(name, (2020, 2020)).scenes
        assert scenes.grid.crs.epsg == epsg and scenes.used.date.dt.month.tolist() == months
        assert (scenes.used.resampled == "").all()


def test_default_years_have_ended():
    assert recent_years(Season(start="06-15", end="10-31"), date(2025, 7, 1)) == (2020, 2024)
    assert recent_years(Season(start="12-15", end="04-15"), date(2025, 7, 1)) == (2021, 2025)


def make_item(name, transform, epsg=32718):
    """Make an item of Landsat, which uses northern zones in both hemispheres."""
    assets = {"nir": {"href": "a.tif", "proj:transform": transform}}
    return {"id": name, "properties": {"proj:epsg": epsg}, "assets": assets}


def test_grid_aligns_with_the_pixels_of_the_archive(twin):
    grid, item = twin["grid"], next(i for i in twin["items"] if "nir" in i["assets"])
    transform = item["assets"]["nir"]["proj:transform"]
    assert (grid.affine.c - transform[2]) % 10 == 0 and (grid.affine.f - transform[5]) % 10 == 0
    assert grid.shape[0] % 4 == grid.shape[1] % 4 == 0


def test_an_unusual_pixel_size_is_kept(glacier):
    item = make_item("a", [6.08, 0, 330001, 0, -6.08, 5090003], 32632)
    grid = grid_of_items([item], "nir", glacier)
    offset = (grid.affine.c - 330001) / 6.08
    assert abs(grid.resolution.x) == 6.08 and offset == pytest.approx(round(offset), abs=1e-6)


def test_a_missing_transform_raises_an_error(glacier):
    with pytest.raises(SceneError, match="no scene states a projection"):
        grid_of_items([make_item("a", None, 32632)], "nir", glacier)


def test_an_asset_that_no_scene_has_is_named_with_those_that_exist(glacier):
    item = {"id": "a", "properties": {}, "assets": {"analytic": {"href": "a.tif"}}}
    with pytest.raises(SceneError, match="no scene has an asset 'nir', only analytic"):
        grid_of_items([item], "nir", glacier)


def test_zones_counted_from_north_and_south_are_one_projection():
    glacier = load_catalog().glaciers["perito-moreno"]
    south = grid_of_items([make_item("s", [30, 0, 600015, 0, -30, 4500015])], "nir", glacier)
    north = grid_of_items(
        [make_item("n", [30, 0, 600015, 0, -30, 4500015 - 1e7], 32618)], "nir", glacier
    )
    assert north == south
    assert same_zone(32618, 32718) and not same_zone(32618, 32719)


def test_the_most_common_pixels_define_the_grid():
    glacier = load_catalog().glaciers["perito-moreno"]
    items = [
        make_item("coarse", [20, 0, 600000, 0, -20, 4500000]),
        make_item("turned", [10, 1, 600000, 1, -10, 4500000]),
        make_item("text", ["10", 0, 600000, 0, "-10", 4500000]),
        make_item("fine", [10, 0, 600000, 0, -10, 4500000]),
    ]
    assert grid_of_items(items, "nir", glacier).resolution.x == 10


def test_a_scene_across_180_degrees_does_not_cut_the_grid(glacier):
    """The other scene covers half of the glacier's box."""
    beside = glacier.model_copy(update={"bbox": (179.1, 65.0, 179.9, 65.4), "epsg": 32660})
    item = make_item("a", [10, 0, 600000, 0, -10, 7300000], 32660)
    items = [item | {"bbox": [178, 64, 179.5, 66]}, item | {"bbox": [-180.9, 64, -178.5, 66]}]
    assert grid_of_items(items, "nir", beside).shape == study_grid(beside.bbox, 32660).shape
