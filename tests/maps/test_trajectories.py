"""Paths through flows that can be integrated by hand."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
from known_flow import line, make_channel, make_flow, point

from gdiv.maps.field import ProductError


def test_travel_time_and_its_error_in_a_flow_that_accelerates():
    velocity = make_flow(lambda x, y: (20 + 0.05 * x, 0 * y))
    path = velocity.gdiv.paths(point(0, 0), to=line((804, -99), (804, 99))).iloc[0]
    assert path.ends == "line" and path["length"] == pytest.approx(804, abs=0.1)
    assert path.years == pytest.approx(np.log(60.2 / 20) / 0.05, rel=1e-3)
    assert path.years_error == pytest.approx(2 / 0.05 * (1 / 20 - 1 / 60.2), rel=1e-3)
    assert path.sideways_error == pytest.approx(2 * path.years)
    past = velocity.gdiv.paths(point(804, 0), path.years, upstream=True).iloc[0]
    assert past.ends == "time" and shapely.get_point(past.geometry, -1).distance(point(0, 0)) < 0.5


def test_vectors_that_follow_the_ice_for_a_year_do_not_cut_a_bend():
    def chords(x, y):
        shift = (x + 1j * y) * (np.exp(0.1j) - 1)
        return shift.real, shift.imag

    velocity = make_flow(chords, lambda x, y: np.hypot(x, y) < 480).assign_attrs(travel_years=1.0)
    path = velocity.gdiv.paths(point(300, 0), years=10 * np.pi).geometry[0]
    assert shapely.get_point(path, -1).distance(point(-300, 0)) < 2  # uncorrected, 44 m


def test_each_path_states_why_it_ends():
    velocity = make_channel()
    velocity.vx[35:45, 180:] = np.nan
    velocity.vx[55:65, 180:] = 1
    velocity["flags"][25:35, 180:] = 16
    velocity["flags"][45:55, 180:] = 1024
    starts = [*(point(600, y) for y in (0, 100, -100, 200)), point(900, 100)]
    paths = velocity.gdiv.paths(gpd.GeoSeries(starts, crs=32632))
    assert list(paths.ends) == ["edge of the map", "no vector", "stalls", "margin", "no vector"]
    np.testing.assert_allclose(paths["length"], [400, 200, 200, 200, 0], atol=1)
    np.testing.assert_allclose(paths.doubted, [0.5, 0, 0, 0, 0], atol=0.01)
    with pytest.raises(ProductError, match=r"start 1 .*not on ice; .*CRS"):
        velocity.gdiv.paths(point(0, 400))
    with pytest.raises(ProductError, match="upstream=True"):
        velocity.gdiv.paths(point(0, 0), years=-5)
