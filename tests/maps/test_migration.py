"""Stacks with their years along ``time`` open whole, and their mean never passes for one year."""

import numpy as np
import pytest
import xarray as xr
from known_flow import make_channel, with_years
from yearly_maps import SPEEDS, make_stack, with_time_axis

import gdiv
from gdiv.base.errors import InputError
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.maps.years import upgrade


@pytest.mark.parametrize("decode", [True, "all"])
def test_an_earlier_store_gets_todays_form(decode, tmp_path):
    stack = with_years(make_channel())
    with_time_axis(stack).to_zarr(tmp_path / "old.zarr", zarr_format=2)
    stored = xr.open_zarr(tmp_path / "old.zarr", decode_coords=decode)
    assert upgrade(stored).v_2021.chunks
    copy = xr.open_zarr(stored.gdiv.to_zarr(tmp_path / "new.zarr"), decode_coords="all")
    xr.testing.assert_equal(copy, stack)
    assert copy.v_2021.attrs == stack.v_2021.attrs and copy.attrs[FORMAT_KEY] == FORMAT
    xr.testing.assert_equal(gdiv.annual_velocity(stored), gdiv.annual_velocity(stack))


@pytest.mark.parametrize("attributes", [{}, {"periods": 3}], ids=["0.3.0", "0.7.0"])
@pytest.mark.parametrize("chosen", [0, [2], slice(2)])
def test_selected_years_are_right_and_their_mean_is_refused(attributes, chosen):
    selected = with_time_axis(make_stack()).assign_attrs(attributes).isel(time=chosen)
    expected = np.ravel(np.array(list(SPEEDS.values()))[chosen])
    np.testing.assert_allclose(gdiv.annual_velocity(selected).gdiv.area_means().v, expected)
    with pytest.raises(InputError, match=r"mean of all years.*annual_velocity"):
        selected.gdiv.area_means()


def test_the_mean_alone_does_not_pass_for_a_selected_year():
    selected = with_time_axis(make_stack()).assign_attrs(periods=3).isel(time=0)
    with pytest.raises(InputError, match="annual_velocity"):
        selected[["vx", "vy"]].gdiv.area_means()


def test_one_year_that_an_earlier_release_stored_with_its_own_mean_opens(tmp_path):
    selected = with_time_axis(make_stack()).isel(time=1).assign_attrs(periods=1)
    selected.to_netcdf(tmp_path / "old.nc")
    stored = xr.load_dataset(tmp_path / "old.nc")
    copy = xr.load_dataset(stored.gdiv.to_netcdf(tmp_path / "new.nc"))
    assert copy.gdiv.area_means().v[0] == 40 and copy.v_2022.date_start.startswith("2021-08-15")


def test_a_masked_stack_loses_only_the_series_of_all_its_ice():
    stack = with_time_axis(with_years(make_channel()))
    annual = gdiv.annual_velocity(stack.where(stack.v > 45))
    assert annual.glacier_speed.isnull().all() and annual.v.min() > 0.8 * 45


def test_the_one_error_of_a_series_of_pairs_is_that_of_each_component():
    series = make_channel()[["vx", "vy", "v_error", "flags"]].rename(v_error="error")
    assert series.gdiv.area_means().vx_error[0] == 2
