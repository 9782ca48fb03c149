"""Directions on other grids and towards true north, compared with positions on the ellipsoid."""

import numpy as np
import pytest
import xarray as xr
from pyproj import Geod, Transformer
from yearly_maps import make_stack, make_years

import gdiv
from gdiv.maps.flags import FLAGS
from gdiv.maps.reprojection import reproject_velocity, rotate_to_true_north

GEOD = Geod(ellps="WGS84")


def uniform_velocity(crs, left, top, vx, vy):
    axes = {"y": top - 10.0 * np.arange(20), "x": left + 10.0 * np.arange(20)}
    ones = xr.DataArray(np.ones((20, 20)), coords=axes, dims=("y", "x"))
    errors = {"vx_error": 3 * ones, "vy_error": 4 * ones}
    return xr.Dataset({"vx": vx * ones, "vy": vy * ones, **errors}).rio.write_crs(crs)


@pytest.mark.parametrize(
    ("crs", "left", "top"),
    [
        ("EPSG:32632", 740000.0, 8890000.0),  # far from the zone's meridian: 8° of convergence
        ("EPSG:32718", 620000.0, 4400000.0),
        ("EPSG:3031", -1600000.0, -300000.0),
    ],
)
def test_direction_agrees_with_a_geodesic(crs, left, top):
    rotated = uniform_velocity(crs, left, top, 30.0, 40.0).gdiv.to_true_north()
    to_degrees = Transformer.from_crs(crs, 4326, always_xy=True)
    start = to_degrees.transform(left, top)
    end = to_degrees.transform(left + 30.0, top + 40.0)
    azimuth = GEOD.inv(*start, *end)[0]
    corner = rotated.isel(y=0, x=0)
    direction = np.degrees(np.arctan2(corner.v_east, corner.v_north))
    assert float(direction) == pytest.approx(azimuth, abs=0.01)
    assert float(np.hypot(corner.v_east, corner.v_north)) == pytest.approx(50.0)


def test_errors_are_rotated_with_their_components():
    """At 90° E on Antarctica's polar grid, true east points down the map."""
    rotated = rotate_to_true_north(uniform_velocity("EPSG:3031", 2e6, 90.0, 10.0, 0.0))
    corner = rotated.isel(y=9, x=9)
    assert float(corner.v_north) == pytest.approx(10.0, abs=0.01)
    assert float(corner.v_east_error) == pytest.approx(4.0, abs=0.01)
    assert float(corner.v_north_error) == pytest.approx(3.0, abs=0.01)


def test_a_reprojected_velocity_keeps_its_true_direction():
    """On the Alps' common grid and on a polar grid, with pixels that are larger or smaller."""
    velocity = uniform_velocity("EPSG:32632", 340000.0, 5090000.0, 30.0, 40.0)
    expected = rotate_to_true_north(velocity).mean()
    for crs, resolution in ((3035, 50), (3413, 5)):
        found = reproject_velocity(velocity, crs, resolution)
        assert found.rio.crs.to_epsg() == crs and abs(found.rio.resolution()[0]) == resolution
        again = rotate_to_true_north(found).mean()
        for name in ("v_east", "v_north"):
            assert float(again[name]) == pytest.approx(float(expected[name]), rel=0.01), crs
        assert 3 <= float(found.vx_error.median()) <= 4
        np.testing.assert_allclose(found.v, np.hypot(found.vx, found.vy))
    alone = reproject_velocity(velocity[["vx", "vy"]], 3035, 50)
    assert set(alone.data_vars) == {"v", "vx", "vy"}


@pytest.mark.parametrize(
    ("crs", "resolution", "message"), [(4326, 10, "projected CRS"), (3413, 0, "between 0 and 200")]
)
def test_an_impossible_grid_is_refused(crs, resolution, message):
    with pytest.raises(ValueError, match=message):
        uniform_velocity("EPSG:3031", 2e6, 90.0, 10.0, 0.0).gdiv.reproject(crs, resolution)


@pytest.mark.slow
@pytest.mark.parametrize("resolution", [5, 40])
def test_a_reprojected_stack_keeps_its_years_and_their_flags(resolution):
    stack = make_stack()
    stack["flags_2021"][:, ::2] = FLAGS["filled"]
    stack["flags_2021"][:, 1::2] = FLAGS["stationary"]
    stack["vx_2022"][:] = np.nan
    on_grid = stack.gdiv.reproject(3413, resolution)
    assert on_grid.date_end == "2023-09-10" and set(on_grid) == set(stack)
    years = gdiv.annual_velocity(on_grid).isel({axis: on_grid.sizes[axis] // 2 for axis in "xy"})
    assert years.v.values == pytest.approx([30, np.nan, 80], rel=1e-3, nan_ok=True)
    assert np.array_equal(years.start, make_years().start) and years.vy[0] > 15
    both = FLAGS["filled"] + FLAGS["stationary"]
    assert years["flags"].values.tolist() == [both, FLAGS["no_vector"], 0]
