"""Motion against the slope is flagged."""

import numpy as np
import pytest
import xarray as xr

from gdiv.stack.slope import find_slope, is_uphill


def make_uniform(vx, vy, error=2.0, size=240):
    still = xr.DataArray(np.zeros((size, size)), dims=("y", "x"))
    return xr.Dataset({"vx": still + vx, "vy": still + vy, "v_error": still + error})


def find_uphill(velocity, elevation):
    return is_uphill(velocity, find_slope(elevation, spacing=10.0))


def falling_towards(azimuth, size=240, spacing=10.0, slope=0.2):
    """Plane that slopes down towards an azimuth, degrees clockwise from north."""
    rows, columns = np.indices((size, size)) * spacing
    east, north = np.sin(np.radians(azimuth)), np.cos(np.radians(azimuth))
    return 2000 - slope * (columns * east - rows * north)


@pytest.mark.slow
@pytest.mark.parametrize("azimuth", range(0, 360, 30))
def test_motion_against_the_slope_is_flagged_in_every_direction(azimuth):
    elevation = falling_towards(azimuth)
    for deviation, expected in ((0, False), (80, False), (100, True), (180, True)):
        angle = np.radians(azimuth + deviation)
        velocity = make_uniform(40 * np.sin(angle), 40 * np.cos(angle))
        # Near the frame, smoothing flattens the terrain.
        found = find_uphill(velocity, elevation)[90:-90, 90:-90]
        assert (found == expected).all(), (azimuth, deviation)


def test_slow_ice_flat_ground_and_unknown_ground_are_not_flagged():
    uphill = make_uniform(-40.0, 0.0)
    steep = falling_towards(90)
    assert find_uphill(uphill, steep)[:, 30:-30].all()
    assert not find_uphill(make_uniform(-5.0, 0.0), steep).any()
    assert not find_uphill(uphill, falling_towards(90, slope=0.02)).any()
    holes = np.where(np.arange(240) < 40, np.nan, steep)
    found = find_uphill(uphill, holes)
    assert not found[:, :40].any() and found[:, 120:-30].all()
