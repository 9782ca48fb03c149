"""Stored products follow CF-1.8."""

import shutil
import subprocess

import dask
import numpy as np
import pytest
import xarray as xr
from yearly_maps import make_stack, make_years

import gdiv
from bench.tongues import Tongue
from gdiv.maps.export import write_zarr

CHECKER = shutil.which("compliance-checker")
#: Names that are in version 93 of the table of standard names.
STANDARD_NAMES = {
    "land_ice_surface_x_velocity",
    "land_ice_surface_y_velocity",
    "projection_x_coordinate",
    "projection_y_coordinate",
    "time",
}


def make_single_pair():
    tongue = Tongue(speed=5, noise=0.3, standing=0.2, snow=0.2, summers=2, scenes=1)
    return gdiv.velocity_from_pair(tongue.render())


@pytest.fixture(params=[make_single_pair, make_stack, make_years])
def stored(request, tmp_path):
    """A product as it is on disk."""
    return xr.open_zarr(write_zarr(request.param(), tmp_path / "product.zarr"), decode_cf=False)


def test_names_types_and_coordinates_are_those_of_cf(stored):
    assert stored.attrs["history"]
    for name, variable in stored.variables.items():
        attributes = variable.attrs
        assert attributes.get("standard_name", "time") in STANDARD_NAMES, name
        assert {"standard_name", "long_name", "crs_wkt"} & set(attributes), name
        assert variable.dtype.kind != "u" and variable.dtype != np.int64, name
        assert attributes.get("units") != "pixel", name
        assert name not in stored.dims or "_FillValue" not in attributes, name


def test_dates_are_stored_to_the_microsecond(tmp_path):
    years = make_years()
    years["start"] = years.start + np.timedelta64(1, "us")
    stored = xr.open_zarr(write_zarr(years, tmp_path / "years.zarr"))
    assert np.array_equal(stored.start.dt.round("us"), years.start)


@pytest.mark.slow
@pytest.mark.skipif(not CHECKER, reason="no compliance-checker (pipx install compliance-checker)")
def test_the_compliance_checker_finds_no_fault(stored, tmp_path):
    for variable in stored.variables.values():
        variable.encoding = {} if "_FillValue" in variable.attrs else {"_FillValue": None}
        if "flag_masks" in variable.attrs:  # attributes of Zarr have no type
            variable.attrs["flag_masks"] = np.array(variable.attrs["flag_masks"], variable.dtype)
    stored.to_netcdf(tmp_path / "product.nc", engine="scipy")
    command = [CHECKER, "--test", "cf:1.8", "--criteria", "strict", tmp_path / "product.nc"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


#: Ways from a stored stack to a netCDF file.
EXPORTS = {
    "stack": lambda stack, path: stack.gdiv.to_netcdf(path),
    "masked": lambda stack, path: stack.where(stack["flags"] == 0).gdiv.to_netcdf(path),
    "years": lambda stack, path: gdiv.annual_velocity(stack).gdiv.to_netcdf(path),
    "year": lambda stack, path: gdiv.annual_velocity(stack).isel(year=0).gdiv.to_netcdf(path),
    "reprojected": lambda stack, path: stack.gdiv.reproject(3413, 20).to_netcdf(path),
}


@pytest.mark.slow
@pytest.mark.parametrize("export", EXPORTS)
def test_a_stored_product_becomes_a_netcdf_file_of_cf(export, tmp_path):
    store, path = write_zarr(make_stack(), tmp_path / "stack.zarr"), tmp_path / "stack.nc"
    with dask.config.set(scheduler="synchronous"):  # threads break rasterio's filter of warnings
        EXPORTS[export](xr.open_zarr(store, decode_coords="all"), path)
    with xr.open_dataset(path, decode_cf=False) as file:
        assert file.vx.grid_mapping in file
        for name, variable in file.variables.items():
            assert name not in file.dims or "_FillValue" not in variable.attrs, name
            masks = variable.attrs.get("flag_masks", variable)
            assert masks.dtype.name == variable.dtype.name != "int64", name
    if CHECKER:
        command = [CHECKER, "--test", "cf:1.8", "--criteria", "strict", path]
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
