"""Compare maps with stakes, and score the differences."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import shapely
import xarray as xr

from gdiv.catalog import load_catalog
from gdiv.checks.stake_comparison import compare_with_stakes
from gdiv.checks.stake_files import read_stakes
from gdiv.checks.stake_scores import score_stakes


@pytest.mark.filterwarnings("ignore:.*outside the map")
def test_maps_are_interpolated_at_stakes_inside_the_map():
    size, epsg = 20, 32632
    x, y = 340000 + 10.0 * np.arange(size), 5086000 - 10.0 * np.arange(size)
    ramp = np.tile(np.arange(size, dtype=float), (size, 1))
    data = xr.Dataset(
        {"vx": (("y", "x"), ramp), "vy": (("y", "x"), 0 * ramp)}, coords={"x": x, "y": y}
    )
    surveyed = gpd.GeoDataFrame(
        {"name": ["in", "out", "other year"], "year": [2021, 2021, 2020], "speed": [7.0, 1.0, 1.0]},
        geometry=gpd.points_from_xy([340045, 341000, 340050], [5085950, 5085950, 5085950]),
        crs=epsg,
    ).to_crs(4326)
    table = compare_with_stakes(data, surveyed, 2021, epsg)
    assert table.status.tolist() == ["compared", "outside the map"]
    assert table.estimated[0] == pytest.approx(4.5, abs=1e-3) and table.difference[
        0
    ] == pytest.approx(-2.5, abs=1e-3)
    for turned in (data.transpose("x", "y"), data.sortby("y")):
        pd.testing.assert_frame_equal(compare_with_stakes(turned, surveyed, 2021, epsg), table)
    everything = compare_with_stakes(data.rio.write_crs(epsg), surveyed)
    assert everything.name.tolist() == ["in", "out", "other year"]


def test_stakes_of_the_catalog_replace_missing_ones(tmp_path):
    surveyed = read_stakes(tmp_path, load_catalog().glaciers["mer-de-glace"])
    assert (
        set(surveyed.name) == {"Tacul", "Trélaporte", "Échelets"} and surveyed.crs.to_epsg() == 4326
    )


def write_stakes(folder, **columns):
    """Write stakes at one point; columns that are None are omitted."""
    values = {"name": ["A"], "year": [2021], "speed": [10.0]} | columns
    geometry = values.pop("geometry", [shapely.Point(6.94, 45.9)])
    kept = {name: value for name, value in values.items() if value is not None}
    table = gpd.GeoDataFrame(kept, geometry=geometry, crs=4326)
    table.to_file(folder / "stakes.geojson")


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ({"speed": None}, "lacks the column speed; each stake needs name, year, speed"),
        ({"name": None, "year": None}, "lacks the column name, year"),
        ({"speed": ["fast"]}, "the speed 'fast', which is not a number"),
        ({"speed": [-3.0]}, "negative speed"),
        ({"geometry": [shapely.box(6, 45, 7, 46)]}, "has Polygon but no points"),
        ({"geometry": [shapely.Point(45.9, 6.94)]}, "no stake within the map's box .* swapped"),
    ],
)
def test_invalid_stakes_are_rejected_by_name(columns, message, tmp_path, glacier):
    write_stakes(tmp_path, **columns)
    with pytest.raises(ValueError, match=message):
        read_stakes(tmp_path, glacier)


def test_stakes_are_read_from_a_table(tmp_path, glacier):
    path = tmp_path / "stakes.csv"
    path.write_text("Name;Lon;Lat;Year;Speed\n12;6,94;45,9;2021;10,5\n", encoding="cp1252")
    (stake,) = read_stakes(tmp_path, glacier).itertuples()
    assert (stake.name, stake.year, stake.speed) == ("12", 2021, 10.5)
    assert (stake.geometry.x, stake.geometry.y) == (6.94, 45.9)


@pytest.mark.parametrize(
    ("table", "message"),
    [
        ("name,year,speed\nA,2021,10\n", "columns lon and lat; its column names are: name, year"),
        ("Survey 2021\n", "its column names are: Survey 2021"),
        ("name,year,speed,lon,lat\nA,2021,10,,\n", "cell D2: the stake A has the lon ''"),
        (
            "name,year,speed,lon,lat\nA,2021,10,east,45.9\n",
            "cell D2: the stake A has the lon 'east'",
        ),
    ],
)
def test_stakes_need_a_position(table, message, tmp_path, glacier):
    (tmp_path / "stakes.csv").write_text(table, encoding="utf-8")
    with pytest.raises(ValueError, match=message):
        read_stakes(tmp_path, glacier)


def test_years_and_speeds_may_be_text_or_dates(tmp_path, glacier):
    write_stakes(tmp_path, year=["2021"], speed=None, Speed=["10.5"])
    table = read_stakes(tmp_path, glacier)
    assert (table.year[0], table.speed[0]) == (2021, 10.5)
    write_stakes(tmp_path, year=[pd.Timestamp("2021-09-30")])
    assert read_stakes(tmp_path, glacier).year[0] == 2021


def test_gaps_count_and_surveys_of_other_periods_do_not():
    table = pd.DataFrame(
        {
            "name": list("AABCD"),
            "measured": [40, 10, 30, 30, np.nan],
            "difference": [-8, 3, np.nan, np.nan, np.nan],
            "error": 4.0,
            "status": ["compared", "compared", "no vector", "other period", "not measured"],
        }
    )
    scores = score_stakes(table)
    assert [scores[name] for name in ("sites", "surveys", "compared", "within")] == [2, 3, 2, 1]
    assert (scores["misfit"], scores["speed_bias"]) == (5.5, -0.1)
    assert np.isnan([scores["vector_misfit"], scores["misfit_low"]]).all()
    without_vectors = score_stakes(table.iloc[2:3])
    assert without_vectors["compared"] == 0 and np.isnan(without_vectors["misfit"])


def test_repeated_surveys_of_a_site_do_not_narrow_the_interval():
    once = pd.DataFrame({"name": list("ABCDEF"), "measured": 30, "difference": np.arange(6.0)})
    scores, repeated = score_stakes(once), score_stakes(pd.concat([once] * 10))
    assert scores["misfit_low"] < scores["misfit"] == 2.5 < scores["misfit_high"]
    assert repeated["misfit_low"] == pytest.approx(scores["misfit_low"])


def test_a_map_without_errors_has_no_count_within_them():
    table = pd.DataFrame({"name": ["A"], "measured": 40.0, "difference": -10.0, "error": np.nan})
    assert np.isnan(score_stakes(table)["within"])


def test_a_table_without_errors_and_status_is_scored():
    table = pd.DataFrame({"name": ["A", "B"], "measured": 40.0, "difference": [-10, None]})
    scores = score_stakes(table)
    assert (scores["compared"], scores["surveys"], scores["speed_bias"]) == (1, 2, -0.25)
