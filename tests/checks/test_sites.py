"""The one score of a study: a mean map against the mean survey of each stake."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import shapely
import xarray as xr

from gdiv import load_catalog
from gdiv.checks import swiss_references
from gdiv.checks.sites import (
    average_residuals,
    average_surveys,
    compare_with_sites,
    select_sites,
)
from gdiv.checks.surveys import standardise_surveys
from gdiv.scenes.grid import study_grid

RHONE = load_catalog().glaciers["rhone"]
EAST, NORTH = 453_000, 5_162_000


def at_one_place(**columns):
    table = pd.DataFrame({"name": "A", **columns})
    points = gpd.points_from_xy([EAST] * len(table), [NORTH] * len(table), crs=RHONE.crs)
    return gpd.GeoDataFrame(table, geometry=points)


def survey(vx, days=("2015-09-01", "2016-09-01")):
    stakes = at_one_place(
        start=pd.to_datetime(days[:-1]), end=pd.to_datetime(days[1:]), vx=vx, vy=0.0
    )
    return average_surveys(standardise_surveys(stakes, RHONE.crs), RHONE)


def make_map(vx, vy):
    offsets = np.arange(-500.0, 500, 10)
    ones = xr.DataArray(np.ones((100, 100)), [("y", NORTH - offsets), ("x", EAST + offsets)])
    return xr.Dataset({"vx": vx * ones, "vy": vy * ones})


def test_surveys_count_by_their_duration_and_only_within_the_study():
    days = "2015-09-01", "2017-09-01", "2018-09-01", "2019-09-01"
    assert survey([30.0, 60.0, 500.0], days).vx["A"] == pytest.approx(40, abs=0.1)


@pytest.mark.parametrize(("vx", "residual"), [(30, 0), (-30, 60), (np.nan, 30)])
def test_a_wrong_direction_counts_and_a_gap_is_no_motion(vx, residual):
    table = compare_with_sites(make_map(vx, 0), survey([30.0]), RHONE.crs)
    assert table.residual["A"] == pytest.approx(residual, abs=0.1)


def test_stakes_without_a_direction_give_the_difference_of_speeds():
    sites = average_surveys(at_one_place(year=[2016, 2018, 2019], speed=[40, 50, 500]), RHONE)
    assert compare_with_sites(make_map(-30, 40), sites, RHONE.crs).residual["A"] == 5


@pytest.mark.parametrize(("travel", "downstream"), [(1, 0), (0, 200)])
def test_a_vector_is_read_where_its_path_has_the_middle_of_the_survey(travel, downstream):
    velocity = make_map(1, 0).assign_attrs(travel_years=travel)
    velocity["vx"] = velocity.vx * (velocity.x - EAST)
    assert compare_with_sites(velocity, survey([400.0]), RHONE.crs).estimated["A"] == downstream


def test_no_stakes_and_stakes_beyond_the_map_give_no_score():
    beyond = survey([30.0]).assign(x=EAST + 900)
    for sites in (beyond, average_surveys(at_one_place(year=[], speed=[]), RHONE)):
        residuals = compare_with_sites(make_map(1, 0), sites, RHONE.crs).residual
        assert np.isnan(average_residuals(residuals, {})["at_stakes"])


def test_each_site_of_the_rhone_glacier_is_on_the_tongue_or_on_firn():
    residuals = pd.Series(2.0, swiss_references.DEVELOPMENT_SITES + swiss_references.TEST_SITES)
    residuals["S01"] = 7
    groups = swiss_references.GROUPS["rhone"]
    scores = average_residuals(residuals, groups)
    assert sorted(groups["tongue"] + groups["firn"]) == sorted(residuals.index)
    assert (scores["tongue"], scores["firn"], scores["test"]) == (2, 3, 2)
    assert scores["at_stakes_low"] < scores["at_stakes"] < scores["at_stakes_high"]


def test_a_stake_counts_only_if_its_path_is_on_the_outline():
    grid = study_grid(RHONE.bbox, RHONE.crs)
    west, south, *_ = grid.boundingbox
    ice = shapely.box(west + 1000, south + 1000, west + 2000, south + 2000)
    starts = {"on": 1500, "below": 2500, "entering": 980, "off the grid": -500}
    x = west + np.array(list(starts.values()))
    columns = {"name": list(starts), "vx": 60, "vy": 0}
    columns |= {"start": pd.Timestamp("2016-09-01"), "end": pd.Timestamp("2017-09-01")}
    places = gpd.points_from_xy(x, np.full(len(x), south + 1500), crs=RHONE.crs)
    table = gpd.GeoDataFrame(columns, geometry=places)
    sites = select_sites(standardise_surveys(table, RHONE.crs), RHONE, ice, grid)
    assert list(sites.index) == ["on"]
    assert sites.attrs["notes"] == [
        "outside the outline, and in no score: below, entering, off the grid"
    ]


def test_surveys_of_other_years_are_named_and_not_scored():
    grid, ice = study_grid(RHONE.bbox, RHONE.crs), shapely.Point(EAST, NORTH).buffer(100)
    sites = select_sites(at_one_place(year=[2016, 2021], speed=[40, 500]), RHONE, ice, grid)
    assert sites.speed.to_dict() == {"A": 40}
    assert sites.attrs["notes"] == ["outside the years of the study: 2021"]
    assert select_sites(at_one_place(year=[], speed=[]), RHONE, ice, grid).empty
