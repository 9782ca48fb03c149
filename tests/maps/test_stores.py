"""Stored products follow CF-1.8, open in other tools, and replace only their own kind."""

import hashlib
import json
import shutil
import subprocess
from itertools import product

import dask
import numpy as np
import odc.stac
import pystac
import pytest
import rasterio
import xarray as xr
from known_flow import make_channel
from pystac.validation import validate_dict
from rio_cogeo import cog_validate
from two_layers import make_cube
from yearly_maps import make_stack, make_years

import gdiv
from gdiv.base.errors import ForeignFileError
from gdiv.base.safe_writing import is_kept_elsewhere, write_results
from gdiv.maps.product_files import plan_product
from gdiv.maps.stores import write_zarr

CHECKER = shutil.which("compliance-checker")
#: Names that are in version 93 of the table of standard names.
STANDARD_NAMES = {
    "land_ice_surface_x_velocity",
    "land_ice_surface_y_velocity",
    "projection_x_coordinate",
    "projection_y_coordinate",
    "time",
}
#: Ways from a stored stack to a netCDF file.
EXPORTS = {
    "masked": lambda stack, path: stack.where(stack["flags"] == 0).gdiv.to_netcdf(path),
    "years": lambda stack, path: gdiv.annual_velocity(stack).gdiv.to_netcdf(path),
    "reprojected": lambda stack, path: stack.gdiv.reproject(3413, 20).to_netcdf(path),
}
SURVEY = xr.Dataset({"thickness": ("point", [120.0, 140.0])})
WRITES = {
    "a.zarr": lambda velocity, path: velocity.gdiv.to_zarr(path),
    "a.nc": lambda velocity, path: velocity.gdiv.to_netcdf(path),
    "b.nc": lambda velocity, path: velocity.gdiv.export("oggm", path, overwrite=True),
}


@pytest.mark.parametrize("make", [make_stack, make_years])
def test_names_types_and_coordinates_are_those_of_cf(make, tmp_path):
    stored = xr.open_zarr(make().gdiv.to_zarr(tmp_path / "product.zarr"), decode_cf=False)
    assert stored.attrs["history"]
    for name, variable in stored.variables.items():
        attributes = variable.attrs
        assert attributes.get("standard_name", "time") in STANDARD_NAMES, name
        assert {"standard_name", "long_name", "crs_wkt"} & set(attributes), name
        assert variable.dtype.kind != "u" and variable.dtype != np.int64, name
        assert attributes.get("units") != "pixel", name
        assert name not in stored.dims or "_FillValue" not in attributes, name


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


def read_files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def store(dataset, path, mode="w"):
    if path.suffix == ".nc":
        dataset.to_netcdf(path, mode=mode)
    else:
        dataset.to_zarr(path, mode=mode, zarr_format=2)


@pytest.mark.parametrize(
    ("name", "other"),
    [
        *product(["a.zarr", "a.nc"], ["velocity", "marked survey", "appended survey"]),
        ("b.nc", "survey"),
    ],
)
def test_other_data_stay(name, other, tmp_path):
    velocity, path = make_channel(), tmp_path / name
    if other == "appended survey":
        WRITES[name](velocity, path)
        store(SURVEY.assign_attrs(gdiv_format=3), path, "a")
    else:
        foreign = velocity.drop_attrs(deep=False) if other == "velocity" else SURVEY
        store(foreign.assign_attrs(source="gdiv 0.7.0") if "marked" in other else foreign, path)
    before = read_files(tmp_path)
    with pytest.raises(ForeignFileError):
        WRITES[name](velocity, path)
    assert read_files(tmp_path) == before


@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
def test_a_velocity_replaces_the_file_from_which_it_is_read(name, tmp_path):
    velocity, path = make_channel().assign(SURVEY), tmp_path / name
    WRITES[name](velocity, path)
    with xr.open_dataset(path, decode_coords="all", chunks={}) as lazy:
        WRITES[name](lazy.assign(vx=2 * lazy.vx), path)
    np.testing.assert_array_equal(xr.load_dataset(path).vx, 2 * velocity.vx)
    assert list(tmp_path.iterdir()) == [path]


def test_a_store_without_a_format_is_known_by_its_source(tmp_path):
    store(make_channel().assign_attrs(source="gdiv 0.1.0, Synthetic twin"), tmp_path / "a.zarr")
    (tmp_path / "a.zarr" / ".DS_Store").touch()
    assert "v" not in xr.open_zarr(make_channel()[["vx"]].gdiv.to_zarr(tmp_path / "a.zarr"))


def test_a_solver_refuses_the_store_of_its_scenes_before_it_works(tmp_path, monkeypatch):
    monkeypatch.setattr("gdiv.stack.product.SolvedStack", None)
    cube = make_cube().assign_attrs(gdiv_format=3)
    store(cube, tmp_path / "cube.zarr")
    with pytest.raises(ForeignFileError):
        gdiv.velocity_from_stack(cube, store=tmp_path / "cube.zarr")


@pytest.mark.slow
def test_every_variable_of_a_solved_stack_is_known_as_its_own(tmp_path):
    gdiv.velocity_from_stack(make_cube(), store=tmp_path / "a.zarr")
    assert "v_trend" not in xr.open_zarr(make_channel().gdiv.to_zarr(tmp_path / "a.zarr"))


def test_one_foreign_geotiff_stops_all(tmp_path):
    velocity = make_channel()
    for _ in range(2):
        velocity.gdiv.to_geotiff(tmp_path)
    velocity.vy.rio.to_raster(tmp_path / "vy.tif")
    before = read_files(tmp_path)
    with pytest.raises(ForeignFileError, match=r"vy\.tif"):
        velocity.assign(v=2 * velocity.v, vx=2 * velocity.vx).gdiv.to_geotiff(tmp_path)
    assert read_files(tmp_path) == before

    # The first release marked its files only in their item.
    item = {"properties": {"processing:software": {"gdiv": "0.1.0"}}, "assets": {"vy": {}}}
    (tmp_path / "item.json").write_text(json.dumps(item))
    assert tmp_path / "vy.tif" in velocity.gdiv.to_geotiff(tmp_path)


def test_geotiffs_open_unchanged_from_their_stac_item(tmp_path):
    velocity = make_channel().assign_attrs(date_start="2020-08-18", date_end="2021-09-07")
    velocity.vx[40] = np.nan
    *_, file = write_results(tmp_path, plan_product(velocity, "test"), is_kept_elsewhere)
    assert cog_validate(tmp_path / "vx.tif")[0]
    validate_dict(json.loads(file.read_text(encoding="utf-8")), extensions=[])
    item = pystac.Item.from_file(str(file))
    assert item.properties["start_datetime"].startswith("2020-08-18")
    loaded = odc.stac.load([item], bands=["vx", "flags"]).squeeze()
    assert loaded.odc.geobox == velocity.odc.geobox
    np.testing.assert_array_equal(loaded.vx, velocity.vx)
    np.testing.assert_array_equal(loaded["flags"], velocity["flags"])
    digest = hashlib.sha256((tmp_path / "vx.tif").read_bytes()).hexdigest()
    assert item.assets["vx"].extra_fields["file:checksum"] == f"1220{digest}"
    with rasterio.open(f'ZARR:"{tmp_path / "velocity.zarr"}":/vx') as store:
        assert store.transform == velocity.rio.transform()


@pytest.mark.parametrize(("fastest", "step"), [(90, 0.01), (40000, 10.0)])
def test_packing_rounds_to_half_a_step_and_keeps_missing_data(tmp_path, fastest, step):
    velocity = make_channel()[["vx"]]
    velocity.vx.values *= fastest / 50
    velocity.vx[40] = np.nan
    path = velocity.gdiv.to_zarr(tmp_path / "packed.zarr", packed=True)
    raw = xr.open_zarr(path, mask_and_scale=False).vx
    assert raw.dtype == np.int16 and (raw[40] == -32767).all() and raw.scale_factor == step
    stored = xr.open_zarr(path, decode_coords="all").load()
    np.testing.assert_allclose(stored.vx, velocity.vx, atol=0.51 * step)
    stored.vx.values *= 10  # too fast for the step of the store it was read from
    again = xr.open_zarr(stored.gdiv.to_zarr(tmp_path / "again.zarr"))
    np.testing.assert_array_equal(again.vx, stored.vx)


@pytest.mark.parametrize(
    ("method", "name"), [("to_netcdf", "v.tif"), ("to_zarr", "v.nc"), ("to_report", "v.PDF")]
)
def test_the_ending_of_another_format_is_refused(method, name, tmp_path):
    with pytest.raises(ValueError, match="only be saved as (netCDF|Zarr|HTML); name it v"):
        getattr(make_channel().gdiv, method)(tmp_path / name)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("method", ["to_netcdf", "to_zarr"])
def test_an_equal_export_keeps_no_copy_even_with_a_new_cache(method, tmp_path, monkeypatch):
    for number in range(2):
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / f"cache-{number}"))
        getattr(make_channel().gdiv, method)(tmp_path / "out" / "velocity")
    assert [path.name for path in (tmp_path / "out").iterdir()] == ["velocity"]
