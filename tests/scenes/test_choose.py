"""The rule that chooses scenes: tiles, versions, and the best of a season."""

import pandas as pd
import pytest
import shapely
from tiles import invent_item

from gdiv.catalog import load_catalog
from gdiv.scenes.choose import find_cloudiest, find_useless, list_scenes
from gdiv.scenes.grid import study_grid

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
        table, _ = list_scenes(list(items), source, wide, study_grid(glacier.bbox, 32632))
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
    assert "5 clearest" in reasons.pop(5)
    assert list(reasons.values()) == ["overcast: 0 % of the glacier is clear"]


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
