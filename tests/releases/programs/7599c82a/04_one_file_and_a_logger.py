"""docs/inputs.md, howto/stakes.md: all scenes in one archive or netCDF file, and the daily
track of a GNSS logger.
"""

import contextlib
import shutil
import tempfile
import warnings

import numpy as np
import pandas as pd
import rioxarray  # noqa: F401
from _synthetic import CRS, centre, write_scenes

import gdiv

warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", standing=0.2)
    packed = gdiv.open_stack(
        shutil.make_archive("all", "zip", "scenes"), outline="glacier.gpkg"
    ).load()
    images = packed.reflectance.isel(band=0).swap_dims(scene="time").reset_coords(drop=True)
    images.rename("nir").rio.write_crs(CRS).rio.write_coordinate_system().to_netcdf("all.nc")
    cube = gdiv.open_stack("all.nc", outline="glacier.gpkg")
    assert cube.sizes["scene"] == 9 and np.allclose(cube.reflectance, packed.reflectance)
    annual = gdiv.annual_velocity(gdiv.velocity_from_stack(cube))

    days = pd.date_range("2019-09-15", "2021-07-15")
    years = (days - days[0]).days.values[:, None] / 365.25
    x, y = (
        list(centre().values())
        + years * [32, -24]
        + np.random.default_rng(0).normal(0, 0.5, (len(days), 2))
    ).T
    pd.DataFrame({"name": "logger", "date": days, "x": x, "y": y, "crs": CRS}).to_csv(
        "track.csv", index=False
    )
    table = gdiv.compare_with_stakes(annual, "track.csv")

assert list(table.status) == ["compared"] * 2 and (table.vector_difference < 4).all(), table
print(table.vector_difference.tolist())
