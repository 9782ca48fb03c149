"""Numbers that a user would quote, on a channel whose integrals are known."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
import xarray as xr
from known_flow import line, make_channel, point, with_years

import gdiv
from gdiv.jobs.output_folder import write_outputs
from gdiv.jobs.replaced import Replaced
from gdiv.maps.field import Field
from gdiv.maps.flags import DOUBTS, FLAGS, share_flagged
from gdiv.maps.headline import find_headline
from gdiv.stack.statement import Errors, with_change
from gdiv.stack.verdict import give_verdict

GATE = line((0, -450), (0, 450))
FLUX = 0.9 * 40 * 600 * 100
ERRORS = Errors(np.full(3, 0.01), 0.1)


def make_map(value, **attributes):
    return xr.full_like(make_channel().v, value).drop_attrs(deep=False).assign_attrs(attributes)


@pytest.mark.slow
@pytest.mark.parametrize("doubt", DOUBTS)
def test_every_doubt_counts_in_the_mean_the_years_and_the_verdict(doubt):
    channel = make_channel()
    for name in ("v", "vx"):
        channel[name][:, :100] = 0
    channel["flags"][:, :100] |= FLAGS[doubt]
    stack = with_change(with_years(channel), ERRORS, 0.3, 1.2)
    headline = find_headline(Field(stack))
    series = gdiv.annual_velocity(stack).glacier_speed
    assert (headline.speed, float(series.mean())) == pytest.approx((40, 40), abs=0.1)
    assert headline.share == share_flagged(stack)[doubt] == 0.5
    assert not give_verdict(stack, None) and give_verdict(stack.isel(x=slice(105)), None)


def test_a_change_is_given_in_metres_and_in_per_cent_of_the_first_year():
    stack = with_years(make_channel(), {2021: 1.6, 2022: 1.0, 2023: 0.4})
    change = with_change(stack, ERRORS, 0.3, 1.2).change
    assert "48.0 ± 0.6 m/yr" in change and "75 % of the speed in 2021" in change


def test_a_hidden_middle_widens_the_error_of_its_year_but_keeps_its_mean():
    stack = with_years(make_channel())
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
    [(1000, {"scale_factor": 0.1}), (0.1, {"units": "km"}), (328.084, {"units": "feet"})],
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


@pytest.mark.parametrize(("unit", "value"), [("m d-1", 0.1), ("km/a", 0.036525), ("m/y", 36.525)])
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
