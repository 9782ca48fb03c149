"""A year, a slice of years and their mean keep their own dates, count and flags in every format."""

import json

import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from yearly_maps import make_stack, make_years

import gdiv
from gdiv.base.safe_writing import is_kept_elsewhere, write_results
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import period_attributes, without_period
from gdiv.maps.product_files import plan_product

#: Ways to a part of the years, and its first and last day.
PARTS = {
    "sel": (lambda years: years.sel(year=2022), "2021-08-15", "2022-08-15"),
    "isel": (lambda years: years.isel(year=0), "2020-08-15", "2021-08-15"),
    "list": (lambda years: years.sel(year=[2023]), "2022-08-15", "2023-08-15"),
    "slice": (lambda years: years.sel(year=slice(2022, None)), "2021-08-15", "2023-08-15"),
    "mean": (
        lambda years: years.isel(year=[0, 1]).gdiv.mean_over_time(),
        "2020-08-15",
        "2022-08-15",
    ),
    "grid": (lambda years: years.gdiv.reproject(3035, 20).isel(year=1), "2021-08-15", "2022-08-15"),
}


def read_tags(path):
    with rasterio.open(path) as file:
        return file.tags()


@pytest.mark.slow
@pytest.mark.parametrize("part", PARTS)
def test_every_format_has_the_dates_of_the_selected_years(part, tmp_path):
    select, start, end = PARTS[part]
    velocity = select(make_years())
    write_results(tmp_path, plan_product(velocity, "test"), is_kept_elsewhere)
    tags = read_tags(tmp_path / "flags.tif")
    assert (tags["DATE_START"], tags["DATE_END"]) == (start, end)
    title = f"Surface velocity from a stack of 2 scenes, {start} to {end}"
    item = json.loads((tmp_path / "item.json").read_text())["properties"]
    assert (item["start_datetime"][:10], item["end_datetime"][:10]) == (start, end)
    assert tags["TIFFTAG_DOCUMENTNAME"] == item["title"] == title and len(item["proj:shape"]) == 2
    with xr.open_dataset(velocity.gdiv.to_netcdf(tmp_path / "velocity.nc")) as file:
        for stored in (file, xr.open_zarr(tmp_path / "velocity.zarr")):
            assert (stored.date_start, stored.date_end, stored.title) == (start, end, title)
            assert np.array_equal(stored["count"], velocity["count"], equal_nan=True)
            assert np.array_equal(stored["flags"], velocity["flags"])


def test_each_band_of_several_years_has_its_dates(tmp_path):
    make_years().sel(year=[2023, 2021]).gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "count.tif") as file:
        assert file.descriptions[0] == "number of pairs, 2022-08-15 to 2023-08-15"
        assert file.tags(2)["DATE_END"] == "2021-08-15" and file.read()[:, 0, 0].tolist() == [8, 3]


@pytest.mark.slow
def test_the_plot_of_a_stored_year_has_its_dates(tmp_path):
    stored = xr.open_zarr(make_years().gdiv.to_zarr(tmp_path / "years.zarr"))
    title = stored.sel(year=2021).gdiv.plot_map().get_suptitle()
    assert title == "Surface velocity from a stack of 2 scenes, 2020-08-15 to 2021-08-15"


def test_the_mean_of_a_stack_does_not_take_the_dates_of_a_year(tmp_path):
    assert read_tags(make_stack().gdiv.to_geotiff(tmp_path)[0])["DATE_END"] == "2023-09-10"


def test_a_mean_by_xarray_has_no_dates_rather_than_those_of_all_years(tmp_path):
    stored = xr.open_zarr(make_years().gdiv.to_zarr(tmp_path / "years.zarr"), decode_coords="all")
    for years in (stored, without_period(make_years())):
        mean = years.isel(year=[0, 1]).mean("year", keep_attrs=True)
        tags = read_tags(mean.gdiv.to_geotiff(tmp_path)[0])
        assert "DATE_END" not in tags and "2023" not in tags["TIFFTAG_DOCUMENTNAME"]
    with pytest.raises(ValueError, match="mean_over_time"):
        plan_product(mean, "test")


def test_a_mean_over_time_is_weighted_and_has_no_value_where_a_year_has_none():
    years = make_years()
    years["vx"][2, 0, 0] = np.nan
    years["flags"][0, 1, 1] = FLAGS["filled"]
    years = years.assign_coords(end=("year", [*years.end.values[:2], np.datetime64("2024-08-14")]))
    mean = years.gdiv.mean_over_time()
    assert mean.v[0, 0].isnull() and float(mean.v[1, 1]) == pytest.approx((30 + 40 + 160) / 4)
    assert mean["flags"][1, :3].values.tolist() == [0, FLAGS["filled"], 0]
    assert mean.rio.crs == 32632 and float(mean.v_error[1, 1]) == pytest.approx(2)
    with pytest.warns(UserWarning, match="gaps between its maps: 2021-08-15 to 2022-08-15"):
        years.sel(year=[2021, 2023]).gdiv.mean_over_time()
    with pytest.raises(ValueError, match="no years to average"):
        make_stack().gdiv.mean_over_time()


def test_short_periods_keep_their_times():
    start, end = pd.Timestamp("2020-08-15 09:00"), pd.Timestamp("2020-08-15 17:30")
    assert period_attributes(start, end)["date_end"] == "2020-08-15T17:30:00"


@pytest.mark.slow
@pytest.mark.parametrize("resolution", [5, 40])
def test_a_reprojected_stack_keeps_its_years_and_their_flags(resolution, tmp_path):
    stack = make_stack()
    stack["flags_2021"][:, ::2] = FLAGS["filled"]
    stack["flags_2021"][:, 1::2] = FLAGS["stationary"]
    stack["vx_2022"][:] = np.nan
    stored = xr.open_zarr(stack.gdiv.to_zarr(tmp_path / "stack.zarr")).load()
    on_grid = stored.gdiv.reproject(3413, resolution)
    assert on_grid.date_end == "2023-09-10" and set(on_grid) == set(stack)
    middle = {axis: on_grid.sizes[axis] // 2 for axis in "xy"}
    years = gdiv.annual_velocity(on_grid).isel(middle)
    assert years.v.values == pytest.approx([30, np.nan, 80], rel=1e-3, nan_ok=True)
    assert np.array_equal(years.start, make_years().start) and years.vy[0] > 15, (
        "the axes are rotated"
    )
    both = FLAGS["filled"] + FLAGS["stationary"]
    assert years["flags"].values.tolist() == [both, FLAGS["no_vector"], 0]
