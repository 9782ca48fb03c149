"""A year is a set of plain maps, so a selection gives that year or fails."""

import numpy as np
import pytest
import shapely
import xarray as xr
from known_flow import CENTRE, make_channel, with_years
from yearly_maps import SPEEDS, make_stack, make_years

import gdiv
from gdiv.base.errors import InputError
from gdiv.maps.areas import average_years
from gdiv.maps.years import is_stack, list_years, select_year, with_glacier_speeds

#: Ways to another form or a part of a stack.
CHANGES = {
    "mask": lambda stack, _: stack.where(stack["flags"] == 0),
    "window": lambda stack, _: stack.isel(x=slice(50, 150)).sortby("y"),
    "clip": lambda stack, _: stack.rio.clip([shapely.Point(CENTRE).buffer(200)]),
    "grid": lambda stack, _: stack.gdiv.reproject(3035, 40),
    "zarr": lambda stack, folder: xr.open_zarr(stack.gdiv.to_zarr(folder / "a.zarr", packed=True)),
    "netcdf": lambda stack, folder: xr.load_dataset(stack.gdiv.to_netcdf(folder / "a.nc")),
    "profile": lambda stack, _: stack.gdiv.profile(),
}


def test_no_year_can_be_selected_from_the_mean():
    stack = make_stack()
    with pytest.raises(KeyError):
        stack.sel(year=2021)
    with pytest.raises(ValueError, match="time"):
        stack.isel(time=-1)
    assert {year: float(stack[f"v_{year}"].mean()) for year in SPEEDS} == SPEEDS


def test_the_years_return_as_they_were_given():
    annual = gdiv.annual_velocity(make_stack())
    xr.testing.assert_equal(
        annual.drop_vars(["time", "glacier_speed", "glacier_speed_error"]), make_years()
    )
    assert annual.v.attrs == make_years().v.attrs and annual.rio.crs == 32632
    assert str(annual.time.values[0])[:10] == "2021-02-13"
    assert gdiv.annual_velocity(annual) is annual


@pytest.mark.filterwarnings("ignore:invalid value encountered in cast")  # rioxarray clips integers
@pytest.mark.parametrize("change", CHANGES)
def test_years_keep_their_dates_and_their_speeds(change, tmp_path):
    stack = with_years(make_channel())
    whole = gdiv.annual_velocity(stack)
    annual = gdiv.annual_velocity(CHANGES[change](stack, tmp_path))
    for name in ("year", "start", "end", "glacier_speed", "glacier_speed_error"):
        np.testing.assert_array_equal(annual[name], whole[name])
    fastest = annual.v.max(annual.v.dims[1:])
    np.testing.assert_allclose(fastest, [60, 50, 40], rtol=0.01)


def test_a_mask_applies_to_the_years_and_to_their_means():
    stack = with_years(make_channel())
    middle = stack.where(abs(stack.y - CENTRE[1]) < 50)
    assert gdiv.annual_velocity(middle).v.count(["y", "x"]).values.tolist() == [2000] * 3
    assert average_years(middle).v.values == pytest.approx([60, 50, 40], abs=0.1)


@pytest.mark.parametrize("chunks", [{}, None], ids=["with Dask", "without"])
def test_the_years_of_a_store_are_read_only_where_they_are_used(chunks, tmp_path):
    path = make_stack().gdiv.to_zarr(tmp_path / "a.zarr")
    for chunk in (path / "v_2022").glob("0*"):
        chunk.write_bytes(b"unreadable")
    annual = gdiv.annual_velocity(xr.open_dataset(path, chunks=chunks))
    assert bool(annual.v.chunks) == (chunks is not None)
    assert annual.v[::2].isel(x=[3, 1], y=2).values.tolist() == [[30, 30], [80, 80]]
    assert annual.v.sel(year=2021).mean() == 30 and annual.vx[:0].values.shape == (0, 40, 40)
    with pytest.raises(RuntimeError):
        annual.v.load()


def test_the_years_of_a_packed_store_can_be_stored_again(tmp_path):
    stack = with_years(make_channel(), {2021: 1, 2022: 20})
    stored = xr.open_zarr(stack.gdiv.to_zarr(tmp_path / "a.zarr", packed=True))
    gdiv.annual_velocity(stored).to_zarr(tmp_path / "b.zarr", zarr_format=2)
    assert float(xr.open_zarr(tmp_path / "b.zarr").v.max()) == pytest.approx(1000, abs=1)


def test_a_selected_year_has_its_dates_and_leaves_the_stack_unchanged():
    stack = make_stack()
    year = select_year(stack, 2022)
    assert (year.date_start, year.date_end) == ("2021-08-15", "2022-08-15") and not is_stack(year)
    xr.testing.assert_identical(stack, make_stack())


def test_a_year_without_a_mean_speed_has_none():
    stack = with_glacier_speeds(make_stack(), np.array([30, 40, 80]), np.ones(3))
    stack = with_glacier_speeds(stack, np.array([30, np.nan, 80]), np.array([1, np.nan, 1]))
    np.testing.assert_array_equal(gdiv.annual_velocity(stack).glacier_speed, [30, np.nan, 80])
    assert "glacier_speed" not in stack.v_2022.attrs


def test_only_dated_maps_are_years():
    stack = make_stack()
    assert list_years(stack.assign(v_1990=stack.v, dh_2021=stack.v)) == list(SPEEDS)
    with pytest.raises(InputError, match="has no years"):
        gdiv.annual_velocity(stack[["vx", "vy"]])
