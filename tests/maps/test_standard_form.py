"""A velocity in another unit gives the same results; one on other axes is refused."""

from contextlib import nullcontext

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rioxarray
import xarray as xr
from known_flow import CENTRE, line, make_channel, point
from yearly_maps import slowing_channel, with_time_axis

import gdiv
from gdiv.base.errors import InputError
from gdiv.maps.units import in_metres_per_year

GATE = gpd.GeoSeries([line((0, -450), (0, 450))], crs=32632)
STAKES = gpd.GeoDataFrame(
    {"name": ["A"], "year": [2021], "speed": [60.0]}, geometry=[point(0, 0)], crs=32632
)
SITES = pd.DataFrame([[*CENTRE, 50, 50, 0]], columns=["x", "y", "speed", "vx", "vy"])
POLAR = "EPSG:3413"


def per_day(velocity, ending=""):
    """Convert the speeds whose names have some ending, each with its attribute ``units``."""
    names = [name for name in velocity if name.startswith("v") and name.endswith(ending)]
    maps = {name: (velocity[name] / 365.25).assign_attrs(velocity[name].attrs) for name in names}
    for name, layer in maps.items():
        layer.attrs["units"] = "m/day/yr" if "trend" in name else "m/day"
    return velocity.assign(maps)


def read_image(figure):
    return figure.axes[0].images[-1].get_array().filled(np.nan)


def read_line(figure):
    return figure.axes[0].lines[0].get_ydata()


#: Functions of a stack, with the numbers that they give in m/yr.
READERS = {
    "series": lambda stack: stack.gdiv.series(GATE, thickness=100)[["value", "change_error"]],
    "years": lambda stack: gdiv.annual_velocity(stack)[["v", "v_change_error"]].to_dataarray(),
    "profile": lambda stack: stack.gdiv.profile(GATE)[["v_2021", "v_trend"]].to_dataarray(),
    "stakes": lambda stack: gdiv.compare_with_stakes(stack, STAKES)[["estimated", "error"]],
    "sites": lambda stack: gdiv.compare_with_sites(stack, SITES, stack.rio.crs),
    "truth": lambda stack: gdiv.compare_with_truth(stack, stack * 0, stack["flags"].values == 0)[
        "rmse"
    ],
}
SLOW_READERS = {
    "reproject": lambda stack: stack.gdiv.reproject(POLAR, 50)[
        ["v_2021", "v_trend"]
    ].to_dataarray(),
    "map": lambda stack: read_image(gdiv.figures.plot_speed_map(stack)),
    "errors": lambda stack: read_image(gdiv.figures.plot_velocity(stack)),
    "trend": lambda stack: read_image(gdiv.figures.plot_trend(stack)),
    "row": lambda stack: read_image(gdiv.figures.plot_maps({"a": stack}, stack["flags"] == 0)),
    "in time": lambda stack: read_line(gdiv.figures.plot_speed_in_time(stack)),
}
EVERY_READER = pytest.mark.parametrize(
    "read",
    [pytest.param(read, id=name) for name, read in READERS.items()]
    + [pytest.param(read, id=name, marks=pytest.mark.slow) for name, read in SLOW_READERS.items()],
)


@EVERY_READER
def test_a_stack_in_metres_per_day_gives_the_same_numbers(read):
    stack = slowing_channel()
    np.testing.assert_allclose(read(per_day(stack)), read(stack), rtol=1e-4, atol=1e-4)


def test_each_year_has_its_own_unit():
    years = gdiv.annual_velocity(per_day(slowing_channel(), "_2022"))
    assert years.v.max(["y", "x"]).values == pytest.approx([60, 50, 40])
    assert years.v.units == "meter/year"


def test_the_years_of_an_earlier_format_are_converted():
    stack = with_time_axis(slowing_channel())
    stack["annual_v"] = (stack.annual_v / 1000).assign_attrs(units="km/a")
    assert gdiv.annual_velocity(stack).v.max(["y", "x"]).values == pytest.approx([60, 50, 40])


def test_a_converted_profile_is_drawn_in_metres_per_year():
    profile = per_day(slowing_channel().gdiv.profile(GATE))
    drawn = read_line(gdiv.figures.plot_speed_along(profile))
    assert np.nanmax(drawn) == pytest.approx(50, abs=0.01)
    _, change, *_ = gdiv.figures.plot_profile_in_time(profile).axes
    assert change.collections[0].get_array().max() == pytest.approx(10, abs=0.01)


@pytest.mark.parametrize(
    ("unit", "factor"),
    [("m/day/yr", 365.25), ("m d-2", 365.25**2), ("cm a-1 per year", 0.01), ("km/yr²", 1000)],
)
def test_a_trend_has_two_units_of_time(unit, factor):
    trend = in_metres_per_year(xr.Dataset({"v_trend": ("x", [1.0], {"units": unit})})).v_trend
    assert trend.item() == pytest.approx(factor) and trend.units == "meter/year^2"


def test_an_unknown_unit_of_one_year_is_refused():
    stack = slowing_channel()
    stack.vx_2022.attrs["units"] = "pixel"
    with pytest.raises(InputError, match="'pixel' is unknown"):
        stack.gdiv.series()


@pytest.fixture(scope="module")
def resampled():
    return slowing_channel().rio.reproject(POLAR, resolution=10)


@pytest.mark.parametrize(
    "use",
    [
        lambda stack: stack.gdiv.flux(GATE, 100),
        lambda stack: stack.gdiv.to_true_north(),
        lambda stack: stack.gdiv.reproject(32632, 10),
        lambda stack: stack.gdiv.to_netcdf("unwritten.nc"),
        lambda stack: gdiv.annual_velocity(stack).sel(year=2021).gdiv.area_means(),
        lambda stack: gdiv.figures.plot_speed_map(stack),
        READERS["stakes"],
        READERS["truth"],
    ],
)
def test_components_that_were_resampled_without_rotation_are_refused(
    use, resampled, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match=r"axes of WGS 84 / UTM zone 32N.*\.gdiv\.reproject"):
        use(resampled)


@pytest.mark.slow
def test_files_and_reprojected_maps_record_their_axes(tmp_path):
    polar = make_channel().gdiv.reproject(POLAR, 10)
    assert polar.gdiv.flux(GATE, 100, depth_factor=1).flux[0] == pytest.approx(2.4e6, rel=0.03)
    polar.gdiv.to_geotiff(tmp_path)
    layers = {name: rioxarray.open_rasterio(tmp_path / f"{name}.tif")[0] for name in ("vx", "vy")}
    store = xr.open_zarr(polar.gdiv.to_zarr(tmp_path / "a.zarr"), decode_coords="all")
    for stored in (xr.Dataset(layers), store):
        with pytest.raises(InputError, match="axes of WGS 84 / NSIDC"):
            stored.odc.reproject(32632).gdiv.area_means()


@pytest.mark.parametrize("crs", [32632, 25832, 32732])
def test_another_grid_with_parallel_axes_is_accepted(crs):
    resampled = make_channel().rio.reproject(f"EPSG:{crs}", resolution=20)
    assert resampled.gdiv.area_means().vx[0] == pytest.approx(40, rel=0.02)


@pytest.mark.parametrize(
    ("unit", "factor"),
    [
        ("m/Jahr", 1),
        ("m a⁻¹", 1),
        ("Meters per year", 1),
        ("ft/yr", 0.3048),
        ("cm pro Tag", 3.6525),
        ("mms-1", 365.25 * 86.4),
        ("m/12 days", None),
        ("m a.s.l.", None),
        ("m", None),
    ],
)
def test_maps_and_stakes_read_a_unit_alike(unit, factor):
    velocity = make_channel()
    stated = velocity.assign(vx=xr.ones_like(velocity.vx).assign_attrs(units=unit))
    stakes = STAKES.assign(speed=f"0.5 {unit}")
    readers = (
        lambda: in_metres_per_year(stated).vx.values[0, 0],
        lambda: 2 * gdiv.compare_with_stakes(velocity, stakes).measured[0],
    )
    for read in readers:
        if factor is None:
            with pytest.raises(ValueError, match="unit"):
                read()
        else:
            assert read() == pytest.approx(factor, rel=1e-6)


def test_a_variable_of_the_user_may_have_any_unit():
    stack = slowing_channel()
    change = (100 * stack.v_2022 / stack.v_2021).assign_attrs(units="percent")
    assert stack.assign(v_change=change).gdiv.area_means().equals(stack.gdiv.area_means())


@pytest.mark.slow
@pytest.mark.parametrize("is_lazy", [False, True])
def test_files_and_maps_show_the_speed_of_edited_components(is_lazy, tmp_path):
    stack = slowing_channel()
    edited = stack.assign(vx=stack.vx - 8, vx_2022=stack.vx_2022 / 2)
    edited = edited.chunk() if is_lazy else edited
    with nullcontext() if is_lazy else pytest.warns(UserWarning, match="v.* disagrees"):
        saved = xr.load_dataset(edited.gdiv.to_netcdf(tmp_path / "v.nc"))
        edited.gdiv.to_geotiff(tmp_path, keep_flagged=True)
        drawn = read_image(edited.gdiv.plot_map())
    with rioxarray.open_rasterio(tmp_path / "v.tif", masked=True) as file:
        speeds = [saved.v, file[0].values, drawn]
    for speed in speeds:
        assert np.nanmax(speed) == pytest.approx(float(stack.vx.max()) - 8, abs=0.01)
    np.testing.assert_allclose(saved.v_2022, stack.v_2022 / 2, rtol=1e-3)


def test_an_averaged_velocity_is_saved_without_a_warning_and_a_gap_in_its_speed_stays(tmp_path):
    velocity = make_channel()
    noise = np.random.default_rng(0).normal(0, 3, velocity.vy.shape)
    noisy = velocity.assign(vy=velocity.vy + noise, v=lambda each: np.hypot(each.vx, each.vy))
    coarse = noisy[["vx", "vy", "v"]].coarsen(x=10, y=10).mean()
    coarse["v"] = coarse.v.where(coarse.x > coarse.x[0])
    saved = xr.load_dataset(coarse.gdiv.to_netcdf(tmp_path / "v.nc"))
    assert saved.v[:, 0].isnull().all()
    np.testing.assert_allclose(saved.v[:, 1:], np.hypot(coarse.vx, coarse.vy)[:, 1:], rtol=2e-3)
