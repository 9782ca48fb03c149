"""The speed of summers is never stated as that of years."""

import pandas as pd
import pytest
import rasterio
from two_layers import make_cube

import gdiv
from gdiv.jobs.solving import Solved
from gdiv.maps.periods import state_part_of_year
from gdiv.maps.years import select_year
from gdiv.scenes.season_names import name_seasons
from gdiv.stack.seasons import find_spans, name_part_of_year
from gdiv.stack.summary import format_stack

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.mark.parametrize(
    ("first", "last", "latitude", "part"),
    [
        ("2017-06-26", "2017-10-14", 46, "summer"),
        ("2017-12-01", "2018-03-10", -50, "summer"),
        ("2017-12-01", "2018-03-10", 46, "season"),
        ("2017-06-26", "2017-10-14", -9, "season"),
        ("2017-06-26", "2017-10-14", None, "season"),
        ("2017-01-10", "2017-12-20", 46, ""),
        ("2017-08-01", "2019-08-01", 46, ""),
    ],
)
def test_only_the_warm_months_are_a_summer(first, last, latitude, part):
    dates = pd.date_range(first, last, periods=12)
    seasons = name_seasons(dates, latitude)
    spans = find_spans(seasons, len(set(seasons)) == 1)
    assert name_part_of_year(spans, dates, seasons, latitude) == part


@pytest.mark.slow
def test_one_summer_is_named_in_every_statement(tmp_path):
    dates = pd.date_range("2017-06-26", "2017-10-14", periods=6).round("D")
    velocity = gdiv.velocity_from_stack(make_cube(200, 0.3, dates, masked=False, second=1))
    summary = Solved.of(velocity, None).summary
    words = "the summer from 2017-06-26 to 2017-10-14"
    assert summary["part_of_year"] == "summer" and summary["trusted_ice"]["during"] == words
    assert f"speed: in {words}, the trusted ice" in format_stack(summary)
    assert gdiv.annual_velocity(velocity).title.startswith("Summer surface velocity")
    velocity.gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "v.tif") as file:
        assert file.tags()["PART_OF_YEAR"] == "summer"


@pytest.mark.slow
def test_ice_too_fast_for_annual_pairs_names_the_summers_that_are_selected():
    days = ("07-20", "07-30", "08-10", "08-20")
    dates = pd.to_datetime([f"{year}-{day}" for year in (2020, 2021) for day in days])
    velocity = gdiv.velocity_from_stack(make_cube(900, 0.3, dates, masked=False, second=1))
    assert state_part_of_year(velocity.attrs) == "the summers from 2020-07-20 to 2021-08-20"
    last = select_year(velocity, 2021)
    assert state_part_of_year(last.attrs) == "the summer from 2021-07-20 to 2021-08-20"
