"""Each public write replaces gdiv's own result, and nothing else."""

import json

import numpy as np
import pytest
import xarray as xr
from known_flow import make_channel, with_years
from two_layers import make_cube

import gdiv
from gdiv.base.errors import ForeignFileError

SURVEY = xr.Dataset({"thickness": ("point", [120.0, 140.0])})
WRITES = {
    "a.zarr": lambda velocity, path: velocity.gdiv.to_zarr(path),
    "a.nc": lambda velocity, path: velocity.gdiv.to_netcdf(path),
    "b.nc": lambda velocity, path: velocity.gdiv.export("oggm", path, overwrite=True),
}


def read_files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def store(dataset, path, mode="w"):
    if path.suffix == ".nc":
        dataset.to_netcdf(path, mode=mode)
    else:
        dataset.to_zarr(path, mode=mode, zarr_format=2)


@pytest.mark.parametrize("name", WRITES)
@pytest.mark.parametrize("other", ["survey", "velocity", "marked survey", "appended survey"])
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
    velocity, path = with_years(make_channel()).assign(SURVEY), tmp_path / name
    WRITES[name](velocity, path)
    with xr.open_dataset(path, decode_coords="all", chunks={}) as lazy:
        WRITES[name](lazy.assign(vx=2 * lazy.vx), path)
    np.testing.assert_array_equal(xr.load_dataset(path).vx, 2 * velocity.vx)
    assert list(tmp_path.iterdir()) == [path]


def test_a_store_without_a_format_is_known_by_its_source(tmp_path):
    store(make_channel().assign_attrs(source="gdiv 0.1.0, Synthetic twin"), tmp_path / "a.zarr")
    (tmp_path / "a.zarr" / ".DS_Store").touch()
    assert "v_2021" in xr.open_zarr(with_years(make_channel()).gdiv.to_zarr(tmp_path / "a.zarr"))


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
        velocity.assign(v=2 * velocity.v).gdiv.to_geotiff(tmp_path)
    assert read_files(tmp_path) == before

    # The first release marked its files only in their item.
    item = {"properties": {"processing:software": {"gdiv": "0.1.0"}}, "assets": {"vy": {}}}
    (tmp_path / "item.json").write_text(json.dumps(item))
    assert tmp_path / "vy.tif" in velocity.gdiv.to_geotiff(tmp_path)


@pytest.mark.slow
def test_an_export_for_qgis_spares_layers_and_styles_of_the_user(tmp_path):
    with_years(make_channel()).gdiv.export("qgis", tmp_path)
    make_channel().v.rio.to_raster(tmp_path / "v_1999.tif")
    make_channel().gdiv.export("qgis", tmp_path, overwrite=True)
    assert [path.name for path in tmp_path.glob("v_????.*")] == ["v_1999.tif"]
    (tmp_path / "v.qml").write_text("<!DOCTYPE qgis>")
    with pytest.raises(ForeignFileError, match=r"v\.qml"):
        make_channel().gdiv.export("qgis", tmp_path, overwrite=True)
