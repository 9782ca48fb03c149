"""Each year meets the stakes of its own dates, with its own flags; a repeated row counts once."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
from yearly_maps import NORTH, SPEEDS, SUMMERS, WEST, make_stack, make_years, with_time_axis

from gdiv.checks.stake_comparison import compare_with_stakes
from gdiv.checks.stake_files import StakeError, read_stake_table
from gdiv.checks.stake_scores import score_stakes
from gdiv.maps.flags import DOUBTS, FLAGS
from gdiv.maps.periods import without_period
from gdiv.maps.years import annual_velocity, without_years

SPEED = list(SPEEDS.values())


def make_stakes(**columns):
    points = gpd.points_from_xy([WEST + 200] * 3, [NORTH - 200] * 3, crs=32632)
    return gpd.GeoDataFrame({"name": "A"} | columns, index=range(3), geometry=points)


def surveys():
    return make_stakes(start=SUMMERS[:-1], end=SUMMERS[1:], vx=SPEED, vy=0.0)


def speeds():
    return make_stakes(year=list(SPEEDS), speed=SPEED)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("select", "compared"),
    [
        (lambda years: years.sel(year=2022), [2022]),
        (lambda years: years.isel(year=-1), [2023]),
        (lambda years: years.sel(year=[2023, 2021]), [2021, 2023]),
        (lambda years: years.gdiv.reproject(3035, 10).sel(year=2021), [2021]),
    ],
)
def test_selected_years_meet_only_their_own_surveys(select, compared):
    for stakes in (surveys(), speeds()):
        table = compare_with_stakes(select(make_years()), stakes)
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
    stack["flags_2022"][:] = FLAGS["filled"]
    table = compare_with_stakes(stack, make())
    assert table.estimated.tolist() == pytest.approx(SPEED)
    assert table.status.tolist() == ["compared", "flagged", "compared"]
    assert (score_stakes(table)["compared"], score_stakes(table)["surveys"]) == (2, 3)
    for other in (annual_velocity(stack), with_time_axis(stack), stack.chunk()):
        pd.testing.assert_frame_equal(compare_with_stakes(other, make()), table)


def test_only_speeds_without_a_year_meet_the_mean_and_its_flags():
    stack, stakes = make_stack(), make_stakes(speed=SPEED).assign(name=list("ABC"))
    assert compare_with_stakes(stack, stakes).estimated.tolist() == [40] * 3
    stack["flags"][:] = FLAGS["filled"]
    assert set(compare_with_stakes(stack, stakes).status) == {"flagged"}


@pytest.mark.parametrize("doubt", DOUBTS)
def test_every_doubt_of_a_single_map_flags_its_surveys(doubt):
    single = without_years(make_stack())
    single["flags"][:] = FLAGS[doubt]
    assert set(compare_with_stakes(single, surveys()).status) == {"flagged"}


def test_speeds_of_another_year_do_not_meet_a_single_map():
    single = without_years(make_stack())
    single = single.assign_attrs(date_start="2021-08-15", date_end="2022-08-15")
    statuses = compare_with_stakes(single, speeds()).status.tolist()
    assert statuses == ["other period", "compared", "other period"]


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
    stakes = make_stakes(start="2022-05-01", end="2022-08-01", vx=30.0, vy=0.0)[:1]
    assert compare_with_stakes(series, stakes).estimated.tolist() == [30]
    with pytest.raises(StakeError, match=r"several maps.*isel\(interval=0\)"):
        compare_with_stakes(series, speeds())


@pytest.mark.parametrize("make", [surveys, speeds])
def test_the_flags_and_gaps_of_a_year_decide_the_status(make):
    years = make_years()
    years["flags"][0] = FLAGS["few_pairs"]
    years["flags"][1] = FLAGS["filled"]
    years["vx"][2] = np.nan
    table = compare_with_stakes(years, make())
    assert table.status.tolist() == ["compared", "flagged", "no vector"]
    assert table["flags"].tolist() == [2, 1024, 0] and table["count"][:2].tolist() == [3, 4]


@pytest.mark.parametrize("make", [surveys, speeds])
def test_a_repeated_row_counts_once(make, tmp_path):
    twice = pd.concat([make(), make()[:1].assign(remark="copied")])
    with pytest.warns(UserWarning, match=r"repeated and counted once: A \(row 4\)"):
        assert len(compare_with_stakes(make_years(), twice)) == 3
    path = tmp_path / "stakes.csv"
    twice.assign(x=WEST + 200, y=NORTH - 200, crs=32632).drop(columns="geometry").to_csv(
        path, index=False
    )
    with pytest.warns(UserWarning, match=r"repeated and counted once: A \(row 5\)"):
        assert len(compare_with_stakes(make_years(), path)) == 3


@pytest.mark.parametrize(
    ("latitude", "column", "cell", "year"),
    [
        (-49, "year", "2020/21", 2021),
        (-49, "year", "2021", 2021),
        (-49, "year", "2020-12-20", 2021),
        (-49, "end", "2020-11-25", 2021),
        (-49, "date", "20.02.2021", 2021),
        (-49, "date", "02/03/2021", 2021),
        (-9, "date", "2020-10-05", 2020),
        (46, "date", "2020-12-20", 2020),
    ],
)
def test_a_southern_summer_has_one_year(latitude, column, cell, year, tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text(f"name,lon,lat,{column},speed\nA,-73,{latitude},{cell},34\n")
    assert read_stake_table(path, (-74, -50, -72, 50), 32718).year.tolist() == [year]


def test_southern_surveys_with_vectors_and_ambiguous_dates(tmp_path):
    path, box = tmp_path / "stakes.csv", (-74, -50, -72, -48)
    path.write_text("name,lon,lat,start,end,v_east,v_north\nA,-73,-49,2020-01-05,2020-12-20,3,4\n")
    assert read_stake_table(path, box, 32718).year.tolist() == [2021]
    path.write_text("name,lon,lat,date,speed\nA,-73,-49,03/12/2020,34\n")
    with pytest.raises(StakeError, match="either of two summers"):
        read_stake_table(path, box, 32718)
