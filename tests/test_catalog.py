"""Load the built-in catalog and the user's own; an error names the key, its value and the cure."""

import copy
import json
import os
from datetime import date
from pathlib import Path

import jsonschema
import pyproj
import pytest
import yaml
from pydantic import ValidationError

from gdiv.catalog import (
    CATALOG_FILE,
    OWN_CATALOG,
    Catalog,
    CatalogError,
    Chain,
    Glacier,
    _UniqueKeys,
    _validate,
    load_catalog,
    read_stored_chain,
)
from gdiv.command import main
from gdiv.scenes.sources import default_source, resolve_source

CONTENT = yaml.safe_load(CATALOG_FILE.read_text(encoding="utf-8"))
# Beginnings of keys: a glacier, a twin, a source and a profile.
G = "glaciers.mer-de-glace"
T = "glaciers.synthetic"
S = "sources.earth-search"
P = "profiles.demo"
ABSENT = object()
# Key, its new value, and words of the error message: key, value, and valid values.
MALFORMED = [
    (f"{G}.epsg", 4326, ["epsg 4326", "WGS 84", "metres"]),
    (f"{G}.epsg", "here", ["epsg", "'here'", "integer"]),
    (f"{G}.epsg", 32999, ["epsg 32999", "cannot be read"]),
    (f"{G}.bbox", [6.9, 45.9, 6.8, 46.0], ["bbox", "west < east", "6.8"]),
    (f"{G}.bbox", [6.9, 46.0, 7.0, 45.9], ["bbox", "south < north", "45.9"]),
    (f"{G}.bbox", [6.9, 45.9, 7.0], ["bbox", "3", "required"]),
    (f"{G}.bbox", [6.9, 95, 7.0, 96], ["bbox", "95", "90"]),
    (f"{G}.bbox", [-200, 45, 7, 46], ["bbox", "-200", "-180"]),
    (f"{G}.bbox", [45.88, 6.9, 45.93, 6.95], ["6.9 N, 45.9 E", "epsg 32632", "west, south"]),
    (f"{G}.bbox", [-180, -90, 180, 90], ["bbox", "km", "0.2 to 400 km"]),
    (f"{G}.bbox", [6.94, 45.89, 6.940001, 45.890001], ["bbox", "km"]),
    (f"{G}.epsg", 32607, ["7.0 E", "epsg 32607", "-144 to -138"]),
    (f"{G}.epsg", 32732, ["45.9 N", "epsg 32732"]),
    (f"{G}.epsg", 32700, ["epsg 32700"]),
    (f"{G}.epsg", True, ["epsg", "true or false"]),
    (f"{G}.season", {"start": "08-01", "end": "08-01"}, ["season", "at least 7 days"]),
    (f"{G}.years.train", [2022, 2021], ["years.train", "must increase"]),
    (f"{G}.years.train", [2021, 2021], ["years.train", "must increase"]),
    (f"{P}.seed", -1, ["seed", "-1", "0"]),
    ("glaciers./evil", CONTENT["glaciers"]["mer-de-glace"], ["evil", "pattern"]),
    (f"{G}.bbox", "Alps", ["bbox", "'Alps'", "tuple"]),
    (f"{G}.tile", "LTR32", ["tile", "'LTR32'", "pattern"]),
    (f"{G}.tile", 32, ["tile", "32", "string"]),
    (f"{G}.label", ABSENT, ["mer-de-glace.label", "missing"]),
    (f"{G}.rgi", 11, ["rgi", "11", "string"]),
    (f"{G}.season", ABSENT, ["mer-de-glace.season", "missing"]),
    (f"{G}.season.start", "June", ["season.start", "'June'", "pattern"]),
    (f"{G}.season.start", "06-31", ["season", "'06-31'", "MM-DD"]),
    (f"{G}.season.end", "13-01", ["season.end", "'13-01'", "pattern"]),
    (f"{G}.season.months", [6, 7], ["season", "months", "start, end"]),
    (
        f"{G}.pairing.rule", "yearly",
        ["pairing.rule", "'yearly'", "'annual', 'interval' or 'paper'"],
    ),
    (f"{G}.pairing.rule", "interval", ["pairing", "days", "min <= max"]),
    (f"{G}.pairing.day_of_year_difference", 400, ["day_of_year_difference", "400", "182"]),
    (f"{G}.pairing.day_of_year_difference", -1, ["day_of_year_difference", "-1", "0"]),
    (f"{G}.years.train", [2021], ["years.train", "[2021]", "2 season year"]),
    (f"{G}.years.train", [], ["years.train", "at least 1"]),
    (f"{G}.years.validation", [2020, 2021, 2022], ["years.validation", "at most 2"]),
    (f"{G}.years.train", [1969, 1970], ["years.train", "1969", "1972"]),
    (f"{G}.years.test", [2020], ["years", "test", "train, validation"]),
    (f"{G}.speed", [90, 10], ["speed", "min < max", "90"]),
    (f"{G}.speed", [-5, 90], ["speed", "-5", "0"]),
    (f"{G}.speed", "fast", ["speed", "'fast'", "tuple"]),
    (f"{G}.stakes", [{"name": "A"}], ["stakes.0", "missing", "speed"]),
    (f"{G}.stakes.0.lat", 145.9, ["stakes.0.lat", "145.9", "90"]),
    (f"{G}.stakes.0.speed", {2020: -3}, ["stakes.0.speed", "-3", "0"]),
    (f"{G}.stakes.0.speed", {"last year": 3}, ["stakes.0.speed", "last year", "integer"]),
    (f"{G}.stakes.0.color", "red", ["stakes.0", "color", "name, lon, lat"]),
    (f"{T}.twin.branches", [], ["twin.branches", "at least 1"]),
    (f"{T}.twin.branches.0.points", [[6.9, 45.9, 100, 10]], ["points", "at least 3"]),
    (f"{T}.twin.branches.0.debris", 2, ["debris", "2", "1"]),
    (f"{T}.twin.relief", 0, ["relief", "0", "greater than 0"]),
    (f"{T}.twin.snow_line", None, ["snow_line", "None", "number"]),
    (f"{T}.twin.years", [], ["twin.years", "at least 1"]),
    (f"{G}.labl", "x", ["mer-de-glace", "labl", "label"]),
    (f"{S}.kind", "ftp", ["earth-search.kind", "'ftp'", "'twin', 'stac' or 'file'"]),
    (f"{S}.url", ABSENT, ["earth-search", "url", "landing page"]),
    (f"{S}.url", "earth-search", ["url", "'earth-search'", "pattern"]),
    (f"{S}.scale", 0, ["scale", "0", "greater than 0"]),
    (f"{S}.offset", "always", ["offset", "'always'", "'flag', 'baseline' or 'raster'"]),
    (f"{S}.mask_kind", "udm", ["mask_kind", "'udm'", "'fmask' or 'udm2'"]),
    (f"{S}.signing", "token", ["signing", "'token'", "'none' or 'planetary-computer'"]),
    (f"{S}.colour", {"infrared": "B08"}, ["colour", "infrared", "'red', 'green' or 'blue'"]),
    (f"{S}.licence", ABSENT, ["licence", "missing", "required"]),
    (f"{P}.tile", 250, ["tile", "250", "multiple of 8"]),
    (f"{P}.tile", 32, ["tile", "32", "64"]),
    (f"{P}.train_steps", 0, ["train_steps", "0", "greater than 0"]),
    (f"{P}.train_steps", 1.5, ["train_steps", "1.5", "integer"]),
    (f"{P}.matcher", ["dis"], ["unknown key matcher", "train_steps"]),
    (f"{P}.chain.network", "tiny", ["network", "'tiny'", "'narrow' or 'paper'"]),
    (f"{P}.usable_scenes", [0], ["usable_scenes", "0", "greater than 0"]),
    (f"{G}.years.annual", [2020], ["years.annual", "two or more"]),
    (f"{G}.years.annual", [2019, 2021], ["years.validation", "consecutive"]),
    (f"{G}.wkt", "any", ["exactly one projection"]),
    ("glaciers", {}, ["glaciers", "at least 1"]),
    ("glaciers", ABSENT, ["glaciers", "missing"]),
    ("satellites", {}, ["satellites", "glaciers, sources, profiles"]),
    (G, "a glacier", ["mer-de-glace", "'a glacier'", "label"]),
]  # fmt: skip


def edit_catalog(key, value):
    """Return the content of the catalog with a changed or deleted key."""
    content = copy.deepcopy(CONTENT)
    *parents, last = key.split(".")
    parent = content
    for part in parents:
        parent = parent[int(part) if isinstance(parent, list) else part]
    if value is ABSENT:
        del parent[last]
    else:
        parent[int(last) if isinstance(parent, list) else last] = value
    return content


@pytest.mark.parametrize(
    ("key", "value", "words"),
    MALFORMED,
    ids=lambda part: "absent" if part is ABSENT else str(part)[:40],
)
def test_a_malformed_entry_raises_an_error_with_key_value_and_valid_values(key, value, words):
    with pytest.raises(CatalogError) as error:
        _validate(edit_catalog(key, value), "catalog.yaml")
    for word in words:
        assert word in str(error.value)


def test_the_schema_is_current_and_validates_the_catalog():
    stored = Path(CATALOG_FILE).with_suffix(".schema.json").read_text(encoding="utf-8")
    assert json.loads(stored) == Catalog.model_json_schema(), "run: python -m gdiv.catalog"
    content = yaml.safe_load(CATALOG_FILE.read_text(encoding="utf-8"))
    for glacier in content["glaciers"].values():  # JSON has string keys only
        for stake in glacier.get("stakes", []):
            stake["speed"] = {str(year): speed for year, speed in stake["speed"].items()}
    jsonschema.validate(content, yaml.safe_load(stored))


def test_the_catalog_has_eight_glaciers_and_both_pairing_rules():
    catalog = load_catalog()
    assert set(catalog.glaciers) >= {
        "mer-de-glace", "argentiere", "aletsch", "kaskawulsh",
        "perito-moreno", "baltoro", "tasman", "jakobshavn",
    }  # fmt: skip
    assert {g.pairing.rule for g in catalog.glaciers.values()} == {"annual", "interval"}


FINDEL = """
glaciers:
  findel:
    label: Findel près de Zermatt
    country: Switzerland
    outline: findel.geojson
    bbox: [7.78, 45.98, 7.90, 46.03]
    epsg: 32632
    season: {start: "07-01", end: "09-30"}
    pairing: {rule: annual}
    years: {train: [2021, 2022], validation: [2020, 2021]}
    speed: [0, 100]
"""


def test_a_user_catalog_is_merged_with_the_built_in_one(tmp_path, monkeypatch, capsys):
    """`rgi` and `tile` are optional; paths of outlines are relative to their catalog."""
    own = tmp_path / "mine.yaml"
    own.write_text(FINDEL, encoding="utf-16")
    assert main(["glaciers", "--catalog", str(own)]) == 0
    out = capsys.readouterr().out
    assert "Findel près de Zermatt" in out and "mer-de-glace" in out
    assert "findel" not in load_catalog().glaciers, "the option applies to that command only"
    monkeypatch.setenv("GDIV_CATALOG", str(own))
    entry = load_catalog().glaciers["findel"]
    assert (
        entry.rgi is None
        and entry.tile is None
        and entry.outline == str(tmp_path / "findel.geojson")
    )
    assert main(["catalog"]) == 0
    out = capsys.readouterr().out
    assert str(own) in out and str(CATALOG_FILE) in out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            "glaciers:\n  findel: {label: x}",
            ["mine.yaml is not valid", "glaciers.findel", "missing"],
        ),
        (
            "glacier: {findel: {}}",
            ["mine.yaml", "unknown key glacier", "glaciers, sources, profiles"],
        ),
        ("glaciers: {[1, 2]: x}", ["mine.yaml, line 1", "is not a valid key"]),
        ("glaciers: {a: 1, a: 2}", ["mine.yaml, line 1: duplicate key 'a'"]),
        ("- findel", ["mine.yaml must contain mappings", "glaciers, sources, profiles"]),
        ("glaciers: [", ["mine.yaml is not YAML"]),
        ("", ["mine.yaml must contain mappings"]),
        (None, ["mine.yaml cannot be read: No such file"]),
    ],
)
def test_errors_in_a_user_catalog_name_its_file(text, words, tmp_path, capsys):
    own = tmp_path / "mine.yaml"
    if text is not None:
        own.write_text(text)
    assert main(["glaciers", "--catalog", str(own)]) == 1
    message = capsys.readouterr().err
    for word in words:
        assert word in message


def test_the_catalog_option_is_accepted_before_and_after_the_subcommand(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.setenv(OWN_CATALOG, "before.yaml")
    own = tmp_path / "mine.yaml"
    own.write_text(FINDEL)
    for arguments in (["--catalog", str(own), "glaciers"], ["glaciers", "--catalog", str(own)]):
        assert main(arguments) == 0
        assert "Findel" in capsys.readouterr().out
        assert os.environ[OWN_CATALOG] == "before.yaml"


def test_a_merge_key_can_be_overridden(tmp_path):
    text = "a: &a {x: 1, y: 2}\nb:\n  <<: *a\n  y: 3\n"
    assert yaml.load(text, _UniqueKeys) == {"a": {"x": 1, "y": 2}, "b": {"x": 1, "y": 3}}


def test_an_edited_catalog_is_read_again(tmp_path, monkeypatch):
    own = tmp_path / "mine.yaml"
    own.write_text(FINDEL)
    monkeypatch.setenv(OWN_CATALOG, str(own))
    label = load_catalog().glaciers["findel"].label
    own.write_text(FINDEL.replace(label, "Findelen"))
    os.utime(own, ns=(0, own.stat().st_mtime_ns + 1))
    assert load_catalog().glaciers["findel"].label == "Findelen"


def test_glaciers_of_the_inventory_have_an_outline_and_yahtse_gets_landsat():
    glaciers = load_catalog().glaciers
    assert all(glacier.outline for glacier in glaciers.values() if glacier.rgi)
    assert resolve_source(default_source(glaciers["yahtse"])).collection == "landsat-c2-l2"


def test_a_catalog_with_its_own_inventory_scenes_and_elevation_contacts_nothing_else(use_catalog):
    use_catalog("services: {inventory: null, scenes: [twin], elevation: null}")
    assert load_catalog().services.itslive is None
    use_catalog("services: {inventory: null}")
    assert load_catalog().services.itslive.mosaic


def test_an_unknown_name_raises_an_error_that_lists_all():
    with pytest.raises(CatalogError, match="mer-de-glace, argentiere.*Did you mean 'aletsch'"):
        load_catalog().pick("glaciers", "aletch")


def moved(**changes):
    """Make Mer de Glace's entry with a different position."""
    entry = load_catalog().glaciers["mer-de-glace"].model_dump(exclude={"twin", "stakes"})
    return Glacier(**entry | changes)


@pytest.mark.parametrize(
    ("box", "epsg", "longitude"),
    [
        ((179.8, 66.0, -179.6, 66.2), 32660, -179.9),
        ((179.6, 66.0, -179.8, 66.2), 32601, 179.9),
        ((179.8, -78.2, -179.8, -78.0), 3031, 180.0),
    ],
)
def test_a_box_may_cross_180_degrees(box, epsg, longitude):
    glacier = moved(bbox=box, epsg=epsg)
    assert glacier.centre == (pytest.approx(longitude), pytest.approx((box[1] + box[3]) / 2))


@pytest.mark.parametrize(
    ("box", "message"),
    [
        ((6.95, 45.88, 6.92, 45.93), "west < east"),
        ((170.0, 45.88, -170.0, 45.93), "km"),
        ((179.8, 66.0, -179.6, 66.2), "epsg 32632 is used"),
    ],
)
def test_an_invalid_box_is_rejected(box, message):
    with pytest.raises(ValidationError, match=message):
        moved(bbox=box)


def test_a_box_outside_the_area_of_a_projection_without_code_is_rejected():
    wkt = pyproj.CRS(32632).to_wkt()
    with pytest.raises(ValidationError, match=r"wkt .* 0 to 84 N.*\[west, south, east, north\]"):
        moved(bbox=(179.8, 66.0, -179.6, 66.2), epsg=None, wkt=wkt)


def test_a_season_over_new_year_belongs_to_the_year_it_ends_in():
    season = load_catalog().glaciers["perito-moreno"].season
    assert season.dates(2020) == (date(2019, 12, 1), date(2020, 3, 31))
    assert season.year_of(date(2019, 12, 15)) == season.year_of(date(2020, 2, 1)) == 2020
    assert season.year_of(date(2020, 7, 1)) is None
    northern = load_catalog().glaciers["mer-de-glace"].season
    assert (
        northern.year_of(date(2020, 8, 1)) == 2020 and northern.year_of(date(2020, 12, 1)) is None
    )


STORED = """
gdiv_format: 2
profiles:
  own:
    label: own
    source: twin
    usable_scenes: [4]
    train_steps: 600
    matchers: [horn-schunck, raft, dis]
    chain:
      {composites: true, labels: robust, reliable_only: true, mosaic: median, network: pixels,
       filter: none}
  large:
    {label: large, early_source: twin, usable_scenes: [4], train_steps: 9,
     chain: {network: paper}}
services:
  itslive: {stac: "http://127.0.0.1/stac", catalog: "http://127.0.0.1/cubes", mosaic_period: "2014"}
"""
RETIRED = [
    "profiles.own.source",
    "profiles.own.matchers",
    "profiles.own.chain.composites",
    "profiles.own.chain.labels",
    "profiles.own.chain.reliable_only",
    "profiles.own.chain.mosaic",
    "profiles.own.chain.network: pixels",
    "profiles.large.early_source",
    "services.itslive.stac",
    "services.itslive.catalog",
]


def test_a_stored_catalog_opens_with_one_note_that_names_each_retired_key(use_catalog):
    use_catalog(STORED)
    with pytest.warns(UserWarning, match="no longer have an effect") as notes:
        catalog = load_catalog()
        assert main(["glaciers"]) == 0
    (note,) = notes
    assert str(note.message).partition("remove ")[2].split(", ") == RETIRED
    assert catalog.profiles["own"].chain == Chain(filter="none", network="narrow")
    assert catalog.profiles["large"].chain.network == "paper"
    assert catalog.services.itslive.mosaic_period == "2014"


@pytest.mark.filterwarnings("ignore:.*no longer have an effect")
@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ("matchers:", "matcher:", "unknown key matcher;"),
        ("labels:", "lables:", "unknown key lables;"),  # codespell:ignore
        ("pixels", "pixel", "'narrow' or 'paper'"),
        ("train_steps: 600", "train_steps: 600\n    labels: paper", "unknown key labels;"),
    ],
)
def test_a_mistyped_or_misplaced_key_is_still_an_error(right, wrong, message, use_catalog):
    use_catalog(STORED.replace(right, wrong))
    with pytest.raises(CatalogError, match=message):
        load_catalog()


def test_the_chain_of_a_stored_result_opens_but_a_new_one_is_strict():
    stored = {"labels": "paper", "mosaic": "mean", "network": "small", "shifts": 3}
    assert read_stored_chain(json.dumps(stored)) == Chain(shifts=3)
    for changes in ({"labels": "robust"}, {"network": "small"}):
        with pytest.raises(ValidationError):
            Chain(**changes)


def test_a_twin_with_a_calving_front_opens_without_it(glacier, use_catalog):
    entry = glacier.model_dump(mode="json", exclude_defaults=True)
    entry["twin"]["conditions"] = {"thinning": 12, "front": {"position": 0.7, "drift": 80}}
    use_catalog(json.dumps({"glaciers": {"mine": entry}}))
    with pytest.warns(UserWarning, match="remove glaciers.mine.twin.conditions.front$"):
        assert load_catalog().glaciers["mine"].twin.conditions.thinning == 12
