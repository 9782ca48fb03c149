"""Read stakes as they are surveyed."""

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import pytest

from gdiv.checks.stake_files import read_stakes
from gdiv.checks.surveys import StakeError, surveyed_ends

#: One stake that moves 30 m to the east and 40 m to the south in two years.
LON, LAT = 6.94, 45.9
EARTH = pyproj.Geod(ellps="WGS84")
END = EARTH.fwd(LON, LAT, np.degrees(np.arctan2(30, -40)), 50)[:2]
DATES = {"name": "A", "start": "2019-09-15", "end": "2021-09-14T12:00"}


def project(crs):
    """Start and end of the stake in a CRS."""
    transformer = pyproj.Transformer.from_crs(4326, crs, always_xy=True)
    return np.array(transformer.transform(LON, LAT)), np.array(transformer.transform(*END))


def forms():
    """The same survey in every accepted form."""
    degrees = {"lon": LON, "lat": LAT}
    yield degrees | {"end_lon": END[0], "end_lat": END[1]}
    yield degrees | {"v_east": 15, "v_north": -20}
    # The axes of polar stereographic are turned by 52 degrees here; EPSG:2263 is in feet.
    for crs in (32632, 2056, 3413, 2263):
        start, end = project(crs)
        position = {"x": start[0], "y": start[1], "crs": f"EPSG:{crs}"}
        yield position | {"end_x": end[0], "end_y": end[1]}
        dx, dy = 50 * (end - start) / np.hypot(*(end - start))
        yield position | {"dx": dx, "dy": dy}
        yield position | {"vx": dx / 2, "vy": dy / 2}
        yield degrees | {"vx": dx / 2, "vy": dy / 2} | ({} if crs == 32632 else {"epsg": crs})


def read(row, folder, glacier, **options):
    pd.DataFrame([DATES | row]).to_csv(folder / "stakes.csv", index=False, **options)
    return read_stakes(folder, glacier)


@pytest.mark.slow
@pytest.mark.parametrize("row", list(forms()), ids=lambda row: "-".join(row))
def test_every_form_gives_the_same_survey(row, tmp_path, glacier):
    stakes = read(row, tmp_path, glacier)
    (stake,) = stakes.itertuples()
    assert [stake.v_east, stake.v_north, stake.speed] == pytest.approx([15, -20, 25], abs=0.01)
    assert (stake.year, stake.start) == (2021, pd.Timestamp("2019-09-15"))
    end = np.ravel(surveyed_ends(stakes.to_crs(3857), 32632))
    assert end == pytest.approx(project(32632)[1], abs=0.02)


def test_a_spreadsheet_and_a_vector_file_give_the_same_survey(tmp_path, glacier):
    start, end = project(2056)
    ends = {"end_x": end[0], "end_y": end[1]}
    row = {"start": "15.9.2019", "x": start[0], "y": start[1], "crs": 2056} | ends
    table = read(row, tmp_path, glacier, sep=";", decimal=",")
    points = gpd.points_from_xy(start[:1], start[1:], crs=2056)
    gpd.GeoDataFrame([DATES | ends], geometry=points).to_file(tmp_path / "stakes.geojson")
    for stakes in (table, read_stakes(tmp_path, glacier)):
        assert [*stakes.v_east, *stakes.v_north] == pytest.approx([15, -20], abs=0.01)


def test_a_stake_that_was_not_found_again_keeps_its_row(tmp_path, glacier):
    stakes = read({"lon": LON, "lat": LAT, "end_lon": None, "end_lat": None}, tmp_path, glacier)
    assert stakes.name.tolist() == ["A"] and stakes.speed.isna().all()


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"start": "03/04/2019"}, "stake A has the start '03/04/2019', .* YYYY-MM-DD"),
        ({"end": "2021-02-30"}, "stake A has the end '2021-02-30'"),
        ({"end": "2021"}, "stake A has the end '2021'"),
        ({"end": "2018-09-15"}, "stake A, .* does not end after it starts"),
        ({"vy": "south"}, "cell G2: the stake A has the vy 'south', which is not a number"),
        ({"end_x": 340000, "end_y": 5085000}, "check the unit and CRS of end_x and end_y"),
        ({"crs": "Swiss"}, "the crs 'Swiss' .* such as EPSG:2056"),
    ],
)
def test_faults_are_named_with_their_stake(change, message, tmp_path, glacier):
    with pytest.raises(StakeError, match=message):
        read({"lon": LON, "lat": LAT, "vx": 1, "vy": 1} | change, tmp_path, glacier)


def test_coordinates_in_metres_need_their_crs(tmp_path, glacier):
    with pytest.raises(StakeError, match="columns x, y and crs"):
        read({"x": 340000, "y": 5085000, "vx": 1, "vy": 1}, tmp_path, glacier)
