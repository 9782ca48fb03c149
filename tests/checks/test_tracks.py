"""The track of a logger gives its motion over the periods of the map."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
from known_flow import CENTRE, make_channel, with_years

import gdiv

YEARS = gdiv.annual_velocity(with_years(make_channel(), {2021: 1.2, 2022: 0.8}))


def log(start, end, every, scatter):
    """Positions on the centreline, which moves at 60 m/yr and then at 40."""
    dates = pd.date_range(start, end, freq=every)
    years = (dates - pd.Timestamp("2021-08-15")) / pd.Timedelta(days=365.25)
    x, y = scatter * np.random.default_rng(0).normal(size=(2, len(dates))) + CENTRE[:, None]
    x += np.where(years < 0, 60, 40) * years
    return pd.DataFrame({"name": "A", "date": dates, "x": x, "y": y, "crs": 32632})


def compare(table, folder):
    table.to_csv(folder / "stakes.csv", index=False)
    return gdiv.compare_with_stakes(YEARS, folder / "stakes.csv")


@pytest.mark.slow
@pytest.mark.parametrize(("every", "scatter"), [("D", 1.5), ("7D", 1.0), ("12h", 0.03)])
def test_a_noisy_track_gives_one_survey_per_year(tmp_path, every, scatter):
    with pytest.warns(UserWarning, match="scatter"):
        table = compare(log("2020-08-15", "2022-08-14", every, scatter), tmp_path)
    np.testing.assert_allclose(table.measured, [60, 40], atol=2)
    assert table.vector_difference.max() < 2


def test_steps_that_are_given_as_surveys_are_joined_too():
    track = log("2021-09-01", "2022-08-01", "D", 1.0)
    steps = track[:-1].assign(start=track.date, end=track.date.shift(-1))
    steps = steps.assign(end_x=track.x.shift(-1), end_y=track.y.shift(-1))
    stakes = gpd.GeoDataFrame(steps, geometry=gpd.points_from_xy(steps.x, steps.y), crs=32632)
    with pytest.warns(UserWarning, match="scatter"):
        assert gdiv.compare_with_stakes(YEARS, stakes).measured.item() == pytest.approx(40, abs=1)


def test_precise_surveys_keep_their_rows(tmp_path):
    table = compare(log("2021-05-01", "2021-12-01", "14D", 0.02), tmp_path)
    assert len(table) == 15 and table.measured[0] == pytest.approx(60, abs=2)


def test_what_is_too_short_to_measure_is_named(tmp_path):
    with pytest.warns(UserWarning, match="too short"):
        table = compare(log("2021-07-01", "2021-07-03", "10min", 2.0), tmp_path)
    assert table.status.tolist() == ["not measured"]
    with pytest.warns(UserWarning, match="too short"):
        compare(log("2021-07-01", "2021-07-02", "D", 2.0), tmp_path)


def test_yearly_surveys_are_no_track_however_noisy(tmp_path):
    table = compare(log("2014-08-15", "2022-08-20", "365D", 12.0), tmp_path)
    assert len(table) == 8 and (table.status == "compared").sum() == 2
