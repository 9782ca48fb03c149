"""The settings, the source and the files that a study uses."""

import re
import shutil

import dask
import geopandas as gpd
import numpy as np
import pytest
import shapely
import xarray as xr
import yaml
from papermill.cli import _resolve_type as as_typed
from rasters import write_geotiff
from stac_server import StacServer
from tiny_study import TRANSFORM, dataset

import gdiv
from gdiv.base.errors import FixableError, InputError, StudyError
from gdiv.catalog import CatalogError, load_catalog
from gdiv.geo.grid import study_grid
from gdiv.jobs import costs
from gdiv.study.opening import read_request


@pytest.mark.parametrize(
    ("name", "typed", "value"),
    [
        ("registration", "false", False),
        ("filter", "None", "none"),
        ("steps", "7", 7),
        ("steps", "", 1),
    ],
)
def test_parameters_of_papermill_get_their_types(tiny, name, typed, value):
    found = tiny.begin("03").setting(name, as_typed(typed))
    assert found == value and type(found) is type(value)


@pytest.mark.parametrize(("name", "given"), [("steps", -1), ("pair", ""), ("sead", "")])
def test_a_wrong_setting_is_named(tiny, name, given):
    with pytest.raises(StudyError, match=name):
        tiny.begin("03").setting(name, given)


def test_a_later_step_follows_the_labels(tiny):
    study = tiny.begin("04")
    labels = dataset("").assign_attrs(chain=study.chain(filter="none").model_dump_json())
    chain = study.chain(labels, split="date", network="")
    assert (chain.filter, chain.split) == ("none", "date")


def test_the_pairing_of_the_paper_needs_two_seasons(tmp_path):
    study = gdiv.open_study("mer-de-glace", "paper", workspace=tmp_path)
    assert study.paired_by(study.setting("pairing")).pairing.rule == "paper"
    with pytest.raises(StudyError, match="matched over days"):
        gdiv.open_study("perito-moreno", workspace=tmp_path).paired_by("paper")


def test_only_the_synthetic_glacier_gets_rendered_scenes(tmp_path):
    for key in load_catalog().glaciers:
        study = gdiv.open_study(key, workspace=tmp_path)
        assert study.synthetic == (key == "synthetic") == (study.site.source.kind != "stac")


def test_a_key_may_be_in_other_letters_unless_it_has_its_own_years(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert gdiv.open_study("Mer-de-Glace").folder.name == "mer-de-glace-demo"
    request, folder = read_request("Tasman", "demo", "", "", years=[2019, 2023])
    assert request.glacier == "Tasman" and folder.name == "tasman-by-name-demo"
    folder.mkdir(parents=True)
    (folder / "glacier.json").write_text('{"request": {"glacier": "Tasman"}}')
    assert read_request("Tasman", "demo", "", "")[1] == folder, "as in the later notebooks"


def test_synthetic_items_mark_a_study_of_any_name(tmp_path):
    study = gdiv.open_study("mer-de-glace", workspace=tmp_path)
    study.save("items", [{"id": "a", "properties": {"gdiv:synthetic": True}}])
    assert study.subject == "synthetic Mer de Glace"
    assert study.save("mine", dataset("")).attrs["synthetic"] == "true"


def test_years_that_the_twin_does_not_render_are_refused(use_catalog):
    entry = load_catalog().glaciers["synthetic"].model_dump(mode="json", exclude_defaults=True)
    entry["years"] = {"train": [2017, 2018], "validation": [2020, 2021]}
    use_catalog(yaml.safe_dump({"glaciers": {"mine": entry}}))
    with pytest.raises(CatalogError, match=r"2017, 2018, .*not render"):
        gdiv.open_study("mine")


def test_a_file_in_the_run_hides_one_beside_the_scenes(tiny):
    tiny.by_hand("01")
    for folder, metres in ((tiny.root / "scenes", 1000), (tiny.folder, 2000)):
        write_geotiff(folder / "dem.tif", np.full((96, 96), metres, "float32"), 32632, TRANSFORM)
    study = tiny.begin("02")
    assert study.read_masks().elevation.median() == 2000
    assert "  elevation: dem.tif; ../scenes/dem.tif is not used" in study.site.describe_files()


def test_unstable_ground_of_both_places_is_joined(tiny):
    study = tiny.by_hand("01")
    for path in (tiny.folder / "unstable.gpkg", tiny.root / "scenes" / "Unstable.shp"):
        study.outline()[["geometry"]].translate(100).to_file(path)
    assert len(study.site.read_moving_ground(study.grid)) == 2


@pytest.mark.parametrize("name", ["outline.gpkg", "stable.shp"])
def test_a_new_file_of_any_format_outdates_the_masks(tiny, name):
    study = tiny.by_hand("01")
    study.save("outlined", study.read_masks())
    gpd.read_file(tiny.root / "ice.geojson").to_file(tiny.folder / name)
    with pytest.raises(StudyError, match="run notebook 01"):
        tiny.begin("02").open("outlined")


def test_a_faulty_table_of_stakes_stops_the_run_at_once(tiny):
    tiny.folder.mkdir()
    (tiny.folder / "stakes.csv").write_text("name,speed\nA,9")
    with pytest.raises(FixableError, match="stakes.csv"):
        tiny.run()
    assert not (tiny.folder / "data").exists()


@pytest.mark.parametrize("source", ["twin", "file", "earth-search@http://127.0.0.1:9"])
def test_scenes_on_this_machine_contact_no_service(source, tiny):
    source = tiny.common["source"] if source == "file" else source
    study = gdiv.open_study("synthetic", "smoke", source, tiny.folder)
    assert set(study.site.services.model_dump().values()) == {None}


def test_following_the_advice_on_a_missing_outline_helps(tiny, use_catalog, short_waits):
    grid = study_grid(load_catalog().glaciers["mer-de-glace"].bbox, 32632)
    with StacServer(tiny.root, items=[]) as server:
        use_catalog(f"services: {{outlines: ['{server.url}/files/gone']}}")
        site = gdiv.open_study("mer-de-glace", "smoke", server.url, tiny.folder).site
        with pytest.raises(InputError, match="HTTP 404") as error:
            site.read_outline(grid)
    ice = gpd.GeoSeries([shapely.box(*site.glacier.bbox)], crs=4326)
    tiny.folder.mkdir()
    ice.to_file(re.search(r"save one as (.*)", str(error.value))[1])
    assert len(site.read_outline(grid)) == 1


def test_a_study_goes_on_without_elevation_only_after_an_empty_reply(
    tiny, use_catalog, short_waits
):
    grid = tiny.by_hand("01").grid
    with StacServer(tiny.root, items=[]) as server:
        use_catalog(f"services: {{elevation: '{server.url}/collections/dem'}}")
        site = gdiv.open_study("mer-de-glace", "smoke", server.url, tiny.folder).site
        assert site.read_elevation(grid) is None
        server.faults = [503] * 20
        with pytest.raises(InputError, match="repeat the command"):
            site.read_elevation(grid)


def test_a_study_beyond_the_disk_is_refused_before_its_download(tiny, monkeypatch):
    study = tiny.by_hand("01")
    usage = shutil.disk_usage(tiny.folder)._replace(free=1000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with pytest.raises(StudyError, match="free some space"):
        study.read_masks()


@pytest.mark.parametrize(("memory", "threads"), [(3e9, 1), (16e9, 5), (512e9, 16)])
def test_the_threads_of_a_large_study_fit_the_memory(monkeypatch, memory, threads):
    monkeypatch.setattr(costs, "memory_limit", lambda: memory)
    with dask.config.set(num_workers=16):
        assert costs.count_study_threads(23_000_000) == threads
        assert costs.count_study_threads(100_000) == 16


def test_only_a_long_training_on_the_cpu_needs_consent(tiny, monkeypatch):
    study = tiny.begin("04")
    assert study.device(steps=20) == study.device("true", steps=10**7) == "cpu"
    for given in ({"steps": 10**7}, {"joint_steps": 10**6}):
        with pytest.raises(StudyError, match="train_on_cpu=True"):
            study.device("false", **given)
    monkeypatch.setattr("gdiv.raft.device.choose_device", lambda: "cuda")
    assert study.device(steps=10**7) == "cuda"


@pytest.mark.filterwarnings("ignore:.*for the split")
def test_a_glacier_of_500_by_200_metres_has_tiles_for_the_demo():
    ice = np.pad(np.ones((20, 50), bool), 40)
    images = xr.Dataset({"reflectance": (("scene", "y", "x"), np.ones((2, *ice.shape)))})
    flow = ("pair", "y", "x"), np.where(ice, 1.0, np.nan)[None]
    scenes = {"reference": ("pair", ["a"]), "secondary": ("pair", ["b"])}
    labels = xr.Dataset({"u": flow, "v": flow, "quality": flow, "shift_x": 0, "shift_y": 0}, scenes)
    demo = load_catalog().profiles["demo"]
    tiles = gdiv.cut_tiles(
        images.assign_coords(scene=["a", "b"]), labels, ice, demo.chain, demo.tile
    )
    assert all(len(each) for each in tiles.values())
