"""Centrelines and profiles of glaciers whose shape is known."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
from known_flow import CENTRE, FACTORS, line, make_channel, make_flow, point, with_years

import gdiv
from gdiv.maps.field import ProductError


def corners(lines):
    return (shapely.get_coordinates(lines) - CENTRE).T


@pytest.mark.parametrize("sign", [1, -1])
def test_the_centreline_follows_a_winding_valley_down_the_flow(sign):
    velocity = make_flow(
        lambda x, y: (sign * 30 + 0 * x, sign * 20 * np.cos(x / 300)),
        lambda x, y: abs(y - 200 * np.sin(x / 300)) < 150,
    )
    x, y = corners(velocity.gdiv.centreline())
    assert sign * x[0] < -950 and sign * x[-1] > 950
    assert abs(y - 200 * np.sin(x / 300))[abs(x) < 800].max() < 25


def test_the_centreline_crosses_a_dead_tongue_and_a_point_selects_a_tributary():
    def flow(x, y):
        in_trunk = y < -200
        return 40.0 * (in_trunk & (x < 600)), -20.0 * ~in_trunk

    velocity = make_flow(
        flow, lambda x, y: (abs(y + 320) < 120) | ((abs(x - 300) < 80) & (y > -320))
    )
    x, y = corners(velocity.gdiv.centreline())
    assert x[0] < -950 and x[-1] > 950 and y.max() < -200
    # From low in the tributary, the way up the trunk would be longer than that to its own head.
    x, y = corners(velocity.gdiv.centreline(through=point(300, -120)))
    assert y[0] > 450 and x[-1] > 950 and x.min() > 200


def test_a_profile_has_the_speed_of_each_year_and_none_of_the_ground():
    stack = with_years(make_channel())
    across = gpd.GeoSeries([line((0, -400), (0, 700))], crs=32632).to_crs(4326)
    profile = stack.sortby("y").chunk().gdiv.profile(across, step=7)
    y = profile.distance.values - 400
    inner = abs(y) < 290
    expected = np.outer(list(FACTORS.values()), 50 * (1 - (y[inner] / 300) ** 4))
    np.testing.assert_allclose(gdiv.annual_velocity(profile).v[:, inner], expected, atol=0.15)
    np.testing.assert_allclose(profile.v_error[inner], 2)
    assert profile.v[abs(y) > 301].isnull().all() and (profile["flags"][abs(y) > 301] > 0).all()
    years = gdiv.annual_velocity(stack).gdiv.profile()
    np.testing.assert_allclose(years.v.median("distance"), [60, 50, 40], rtol=0.01)


def test_requests_without_an_answer_state_the_fix():
    channel = make_channel()
    with pytest.raises(ProductError, match="no direction"):
        make_flow(lambda x, y: (1 + 0 * x, 0 * y)).gdiv.centreline()
    with pytest.raises(ProductError, match="with an outline"):
        channel.drop_vars("flags").gdiv.centreline()
    with pytest.raises(ProductError, match="one point on the ice"):
        channel.gdiv.centreline(point(0, 450))
    with pytest.raises(ProductError, match="does not cross the ice; check its CRS"):
        channel.gdiv.profile(shapely.LineString([(11.3, 46.0), (11.4, 46.0)]))
    with pytest.raises(ProductError, match="square pixels"):
        channel.isel(x=slice(None, None, 2)).gdiv.profile()


def test_the_centreline_prefers_a_dead_tongue_to_a_longer_tributary_of_unknown_flow():
    def is_ice(x, y):
        trunk = (abs(y + 350) < 100) & (x < 950)
        return trunk | ((abs(x - 400) < 60) & (y > -350)) | ((y > 380) & (x < 400))

    velocity = make_flow(lambda x, y: (40.0 * ((y < -250) & (x < 400)), 0 * y), is_ice)
    x, y = corners(velocity.gdiv.centreline())
    assert x[-1] > 900 and y.max() < -250
