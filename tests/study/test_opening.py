"""Open a study."""

import subprocess
import sys

import pytest
import yaml
from places import ROOT

import gdiv
from gdiv.catalog import CatalogError
from gdiv.study.opening import open_study, resolve_source, resolve_study


def test_the_paper_profile_uses_the_rule_of_the_paper(tmp_path):
    own, paper = (
        gdiv.open_study("mer-de-glace", name, workspace=str(tmp_path)) for name in ("full", "paper")
    )
    assert own.glacier.pairing.rule == "annual" and paper.glacier.pairing.rule == "paper"
    assert own.profile.max_pairs is None and paper.profile.max_pairs is None
    with pytest.raises(CatalogError, match=r"perito-moreno is matched over days"):
        gdiv.open_study("perito-moreno", "paper", workspace=str(tmp_path))


def test_sources_are_keys_files_and_services(twin_folder, tmp_path):
    catalog = gdiv.load_catalog()
    assert resolve_source("earth-search") == catalog.sources["earth-search"]
    items = twin_folder / "items.json"
    file = resolve_source(str(items))
    assert (file.kind, file.path, file.image) == ("file", str(items), "nir")
    microsoft = resolve_source(f"planetary-computer@{items}")
    assert (microsoft.kind, microsoft.image) == ("file", "B08")
    service = resolve_source("https://stac.example.org/v1/")
    assert (service.kind, service.url) == ("stac", "https://stac.example.org/v1")
    assert service.label == "stac.example.org"
    with pytest.raises(CatalogError, match=r"none.json does not exist"):
        resolve_source(str(tmp_path / "none.json"))


@pytest.mark.parametrize(
    "source",
    [
        "https://me:secret@archive.example/v1",
        "https://archive.example/v1?token=secret",
        "earth-search@https://me:secret@archive.example",
        "ftp://me:secret@archive.example/items.json",
    ],
)
def test_a_source_with_a_secret_is_rejected_without_repeating_it(source, tmp_path):
    with pytest.raises(CatalogError, match=r"keep the login in ~/.netrc") as error:
        open_study("mer-de-glace", "smoke", source, str(tmp_path / "run"))
    assert "secret" not in str(error.value)
    assert not (tmp_path / "run").exists()


def test_years_that_the_twin_does_not_render_are_rejected(tmp_path, monkeypatch):
    own = tmp_path / "own.yaml"
    text = (ROOT / "data_catalog.yaml").read_text(encoding="utf-8")
    entry = yaml.safe_load(text)["glaciers"]["synthetic"]
    entry["years"] = {"train": [2017, 2018], "validation": [2020, 2021]}
    own.write_text(yaml.safe_dump({"glaciers": {"mine": entry}}), encoding="utf-8")
    monkeypatch.setenv("GDIV_CATALOG", str(own))
    with pytest.raises(CatalogError, match=r"2017, 2018, .*not render.*--source"):
        open_study("mine", "smoke", workspace=str(tmp_path / "run"))


@pytest.mark.slow
def test_notebooks_show_the_remedy_for_an_error_without_a_traceback(tmp_path):
    code = "import gdiv; gdiv.open_study('argentier')"
    command = [sys.executable, "-m", "IPython", "--colors=nocolor", "-c", code]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    (line,) = (done.stdout + done.stderr).splitlines()
    assert "CatalogError: " in line and "argentiere" in line


@pytest.mark.parametrize("profile", ["smoke", "demo", "full", "paper"])
def test_a_real_glacier_gets_an_archive_that_holds_its_seasons(profile, use_catalog):
    entry = gdiv.load_catalog().glaciers["mer-de-glace"].model_dump(exclude_defaults=True)
    entry["years"] = {"train": [2015, 2016], "validation": [2017, 2018]}
    use_catalog(yaml.safe_dump({"glaciers": {"early": entry}}))
    catalog = gdiv.load_catalog()
    for key, glacier in catalog.glaciers.items():
        if key != "synthetic" and (profile != "paper" or glacier.pairing.rule != "interval"):
            source = resolve_study(key, profile, "")[2]
            assert source.kind == "stac" and source.first_year <= glacier.years.seasons[0], key
    assert resolve_study("early", profile, "")[2] == catalog.sources["planetary-computer"]
    assert resolve_study("mer-de-glace", profile, "")[2].fill_from == "sentinel-2-l2a"
    local = resolve_study("early", profile, "earth-search-c1@http://127.0.0.1:9")[2]
    assert local.url == "http://127.0.0.1:9"
    assert resolve_study("synthetic", profile, "")[2].kind == "twin"


def test_a_twin_of_an_own_catalog_is_rendered_only_on_request(glacier, use_catalog):
    entries = {"glaciers": {"mine": glacier.model_dump(mode="json", exclude_defaults=True)}}
    use_catalog(yaml.safe_dump(entries))
    assert resolve_study("mine", "demo", "")[2].kind == "stac"
    assert resolve_study("mine", "demo", "twin")[2].kind == "twin"
    use_catalog(yaml.safe_dump(entries | {"services": {"scenes": ["twin"]}}))
    with pytest.raises(CatalogError, match=r"no archive .* holds 2020.*--source"):
        resolve_study("mine", "demo", "")
