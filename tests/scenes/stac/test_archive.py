"""Search scenes in files and in a STAC service with faults on demand."""

import json
import re
import warnings
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pystac
import pytest
from gdiv.scenes.judging import verdicts
from gdiv.scenes.stac import archive
from local_archive import judge, judge_from, make_source
from places import file_source
from stac_server import StacServer

from gdiv.catalog import load_catalog
from gdiv.scenes import cube
from gdiv.scenes.archive import suggest_sources
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.clearest import require_enough
from gdiv.study.opening import resolve_study

pytestmark = pytest.mark.usefixtures("short_waits")


@pytest.mark.slow
def test_a_service_and_a_file_give_the_same_scenes(glacier, twin_folder, twin, twin_cube):
    with StacServer(twin_folder) as server:
        source, archive_items, table = judge_from(server, glacier, twin)
        assert server.searches > 3, "several pages per season"
        assert [i["id"] for i in archive_items] == [i["id"] for i in twin["items"]]
        assert all(
            a["href"].startswith(server.url) for i in archive_items for a in i["assets"].values()
        )
        assert table.reason.tolist() == twin["table"].reason.tolist()
        remote = cube.load_cube(archive_items, table, source, twin["grid"]).reflectance[[0, -1]]
        assert np.array_equal(remote, twin_cube.reflectance[[0, -1]], equal_nan=True)


@pytest.mark.slow
@pytest.mark.parametrize("flavour", ["earth-search", "earth-search-c1", "planetary-computer"])
def test_all_archives_give_equal_reflectance(flavour, glacier, twin, twin_cube, archive_folder):
    """Archives differ in names, fields, and whether the offset is applied."""
    with StacServer(archive_folder(flavour)) as server:
        source, archive_items, table = judge_from(server, glacier, twin, flavour)
        assert table.verdict.tolist() == twin["table"].verdict.tolist()
        for field in ("orbit", "sun_azimuth", "sun_elevation"):
            assert table[field].to_numpy() == pytest.approx(twin["table"][field].to_numpy())
        assert grid_of_items(archive_items, source.image, glacier) == twin["grid"]
        theirs = cube.load_cube(archive_items, table, source, twin["grid"]).reflectance.values
    assert np.allclose(theirs, twin_cube.reflectance, rtol=0, atol=1e-6, equal_nan=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flavour", "key", "orbits"),
    [
        ("landsat", "earth-search-landsat", {65, 108}),
        ("hls", "planetary-computer-hls-sentinel", {100, 400}),
    ],
)
def test_other_archives_are_judged_and_loaded_like_sentinel_2(
    flavour, key, orbits, glacier, twin, twin_cube, archive_folder
):
    """Scenes have 30 m pixels, different masks and numbers; HLS states no orbit."""
    with StacServer(archive_folder(flavour)) as server:
        source = make_source(server, key)
        archive_items = archive.find_items(source, glacier, [2020, 2021, 2022])
        grid = grid_of_items(archive_items, source.image, glacier)
        coarse = [
            twin["masks"][name].values[1::3, 1::3][: grid.shape[0], : grid.shape[1]]
            for name in ("glacier", "stable")
        ]
        padded = [
            np.pad(mask, [(0, n - m) for n, m in zip(grid.shape, mask.shape, strict=True)])
            for mask in coarse
        ]
        table = verdicts.judge_scenes(archive_items, source, glacier, grid, *padded)
        data = cube.load_cube(archive_items, table, source, grid).isel(scene=0).compute()
    assert grid.resolution.x == 30 and set(table.orbit) == orbits
    reasons = " | ".join(table.reason)
    for word in (
        "snow on",
        "of the glacier is clear",
        "duplicate",
        f"asset {source.image} is missing",
        "no partner",
    ):
        assert word in reasons
    expected = float(twin_cube.reflectance[0].median())
    assert float(data.reflectance.median()) == pytest.approx(expected, rel=0.05)


@pytest.mark.slow
@pytest.mark.parametrize("faults", [[429, 503], [500], ["reset"], ["slow"]], ids=str)
def test_requests_to_a_busy_service_are_repeated(faults, glacier, twin_folder):
    with StacServer(twin_folder) as server:
        server.faults = list(faults)
        assert len(archive.find_items(make_source(server), glacier, [2021])) >= 4
        assert not server.faults


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ([403], "could not be read"),
        (["malformed"], "could not be read"),
        (["endless"], "same page repeatedly"),
        ([503] * 99, "could not be read"),
    ],
    ids=str,
)
def test_a_failing_service_raises_one_error_that_names_it(fault, message, glacier, twin_folder):
    with StacServer(twin_folder) as server:
        server.faults = fault
        with pytest.raises(archive.SceneError, match=f"127.0.0.1.*{message}"):
            archive.find_items(make_source(server), glacier, [2021])
        assert server.searches <= archive.ATTEMPTS + 1


def test_a_last_page_of_repeated_scenes_is_accepted(glacier, monkeypatch):
    """Planetary Computer repeats scenes at the limits of pages."""
    item = {"id": "a", "properties": {"datetime": "2021-08-03T10:26:00Z"}, "assets": {}}
    pages = [{"features": [item, item | {"id": "b"}]}, {"features": [item]}]
    search = SimpleNamespace(pages_as_dicts=lambda: pages)
    client = SimpleNamespace(search=lambda **_: search)
    monkeypatch.setattr(archive, "open_service", lambda _: client)
    source = load_catalog().sources["earth-search"]
    assert [found["id"] for found in archive.find_items(source, glacier, [2021])] == ["a", "b"]


def test_an_unreachable_service_raises_an_error(glacier):
    source = load_catalog().sources["earth-search"].model_copy(update={"url": "http://127.0.0.1:9"})
    with pytest.raises(archive.UnreachableError, match=r"9 .*ConnectionError.*check the network"):
        archive.find_items(source, glacier, [2021])


def test_a_season_without_scenes_raises_an_error(glacier, twin_folder):
    with pytest.raises(archive.SceneError, match="none within 2018-06-15 to 2018-10-15"):
        archive.find_items(file_source(twin_folder / "items.json"), glacier, [2018])


def test_a_missing_file_raises_an_error(glacier, tmp_path):
    with pytest.raises(archive.SceneError, match="could not be read"):
        archive.find_items(file_source(tmp_path / "none.json"), glacier, [2020])


@pytest.mark.slow
def test_local_images_are_located_by_their_files(glacier, twin, twin_folder, tmp_path):
    """Items may lack the projection, or describe the scene before its files were cropped."""
    content = json.loads((twin_folder / "items.json").read_text(encoding="utf-8"))
    for number, item in enumerate(content["features"]):
        del item["properties"]["proj:epsg"]
        for asset in item["assets"].values():
            asset["href"] = str(twin_folder / asset["href"])
            asset["proj:transform"] = [10, 0, 0, 0, -10, 0] if number % 2 else None
    path = tmp_path / "items.json"
    path.write_text(json.dumps(content), encoding="utf-8")
    items = archive.find_items(file_source(path), glacier, [2020, 2021, 2022])
    assert grid_of_items(items, "nir", glacier) == twin["grid"]
    table = judge(items, file_source(path), glacier, twin)
    assert table.reason.tolist() == twin["table"].reason.tolist()


def test_images_of_other_seasons_are_not_opened(twin, glacier, monkeypatch):
    """Each would take time on a network drive."""
    locate = Mock(return_value=twin["grid"])
    monkeypatch.setattr(archive, "read_grid", locate)
    items = archive.find_items(twin["source"], glacier, [2020])
    assert locate.call_count == len(items)


def test_relative_links_of_a_static_catalog_are_resolved(glacier, twin, tmp_path):
    """pystac saves items with links relative to their own files."""
    catalog = pystac.Catalog("a", "scenes")
    catalog.add_items(pystac.Item.from_dict(item) for item in twin["items"])
    catalog.normalize_hrefs(str(tmp_path / "catalog"))
    catalog.make_all_asset_hrefs_relative()
    catalog.save(pystac.CatalogType.SELF_CONTAINED)
    saved = pystac.Catalog.from_file(str(tmp_path / "catalog" / "catalog.json"))
    with pytest.raises(archive.SceneError, match=r"not an ItemCollection; .*save_object"):
        archive.find_items(file_source(tmp_path / "catalog" / "catalog.json"), glacier, [2020])
    path = tmp_path / "items.json"
    pystac.ItemCollection(saved.get_items(recursive=True)).save_object(str(path))
    items = archive.find_items(file_source(path), glacier, [2020, 2021, 2022])
    links = {item["id"]: item["assets"]["scl"]["href"] for item in items}
    assert links == {item["id"]: item["assets"]["scl"]["href"] for item in twin["items"]}


@pytest.mark.parametrize(
    ("box", "found"),
    [
        ([179.5, 65.9, -179.5, 66.3], True),
        ([179.9, 65.9, 180.4, 66.3], True),
        ([-179.9, 65.9, -179.0, 66.3], True),
        ([178.0, 65.9, 179.0, 66.3], False),
        ([-180.0, 66.5, 180.0, 67.0], False),
    ],
)
def test_scenes_are_found_over_a_box_across_180_degrees(box, found, glacier, tmp_path):
    item = {
        "type": "Feature",
        "stac_version": "1.0.0",
        "id": "a",
        "bbox": box,
        "geometry": None,
        "properties": {"datetime": "2020-08-03T10:26:00Z"},
        "links": [],
        "assets": {"nir": {"href": "nir.tif"}},
    }
    (tmp_path / "items.json").write_text(json.dumps({"features": [item]}))
    wrapped = glacier.model_copy(update={"bbox": (179.7, 66.0, -179.7, 66.2), "epsg": 32660})
    source = file_source(tmp_path / "items.json")
    if found:
        assert len(archive.find_items(source, wrapped, [2020])) == 1
    else:
        with pytest.raises(archive.SceneError, match="has 0 scenes"):
            archive.find_items(source, wrapped, [2020])


@pytest.mark.slow
@pytest.mark.parametrize("left", [0, 1])
def test_a_season_that_collection_1_lacks_is_filled_and_marked(
    left, glacier, twin, twin_folder, twin_cube
):
    """Both collections are on the given server; the older one also has the other seasons."""
    with StacServer(twin_folder) as server:
        early = [item for item in server.items if item["properties"]["datetime"] < "2022"]
        late = [item for item in server.items if item not in early]
        held = early + late[:left]
        server.items += [item | {"collection": "sentinel-2-c1-l2a"} for item in held]
        _, _, source = resolve_study("mer-de-glace", "full", f"earth-search-c1@{server.url}")
        items = archive.find_items(source, glacier, [2020, 2021, 2022])
        table = judge(items, source, glacier, twin)
    require_enough(table, glacier, [2020, 2021, 2022])
    used = table[table.verdict == "use"]
    filled = used.reason.str.contains("filled from sentinel-2-l2a")
    assert filled.any() and set(used.id[~filled]) <= {item["id"] for item in held}
    assert set(used.season_year[filled]) == {2022}
    assert used.offset.tolist() == twin_cube.offset.values.tolist()


def test_a_missing_season_names_sources_that_hold_it(glacier, twin, twin_folder):
    with pytest.raises(archive.SceneError, match="2016: 0 usable") as partly:
        require_enough(twin["table"], glacier, [2016, 2020])
    with StacServer(twin_folder) as server, pytest.raises(archive.SceneError) as wholly:
        archive.find_items(make_source(server), glacier, [2016])
    for error in (partly, wholly):
        keys = re.search("--source (.*)", str(error.value))[1].split(", ")
        assert keys[0] == "planetary-computer" and "earth-search" not in keys
        assert not any("hls" in key for key in keys)
    assert "hls" not in archive.suggest_sources([2020, 2021])


def test_real_items_are_migrated_without_warnings(stac_items):
    for path in stac_items:
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            migrated = archive._migrated(json.loads(path.read_text(encoding="utf-8")))
        assert not caught and migrated["stac_version"] == pystac.get_stac_version(), path.name


def test_landsat_is_suggested_before_sentinel_2():
    assert (
        suggest_sources([2014])
        == "archives that hold 2014: --source earth-search-landsat, planetary-computer-landsat"
    )
