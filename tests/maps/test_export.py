"""Exported products open unchanged in other tools."""

import hashlib
import json
import shutil
import subprocess

import numpy as np
import odc.geo.xr  # noqa: F401  (registers .odc)
import pytest
import rioxarray
import xarray as xr

from gdiv.base.safe_writing import is_kept_elsewhere, write_results
from gdiv.maps import export, products
from gdiv.maps.flags import FLAGS, flag_pixels
from gdiv.maps.geotiffs import write_geotiffs
from gdiv.maps.product_files import plan_product
from gdiv.scenes.grid import with_crs


def make_product(size=40):
    """Make one map of three pairs; its first four rows have no vector."""
    rng = np.random.default_rng(0)
    coords = {"x": 340005 + 10.0 * np.arange(size), "y": 5086005 - 10.0 * np.arange(size)}
    product = xr.Dataset(coords=coords)
    for name in ("vx", "vy", "vx_error", "vy_error", "v_error"):
        product[name] = ("y", "x"), rng.normal(20, 5, (size, size)).astype(np.float32)
    product["count"] = ("y", "x"), np.full((size, size), 3, np.int16)
    product.vx[:4] = np.nan
    product["v"] = products.speed(product)
    for name in product.variables:
        product[name].attrs = products.layer_attributes(name)
    dates = {"date_start": "2020-08-18", "date_end": "2021-09-07"}
    return with_crs(product.assign_attrs(products.CF_ATTRIBUTES | dates, title="Test"), 32632)


def test_products_open_unchanged_in_other_tools(tmp_path):
    product = make_product(size=64)
    export.write_zarr(product, tmp_path / "v.zarr")
    stored = xr.open_zarr(tmp_path / "v.zarr", consolidated=False, decode_coords="all")
    assert (
        stored.rio.crs.to_epsg() == 32632
        and stored.attrs["Conventions"] == "CF-1.8"
        and stored.attrs["date_end"] == "2021-09-07"
    )
    assert (
        stored.vx.attrs["standard_name"] == "land_ice_surface_x_velocity"
        and stored.v.attrs["units"] == "meter/year"
    )
    assert stored.spatial_ref.attrs["grid_mapping_name"] == "transverse_mercator"
    assert np.array_equal(
        stored.v.values, np.hypot(product.vx, product.vy).values.astype(np.float32), equal_nan=True
    )
    from rio_cogeo import cog_validate

    for path in write_geotiffs(product, tmp_path):
        assert cog_validate(path)[0]
        tif = rioxarray.open_rasterio(path).squeeze("band")
        assert np.array_equal(tif.values, product[path.stem].values, equal_nan=True)
        assert tif.rio.crs.to_epsg() == 32632 and float(tif.x[0]) == 340005

    # From its STAC item alone, as odc-stac loads scenes of an archive.
    import odc.stac
    import pystac
    from pystac.validation import validate_dict

    *_, file = write_results(tmp_path, plan_product(product, "test"), is_kept_elsewhere)
    item = pystac.Item.from_file(str(file))
    validate_dict(json.loads(file.read_text(encoding="utf-8")), extensions=[])
    assert item.properties["start_datetime"].startswith("2020-08-18")
    loaded = odc.stac.load([item], bands=["v"], chunks={}).v.squeeze()
    assert loaded.odc.crs.epsg == 32632
    assert np.array_equal(loaded.values, product.v.values, equal_nan=True)
    asset = item.assets["vx"].extra_fields
    assert asset["data_type"] == "float32" and asset["nodata"] == "nan"
    content = (tmp_path / "vx.tif").read_bytes()
    assert asset["file:checksum"] == "1220" + hashlib.sha256(content).hexdigest() and asset[
        "file:size"
    ] == len(content)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fastest", "step"), [(90, 0.01), (1500, 0.1), (12000, 1.0), (40000, 10.0)]
)
def test_packing_rounds_to_half_a_step_and_keeps_missing_data(tmp_path, fastest, step):
    data = make_product()
    data["vx"] *= fastest / float(data.vx.max())
    path = export.write_zarr(data, tmp_path / "packed.zarr", packed=True)
    raw = xr.open_zarr(path, consolidated=False, mask_and_scale=False).vx
    assert raw.dtype == np.int16 and (raw[:4] == -32767).all() and raw.attrs["scale_factor"] == step
    stored = xr.open_zarr(path, consolidated=False).vx
    assert np.array_equal(np.isnan(stored), np.isnan(data.vx))
    assert float(np.abs(stored - data.vx).max()) <= 0.51 * step
    opened = xr.open_zarr(path, consolidated=False, decode_coords="all")
    assert opened.rio.crs.to_epsg() == 32632
    opened["vx"] = 10 * opened.vx.load()  # too fast for the step of the store it was read from
    again = xr.open_zarr(export.write_zarr(opened, tmp_path / "again.zarr"), consolidated=False)
    assert np.array_equal(again.vx, opened.vx, equal_nan=True)


@pytest.mark.slow
@pytest.mark.skipif(
    not shutil.which("gdalinfo"), reason="GDAL's command line tools are not installed (gdal-bin)"
)
def test_command_line_tools_of_gdal_read_all_products(tmp_path):
    product = make_product()
    write_geotiffs(product, tmp_path)
    export.write_zarr(product, tmp_path / "v.zarr")
    export.write_zarr(product, tmp_path / "packed.zarr", packed=True)

    def gdal(*command):
        return subprocess.run(
            command, cwd=tmp_path, check=True, capture_output=True, text=True
        ).stdout

    info = json.loads(gdal("gdalinfo", "-json", "-stats", "v.tif"))
    assert (
        info["geoTransform"][:2] == [340000.0, 10.0]
        and 'ID["EPSG",32632]' in info["coordinateSystem"]["wkt"]
    )
    assert float(info["bands"][0]["metadata"][""]["STATISTICS_MEAN"]) == pytest.approx(
        float(product.v.mean()), rel=1e-4
    )
    zarr = json.loads(gdal("gdalinfo", "-json", "-stats", 'ZARR:"v.zarr":/v'))
    assert zarr["size"] == [40, 40] and zarr["geoTransform"][0] == 340000.0
    assert float(zarr["bands"][0]["metadata"][""]["STATISTICS_MEAN"]) == pytest.approx(
        float(product.v.mean()), rel=1e-4
    )
    packed = json.loads(gdal("gdalinfo", "-json", 'ZARR:"packed.zarr":/vx'))
    assert packed["bands"][0]["scale"] == 0.01 and packed["bands"][0]["noDataValue"] == -32767


def test_flags_reach_every_product_as_bits(tmp_path):
    ice = np.ones((40, 40), bool)
    ice[:, :10] = False
    product = make_product()
    product["count"][20:] = 2
    product["count"][:4] = 0
    product["flags"] = flag_pixels(product, product["count"].copy(data=ice))
    files = write_geotiffs(product, tmp_path)
    read = rioxarray.open_rasterio(tmp_path / "flags.tif").squeeze("band")
    assert len(files) == 7 and read.dtype == np.int16
    assert read[2, 2] == FLAGS["no_vector"] + FLAGS["few_pairs"] + FLAGS["outside_outline"]
    assert read[30, 20] == FLAGS["few_pairs"] and read[10, 20] == 0
    store = export.write_zarr(product, tmp_path / "v.zarr", packed=True)
    stored = xr.open_zarr(store, consolidated=False).flags
    assert stored.attrs["flag_meanings"].split()[:2] == ["no_vector", "few_pairs"]
    assert "units" not in stored.attrs
    assert np.array_equal(stored.values, read.values)
