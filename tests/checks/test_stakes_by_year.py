"""Each year meets the stakes of its own dates, with its own flags; a repeated row counts once."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
from yearly_maps import NORTH, SPEEDS, SUMMERS, WEST, make_stack, make_years

from gdiv.checks.stake_files import StakeError, read_stake_table
from gdiv.checks.stakes import compare_with_stakes
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import without_period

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
    table = compare_with_stakes(two.gdiv.mean_over_time(), surveys())
    assert table.status.tolist() == ["compared", "compared", "other period"]
    with pytest.warns(UserWarning, match=r"lost the dates .*mean_over_time"):
        compare_with_stakes(without_period(two).mean("year", keep_attrs=True), surveys())


def test_the_mean_of_a_stack_meets_all_surveys():
    assert compare_with_stakes(make_stack(), surveys()).estimated.tolist() == [40] * 3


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
