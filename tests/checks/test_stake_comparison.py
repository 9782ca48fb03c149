"""Each survey meets the maps of its own dates along its path, with their flags."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from known_flow import CENTRE, make_channel, with_years
from yearly_maps import NORTH, SPEEDS, SUMMERS, WEST, make_stack, make_years, with_time_axis

import gdiv
from gdiv.checks.stake_comparison import compare_with_stakes, score_stakes
from gdiv.checks.stake_files import StakeError
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import without_period
from gdiv.maps.years import annual_velocity

X = 500_000 + 10.0 * np.arange(100)
Y = 5_100_000 - 10.0 * np.arange(20)
#: Ground metres per map metre on the central meridian of UTM.
SCALE = 1 / 0.9996
SPEED = list(SPEEDS.values())
YEARS = gdiv.annual_velocity(with_years(make_channel(), {2021: 1.2, 2022: 0.8}))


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


@pytest.mark.parametrize(("pair_years", "survey_years"), [(0, 1), (1, 1), (1, 3), (2, 1)])
def test_accelerating_ice_agrees_with_its_stake_whatever_the_intervals(pair_years, survey_years):
    """The ice moves by 50 m/yr at the stake, and by 0.1 m/yr more for every metre downstream."""

    def travelled(x, years):
        return (500 + x - 500_200) * np.expm1(0.1 * years)

    def after(years):
        return str(pd.Timestamp("2020-09-01") + pd.Timedelta(365.25 * years, "D"))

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


def at_one_place(**columns):
    points = gpd.points_from_xy([WEST + 200] * 3, [NORTH - 200] * 3, crs=32632)
    return gpd.GeoDataFrame({"name": "A"} | columns, index=range(3), geometry=points)


def surveys():
    return at_one_place(start=SUMMERS[:-1], end=SUMMERS[1:], vx=SPEED, vy=0.0)


def speeds():
    return at_one_place(year=list(SPEEDS), speed=SPEED)


@pytest.mark.parametrize(("selected", "compared"), [(2022, [2022]), ([2023, 2021], [2021, 2023])])
def test_selected_years_meet_only_their_own_surveys(selected, compared):
    for stakes in (surveys(), speeds()):
        table = compare_with_stakes(make_years().sel(year=selected), stakes)
        rows = table[table.status != "other period"]
        assert sorted(rows.year) == compared and (rows.status == "compared").all()
        assert rows.difference.abs().max() < 0.1


def test_a_mean_meets_the_surveys_of_its_years():
    two = make_years().sel(year=[2021, 2022])
    for stakes in (surveys(), speeds()):
        table = compare_with_stakes(two.gdiv.mean_over_time(), stakes)
        assert table.status.tolist() == ["compared", "compared", "other period"]
    with pytest.warns(UserWarning, match=r"lost the dates .*mean_over_time"):
        compare_with_stakes(without_period(two).mean("year", keep_attrs=True), surveys())


@pytest.mark.parametrize("make", [surveys, speeds])
def test_a_stack_of_any_format_gives_the_table_of_its_years(make):
    stack = make_stack()
    stack["flags_2021"][:] = FLAGS["few_pairs"]
    stack["flags_2022"][:] = FLAGS["filled"]
    table = compare_with_stakes(stack, make())
    assert table.estimated.tolist() == pytest.approx(SPEED)
    assert table.status.tolist() == ["compared", "flagged", "compared"]
    assert table["flags"].tolist() == [2, 1024, 0] and table["count"].tolist() == [3, 4, 8]
    for other in (annual_velocity(stack), with_time_axis(stack)):
        pd.testing.assert_frame_equal(compare_with_stakes(other, make()), table)


def test_only_speeds_without_a_year_meet_the_mean_and_its_flags():
    stack, stakes = make_stack(), at_one_place(speed=SPEED).assign(name=list("ABC"))
    assert compare_with_stakes(stack, stakes).estimated.tolist() == [40] * 3
    stack["flags"][:] = FLAGS["filled"]
    assert set(compare_with_stakes(stack, stakes).status) == {"flagged"}


def test_the_ground_beside_the_ice_enters_no_estimate():
    years = make_years()
    years["vx"][..., 21:] = 0
    years["flags"][..., 21:] = FLAGS["outside_outline"]
    on_margin, beside = (speeds().set_geometry(speeds().translate(east)) for east in (4, 30))
    assert compare_with_stakes(years, on_margin).estimated.tolist() == pytest.approx(SPEED)
    assert set(compare_with_stakes(years, beside).status) == {"no vector"}


def test_a_survey_takes_the_interval_that_contains_it():
    """The middle of the short interval is nearer to the survey than that of the long one."""
    dates = pd.to_datetime(["2020-08-15", "2022-08-15", "2022-09-15"])
    series = make_years().isel(year=[0, 1]).rename(year="interval").drop_vars("interval")
    series = series.assign_coords(start=("interval", dates[:-1]), end=("interval", dates[1:]))
    stakes = at_one_place(start="2022-05-01", end="2022-08-01", vx=30.0, vy=0.0)[:1]
    assert compare_with_stakes(series, stakes).estimated.tolist() == [30]
    with pytest.raises(StakeError, match=r"several maps.*isel\(interval=0\)"):
        compare_with_stakes(series, speeds())


def log(start, end, every, scatter):
    """Positions on the centreline, which moves at 60 m/yr and then at 40."""
    dates = pd.date_range(start, end, freq=every)
    years = (dates - pd.Timestamp("2021-08-15")) / pd.Timedelta(365.25, "D")
    x, y = scatter * np.random.default_rng(0).normal(size=(2, len(dates))) + CENTRE[:, None]
    x += np.where(years < 0, 60, 40) * years
    return pd.DataFrame({"name": "A", "date": dates, "x": x, "y": y, "crs": 32632})


@pytest.mark.slow
@pytest.mark.parametrize(("every", "scatter"), [("D", 1.5), ("7D", 1.0)])
def test_a_noisy_track_gives_one_survey_per_year(every, scatter):
    with pytest.warns(UserWarning, match="scatter"):
        table = compare_with_stakes(YEARS, log("2020-08-15", "2022-08-14", every, scatter))
    np.testing.assert_allclose(table.measured, [60, 40], atol=2)
    assert table.vector_difference.max() < 2


def test_precise_surveys_keep_their_rows():
    table = compare_with_stakes(YEARS, log("2021-05-01", "2021-12-01", "14D", 0.02))
    assert len(table) == 15 and table.measured[0] == pytest.approx(60, abs=2)


@pytest.mark.slow
def test_what_is_too_short_to_measure_is_named():
    with pytest.warns(UserWarning, match="too short"):
        table = compare_with_stakes(YEARS, log("2021-07-01", "2021-07-03", "10min", 2.0))
    assert table.status.tolist() == ["not measured"]
    with pytest.warns(UserWarning, match="too short"):
        compare_with_stakes(YEARS, log("2021-07-01", "2021-07-02", "D", 2.0))


def test_yearly_surveys_are_no_track_however_noisy():
    table = compare_with_stakes(YEARS, log("2014-08-15", "2022-08-20", "365D", 12.0))
    assert len(table) == 8 and (table.status == "compared").sum() == 2


def test_a_speed_is_interpolated_at_its_stake_in_any_order_of_the_axes():
    velocity, stakes = make_velocity((X - X[0]) / 10), make_stakes(x=[500_045], speed=7)
    for turned in (velocity.transpose("x", "y"), velocity.sortby("y")):
        table = compare_with_stakes(turned, stakes.to_crs(4326))
        assert table.difference[0] == pytest.approx(-2.5, abs=1e-3)


def test_only_compared_surveys_are_scored():
    columns = {"measured": [40, 10, 30], "difference": [-8, 3, 20], "error": 4.0}
    table = pd.DataFrame(columns | {"status": ["compared", "compared", "flagged"]})
    scores = score_stakes(table)
    found = [scores[name] for name in ("compared", "within", "misfit", "speed_bias")]
    assert found == [2, 1, 5.5, -0.1] and np.isnan(scores["vector_misfit"])
    assert np.isnan(score_stakes(table[2:])["misfit"])
    assert np.isnan(score_stakes(table.assign(error=np.nan))["within"])
