"""Inputs that only resemble something else are used, and libtiff reads a map with empty tiles."""

import shutil
import tempfile
from contextlib import chdir
from pathlib import Path

import numpy as np
import PIL.Image
import xarray as xr
from _synthetic import CRS, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, chdir(folder):
    write_scenes("scenes", 96, half_width=24, standing=0.2)
    for name in ("peak", "saved"):
        Path(name).mkdir()
    for path in Path("scenes").iterdir():
        shutil.copy(path, Path("peak", f"Thumb_{path.name}"))
    cube = gdiv.open_stack("peak", outline="glacier.gpkg").load()

    nir = cube.reflectance.squeeze().swap_dims(scene="time").reset_coords(drop=True)
    images = nir.to_dataset(name="nir").rio.write_crs(CRS).rio.write_coordinate_system()
    images.gdiv.to_netcdf("saved/scenes.nc")
    assert gdiv.open_stack("saved", outline="glacier.gpkg").sizes["scene"] == len(nir)

    pair = images.isel(time=[0, 3])
    pair["scl"], pair["fmask"] = (xr.full_like(pair.nir, value, "u2") for value in (11, 0))
    pair.fmask[0, 20:60, 20:60] = 2
    velocity = gdiv.velocity_from_pair(pair, masks={"glacier": "glacier.gpkg"}, matcher="dis")
    assert velocity.v[30:50, 30:50].isnull().all()

    columns = velocity.x.values[0] + 10 * np.arange(1100)
    velocity.reindex(x=columns, fill_value={"flags": 1}).gdiv.to_geotiff("wide")
    assert np.isnan(np.array(PIL.Image.open("wide/v.tif"))[:, -1]).all()
