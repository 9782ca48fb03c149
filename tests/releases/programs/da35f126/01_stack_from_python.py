"""docs/stack.md: a folder of scenes to a velocity, under a pattern that stays; then GeoTIFFs."""

import contextlib
import tempfile

import numpy as np
import rasterio
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", standing=1.5)
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg")
    assert cube.reflectance.dims == ("scene", "band", "y", "x") and cube.reflectance.chunks, (
        "a lazy cube"
    )
    velocity = gdiv.velocity_from_stack(cube)
    point = velocity.sel(centre(), method="nearest")
    assert np.allclose([point.vx, point.vy, point.v], [32, -24, 40], atol=1.5), (
        point.vx.item(),
        point.vy.item(),
    )
    assert 0 < point.v_error < 5 and point.flags == 0 and velocity.vx.dims == ("y", "x")
    assert velocity.v.where(velocity.flags & 16 > 0).median() < 1, "the ground is still"
    velocity.gdiv.to_geotiff("out")
    with rasterio.open("out/vy.tif") as file:
        assert (
            file.crs.to_epsg() == 32632
            and abs(next(file.sample([centre().values()]))[0] + 24) < 1.5
        )
