"""Scenes of the twin in the format of an archive, its outline and its stakes."""

import json

import geopandas as gpd
import numpy as np
import pystac
import pytest
from rio_cogeo import cog_validate

from gdiv.twin.truth import true_velocity


def test_files_are_valid_cogs(twin_folder, items):
    for item in list(items.values())[:4]:
        for asset in item["assets"].values():
            valid, errors, warnings = cog_validate(twin_folder / asset["href"])
            assert valid and not errors and not warnings


def test_items_have_the_fields_of_earth_search(items):
    needed = {
        "datetime",
        "platform",
        "eo:cloud_cover",
        "proj:epsg",
        "grid:code",
        "view:sun_azimuth",
        "view:sun_elevation",
        "s2:processing_baseline",
        "sat:relative_orbit",
        "earthsearch:boa_offset_applied",
    }
    for item in items.values():
        assert needed <= set(item["properties"])
        assert 150 <= item["properties"]["view:sun_azimuth"] <= 162
        assert {"scl", "red", "green", "blue"} <= set(item["assets"])
        assert pystac.Item.from_dict(item).collection_id == "gdiv-synthetic-twin"
        scl = item["assets"]["scl"]
        assert scl["raster:bands"][0]["spatial_resolution"] == 20 and scl["proj:transform"][0] == 20


def test_fields_of_items_exist_in_a_real_item(items, real):
    path = next((real.parent / "stac-items").glob("earth-search*S2B_20EPT_*_L2A.json"))
    archive = json.loads(path.read_text(encoding="utf-8"))
    ours = next(i for i in items.values() if "nir" in i["assets"])
    marks = {"gdiv:synthetic", "title", "description"}
    assert set(ours["properties"]) - marks <= set(archive["properties"]) | {"sat:relative_orbit"}
    assert set(ours["assets"]) <= set(archive["assets"])
    assert set(ours["assets"]["nir"]) <= set(archive["assets"]["nir"])


@pytest.fixture(scope="module")
def stakes(twin_folder, glacier):
    return gpd.read_file(twin_folder / "stakes.geojson").to_crs(glacier.epsg)


def test_stakes_move_with_the_true_velocity(truth, stakes):
    stake = stakes[stakes.name == "Tacul"].iloc[0]
    period = (f"{stake.year - 1}-09-15", f"{stake.year}-09-15")
    year = true_velocity(truth, 1.0, period)
    nearest = year.sel(x=stake.geometry.x, y=stake.geometry.y, method="nearest")
    assert stake.speed == pytest.approx(float(np.hypot(nearest.vx, nearest.vy)), rel=0.03)


def test_stakes_have_one_speed_per_year_after_the_first(stakes, glacier):
    for _, rows in stakes.groupby("name"):
        assert sorted(rows.year) == sorted(glacier.twin.years[1:])
        assert rows.sort_values("year").speed.is_monotonic_increasing, "ice speeds up"
    assert stakes.synthetic.all()


@pytest.mark.slow
def test_the_outline_contains_the_moving_ice(twin_folder, truth, glacier):
    outline = gpd.read_file(twin_folder / "outline.geojson").to_crs(glacier.epsg)
    rows, columns = np.nonzero(np.hypot(truth.vx, truth.vy).values > 1)
    points = gpd.GeoSeries.from_xy(truth.x.values[columns], truth.y.values[rows])
    assert points.within(outline.union_all()).mean() > 0.999
