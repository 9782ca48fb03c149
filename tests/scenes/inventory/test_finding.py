"""A name, an identifier, a position or an outline leads to one glacier, or to a clear error."""

import pytest
from small_world import RGI7, make_ice, write_inventory, write_regions

from gdiv.scenes.inventory.finding import find_glacier
from gdiv.scenes.inventory.tables import InventoryError

pytestmark = pytest.mark.slow
FOUND = {
    "Hintereisferner": "11-00897",  # by an alias, since it has no name
    "rgi60-11.00897": "11-00897",
    "rgi2000-v7.0-g-16-00001": "16-00001",
    "boeyabreen": "08-00001",
    "Boya Glacier": "08-00001",
    "NIRRE": "17-00001",
    "Columbia, canada": "02-00001",
    "Khumbu": "15-00001",  # by the gazetteer
    "-68.145, -16.274": "16-00001",
    (86.835, 27.966): "15-00001",
}
REFUSED = {
    "Columbia": r"2 glaciers .*\n.*01-00001 .*States of America, 2.16 km².*\n.*Canada, 0.72 km²",
    "Zongo, Peru": r"in 'Peru'.*\n.*Bolivia",
    "Hintereisfrner": r"Did you mean 'Hintereisferner'\?",
    "Kumbu": "Did you mean 'Khumbu Glacier'",
    "Bøyagletscher": "Did you mean 'Bøyabreen'",
    "46.796,10.755": "the longitude comes first: 10.755,46.796",
    "10.9,46.8": r"the nearest is .*11-00897, 10\d{3} m away",
    "-45,72": "lacks the ice sheets",
    "640000,5180000": "no position",
    "RGI50-11.00897": "have the form",
    "RGI60-11.99999": "no outline of",
    "RGI2000-v7.0-G-44-00001": "no outline of",
    " ": "give a name",
}


def test_each_form_finds_its_glacier_and_needs_the_server_only_once(small_world):
    assert {text: find_glacier(text).identifier[-8:] for text in FOUND} == FOUND
    small_world.requested.clear()
    assert find_glacier("Khumbu").country == "Nepal" and not small_world.requested


def test_a_request_without_one_glacier_states_how_to_choose(small_world):
    for text, message in REFUSED.items():
        with pytest.raises(InventoryError, match=message):
            find_glacier(text)


def test_doubts_are_noted(small_world):
    notes = {"Breidamerkurjokull": "surges", "mont mine": "1 small outline", "10.75,46.8": "m away"}
    for text, note in notes.items():
        with pytest.warns(UserWarning, match=note):
            assert "0.72 km²" in repr(find_glacier(text))


def test_a_nameless_glacier_has_its_neighbour_across_180_degrees(small_world):
    glacier = find_glacier(f"{RGI7}10-00001")
    assert glacier.label == f"{RGI7}10-00001"
    assert list(glacier.neighbours.rgi_id) == [f"{RGI7}10-00002"]


def test_one_glacier_costs_a_part_of_the_file_which_may_be_rewritten(small_world):
    find_glacier("Zongo")
    ice = make_ice()
    write_inventory(
        ice.set_geometry(ice.geometry.map(lambda x: x.segmentize(5e-6))), small_world.folder, ""
    )
    small_world.bytes = 0
    assert find_glacier("Boyabreen").outline.count_coordinates().sum() > 1000
    assert small_world.bytes < (small_world.folder / "glaciers.parquet").stat().st_size / 3


def test_a_damaged_cache_is_read_again(small_world, tmp_path):
    before = repr(find_glacier("Zongo"))
    for file in tmp_path.glob("cache/gdiv/inventory/*/*-*"):
        file.write_bytes(file.read_bytes().replace(b"\0", b"\1"))
    assert repr(find_glacier("Zongo")) == before


@pytest.mark.filterwarnings("ignore:left out")
def test_the_regions_of_rgi_6_replace_a_lost_mirror(small_world):
    write_regions(small_world.folder)
    small_world.broken = {".parquet": 404}
    for text in ("Mont Mine", "RGI60-11.00907", f"{RGI7}11-00907", "7.555,46.016"):
        with pytest.warns(UserWarning, match="HTTP 404.*trying the regions of RGI 6"):
            glacier = find_glacier(text)
        assert glacier.label.lower() == "glacier du mont miné (rgi60-11.00907)"
        assert len(glacier.neighbours) == 1 and "mapped in 2003" in glacier.credit


@pytest.mark.filterwarnings("ignore:cannot read")
def test_only_an_outline_works_without_any_inventory(small_world):
    outline = make_ice()[-1:].to_crs(32718)
    small_world.broken = {"": 503}
    with pytest.raises(InventoryError, match="cannot be read.*give a file with the outline"):
        find_glacier("Zongo")
    with pytest.warns(UserWarning, match="neighbouring ice counts as stable"):
        assert find_glacier(outline).neighbours.empty
    small_world.broken = {}
    assert len(find_glacier(outline).neighbours) == 2


@pytest.mark.parametrize("text", ["G291855E16274S", "16.274S 68.145W", "68.145° W, 16.274° S"])
def test_a_glims_identifier_and_hemispheres_name_a_position(small_world, text):
    assert find_glacier(text).name == "Zongo"


def test_a_stem_in_another_language_does_not_hide_a_larger_glacier(small_world):
    ice = make_ice()
    ice.loc[0, "name"] = "Zongojoekull Ice Cap"
    write_inventory(ice, small_world.folder, "")
    with pytest.raises(InventoryError, match=r"\n.*Zongojoekull Ice Cap.*\n.*Zongo, Bolivia"):
        find_glacier("Zongojökull")


@pytest.mark.filterwarnings("ignore:cannot read")
def test_an_old_pyarrow_is_named_with_its_cure(small_world, monkeypatch):
    monkeypatch.setattr("gdiv.scenes.inventory.by_parts.version", lambda _: "18.1.0")
    (small_world.folder / "glaciers.parquet").write_text("a type that it does not know")
    with pytest.raises(InventoryError, match=r"install gdiv\[glacier\]"):
        find_glacier("Zongo")
