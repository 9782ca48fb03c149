"""Screen scenes by their metadata."""

import numpy as np
import pytest
from gdiv.scenes.judging import metadata
from gdiv.scenes.judging.pixels import Inspection
from gdiv.scenes.stac.collections import local_path
from gdiv.scenes.stac.items import parse_item
from local_archive import judge
from places import file_source
from tiles import make_candidate

from gdiv.scenes import cube


def test_scenes_of_another_tile_or_without_position_are_dropped(glacier, twin):
    other = make_candidate("other", **{"grid:code": "MGRS-31TGL"})
    unprojected = make_candidate("unprojected", **{"proj:epsg": None})
    nowhere = make_candidate("nowhere")
    nowhere.scene = parse_item(nowhere.item | {"bbox": None}, "nir")
    metadata.check_metadata([other, unprojected, nowhere], twin["source"], glacier)
    assert "is tile 31TGL" in other.reason
    assert "has no projection" in unprojected.reason
    assert "has no location" in nowhere.reason


@pytest.mark.slow
def test_scenes_with_equal_ids_are_kept_once(twin, twin_cube, glacier):
    """Ids are only unique within a collection; the first scene with an id is used."""
    used = twin["table"].query("verdict == 'use'").id.tolist()
    first, second = (
        next(i for i in twin["items"] if i["id"] == name) for name in (used[0], used[3])
    )
    others = [i for i in twin["items"] if i["id"] not in (used[0], used[3])]
    renamed = [first, second | {"id": first["id"]}, *others]
    table = judge(renamed, twin["source"], glacier, twin)
    assert table.reason[1] == "has the id of an earlier scene" and table.verdict[0] == "use"
    data = cube.load_cube(renamed, table, twin["source"], twin["grid"])
    assert data.indexes["scene"].is_unique
    images = [c.reflectance.sel(scene=used[0]).values for c in (data, twin_cube)]
    assert np.array_equal(*images, equal_nan=True)


def test_the_newest_baseline_of_an_acquisition_is_kept():
    old, new, other = candidates = [
        make_candidate("old", **{"s2:processing_baseline": "02.14"}),
        make_candidate("new"),
        make_candidate("other", datetime="2020-08-08T10:26:00Z"),
    ]
    metadata.drop_duplicates(candidates)
    assert old.reason == "duplicate of new (version 05.00), which is kept"
    assert new.reason == other.reason == ""


def test_the_newest_product_of_an_acquisition_is_kept():
    names = [f"LC08_L1TP_193026_20170805_{day}_01_T1" for day in ("20170812", "20180523")]
    old, new = candidates = [
        make_candidate(name, **{"s2:processing_baseline": None}) for name in names
    ]
    metadata.drop_duplicates(candidates)
    assert old.reason == f"duplicate of {names[1]}" and not new.reason


def test_scenes_without_a_partner_on_their_orbit_are_dropped(glacier):
    candidates = [
        make_candidate("a", 2020),
        make_candidate("b", 2021),
        make_candidate("c", 2021, **{"sat:relative_orbit": 65}),
    ]
    metadata.drop_without_partner(candidates, glacier)
    reasons = [candidate.reason for candidate in candidates]
    assert reasons == ["", "", "no partner: no other usable scene of orbit 65 from another season"]


@pytest.mark.parametrize("platform", ["landsat-7", "LANDSAT_7"])
def test_gaps_of_landsat_7_and_links_with_keys_are_dropped(platform, glacier, twin):
    landsat, before = (make_candidate("landsat", year, platform=platform) for year in (2020, 2002))
    signed = make_candidate("signed")
    signed.scene.assets["nir"] = "https://a.org/nir.tif?key=secret"
    metadata.check_metadata([landsat, before, signed], twin["source"], glacier)
    assert "gaps since 2003" in landsat.reason and not before.reason
    assert "may be a credential and is not stored" in signed.reason


def test_the_duplicate_with_more_coverage_is_kept():
    """The newest would be kept if both had the same coverage."""
    void, old = candidates = [
        make_candidate("void", **{"s2:processing_baseline": "05.10"}),
        make_candidate("old", **{"s2:processing_baseline": "02.14"}),
    ]
    void.inspection = Inspection(clear=0.5)
    old.inspection = Inspection(clear=0.9)
    metadata.drop_duplicates(candidates)
    assert void.reason == "duplicate of old, which shows more of the glacier"
    assert old.reason == ""


@pytest.mark.parametrize(
    "changes",
    [
        {"datetime": "2020-08-03T10:26:02Z"},
        {"datetime": "2020-08-03T10:25:45Z"},
        {"grid:code": None},
        {"sat:relative_orbit": None},
    ],
)
def test_one_acquisition_is_recognised_by_every_service(changes):
    candidates = [make_candidate("a"), make_candidate("b", **changes)]
    metadata.drop_duplicates(candidates)
    assert sum(not candidate.reason for candidate in candidates) == 1


@pytest.mark.parametrize(
    ("kind", "link", "reason"),
    [
        ("stac", "https://me:secret@host/a.tif", "a query or a password"),
        ("stac", "https://host/a.tif?sig=secret", "a query or a password"),
        ("stac", "file:///etc/passwd", "names a local file"),
        ("stac", "/etc/passwd", "names a local file"),
        ("stac", "http://127.0.0.1:8080/a.tif", "points to this machine"),
        ("file", "/vsicurl/http://127.0.0.1/a.tif", "a GDAL file system"),
        ("file", "/dev/null", "not name a regular file"),
        ("stac", "s3://bucket/a.tif", ""),
        ("stac", "https://host/a.tif", ""),
    ],
)
def test_unsafe_links_are_rejected(kind, link, reason, glacier, twin):
    candidate = make_candidate("a")
    candidate.item["assets"]["nir"]["href"] = link
    candidate.scene = parse_item(candidate.item, "nir")
    change = {"kind": kind, "url": "https://archive.example/v1", "mask": None, "colour": {}}
    metadata.check_metadata([candidate], twin["source"].model_copy(update=change), glacier)
    assert (reason in candidate.reason) if reason else candidate.reason == ""
    assert "secret" not in candidate.reason


@pytest.mark.parametrize(
    ("link", "below"),
    [("scenes/a.tif", True), ("a.tif", True), ("../a.tif", False), ("scenes/../../a.tif", False)],
)
def test_a_local_collection_may_only_link_inside_its_folder(
    link, below, glacier, twin, tmp_path, monkeypatch
):
    """Symbolic links are allowed; their target is the user's choice."""
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "scenes").symlink_to(tmp_path / "elsewhere")
    candidate = make_candidate("a")
    candidate.item["assets"]["nir"]["href"] = str(local_path(link, tmp_path / "mine"))
    source = file_source(tmp_path / "mine" / "items.json")
    source = source.model_copy(update={"mask": None, "colour": {}})

    def judge():
        candidate.scene = parse_item(candidate.item, "nir")
        metadata.check_metadata([candidate], source, glacier)
        return candidate.reason

    assert judge() == ""
    monkeypatch.delenv("GDIV_TRUST_LINKS")
    assert judge() == "" if below else "points outside the folder" in judge()
