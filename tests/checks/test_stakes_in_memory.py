"""A DataFrame or GeoDataFrame of stakes follows the rules of its file."""

import io

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import xarray as xr

from gdiv import compare_with_stakes
from gdiv.checks.stake_files import read_stake_table
from gdiv.checks.surveys import StakeError

AXES = {"y": 5_100_000 - 100.0 * np.arange(10), "x": 500_000 + 100.0 * np.arange(10)}
MAP = xr.Dataset({"vx": (("y", "x"), np.full((10, 10), 30.0))}, AXES)
MAP = MAP.assign(vy=0 * MAP.vx).rio.write_crs(32632)
#: Two stakes that move 40 m to the east in a year.
START, END = pd.to_datetime(["2020-09-01 00:00", "2021-09-01 06:00"])
PLACES = {"name": ["1", "2"], "x": [500_200, 500_400], "y": 5_099_500, "crs": 32632}
SURVEYS = pd.DataFrame(PLACES | {"start": START, "end": END, "vx": 40.0, "vy": 0.0})
SPEEDS = pd.DataFrame(PLACES | {"speed": 40.0})
FIRST = pd.DataFrame(PLACES | {"date": START})
VISITS = pd.concat([FIRST, FIRST.assign(x=FIRST.x + 40, date=END)])


def as_points(table):
    points = gpd.points_from_xy(table.x, table.y, crs=32632)
    return gpd.GeoDataFrame(table.drop(columns=["x", "y", "crs"]), geometry=points)


def with_units_below(table):
    units = ["m/d" if name == "speed" else "" for name in table]
    return table.set_axis(pd.MultiIndex.from_arrays([table.columns, units]), axis=1)


FORMS = {
    "waypoints": as_points(VISITS).to_crs(4326),
    "index": VISITS.set_index(["name", "date"]),
    "index that is a column too": SURVEYS.set_index("name", drop=False),
    "time zone": SURVEYS.assign(end=END.tz_localize("UTC").tz_convert("Pacific/Auckland")),
    "categories": SURVEYS.astype("category"),
    "nullable types": SURVEYS.convert_dtypes(),
    "numbers as names": SPEEDS.assign(name=[1.0, 2.0]),
    "geometry with the name of a column": as_points(SPEEDS).rename_geometry("speed_m_a"),
    "unit in a heading": SPEEDS.assign(speed=4000).rename(columns={"speed": "Velocity (cm/a)"}),
    "unit below a heading": with_units_below(SPEEDS.assign(speed=40 / 365.25)),
    "column added beside a similar one": as_points(SPEEDS.assign(Speed=0.11, Long=9, LNG=9)),
    "title": pd.read_csv(io.StringIO("Our stakes,,,,\n" + SPEEDS.to_csv(index=False))),
    "as gdiv has read it": read_stake_table(VISITS, (8, 45, 10, 47), 32632),
}


@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_stakes(form):
    stakes = FORMS[form]
    before = stakes.copy()
    table = read_stake_table(stakes, (8, 45, 10, 47), 32632, needs_year=False)
    assert table.name.tolist() == ["1", "2"]
    assert table.speed.tolist() == pytest.approx([40, 40], abs=0.02)
    pd.testing.assert_frame_equal(stakes, before)


@pytest.mark.parametrize("missing", [pd.NA, "n/a"])
def test_a_lost_stake_keeps_its_row(missing):
    table = compare_with_stakes(MAP, SURVEYS.assign(vx=pd.Series([40, missing], dtype=object)))
    assert table.status.tolist() == ["compared", "not measured"]


def test_a_comparison_that_is_passed_back_gives_the_measurements():
    compared = compare_with_stakes(MAP, SURVEYS)
    again = compare_with_stakes(MAP, compared.set_geometry(as_points(SURVEYS).geometry))
    assert again.measured.tolist() == pytest.approx([40, 40])


def test_a_point_is_never_a_total():
    stakes = as_points(SPEEDS.assign(name=["Min", "Max"]))
    assert compare_with_stakes(MAP, stakes).name.tolist() == ["Min", "Max"]


@pytest.mark.parametrize(
    ("stakes", "message"),
    [
        (SPEEDS.assign(speed=[40, -40]), "row 2: the stake 2"),
        (SURVEYS.assign(end=[END, pd.NaT]), "row 2: the stake 2"),
        (as_points(SPEEDS).set_crs(32633, allow_override=True), "no stake within"),
        (as_points(SPEEDS).set_crs(None, allow_override=True), "no CRS"),
    ],
)
def test_a_fault_is_refused_as_in_a_file(stakes, message):
    with pytest.raises(StakeError, match=message):
        compare_with_stakes(MAP, stakes)
