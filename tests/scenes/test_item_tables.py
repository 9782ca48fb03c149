"""Describe the items of any archive, well-formed or not, without reading a file."""

import json
import re

import pandas as pd
import pytest
from places import file_source
from tiles import invent_item

from gdiv.catalog import load_catalog
from gdiv.scenes.item_tables import describe_items, refuse_link
from gdiv.scenes.stac_items import read_box, read_grid

ARCHIVE = load_catalog().sources["earth-search"]
ORBIT, TILE, BASELINE = "sat:relative_orbit", "grid:code", "s2:processing_baseline"
REMOVED = "earthsearch:boa_offset_applied"
PRODUCT = "S2B_MSIL2A_20220803T102559_N0400_R095_T20EPT_20220803T130000.SAFE"


@pytest.fixture
def describe(glacier):
    def describe_one(item, **changes):
        scenes, _ = describe_items([item], ARCHIVE.model_copy(update=changes), glacier)
        return scenes.iloc[0]

    return describe_one


@pytest.mark.parametrize(
    ("properties", "expected"),
    [
        ({ORBIT: 65}, {"orbit": 65}),
        ({"landsat:wrs_path": "033"}, {"orbit": 33}),
        ({"s2:product_uri": PRODUCT}, {"orbit": 95, "tile": "20EPT", "baseline": "04.00"}),
        ({"s2:product_uri": "LC08_L2SP_195028_20200803_20210331_02_T1"}, {"orbit": 195}),
        ({"platform": None}, {"orbit": None, "tile": "", "baseline": "", "platform": ""}),
        (
            {"sentinel:product_id": PRODUCT, "sentinel:boa_offset_applied": True},
            {"orbit": 95, "baseline": "04.00", "stated_offset": 0},
        ),
        ({TILE: "MGRS-1WCQ", BASELINE: 5.09}, {"tile": "01WCQ", "baseline": "05.09"}),
        (
            {"s2:mean_solar_zenith": 40, "view:sun_azimuth": "151.5"},
            {"sun_elevation": 50, "sun_azimuth": 151.5},
        ),
        ({"datetime": "2020-08-04T01:00:00+02:00"}, {"date": pd.Timestamp("2020-08-03 23:00")}),
        ({"datetime": "2020-08-03T10:26:00+00:00Z"}, {"date": pd.Timestamp("2020-08-03 10:26")}),
        (
            {"datetime": None, "start_datetime": "2020-08-03", "end_datetime": "2020-08-03T23:59Z"},
            {"date": pd.Timestamp("2020-08-03")},
        ),
    ],
)
def test_fields_are_read_in_all_their_spellings(properties, expected, describe):
    scene = describe(invent_item(**dict.fromkeys((ORBIT, TILE, BASELINE)) | properties))
    assert scene[list(expected)].to_dict() == expected


def test_boxes_and_projections_are_read_in_all_their_spellings():
    assert (
        read_box({"bbox": [1, 2, 0, 3, 4, 9]}) == read_box({"bbox": ["1", 2, 3, 4]}) == (1, 2, 3, 4)
    )
    assert read_box({"bbox": ["west", 2, 3, 4]}) is None
    for code in (32632, "EPSG:32632", "EPSG:EPSG:32632"):
        item = invent_item(**{"proj:epsg": None, "proj:code": code})
        assert read_grid(item, "nir").crs.epsg == 32632


@pytest.mark.parametrize(
    ("product", "first", "second", "is_same"),
    [
        ("S30.T32TLR", "2020-08-03T10:26:00Z", "2020-08-08T10:26:00Z", True),
        ("S30.T32TLR", "2020-08-03T10:26:00Z", "2020-08-11T10:26:00Z", False),
        ("L30.T32TLR", "2020-08-03T10:26:00Z", "2020-08-11T10:26:00Z", True),
        ("L30.T32TLR", "2020-08-03T10:26:00Z", "2020-08-08T10:26:00Z", False),
        ("S30.T60GVA", "2020-08-03T22:13:59Z", "2020-08-08T22:14:01Z", True),
        ("S30.T01KAB", "2020-08-02T23:59:50Z", "2020-08-08T00:00:10Z", True),
    ],
)
def test_hls_scenes_get_their_track_from_their_day(product, first, second, is_same, describe):
    """Sentinel-2 repeats a track after 5 days, Landsat after 8."""
    one, other = (
        describe(
            invent_item(f"HLS.{product}.2020.v2.0", datetime=time, **{ORBIT: None, TILE: None})
        )
        for time in (first, second)
    )
    assert one.tile == product[-5:] and (one.orbit == other.orbit) == is_same


@pytest.mark.parametrize(
    ("properties", "rule", "offset"),
    [
        ({REMOVED: True}, "flag", 0),
        ({REMOVED: True}, "raster", 0),
        ({REMOVED: True}, "baseline", -0.1),
        ({REMOVED: False}, "flag", -0.1),
        ({BASELINE: "03.01"}, "baseline", 0),
        ({BASELINE: "04.00"}, "baseline", -0.1),
        ({}, "raster", -0.3),
        ({}, -0.2, -0.2),
    ],
)
def test_the_offset_follows_the_rule_of_the_source(properties, rule, offset, describe):
    item = invent_item(**properties)
    item["assets"]["nir"]["raster:bands"] = [{"offset": -0.3}]
    assert describe(item, offset=rule).stated_offset == offset


@pytest.mark.parametrize(
    ("item", "reason"),
    [
        (invent_item(None), "no id"),
        (invent_item() | {"properties": None}, "no date"),
        (invent_item() | {"assets": None}, "asset nir is missing"),
        (invent_item(box=None), "has no location"),
        (invent_item(datetime="last summer"), "'last summer' cannot be read"),
        (invent_item(datetime=20200803), "20200803 cannot be read"),
        (
            invent_item(datetime=None, start_datetime="2020-08-03", end_datetime="2020-09-30"),
            "spans 2020-08-03 to 2020-09-30",
        ),
        (invent_item(datetime="2020-01-01"), "outside the season"),
        (invent_item(**{"eo:cloud_cover": "much"}), "eo:cloud_cover is 'much'"),
        (invent_item(**{"view:sun_azimuth": [150]}), "view:sun_azimuth is"),
        (invent_item(platform=8), "platform is 8"),
        (invent_item(**{TILE: "MGRS-31TGL"}), "is tile 31TGL"),
        (invent_item(platform="LANDSAT_7"), "gaps since 2003"),
        (invent_item() | {"assets": {"nir": {"href": "nir.tif"}}}, "cannot name local files"),
    ],
)
def test_a_faulty_item_gets_a_reason(item, reason, describe):
    assert reason in describe(item).reason


def test_landsat_7_is_used_before_its_failure(describe):
    assert not describe(invent_item(platform="landsat-7", datetime="2002-08-03")).reason


@pytest.mark.parametrize(
    ("kind", "link", "reason"),
    [
        ("stac", "https://me:secret@archive.invalid/a.tif", "a query or a password"),
        ("stac", "https://archive.invalid/a.tif?sig=secret", "a query or a password"),
        ("stac", "file://{folder}/a.tif", "cannot name local files"),
        ("stac", "{folder}/a.tif", "cannot name local files"),
        ("stac", "http://localhost/a.tif", "points to this machine"),
        ("file", "/vsicurl/https://archive.invalid/a.tif", "a GDAL file system"),
        ("file", "{folder}", "not name a regular file"),
        ("file", "{folder}/../a.tif", "outside the folder"),
        ("file", "{folder}/scenes/../../a.tif", "outside the folder"),
        ("file", "{folder}/scenes/a.tif", ""),
        ("stac", "s3://bucket/a.tif", ""),
        ("stac", "https://archive.invalid/a.tif", ""),
    ],
)
def test_unsafe_links_are_refused(kind, link, reason, tmp_path, monkeypatch):
    """Symbolic links are allowed; their target is the user's choice."""
    monkeypatch.delenv("GDIV_TRUST_LINKS")
    folder = tmp_path / "mine"
    folder.mkdir()
    (folder / "scenes").symlink_to(tmp_path)
    source = ARCHIVE if kind == "stac" else file_source(folder / "items.json")
    refusal = refuse_link(link.format(folder=folder), source)
    assert (reason in refusal if reason else not refusal) and "secret" not in refusal


def test_unusual_real_items_are_parsed(real, describe):
    paths = sorted((real / "odd-items").glob("*.json"))
    dates = [describe(json.loads(path.read_text(encoding="utf-8"))).date for path in paths]
    assert len(dates) > 10 and min(dates).year > 1970


def test_real_items_of_the_archives_have_all_fields(stac_items, describe):
    for path in stac_items:
        item = json.loads(path.read_text(encoding="utf-8"))
        scene = describe(item)
        grids = filter(None, (read_grid(item, name) for name in item["assets"]))
        assert next(grids).crs.epsg in range(32601, 32761)
        assert scene.orbit and 0 <= scene.sun_azimuth <= 360 and 0 < scene.sun_elevation < 90
        is_sentinel = item["properties"].get("constellation", "").lower().startswith("sentinel")
        assert (
            bool(re.fullmatch(r"\d{2}[C-X][A-Z]{2}", scene.tile) and scene.baseline) == is_sentinel
        )
