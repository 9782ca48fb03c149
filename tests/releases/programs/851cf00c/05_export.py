"""docs/howto/export_products.md: the names, axes and signs that IGM, OGGM, QGIS and netCDF get."""

import contextlib
import tempfile
from pathlib import Path

import numpy as np
import rasterio
import xarray as xr
from _command import command
from _synthetic import centre, write_scenes

import gdiv


def read(path, *components):
    dataset = xr.load_dataset(path, decode_coords="all")
    found = [dataset[name].sel(centre(), method="nearest").item() for name in components]
    assert np.allclose(found, [32, -24], atol=3), (path, found)
    return dataset


with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes")
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("scenes", outline="glacier.gpkg"))
    Path("velocity").mkdir()
    velocity.gdiv.to_zarr("velocity/velocity.zarr")
    velocity.v.copy(data=3000 - np.indices((128, 128), "f4").sum(0)).drop_attrs(
        deep=False
    ).rio.to_raster("dem.tif")

    command("export velocity --for igm --dem dem.tif --resolution 40")
    igm = read("velocity/igm.nc", "uvelsurfobs", "vvelsurfobs")
    assert igm.y[1] - igm.y[0] == 40 and {"usurf", "usurfobs", "icemask", "icemaskobs"} <= set(igm)
    oggm = read(
        velocity.gdiv.export("oggm", "oggm.nc", year=2021, grid="dem.tif"), "gdiv_vx", "gdiv_vy"
    )
    assert oggm.y[1] - oggm.y[0] == -10 and oggm.gdiv_v[0, -1].isnull(), "the ground has no value"
    whole = read(velocity.gdiv.to_netcdf("velocity.nc"), "vx", "vy")
    assert (
        whole.annual_v.sizes["time"] == 2
        and whole.rio.crs.to_epsg() == 32632
        and "CF-" in whole.Conventions
    )

    polar = xr.load_dataset(
        velocity.gdiv.export("netcdf", "polar.nc", crs="EPSG:3413", resolution=50)
    )
    angle = np.degrees(np.arctan2(polar.vy.mean(), polar.vx.mean())).item()
    assert abs(angle - 16.6) < 5, f"the components follow the new axes, but point to {angle}"
    qgis = velocity.gdiv.export("qgis", "qgis")
    with rasterio.open(qgis / "v.tif") as file:
        assert abs(next(file.sample([centre().values()]))[0] - 40) < 3 and (qgis / "v.qml").exists()
    print(angle)
