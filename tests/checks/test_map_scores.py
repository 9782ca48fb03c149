"""The scores of a study: at sites, against the truth, and on scenes that a map has not seen."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import shapely
import xarray as xr
from scipy import ndimage

from gdiv import hold_out, load_catalog, make_false_glacier, score_on_unseen
from gdiv.checks.map_scores import (
    average_residuals,
    compare_with_sites,
    compare_with_truth,
    score_intervals,
    select_sites,
)
from gdiv.checks.surveys import standardise_surveys
from gdiv.checks.swiss_data import DEVELOPMENT_SITES, TEST_SITES
from gdiv.geo.grid import study_grid

RHONE = load_catalog().glaciers["rhone"]
EAST, NORTH = 453_000, 5_162_000
GRID, ICE = study_grid(RHONE.bbox, RHONE.crs), shapely.Point(EAST, NORTH).buffer(500)
SUMMERS = pd.to_datetime(
    [f"{year}-{day}" for year in (2019, 2020, 2021) for day in ("07-20", "09-01")]
)
#: Velocity of the ice, m/yr: three pixels to the east, and two to the south.
VX, VY = 30.0, -20.0


def at_one_place(**columns):
    table = pd.DataFrame({"name": "A", **columns})
    points = gpd.points_from_xy([EAST] * len(table), [NORTH] * len(table), crs=RHONE.crs)
    return gpd.GeoDataFrame(table, geometry=points)


def survey(vx, days=("2015-09-01", "2016-09-01")):
    stakes = at_one_place(
        start=pd.to_datetime(days[:-1]), end=pd.to_datetime(days[1:]), vx=vx, vy=0.0
    )
    return select_sites(standardise_surveys(stakes, RHONE.crs), RHONE, ICE, GRID)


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
    stakes = at_one_place(year=[2016, 2018, 2019], speed=[40, 50, 500])
    sites = select_sites(stakes, RHONE, ICE, GRID)
    (note,) = sites.attrs["notes"]
    assert "outside the years" in note and note.endswith(": 2019")
    assert compare_with_sites(make_map(-30, 40), sites, RHONE.crs).residual["A"] == 5


@pytest.mark.parametrize(("travel", "downstream"), [(1, 0), (0, 200)])
def test_a_vector_is_read_where_its_path_has_the_middle_of_the_survey(travel, downstream):
    velocity = make_map(1, 0).assign_attrs(travel_years=travel)
    velocity["vx"] = velocity.vx * (velocity.x - EAST)
    assert compare_with_sites(velocity, survey([400.0]), RHONE.crs).estimated["A"] == downstream


def test_a_site_is_given_by_its_surveyed_position():
    velocity = make_map(1, 0).assign_attrs(travel_years=1)
    velocity["vx"] = velocity.vx * (400 + velocity.x - EAST)
    surveyed = pd.DataFrame([{"x": EAST, "y": NORTH, "speed": 400, "vx": 400, "vy": 0}])
    assert compare_with_sites(velocity, surveyed, RHONE.crs).residual[0] == 0
    assert survey([400.0]).x["A"] == pytest.approx(EAST, abs=1)


def test_each_site_of_the_rhone_glacier_is_on_the_tongue_or_on_firn():
    residuals = pd.Series(2.0, DEVELOPMENT_SITES + TEST_SITES)
    residuals["S01"] = 7
    groups = load_catalog().glaciers["rhone"].stake_groups
    scores = average_residuals(residuals, groups)
    assert sorted(groups["tongue"] + groups["firn"]) == sorted(residuals.index)
    assert (scores["tongue"], scores["firn"], scores["test"]) == (2, 3, 2)
    assert scores["at_stakes_low"] < scores["at_stakes"] < scores["at_stakes_high"]


def test_a_stake_counts_only_if_its_path_is_on_the_outline():
    west, south, *_ = GRID.boundingbox
    ice = shapely.box(west + 1000, south + 1000, west + 2000, south + 2000)
    starts = {"on": 1500, "below": 2500, "entering": 980, "off the grid": -500}
    x = west + np.array(list(starts.values()))
    columns = {"name": list(starts), "vx": 60, "vy": 0}
    columns |= {"start": pd.Timestamp("2016-09-01"), "end": pd.Timestamp("2017-09-01")}
    places = gpd.points_from_xy(x, np.full(len(x), south + 1500), crs=RHONE.crs)
    table = gpd.GeoDataFrame(columns, geometry=places)
    sites = select_sites(standardise_surveys(table, RHONE.crs), RHONE, ice, GRID)
    assert list(sites.index) == ["on"]
    (note,) = sites.attrs["notes"]
    assert "outside the outline" in note and note.endswith(": below, entering, off the grid")


def test_the_interval_of_the_rmse_is_not_that_of_independent_pixels():
    coords = {"y": -10.0 * np.arange(400), "x": 10.0 * np.arange(400)}
    ones = xr.DataArray(np.ones((400, 400)), coords)
    truth, ice = xr.Dataset({"vx": 0 * ones, "vy": 30 * ones}), ones.values > 0
    noise = ndimage.gaussian_filter(np.random.default_rng(0).normal(size=ice.shape), 10)
    velocity = truth.assign(vx=2 * noise / noise.std() * ones)
    scores = compare_with_truth(velocity, truth, ice) | score_intervals(velocity, truth, ice)
    assert scores["rmse_low"] < scores["rmse"] < scores["rmse_high"]
    assert scores["rmse_high"] - scores["rmse_low"] > 10 * scores["rmse"] / 400
    with pytest.raises(ValueError, match="exact"):
        compare_with_truth(velocity.assign_coords(y=truth.y + 5), truth, ice)


def make_scenes(dates=SUMMERS, staying=1.5, shift=0.0, side=192):
    """Ice in the western third, with a stronger pattern that stays; the first summer is shifted."""
    rng = np.random.default_rng(0)
    moving, still = ndimage.gaussian_filter(
        rng.normal(size=(2, side, side)), (0, 1, 1), mode="wrap"
    )
    ice = np.tile(np.arange(side) < side // 3, (side, 1))
    images = []
    for date in dates:
        years = (date - dates[0]).days / 365.25
        carried = ndimage.shift(moving, (-VY * years / 10, VX * years / 10), mode="grid-wrap")
        image = np.where(ice, carried, 0) + staying * still + 0.1 * rng.normal(size=ice.shape)
        images.append(ndimage.shift(image, shift * (date.year == dates[0].year), mode="grid-wrap"))
    grid = {"y": -10.0 * np.arange(side), "x": 10.0 * np.arange(side)}
    times = {"time": ("scene", dates), "season_year": ("scene", dates.year)}
    reflectance = ("scene", "band", "y", "x"), 5 + np.float32(images)[:, None]
    masks = xr.Dataset({"glacier": (("y", "x"), ice), "stable": (("y", "x"), ~ice)}, grid)
    return xr.Dataset({"reflectance": reflectance}, grid | times), masks


def scaled(masks, factor):
    ones = xr.ones_like(masks.glacier, float)
    return xr.Dataset({"vx": factor * VX * ones, "vy": factor * VY * ones})


def score(cube, masks, **maps):
    return score_on_unseen(maps, cube, masks, hold_out(cube))


def test_the_true_motion_wins_although_a_stronger_pattern_stays():
    cube, masks = make_scenes()
    factors = {"true": 1, "slow": 0.7, "fast": 1.3, "reversed": -1}
    scores = score(cube, masks, **{name: scaled(masks, each) for name, each in factors.items()})
    assert scores["true"] > 0.35
    assert (scores["true"] > scores.drop("true") + 0.1).all()
    assert scores["zero"] < 0.1


def test_a_gap_counts_as_no_motion():
    cube, masks = make_scenes()
    true = scaled(masks, 1)
    scores = score(cube, masks, true=true, half=true.where(true.y > -960), none=true.where(False))
    assert scores["none"] == scores["zero"]
    assert scores["half"] < 0.7 * scores["true"]


def test_a_shift_of_the_unseen_summer_is_removed_on_stable_ground():
    scores = [
        score(cube, masks, true=scaled(masks, 1))["true"]
        for cube, masks in (make_scenes(), make_scenes(shift=1.0))
    ]
    assert scores[1] == pytest.approx(scores[0], abs=0.05)


@pytest.mark.parametrize(
    ("dates", "held"), [(SUMMERS, 2), (SUMMERS[:4], 1), (SUMMERS[:3], 1), (SUMMERS[:2], 0)]
)
def test_the_first_summer_is_held_out_or_else_the_first_dates(dates, held):
    cube, _ = make_scenes(dates, side=16)
    assert hold_out(cube).values.tolist() == [True] * held + [False] * (len(dates) - held)


def test_a_false_glacier_lies_on_stable_ground_with_data():
    cube, masks = make_scenes()
    false = make_false_glacier(cube, masks)
    assert masks.stable.sel(y=false.y, x=false.x).values[false.glacier | false.stable].all()
    assert false.glacier.sum() > 1500
    assert not (ndimage.binary_dilation(false.glacier, iterations=9) & false.stable).any()
    assert make_false_glacier(cube.where(masks.glacier), masks) is None
