"""Flux and means of a channel whose integrals are known, also from the maps of other people."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
import xarray as xr
from known_flow import CENTRE, line, make_channel, make_flow, point
from yearly_maps import slowing_channel

import gdiv
from gdiv.jobs.output_folder import Replaced, write_outputs
from gdiv.maps.field import ProductError
from gdiv.maps.uncertainty import Correlation, error_of_mean
from gdiv.stack.summary import Errors, with_change

GATE = line((0, -450), (0, 450))
#: Mean speed times width times a thickness of 100 m, and the default depth factor.
FLUX = 0.9 * 40 * 600 * 100
ERRORS = Errors(np.full(3, 0.01), 0.1)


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
    table = gdiv.annual_velocity(slowing_channel()).gdiv.flux(GATE, 112.5, 22.5, 0.8)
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
        ((GATE, "missing.tif"), "thickness missing.tif .*read"),
        ((GATE, 100, 0, 80), "at most 1"),
        ((line((0, 400), (90, 400)), 100), "not cross"),
        ((point(0, 0), 100), "no linestrings"),
        ((line((0, 0), (0, 0)), 100), "two distinct points"),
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


def test_the_default_flux_covers_ice_that_slides_and_ice_that_does_not():
    channel = make_channel()
    row = channel.gdiv.flux(GATE, 100).iloc[0]
    for factor in (0.8, 1):
        known = channel.gdiv.flux(GATE, 100, depth_factor=factor).iloc[0]
        assert abs(row.flux - known.flux) == pytest.approx(row.error_from_sliding, rel=1e-3)
        assert known.error_from_sliding == 0 and row.flux_error > row.error_from_sliding


def make_map(value, **attributes):
    return xr.full_like(make_channel().v, value).drop_attrs(deep=False).assign_attrs(attributes)


def test_a_hidden_middle_widens_the_error_of_its_year_but_keeps_its_mean():
    stack = slowing_channel()
    for name in ("v_2023", "vx_2023"):
        stack[name][35:65] = np.nan
    with pytest.warns(UserWarning, match="hidden in 2023"):
        means = gdiv.annual_velocity(stack).gdiv.area_means()
    assert means.v.values == pytest.approx([48, 40, 32], abs=0.1)
    assert means.v_error[2] > 1.5 * means.v_error[0]
    stated = gdiv.annual_velocity(with_change(stack, ERRORS, 0.3, 1.2))
    assert stated.glacier_speed_error[2] > 3 * stated.glacier_speed_error[0]


def test_large_pixels_keep_the_margins():
    coarse = make_channel().gdiv.reproject(32632, 110)
    assert coarse.gdiv.flux(GATE, 100).flux[0] == pytest.approx(FLUX, rel=0.05)


@pytest.mark.parametrize(
    ("value", "attributes"),
    [(1000, {"scale_factor": 0.1}), (328.084, {"units": "feet"})],
)
def test_a_thickness_has_its_scale_its_unit_and_its_bare_voids(value, attributes, tmp_path):
    thickness = make_map(value, **attributes)
    thickness[50] = -9999
    thickness.rio.to_raster(tmp_path / "thickness.tif")
    for source in (thickness, thickness.T.sortby("y"), tmp_path / "thickness.tif"):
        row = make_channel().gdiv.flux(GATE, source).iloc[0]
        assert row.flux == pytest.approx(FLUX, rel=0.005) and 0.9 < row.covered < 1


def test_moving_ice_without_a_thickness_has_no_flux():
    thickness = make_map(100)
    thickness[50:] = 0
    with pytest.warns(UserWarning, match="thickness"):
        assert np.isnan(make_channel().gdiv.flux(GATE, thickness).flux[0])


@pytest.mark.slow
@pytest.mark.parametrize("rises", [True, False])
def test_the_file_of_a_model_is_read_the_right_way_up(rises, tmp_path):
    thickness = make_map(100)
    thickness[50:] = 300
    model = xr.Dataset({"thk": thickness, "other_thickness": 2 * thickness})
    model = model.drop_vars("spatial_ref").drop_encoding().drop_attrs().sortby("y", rises)
    model.assign_attrs(pyproj_srs="EPSG:32632").to_netcdf(tmp_path / "model.nc")
    north = line((0, 0), (0, 450))
    with pytest.raises(ValueError, match=r"other_thickness.*model\.nc/NAME"):
        make_channel().gdiv.flux(north, tmp_path / "model.nc")
    flux = make_channel().gdiv.flux(north, tmp_path / "model.nc" / "thk").flux[0]
    assert flux == pytest.approx(FLUX / 2, rel=0.02)


@pytest.mark.parametrize(("unit", "value"), [("m d-1", 0.1), ("km/a", 0.036525), ("ma-1", 36.525)])
def test_a_published_velocity_is_converted(unit, value):
    published = xr.Dataset({"vx": make_map(value, units=unit), "vy": make_map(0, units=unit)})
    published.vx[:9] = -32767
    assert published.gdiv.area_means().v[0] == pytest.approx(36.525)


def test_every_feature_has_one_row_with_its_own_columns():
    halves = shapely.MultiLineString([line((0, -450), (0, 0)), line((0, 450), (0, 1))])
    cases = {
        "flux": ([halves, line((0, 400), (90, 400))], [100], "flux", FLUX),
        "area_means": ([GATE.buffer(50), point(0, 450).buffer(20)], [], "v", 40),
        "paths": ([point(0, 0), point(0, 450)], [2], "length", 100),
    }
    for method, (shapes, arguments, column, expected) in cases.items():
        columns = {"glac_name": ["A", "B", None], "rgi_id": ["1", "2", "3"]}
        features = gpd.GeoDataFrame(columns, geometry=[None, *shapes], crs=32632)
        with pytest.warns(UserWarning, match="geometry|ice"):
            table = getattr(make_channel().gdiv, method)(features, *arguments)
        assert list(table.name) == ["A", "B", "3"] and list(table.rgi_id) == columns["rgi_id"]
        assert list(table[column]) == pytest.approx([np.nan, expected, np.nan], 0.01, nan_ok=True)
        assert list(table.reason == "") == [False, True, False]


@pytest.mark.slow
def test_an_export_leaves_with_its_result_and_a_users_copy_is_named(tmp_path, capsys):
    def write(content):
        write_outputs(Replaced(tmp_path), {"v.tif": content}, content)

    write("first")
    make_channel().assign_attrs(source="gdiv 1").gdiv.export("oggm", tmp_path / "oggm.nc")
    (tmp_path / "model.nc").write_bytes((tmp_path / "oggm.nc").read_bytes())
    (tmp_path / "own.nc").write_text("not an export")
    write("first")
    assert (tmp_path / "oggm.nc").exists()
    write("second")
    assert {path.name for path in tmp_path.glob("*.nc")} == {"model.nc", "own.nc"}
    assert list(tmp_path.glob("replaced/*/oggm.nc"))
    assert "model.nc" in capsys.readouterr().out


def test_a_thickness_may_be_a_variable_of_a_dataset():
    velocity = make_channel()
    maps = xr.Dataset({"topo": make_map(3000), "thk": make_map(100)})
    for given in (maps, maps[["thk"]].rename(thk="band_data")):
        assert velocity.gdiv.flux(GATE, given).flux.item() == pytest.approx(FLUX, rel=0.01)
    for wrong in (maps.rename(thk="other"), maps.thk.values, None):
        with pytest.raises(ProductError, match="thickness"):
            velocity.gdiv.flux(GATE, wrong)


def test_an_error_map_that_ends_within_the_gate_is_named():
    velocity = make_channel()
    with pytest.warns(UserWarning, match="thickness_error"):
        row = velocity.gdiv.flux(GATE, 100, make_map(20)[:45])
    assert row.error_from_thickness.item() == pytest.approx(FLUX / 5, rel=0.01)


@pytest.mark.filterwarnings("ignore:Nodata value not found")  # rioxarray
def test_clipping_leaves_the_ice_within_the_clip():
    stack = slowing_channel()
    half = gpd.GeoSeries([shapely.Point(CENTRE).buffer(450)], crs=32632)
    clipped = stack.rio.clip(half)
    assert not gdiv.is_trusted(clipped["flags"])[clipped.vx.isnull()].any()
    found, wanted = clipped.gdiv.area_means().iloc[0], stack.gdiv.area_means(half).iloc[0]
    assert found.covered == 1 and found["area"] == pytest.approx(wanted["area"], rel=0.01)


def test_errors_cancel_only_beyond_the_resolution_and_a_tenth_of_their_variance_never():
    assert 0.6 < slowing_channel().gdiv.area_means().v_error[0] < 1
    assert error_of_mean(np.full(300, 2.0), 10, Correlation(200)) == pytest.approx(2)
    # A square kilometre has 31.8 discs of 100 m, which leave 0.34 beside the common 0.63.
    assert error_of_mean(np.full((100, 100), 2.0), 10, Correlation(100)) == pytest.approx(
        0.72, abs=0.005
    )
