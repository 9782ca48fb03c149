"""Compare velocities with surveys, along their paths and over their intervals."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import xarray as xr

from gdiv import compare_with_stakes

X = 500_000 + 10.0 * np.arange(100)
Y = 5_100_000 - 10.0 * np.arange(20)
#: Ground metres per map metre on the central meridian of UTM.
SCALE = 1 / 0.9996


def make_velocity(vx, vy=0.0, **attributes):
    layers = {"vx": vx, "vy": vy, "v_error": 2.0}
    data = {name: (("y", "x"), np.zeros((20, 100)) + value) for name, value in layers.items()}
    return xr.Dataset(data, {"x": X, "y": Y}, attributes).rio.write_crs(32632)


def make_stakes(start="2020-09-01", end="2021-09-01T06:00", x=(500_200,), **motion):
    points = gpd.points_from_xy(x, np.full(len(x), 5_099_900), crs=32632)
    columns = {"name": [f"S{n}" for n in range(len(x))], "start": start, "end": end}
    return gpd.GeoDataFrame(columns | motion, geometry=points)


def test_the_right_speed_in_the_wrong_direction_is_an_error():
    (row,) = compare_with_stakes(make_velocity(0, 30), make_stakes(vx=30, vy=0)).itertuples()
    assert (row.difference, row.error) == pytest.approx((0, 2), abs=1e-4)
    assert (row.measured_vx, row.vy) == pytest.approx((30, 30), abs=1e-4)
    assert row.vector_difference == pytest.approx(30 * np.sqrt(2), abs=1e-3)


@pytest.mark.parametrize("pair_years", [0, 1, 2])
@pytest.mark.parametrize("survey_years", [1, 3])
def test_accelerating_ice_agrees_with_its_stake_whatever_the_intervals(pair_years, survey_years):
    """The ice moves by 50 m/yr at the stake, and by 0.1 m/yr more for every metre downstream."""

    def travelled(x, years):
        return (500 + x - 500_200) * np.expm1(0.1 * years)

    def after(years):
        return str(pd.Timestamp("2020-09-01") + pd.Timedelta(days=365.25 * years))

    period = {"first_date": after(0), "last_date": after(pair_years)} if pair_years else {}
    years = pair_years or 1e-6
    velocity = make_velocity(SCALE * travelled(X, years) / years, **period)
    end = 500_200 + travelled(500_200, survey_years)
    stakes = make_stakes(end=after(survey_years), end_x=end, end_y=5_099_900)
    (row,) = compare_with_stakes(velocity, stakes).itertuples()
    assert row.vector_difference < 0.7
    if pair_years != survey_years:
        at_start = velocity.vx.sel(x=500_200).mean()
        assert abs(at_start - row.measured) > 2.5, "sampling at the start would be wrong"


def test_each_part_of_a_survey_is_compared_with_its_own_year():
    dates = pd.to_datetime(["2019-09-01", "2020-09-01", "2021-09-01"])
    years = xr.concat([make_velocity(20), make_velocity(40)], "year").assign_coords(
        year=[2020, 2021], start=("year", dates[:2]), end=("year", dates[1:])
    )
    start = ["2019-09-01", "2020-03-02", "2020-09-01", "2023-09-01"]
    end = ["2020-09-01", "2021-03-02", "2021-09-01", "2024-09-01"]
    table = compare_with_stakes(years, make_stakes(start, end, [500_200] * 4, vx=30, vy=0))
    assert table.estimated.tolist() == pytest.approx([20, 30, 40, np.nan], abs=0.1, nan_ok=True)
    assert table.overlap.tolist() == [1, 1, 1, 0] and table.status[3] == "other period"
    speeds = make_stakes(x=[500_200] * 2, speed=30, year=[2021, 2020])
    by_year = compare_with_stakes(years, speeds).set_index("year").estimated
    assert by_year.to_dict() == {2020: 20, 2021: 40}


@pytest.mark.filterwarnings("ignore:.*outside the map")
def test_no_survey_is_dropped():
    velocity = make_velocity(np.where(X < 500_500, 30, np.nan))
    stakes = make_stakes(x=[500_200, 500_700, 600_000, 500_200], vx=[30, 30, 30, np.nan], vy=0)
    table = compare_with_stakes(velocity, stakes)
    assert table.status.tolist() == ["compared", "no vector", "outside the map", "not measured"]
    assert table.estimated.notna().tolist() == [True, False, False, False]
    assert compare_with_stakes(velocity, stakes, year=1999).empty
