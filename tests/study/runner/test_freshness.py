"""Dependencies of a notebook: it runs again when one has changed."""

import dataclasses
import json
import os
import shutil

import pytest
import rasterio

from gdiv.study.opening import open_study
from gdiv.study.runner import freshness


@pytest.fixture
def source(twin_folder, tmp_path):
    """Copy of the small twin as a file source."""
    folder = tmp_path / "scenes"
    shutil.copytree(twin_folder, folder, ignore=shutil.ignore_patterns("truth.zarr"))
    return folder


def open_copy(source, tmp_path):
    """Open a study whose source is a file."""
    return open_study("mer-de-glace", "smoke", str(source / "items.json"), str(tmp_path / "run"))


def changed_names(before, after):
    """Names whose signature differs."""
    return {name for name in before if before[name] != after[name]}


def test_replacing_a_scene_changes_its_signature(source, tmp_path):
    before = freshness.signatures(open_copy(source, tmp_path))
    path = next(source.glob("synthetic-*/nir.tif"))
    with rasterio.open(path) as file:
        profile, numbers = file.profile, file.read(1)
    with rasterio.open(path, "w", **profile) as file:
        file.write(numbers // 2, 1)
    assert changed_names(before, freshness.signatures(open_copy(source, tmp_path))) == {"scenes"}


@pytest.mark.parametrize("name", ["outline.geojson", "stakes.geojson", "stable.geojson", "NOTE.md"])
@pytest.mark.parametrize("kind", ["file", "service"])
def test_changing_a_companion_file_changes_its_signature(name, kind, source, tmp_path):
    study = (
        open_copy(source, tmp_path)
        if kind == "file"
        else open_study("mer-de-glace", "smoke", "earth-search", str(tmp_path / "run"))
    )
    path = study.companions / name
    path.write_text("one", encoding="utf-8")
    before = freshness.signatures(study)
    os.utime(path, (1, 1))
    assert freshness.signatures(study) == before, "content matters, not modification time"
    path.write_text("two", encoding="utf-8")
    assert changed_names(before, freshness.signatures(study)) == {name}


def test_changing_a_part_of_an_outline_or_a_scene_changes_its_signature(source, tmp_path):
    """As a shapefile has its CRS, and some images their position, in a file of their own."""
    (source / "outline.geojson").rename(tmp_path / "ice.shp")
    study = open_copy(source, tmp_path)
    glacier = study.glacier.model_copy(update={"outline": str(tmp_path / "ice.shp")})
    study = dataclasses.replace(study, glacier=glacier)
    scene = next(source.glob("synthetic-*/nir.tif"))
    files = {tmp_path / "ice.prj": "outline.geojson", scene.with_suffix(".tfw"): "scenes"}
    for path, name in files.items():
        before = freshness.signatures(study)
        path.write_text("one", encoding="utf-8")
        assert changed_names(before, freshness.signatures(study)) == {name}


def test_other_glaciers_of_the_catalog_do_not_affect_the_settings(source, tmp_path, monkeypatch):
    def sign():
        return freshness.Inputs(open_copy(source, tmp_path)).sign_settings({})

    before = sign()
    own = tmp_path / "own.yaml"
    entry = """glaciers:
  {key}:
    label: {label}
    country: Switzerland
    bbox: [7.78, 45.98, 7.90, 46.03]
    epsg: 32632
    season: {{start: "07-01", end: "09-30"}}
    pairing: {{rule: annual}}
    years: {{train: [2021, 2022], validation: [2020, 2021]}}
    speed: [0, 100]
"""
    own.write_text(entry.format(key="findel", label="Findel"), encoding="utf-8")
    monkeypatch.setenv("GDIV_CATALOG", str(own))
    assert sign() == before
    own = tmp_path / "changed.yaml"
    own.write_text(entry.format(key="mer-de-glace", label="Mer de Glace"), encoding="utf-8")
    monkeypatch.setenv("GDIV_CATALOG", str(own))
    assert sign() != before


@pytest.mark.parametrize("file", ["mine.csv", "mine.zarr/v/c/0"])
def test_a_result_without_a_stamp_is_signed_by_its_content(file, source, tmp_path):
    study = open_copy(source, tmp_path)
    path, name = study.folder / "data" / file, f"data/{file.partition('/')[0]}"
    path.parent.mkdir(parents=True, exist_ok=True)
    signed = []
    for content in ("1", "1", "2"):
        path.write_text(content, encoding="utf-8")
        signed.append(freshness.sign_reads(study, {}, [name], {}, "05"))
    assert signed[0] == signed[1] != signed[2]


def test_an_invalid_collection_is_signed_all_the_same(tmp_path):
    signed = set()
    for text in (
        "not json",
        json.dumps([1]),
        json.dumps({"features": [{}]}),
        json.dumps({"features": None}),
    ):
        path = tmp_path / "items.json"
        path.write_text(text, encoding="utf-8")
        signed.add(freshness.signatures(open_copy(tmp_path, tmp_path))["scenes"])
    assert len(signed) == 4


def test_scenes_of_a_service_do_not_depend_on_the_notebook_itself(tmp_path):
    """The notebook that reads the scenes of a service has a stable fingerprint."""
    study = open_study("mer-de-glace", "smoke", "earth-search", str(tmp_path / "run"))
    signed = freshness.signatures(study)
    before = freshness.sign_reads(study, {}, ["scenes"], signed, "01")
    assert (
        freshness.sign_reads(study, {"01": {"inputs": before}}, ["scenes"], signed, "01") == before
    )


def test_only_claims_of_earlier_notebooks_affect_the_fingerprint(source, tmp_path):
    study = open_copy(source, tmp_path)
    state = {
        "05": {"claims": ["pairs.train"]},
        "08": {"claims": ["pairs.before"]},
        "about": "a text",
    }

    def fingerprint():
        return freshness.sign_reads(study, state, ["claims/pairs"], {}, "06")

    study.record("pairs.train", 1.0)
    before = fingerprint()
    study.record("pairs.before", 2.0)
    study.record("pairs.after", 2.0)
    assert fingerprint() == before
    study.record("pairs.train", 3.0)
    assert fingerprint() != before


def test_published_results_are_identified_by_their_content(source, tmp_path, monkeypatch):
    study = open_copy(source, tmp_path)
    monkeypatch.setattr(freshness, "shipped_path", lambda name: tmp_path / name)
    (tmp_path / "published").mkdir()
    fingerprints = []
    for text in ("{}", "{}", "[]"):
        (tmp_path / "published" / "claims.json").write_text(text, encoding="utf-8")
        fingerprints.append(freshness.sign_reads(study, {}, ["published/claims"], {}, "00"))
    assert fingerprints[0] == fingerprints[1] != fingerprints[2]


def test_the_outline_of_code_ignores_layout_comments_and_imports_of_gdiv():
    outline = freshness.outline_code
    assert outline("x = f( 1 )  # one") == outline("from gdiv.a import f; x = f(1)")
    assert outline("x = f(1)") != outline("x = f(2)")
