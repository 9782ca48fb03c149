"""Facts of a study, from its catalog entries and its source."""

import re
import shutil
from dataclasses import replace

import geopandas as gpd
import numpy as np
import pytest
import shapely
from rasters import write_geotiff
from stac_server import StacServer

from gdiv.base.errors import InputError, StudyError
from gdiv.scenes.grid import study_grid
from gdiv.study.opening import open_study
from gdiv.study.runner.freshness import signatures


@pytest.fixture
def twin_study(tmp_path):
    return open_study("synthetic", "smoke", workspace=str(tmp_path / "twin"))


@pytest.fixture
def service_study(tmp_path):
    return open_study("mer-de-glace", "smoke", "earth-search", str(tmp_path / "real"))


def test_studies_of_a_twin_are_marked_as_synthetic(twin_study, service_study):
    assert twin_study.synthetic
    assert twin_study.subject == "synthetic valley glacier"
    assert twin_study.marks["synthetic"] == "true"
    assert twin_study.provenance()["glacier"] == "synthetic valley glacier"
    assert not service_study.synthetic
    assert service_study.subject == "Mer de Glace"
    assert service_study.marks == {}


def test_synthetic_items_of_a_file_are_recognised(twin, twin_folder, tmp_path):
    source = str(twin_folder / "items.json")
    study = open_study("mer-de-glace", "smoke", source, str(tmp_path / "run"))
    assert not study.synthetic
    study.save("items", twin["items"])
    assert study.synthetic


def test_companion_files_are_next_to_the_scenes(twin_folder, twin_study, service_study, tmp_path):
    scenes = tmp_path / "scenes"
    scenes.mkdir()
    shutil.copy(twin_folder / "items.json", scenes)
    (scenes / "NOTE.md").write_text("Haze in August.")
    study = open_study("mer-de-glace", "smoke", str(scenes / "items.json"), str(tmp_path / "run"))
    assert study.companions == scenes
    assert study.note == "Haze in August."
    assert twin_study.companions == twin_study.folder / "twin"
    assert service_study.companions == service_study.folder
    assert service_study.note == ""


def test_outline_and_stakes_of_the_source_have_priority(twin_folder, service_study, glacier):
    assert {"Tacul"} < set(service_study.stakes().name)
    for name in ("outline.geojson", "stakes.geojson"):
        content = (twin_folder / name).read_text(encoding="utf-8").replace("Tacul", "Own")
        (service_study.folder / name).write_text(content, encoding="utf-8")
    assert "Own" in set(service_study.stakes().name)
    assert len(service_study.outline(study_grid(glacier.bbox, glacier.epsg))) == 1


def test_a_glacier_without_outline_raises_an_error_with_the_remedy(service_study, glacier):
    entry = service_study.glacier.model_copy(update={"outline": None})
    study = replace(service_study, glacier=entry)
    with pytest.raises(StudyError, match=r"no outline .*put an outline.geojson"):
        study.outline(study_grid(glacier.bbox, glacier.epsg))


def test_moving_terrain_is_read_from_the_inventory_and_a_file_beside_the_scenes(
    twin_study, glacier
):
    twin_study = replace(twin_study, glacier=glacier)
    grid = study_grid(glacier.bbox, glacier.epsg)
    west, south, east, north = glacier.bbox
    twin_study.companions.mkdir(parents=True)
    halves = [
        shapely.box(west, south, (west + east) / 2, north),
        shapely.box((west + east) / 2, south, east, north),
    ]
    own = {"RGIId": [glacier.rgi, "RGI60-11.1"]}
    inventory = gpd.GeoDataFrame(own, geometry=halves, crs=4326)
    inventory.to_file(twin_study.companions / "outline.geojson")
    assert len(twin_study.moving_ground_on(grid)) == 1
    slide = gpd.GeoDataFrame(geometry=halves[:1], crs=4326)
    slide.to_file(twin_study.companions / "unstable.geojson")
    assert len(twin_study.moving_ground_on(grid)) == 2


def test_seasons_are_those_of_training_and_validation(twin_study):
    years = twin_study.glacier.years
    assert twin_study.seasons == sorted({*years.train, *years.validation})


def test_seasons_shared_by_training_and_validation_are_reported(twin_study, glacier, monkeypatch):
    assert twin_study.caution == ""
    same = glacier.years.model_copy(update={"train": glacier.years.validation})
    both = replace(twin_study, glacier=glacier.model_copy(update={"years": same}))
    assert "share their pairs" in both.caution
    assert "(2020, 2021)" in both.caution


def test_a_note_is_shown_as_text_without_live_html(twin_study):
    links = "[a](https://x.org) [b](javajavascript:script:1) [c](javascript\\:1) [d][e]"
    links += "\n\n[e]: javascript:alert(1)"
    note = f"# Scenes\n> clear <script>alert(1)</script> {links}"
    twin_study.companions.mkdir(parents=True)
    (twin_study.companions / "NOTE.md").write_text(note)
    assert "<script>" not in twin_study.note and "&lt;script>" in twin_study.note
    assert "[a](https://x.org)" in twin_study.note
    assert "](#" in twin_study.note and "](java" not in twin_study.note
    assert "[e]:#javascript" in twin_study.note
    assert twin_study.note.startswith("# Scenes\n> clear")


@pytest.mark.parametrize("source", ["twin", "file", "earth-search@http://127.0.0.1:9"])
def test_scenes_on_this_machine_contact_only_the_services_that_are_named(
    source, twin_folder, tmp_path, use_catalog
):
    source = str(twin_folder / "items.json") if source == "file" else source
    study = open_study("synthetic", "smoke", source, tmp_path / "run")
    assert set(study.services.model_dump().values()) == {None}
    use_catalog("services: {outlines: ['http://127.0.0.1:9']}")
    study = open_study("synthetic", "smoke", source, tmp_path / "run")
    assert study.services.outlines == ["http://127.0.0.1:9"]
    assert study.services.elevation is None


def test_services_of_an_archive_can_be_replaced_and_switched_off(
    service_study, tmp_path, use_catalog
):
    assert all(service_study.services.model_dump().values())
    use_catalog("services: {elevation: alps.tif}")
    study = open_study("mer-de-glace", "smoke", "earth-search", tmp_path / "run")
    assert study.services.elevation == str(tmp_path / "alps.tif")
    assert study.services.outlines == service_study.services.outlines
    use_catalog("services: {outlines: null}")
    study = open_study("mer-de-glace", "smoke", "earth-search", tmp_path / "run")
    assert study.services.outlines is None
    assert study.services.elevation == service_study.services.elevation


@pytest.mark.slow
@pytest.mark.parametrize("place", ["beside items.json", "as named"])
def test_following_the_advice_on_a_missing_outline_helps(
    place, twin, twin_folder, tmp_path, use_catalog
):
    with StacServer(twin_folder) as server:
        use_catalog(f"services: {{outlines: ['{server.url}/files/gone']}}")
        study = open_study("mer-de-glace", "smoke", server.url, tmp_path / "run")
        study.save("items", twin["items"])
        with pytest.raises(InputError, match=r"gone/11_rgi60.*HTTP 404.*beside the") as error:
            study.outline(twin["grid"])
    named = re.search(r"save it as (.*)", str(error.value))[1]
    beside = next(study.folder.rglob("items.json")).with_name("outline.geojson")
    shutil.copy(twin_folder / "outline.geojson", named if place == "as named" else beside)
    assert len(study.outline(twin["grid"])) == 1


def test_the_suggested_catalog_allows_the_download_for_local_scenes(twin, tmp_path, use_catalog):
    arguments = ("mer-de-glace", "smoke", "http://127.0.0.1:9", tmp_path / "run")
    with pytest.raises(StudyError, match="is not downloaded") as error:
        open_study(*arguments).outline(twin["grid"])
    text = str(error.value).partition("contains: ")[2]
    with StacServer(tmp_path, items=[]) as server:
        gpd.GeoSeries([twin["grid"].extent.geom], crs=32632).to_file(tmp_path / "run" / "a.shp")
        shutil.make_archive(tmp_path / "11_rgi60_CentralEurope", "zip", tmp_path / "run")
        use_catalog(re.sub(r"https://[^']*", f"{server.url}/files/", text))
        assert len(open_study(*arguments).outline(twin["grid"])) == 1


def test_stakes_elevation_and_note_are_found_beside_the_items_of_a_run(
    twin, twin_folder, service_study
):
    before = signatures(service_study)
    data = service_study.folder / "data"
    grid = twin["grid"]
    stakes = (twin_folder / "stakes.geojson").read_text(encoding="utf-8").replace("Tacul", "Own")
    (data / "stakes.geojson").write_text(stakes, encoding="utf-8")
    (data / "NOTE.md").write_text("Haze in August.")
    write_geotiff(data / "dem.tif", np.full(grid.shape, 2000, np.float32), 32632, grid.affine)
    assert "Own" in set(service_study.stakes().name)
    assert service_study.note == "Haze in August."
    assert (service_study.elevation_on(grid) == 2000).all()
    changed = {name for name, value in signatures(service_study).items() if value != before[name]}
    assert changed == {"stakes.geojson", "NOTE.md", "dem.tif"}


@pytest.mark.usefixtures("short_waits")
def test_a_study_goes_on_without_elevation_only_after_an_empty_reply(twin, tmp_path, use_catalog):
    with StacServer(tmp_path, items=[]) as server:
        use_catalog(f"services: {{elevation: '{server.url}/collections/dem'}}")
        study = open_study("mer-de-glace", "smoke", server.url, tmp_path / "run")
        assert study.elevation_on(twin["grid"]) is None
        server.faults = [503] * 20
        with pytest.raises(InputError, match="repeat the command"):
            study.elevation_on(twin["grid"])


def test_a_stored_comparison_with_stakes_is_not_read_as_stakes(tmp_path):
    study = open_study("rhone", "smoke", workspace=tmp_path)
    (tmp_path / "data" / "stakes.csv").write_text("name,measured,estimated\n")
    assert study.source.signing == "planetary-computer", "the glacier's own default source"
    assert len(study.stakes()) == 18, "those of the catalog"


def test_companions_are_read_in_any_format(twin, twin_folder, service_study):
    before = signatures(service_study)
    ice = gpd.read_file(twin_folder / "outline.geojson")
    for name in ("outline.gpkg", "Stable.shp"):
        ice.to_file(service_study.folder / name)
    assert not service_study.outline(twin["grid"]).empty
    assert not service_study.stable_ground_on(twin["grid"]).empty
    changed = {name for name, value in signatures(service_study).items() if value != before[name]}
    assert changed == {"outline.geojson", "stable.geojson"}


def test_the_stakes_that_can_be_compared_are_counted(service_study):
    assert service_study.check_stakes() == ""
    rows = ["name,year,speed,lon,lat", "A,2021,9,6.94,45.9", "A,1999,9,6.94,45.9"]
    (service_study.folder / "stakes.csv").write_text("\n".join([*rows, "B,2021,-,6.94,45.9"]))
    (service_study.folder / "stakes.gpkg").touch()
    assert service_study.check_stakes() == (
        "stakes.csv: 1 of 3 surveys can be compared, at 1 of 2 stakes; outside the years of the "
        "study: 1999; stakes.gpkg is not used"
    )
