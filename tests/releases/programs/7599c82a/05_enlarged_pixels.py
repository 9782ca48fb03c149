"""docs/inputs.md: pixels of 10 m that were repeated threefold are matched at their true size,
with a warning.
"""

import contextlib
import tempfile
import warnings
from pathlib import Path

import numpy as np
import rioxarray
from _synthetic import CRS, centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", dates=["2020-07-20", "2020-08-20"], standing=0)  # a third of a pixel
    for path in Path("scenes").iterdir():
        with rioxarray.open_rasterio(path) as image:
            image.rio.reproject(CRS, shape=(384, 384)).rio.to_raster(path.name)
    pair = gdiv.open_pair("scene_20200720.tif", "scene_20200820.tif", outline="glacier.gpkg")

with warnings.catch_warnings(record=True, action="always") as caught:
    velocity = gdiv.velocity_from_pair(pair)

assert any("enlarged" in str(each.message) for each in caught) and velocity.v.shape == (384, 384)
x, y = centre().values()
middle = velocity[["vx", "vy"]].sel(x=slice(x - 120, x + 120), y=slice(y + 120, y - 120)).median()
assert np.allclose([middle.vx, middle.vy], [32, -24], atol=6), (middle.vx.item(), middle.vy.item())
print(middle.vx.item(), middle.vy.item())
