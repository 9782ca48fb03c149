"""The work that each release has stored opens with all its numbers, and a rerun loses none of it.

The reference is each file itself, as plain xarray, pandas and safetensors read it.
"""

import shutil
import tarfile
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyproj
import pytest
import safetensors.numpy
import torch
import xarray as xr
import yaml
from real_sets import need_set
from stack_folder import write_folder
from tiny_study import NUMBERS, TinyStudy
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.base.errors import StudyError
from gdiv.base.files import hash_file
from gdiv.base.safe_writing import write_json
from gdiv.catalog import CatalogError
from gdiv.command import main
from gdiv.study.upkeep import check_study, clean_study

pytestmark = [pytest.mark.slow, pytest.mark.push, pytest.mark.filterwarnings("ignore::UserWarning")]


class StoredStudy(NamedTuple):
    """The folder of a study and its catalog, below the root of an archive, and its keys."""

    folder: str
    catalog: str
    glacier: str
    profile: str = "smoke"


STUDIES = {
    "0.1.0": StoredStudy("run", "catalog.yaml", "mer-de-glace"),
    "a2a72c4": StoredStudy("run", "catalog.yaml", "mer-de-glace"),
    "da35f126": StoredStudy("run", "catalog.yaml", "tacul"),
    "851cf00c": StoredStudy("region/upper", "archive.yaml", "upper", "full"),
    "3c6a59a7": StoredStudy("region/upper", "archive.yaml", "upper", "full"),
    "7599c82a": StoredStudy("study", "study.yaml", "straight", "own"),
    "d31caabc": StoredStudy("joint", "archive.yaml", "Straight"),
    "402dc880": StoredStudy("study", "archive.yaml", "Straight"),
    "8ab3afa0": StoredStudy("study", "catalog.yaml", "scenes"),
    "40e8cb93": StoredStudy("study", "catalog.yaml", "scenes"),
    "38a220f5": StoredStudy("own-study", "own-catalog.yaml", "scenes"),
}
#: The releases whose study is a glacier of a region, which has no weights and no notebooks.
REGIONS = ("851cf00c", "3c6a59a7")
WITH_NOTEBOOKS = [release for release in STUDIES if release not in REGIONS]
#: The releases that record the inputs of each result.
WITH_RECORDS = ("40e8cb93", "38a220f5")
SUFFIXES = (".zarr", ".csv", ".safetensors")


@pytest.fixture(scope="module")
def unpack(tmp_path_factory):
    """Return the root of the archive of a release, which is unpacked on first use."""
    folder = tmp_path_factory.mktemp("releases")

    def find_root(release):
        root = folder / f"stored-{release}"
        if not root.exists():
            with tarfile.open(need_set(f"releases/{root.name}.tar.gz")) as archive:
                archive.extraction_filter = getattr(tarfile, "data_filter", None)
                archive.extractall(folder)
        return root

    return find_root


def read_plainly(path):
    if path.suffix == ".zarr":
        return xr.load_dataset(path, engine="zarr", consolidated=False, decode_coords="all")
    if path.suffix == ".csv":  # gdiv drops the mark, and reads the processing baseline as text
        return pd.read_csv(path).drop(columns=["synthetic", "baseline"], errors="ignore")
    return safetensors.numpy.load_file(path)


def assert_same_numbers(opened, path):
    """Compare every numeric variable, column or tensor of a file with that of an opened result."""
    if path.suffix == ".safetensors":
        opened = opened.state_dict()
    stored = {name: np.asarray(each) for name, each in read_plainly(path).items()}
    numeric = {name: each for name, each in stored.items() if each.dtype.kind in "biuf"}
    assert numeric or path.suffix == ".csv", path
    for name, values in numeric.items():
        found = np.asarray(opened[name], float)
        np.testing.assert_allclose(found, values, rtol=1e-6, err_msg=f"{name} of {path}")


def build_own_network(path):
    """Build the module that a file of weights needs; None if it holds a network of gdiv."""
    if path.parent.name == "hooked":
        return gdiv.new_network(path.stem)
    if "own-study" in path.parts:
        features = torch.nn.Sequential(torch.nn.Conv2d(1, 4, 5, padding=2), torch.nn.Tanh())
        return torch.nn.ModuleDict({"features": features})
    return None


def hash_results(folder):
    """Map the hash of each file of a dataset, table, image or network to its path."""
    files = [path for path in folder.rglob("*") if path.is_file()]
    return {
        hash_file(path): path
        for path in files
        if any(each.suffix in (*SUFFIXES, ".tif") for each in (path, *path.parents))
    }


def list_lost(before, folder):
    after = hash_results(folder)
    return [path for digest, path in before.items() if digest not in after]


def describe_study(root, release, monkeypatch):
    """Select the catalog of a release, and return the arguments that open its study."""
    stored = STUDIES[release]
    monkeypatch.setenv("GDIV_CATALOG", str(root / stored.catalog))
    folder = root / stored.folder
    source = "" if (folder / "glacier.json").exists() else str(folder / "data" / "items.json")
    keys = {"glacier": stored.glacier, "profile": stored.profile}
    return keys | {"source": source, "workspace": str(folder)}


@pytest.mark.parametrize("release", STUDIES)
def test_velocities_keep_their_numbers_and_their_years(release, unpack, tmp_path):
    paths = sorted(unpack(release).rglob("velocity.zarr"))
    assert paths
    for index, path in enumerate(paths):
        stored = read_plainly(path)
        exported = xr.load_dataset(stored.gdiv.to_netcdf(tmp_path / f"{index}.nc"))
        for name in ("vx", "vy", "v"):
            np.testing.assert_allclose(exported[name], stored[name], rtol=1e-6, err_msg=str(path))
        if "annual_v" in stored:
            for annual in map(gdiv.annual_velocity, (stored, exported)):
                for name in stored.drop_dims("bounds", errors="ignore").variables:
                    if "time" in stored[name].dims:
                        found = annual[name.removeprefix("annual_")]
                        np.testing.assert_array_equal(found, stored[name], err_msg=name)


@pytest.mark.parametrize("release", WITH_RECORDS)
def test_the_years_of_format_4_open_from_stores_and_exports(release, unpack, tmp_path):
    paths = [unpack(release) / "stack" / "velocity.zarr", *unpack(release).rglob("velocity.nc")]
    for index, path in enumerate(paths):
        stored = xr.load_dataset(path, decode_coords="all")
        annual = gdiv.annual_velocity(stored)
        assert annual.year.size == 2
        for year in annual.year.values:
            for name in ("vx", "vy", "v", "v_error", "flags"):
                np.testing.assert_array_equal(annual[name].sel(year=year), stored[f"{name}_{year}"])
        assert_same_numbers(stored, stored.gdiv.to_zarr(tmp_path / f"{index}.zarr"))


@pytest.mark.parametrize("release", STUDIES)
def test_the_results_of_a_study_open_and_no_file_changes(release, unpack, monkeypatch):
    study = gdiv.open_study(**describe_study(unpack(release), release, monkeypatch))
    before = {path: hash_file(path) for path in study.folder.rglob("*") if path.is_file()}
    paths = [path for path in study.folder.glob("data/*") if path.suffix in SUFFIXES]
    assert paths
    for path in paths:
        if path.suffix == ".safetensors" and build_own_network(path):
            continue  # it opens only into its module, which the next test does
        assert_same_numbers(study.open(path.stem), path)
    assert {path: hash_file(path) for path in study.folder.rglob("*") if path.is_file()} == before


@pytest.mark.parametrize("release", [release for release in STUDIES if release != "851cf00c"])
def test_weights_open_with_all_their_tensors(release, unpack):
    paths = [path for path in unpack(release).rglob("*.safetensors") if path.stem != "checkpoint"]
    assert paths
    for path in paths:
        assert_same_numbers(gdiv.load_weights(path, build_own_network(path))[0], path)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("release", ["d31caabc", "8ab3afa0", "40e8cb93"])
def test_a_stored_joint_raft_still_measures(release, unpack):
    (path,) = unpack(release).rglob("joint-weights.safetensors")
    cube = make_cube(masked=False, standing=0.5)
    velocity = gdiv.velocity_from_raft(cube, network=path).isel(MIDDLE)
    assert float(velocity.vx.median()) == pytest.approx(40, rel=0.15)
    assert not velocity.repeats_label.any()


@pytest.mark.parametrize("release", STUDIES)
def test_catalogs_open_with_all_their_entries(release, unpack, monkeypatch):
    paths = list(unpack(release).rglob("*.yaml"))
    assert paths
    for path in paths:
        monkeypatch.setenv("GDIV_CATALOG", str(path))
        catalog, stored = gdiv.load_catalog(), yaml.safe_load(path.read_bytes())
        for part in ("glaciers", "profiles", "sources"):
            assert stored.get(part, {}).keys() <= getattr(catalog, part).keys(), path


@pytest.mark.parametrize("release", STUDIES)
def test_a_check_finds_no_fault_but_the_files_that_the_archive_leaves_out(release, unpack):
    faults = set(check_study(unpack(release) / STUDIES[release].folder).values())
    if release in WITH_RECORDS:  # intact, but of another release, or without the scenes
        faults = {"" if " out of date, because" in fault else fault for fault in faults}
    assert "" in faults and faults <= {"", "it is missing"}


@pytest.mark.parametrize("release", WITH_NOTEBOOKS)
def test_no_notebook_takes_a_result_for_fresh(release, unpack, monkeypatch):
    study = gdiv.open_study(**describe_study(unpack(release), release, monkeypatch), notebook="03")
    advice = "out of date.*notebook 01" if release in WITH_RECORDS else "earlier release.*from 01"
    with pytest.raises(StudyError, match=advice):
        study.open("pairs")


@pytest.mark.parametrize("release", WITH_NOTEBOOKS)
def test_a_run_repeats_every_notebook_and_loses_no_result(release, unpack, tmp_path):
    tiny = TinyStudy(tmp_path)
    shutil.copytree(unpack(release) / STUDIES[release].folder, tiny.folder, dirs_exist_ok=True)
    before = hash_results(tiny.folder)
    assert tiny.run() == list(NUMBERS)
    assert list_lost(before, tiny.folder) == []
    assert tiny.run() == []
    (place,) = tiny.folder.glob("replaced/*")
    with tiny.catalog():
        kept = gdiv.open_study(**tiny.common | {"workspace": place})
    assert_same_numbers(kept.open("pairs"), place / "data" / "pairs.csv")


@pytest.mark.parametrize("release", WITH_NOTEBOOKS)
def test_cleaning_leaves_the_results_that_are_no_longer_made(release, unpack, tmp_path):
    folder = shutil.copytree(unpack(release) / STUDIES[release].folder, tmp_path / "run")
    retired = set(folder.glob("data/mosaic-*"))
    left = clean_study(folder)
    assert set(folder.glob("data/mosaic-*")) == retired
    recorded = [name for name in left if name.startswith(("run.", "data/pairs.", "data/cube."))]
    assert bool(recorded) == (release == "0.1.0"), "which has no hashes to show an edit"


@pytest.mark.parametrize("release", ["0.1.0", "a2a72c4"])
@pytest.mark.parametrize(
    ("profile", "source"), [("smoke", ""), ("composites", ""), ("full", "twin")]
)
def test_a_twin_under_a_real_key_opens_by_its_arguments_as_a_twin(release, profile, source, unpack):
    study = gdiv.open_study("mer-de-glace", profile, source, unpack(release) / "run")
    assert study.open("masks").glacier.any() and study.subject == "synthetic Mer de Glace"
    stated = read_plainly(study.folder / "products" / "velocity.zarr").attrs
    assert stated["source"].endswith(study.source.label)
    assert study.provenance()["licence"] == stated["licence"]


@pytest.mark.parametrize(
    ("collections", "image", "key"),
    [
        (["sentinel-2-l2a"], "nir", "earth-search"),
        (["sentinel-2-l2a", "sentinel-2-c1-l2a"], "nir", "earth-search-c1"),
        (["sentinel-2-l2a"], "B08", "planetary-computer"),
    ],
)
def test_an_earlier_study_names_the_archive_of_its_items(collections, image, key, tmp_path):
    store_as_format_0(tmp_path, "masks", {})
    assets = {image: {"href": "https://archive.example/scene.tif"}}
    items = [{"collection": collection, "assets": assets} for collection in collections]
    write_json(tmp_path / "data" / "items.json", {"features": items})
    study = gdiv.open_study("mer-de-glace", "full", workspace=tmp_path)
    assert study.source == gdiv.load_catalog().sources[key]


def test_a_retired_profile_begins_no_study(tmp_path):
    store_as_format_0(tmp_path, "masks", {})
    for call in (gdiv.begin_study, gdiv.run_study):
        with pytest.raises(CatalogError, match="no profile 'composites'"):
            call("mer-de-glace", "composites", workspace=tmp_path)
    with pytest.raises(CatalogError, match="no profile 'composites'"):
        gdiv.open_study("mer-de-glace", "composites", workspace=tmp_path / "new")


def store_as_format_0(folder, name, variables, crs=32632, coords=None, **attributes):
    """Write a dataset as release 0.1.0 did, and open its study."""
    grid = {"y": 5086000 - 10.0 * np.arange(64), "x": 340000 + 10.0 * np.arange(64)}
    mapping = {"mapping": ((), 0, pyproj.CRS(crs).to_cf())}
    dataset = xr.Dataset(variables | mapping, grid | (coords or {}), attributes)
    dataset.to_zarr(folder / "data" / f"{name}.zarr", consolidated=False, zarr_format=3)
    write_json(folder / "run.json", {"01": {"outputs": [f"data/{name}.zarr"]}})
    return gdiv.open_study("mer-de-glace", "smoke", workspace=folder)


def test_a_displacement_of_format_0_gets_its_scenes_and_errors(tmp_path):
    layers = {name: (("pair", "y", "x"), np.ones((1, 64, 64))) for name in ("u", "v", "quality")}
    layers |= {"nmad_x": ("pair", [0.1]), "nmad_y": ("pair", [0.2])}
    ids = {"reference_ids": ["a"], "secondary_ids": ["b"]}
    study = store_as_format_0(tmp_path, "labels", layers, coords={"pair": [0]}, **ids)
    opened = study.open("labels")
    assert (opened.reference.item(), opened.secondary.item()) == ("a", "b")
    assert (opened.sigma_u == 0.1).all() and (opened.sigma_v == 0.2).all()


def test_results_keep_their_projection_if_that_of_the_catalog_has_changed(tmp_path):
    local = pyproj.CRS("+proj=tmerc +lon_0=7.6 +k=0.9996 +datum=WGS84")
    study = store_as_format_0(tmp_path, "masks", {"glacier": (("y", "x"), np.eye(64) > 0)}, local)
    assert pyproj.CRS(study.glacier.crs) == local
    saved = study.save("mine", study.open("masks")[["glacier"]])
    assert pyproj.CRS(saved.spatial_ref.crs_wkt) == local
    study.results.set_aside(["run.json"])  # as notebook 01 does
    assert gdiv.open_study("mer-de-glace", "smoke", workspace=tmp_path).glacier.crs == 32632


@pytest.mark.parametrize("release", ["da35f126", "8ab3afa0", *WITH_RECORDS])
@pytest.mark.usefixtures("blank_pictures")
def test_another_stack_in_the_folder_of_one_loses_no_result(release, unpack, tmp_path):
    folder = shutil.copytree(unpack(release) / "stack", tmp_path / "stack")
    before = hash_results(folder)
    scenes = write_folder(tmp_path / "scenes")
    outline = scenes / "outline.geojson"
    assert main(["stack", str(scenes), "--outline", str(outline), "-o", str(folder)]) == 0
    assert list_lost(before, folder) == []
    assert main(["check", str(folder)]) == 0
