"""Choose the season, the grid and the scenes of an archive: tiles, versions, and the best."""

from datetime import date

import pandas as pd
import pytest
import shapely
from small_world import write_scenes
from tiles import invent_item

from gdiv.archives.choose import (
    find_cloudiest,
    find_useless,
    grid_of_items,
    recent_years,
    tabulate_scenes,
)
from gdiv.base.errors import SceneError
from gdiv.catalog import Season, load_catalog
from gdiv.geo.grid import study_grid
from gdiv.jobs.by_name import plan_glacier

WEST, EAST, WHOLE = (7, 45, 8, 46), (7.9, 45, 9, 46), (7, 45, 9, 46)
ORBIT, TILE, BASELINE = "sat:relative_orbit", "grid:code", "s2:processing_baseline"


def tile(name, box=WHOLE, **properties):
    return invent_item(name, box, **{TILE: None} | properties)


@pytest.fixture
def choose(glacier):
    """List the tiles of each scene that remains of some items, the main one first."""
    wide = glacier.model_copy(update={"bbox": (7.2, 45.2, 8.8, 45.8), "tile": None})
    source = load_catalog().sources["earth-search"]

    def list_used(*items):
        table, _ = tabulate_scenes(list(items), source, wide, study_grid(glacier.bbox, 32632))
        used = table[table.verdict == "use"]
        return [f"{row.id}|{row.parts}".strip("|") for row in used.itertuples()]

    return list_used


def test_only_tiles_that_add_ground_are_joined(choose):
    assert choose(tile("w", WEST), tile("e", EAST), tile("w2", WEST)) == ["e|w"]
    assert choose(tile("whole"), tile("w", WEST)) == ["whole"]


def test_parts_of_one_tile_are_joined_regardless_of_their_footprints(choose):
    """Archives may state the footprint of the whole tile for both parts."""
    assert choose(*(tile(name, **{TILE: "MGRS-32TLR"}) for name in "ab")) == ["a|b"]


def test_tiles_of_the_studys_zone_come_first(choose):
    assert choose(tile("w", WEST), tile("e", EAST, **{"proj:epsg": 32631})) == ["w|e"]


def test_a_footprint_takes_precedence_over_a_box(choose):
    """The box of a tile at the edge of a swath is the whole tile."""
    half = tile("half") | {"geometry": shapely.geometry.mapping(shapely.box(*WEST))}
    assert choose(half, tile("e", EAST)) == ["e|half"]


@pytest.mark.parametrize(
    ("changes", "scenes"),
    [
        ({"datetime": "2020-08-03T10:25:45Z"}, ["e|w"]),
        ({"datetime": "2020-08-03T10:28:00Z"}, ["e|w"]),  # rows of one path
        ({ORBIT: None}, ["e|w"]),
        ({ORBIT: 65}, ["w", "e"]),
        ({"datetime": "2020-08-04T10:26:00Z"}, ["w", "e"]),
        ({BASELINE: "02.14"}, ["e"]),
    ],
)
def test_only_tiles_of_one_pass_and_version_are_joined(changes, scenes, choose):
    assert choose(tile("w", WEST), tile("e", EAST, **changes)) == scenes


def test_the_newest_version_is_kept_unless_it_shows_much_less(choose):
    old = tile("old", **{BASELINE: "02.14"})
    assert choose(old, tile("new")) == ["new"]
    assert choose(old, tile("new", WEST)) == ["old"]
    names = [f"LC08_L1TP_193026_20170805_{day}_01_T1" for day in ("20170812", "20180523")]
    assert choose(*(tile(name, **{BASELINE: None}) for name in names)) == names[1:]


@pytest.mark.parametrize("side", [30, 1])
def test_pixels_that_are_much_coarser_or_finer_than_the_grid_are_dropped(side, choose):
    assert not choose(tile("a", **{"proj:transform": [side, 0, 300000, 0, -side, 5100000]}))


def make_table(**columns):
    table = pd.DataFrame({"season_year": 1, "orbit": 65, "bare": 1, "cloud_cover": 0} | columns)
    return table.assign(id=table.index.astype(str))


def test_a_season_keeps_some_scenes_if_all_are_classified_as_cloud():
    clear = [0, 0, 0, 0, 0.05, 0.15, 0.3, 0.5, 0.9, 1, 1]
    reasons = find_useless(make_table(clear=clear, season_year=[1] * 5 + [2] * 6), 5)
    assert "5 clearest" in reasons.pop(5).reason
    ((cause, reason),) = reasons.values()
    assert cause == "cloud" and reason.startswith("overcast: 0 %")


def test_bare_scenes_of_one_orbit_come_before_snow_and_other_orbits():
    names = pd.Index(["snow", "bare", "thin cloud", "other orbit", "cloud"])
    table = make_table(
        clear=[1, 0.9, 0.8, 0.95, 0.3], bare=[0, 0.8, 0.8, 0.8, 0.9], orbit=[65, 65, 65, 108, 65]
    )
    assert set(names.delete(list(find_useless(table, 2)))) == {"bare", "thin cloud"}
    assert set(names[list(find_useless(table, 3))]) == {"snow", "cloud"}


def test_scenes_days_apart_are_kept_for_the_fastest_ice():
    dates = pd.to_datetime(["2020-07-01", "2020-08-01", "2020-08-06"])
    table = make_table(clear=[1, 0.7, 0.6], date=dates)
    assert (list(find_useless(table, 2)), list(find_useless(table, 2, close_pairs=1))) == ([2], [0])


def test_the_cloudiest_scenes_of_a_full_season_are_not_read():
    assert list(find_cloudiest(make_table(cloud_cover=[9, 1, 2, 3, 4, 5, 8]), 1)) == [0, 6]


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


def test_an_unusual_pixel_size_is_kept(glacier):
    item = make_item("a", [6.08, 0, 330001, 0, -6.08, 5090003], 32632)
    grid = grid_of_items([item], "nir", glacier)
    offset = (grid.affine.c - 330001) / 6.08
    assert abs(grid.resolution.x) == 6.08 and offset == pytest.approx(round(offset), abs=1e-6)


def test_an_asset_that_no_scene_has_is_named_with_those_that_exist(glacier):
    item = {"id": "a", "properties": {}, "assets": {"analytic": {"href": "a.tif"}}}
    with pytest.raises(SceneError, match="asset 'nir'.*analytic"):
        grid_of_items([item], "nir", glacier)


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
    west = make_item("west", [10, 0, 500000, 0, -10, 7300000], 32660)
    across = make_item("across", [10, 0, 300000, 0, -10, 7300000], 32601)
    west["assets"]["nir"]["proj:shape"] = across["assets"]["nir"]["proj:shape"] = [12000, 12000]
    items = [west | {"bbox": [177, 64, 179.5, 66]}, across | {"bbox": [-181.3, 64, -178.5, 66]}]
    assert grid_of_items(items, "nir", beside).shape == study_grid(beside.bbox, 32660).shape
