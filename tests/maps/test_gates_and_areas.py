"""Flux and means of a channel whose integrals are known."""

import geopandas as gpd
import numpy as np
import pytest
from known_flow import CENTRE, line, make_channel, make_flow, point, with_years

import gdiv
from gdiv.maps.field import ProductError

GATE = line((0, -450), (0, 450))
#: Mean speed times width times a thickness of 100 m, and the default depth factor.
FLUX = 0.9 * 40 * 600 * 100


def test_the_flux_does_not_depend_on_the_course_of_a_gate(tmp_path):
    gates = {
        "straight": GATE,
        "bent": line((-400, -900), (300, 0), (0, 900)),
        "reversed": GATE.reverse(),
        "half": line((0, 0), (0, 450)),
    }
    shapes = gpd.GeoDataFrame({"Name": list(gates)}, geometry=list(gates.values()), crs=32632)
    shapes.to_crs(4326).to_file(tmp_path / "gates.gpkg")
    table = make_channel().gdiv.flux(tmp_path / "gates.gpkg", 100)
    np.testing.assert_allclose(table.flux / FLUX, [1, 1, -1, 0.5], rtol=0.003)
    assert list(table.name) == list(gates) and list(table.spans_ice) == [True, True, True, False]


def test_each_year_has_a_flux_with_the_errors_of_velocity_and_thickness():
    table = gdiv.annual_velocity(with_years(make_channel())).gdiv.flux(GATE, 112.5, 22.5, 0.8)
    np.testing.assert_allclose(table.flux / FLUX, [1.2, 1, 0.8], rtol=0.003)
    np.testing.assert_allclose(table.flux_error, np.hypot(2 * 600 * 90, table.flux / 5), rtol=0.003)
    assert list(table.year) == [2021, 2022, 2023]


def test_a_thickness_may_be_a_raster_on_another_grid(tmp_path):
    wedge = make_flow(lambda x, y: (100 + x / 10, 0 * y), lambda x, y: x == x).vx
    wedge = wedge.rio.reproject(4326, nodata=-9999)
    wedge.rio.to_raster(tmp_path / "thickness.tif")
    for thickness in (wedge, tmp_path / "thickness.tif"):
        table = make_channel().gdiv.flux(line((500, -450), (500, 450)), thickness)
        assert table.flux[0] == pytest.approx(1.5 * FLUX, rel=0.01)


def test_lengths_are_those_on_the_ground():
    polar = make_channel().gdiv.reproject(3413, 5)  # whose scale is 1.13 here
    assert polar.gdiv.flux(gpd.GeoSeries([GATE], crs=32632), 100).flux[0] == pytest.approx(
        FLUX, 0.01
    )
    means = polar.gdiv.area_means()
    assert means.area[0] == pytest.approx(1.2, 0.03) and means.covered[0] > 0.99


def test_a_small_gap_raises_the_error_and_a_wide_one_leaves_no_flux():
    channel = make_channel()
    channel.vx[47:53] = np.nan
    row = channel.gdiv.flux(GATE, 100).iloc[0]
    assert (row.flux, row.covered) == pytest.approx((FLUX, 0.9), rel=0.003)
    assert row.error_from_velocity == pytest.approx(90 * (2 * 600 + 50 * 60), rel=0.01)
    channel.vx[40:60] = np.nan
    with pytest.warns(UserWarning, match="no flux for gate 1"):
        assert np.isnan(channel.gdiv.flux(GATE, 100).flux[0])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ((GATE, -1), "number from 0"),
        ((GATE, "missing.tif"), "thickness missing.tif could not be read"),
        ((GATE, 100, 0, 80), "at most 1"),
        ((line((0, 400), (90, 400)), 100), "does not cross the ice"),
        ((point(0, 0), 100), "no linestrings"),
    ],
)
def test_a_wrong_argument_states_its_fix(arguments, message):
    with pytest.raises(ValueError, match=message):
        make_channel().gdiv.flux(*arguments)


def test_a_mean_counts_only_the_trusted_ice_and_states_its_gaps_and_doubts():
    channel = make_channel()
    channel.vx[:, 100:125] = np.nan
    channel["flags"][:, 125:150] |= 1024
    channel.vx[:, 125:150] = 0
    row = channel.gdiv.area_means(line((0, -900), (2000, 900)).envelope).iloc[0]
    found = row[["v", "vx", "area", "covered", "doubted"]].tolist()
    assert found == pytest.approx([40, 40, 0.6, 0.75, 1 / 3], rel=0.002)
    assert row.v_error == 2, "without a correlation length, errors do not cancel"
    with pytest.raises(ProductError, match="no pixel of ice"):
        channel.gdiv.area_means(point(0, 450).buffer(20))


def test_the_errors_of_a_stack_cancel_only_beyond_its_resolution():
    stack = with_years(make_channel())
    assert stack.gdiv.area_means(point(0, 0).buffer(100)).v_error[0] == pytest.approx(2)
    whole = stack.gdiv.area_means().iloc[0]
    assert 0.6 < whole.v_error < 1
    ice = stack.where(abs(stack.y - CENTRE[1]) < 300)
    masked = ice.gdiv.area_means().iloc[0]
    assert (masked.v, masked.v_error) == pytest.approx((whole.v, whole.v_error), rel=1e-3)


def test_the_default_flux_covers_ice_that_slides_and_ice_that_does_not():
    channel = make_channel()
    row = channel.gdiv.flux(GATE, 100).iloc[0]
    for factor in (0.8, 1):
        known = channel.gdiv.flux(GATE, 100, depth_factor=factor).iloc[0]
        assert abs(row.flux - known.flux) == pytest.approx(row.error_from_sliding, rel=1e-3)
        assert known.error_from_sliding == 0 and row.flux_error > row.error_from_sliding
