"""docs/joint.md: scenes that are days apart measure fast ice, within `max_speed` and lazily."""

import contextlib
import tempfile
import warnings
from unittest import mock

import numpy as np
import rasterio
from _synthetic import centre, write_scenes

import gdiv
from gdiv.velocity import joint

DATES = [
    f"{year}-{day}"
    for year in (2020, 2021)
    for day in ("07-10", "07-15", "08-04", "08-09", "08-29", "09-03")
]
warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    with mock.patch("_synthetic.SPEED", 600.0):
        write_scenes("scenes", 96, DATES, 28, standing=0.2)
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg").load()
    frames = joint.prepare_frames(cube, max_speed=1000).compute()
    assert frames.scene_contrast.dims == ("acquisition", "y", "x") and frames.sizes[
        "acquisition"
    ] == len(DATES)
    labels = joint.label_frames(frames).compute()
    assert labels.rio.crs.to_epsg() == 32632

    velocity = joint.assess_motion(frames, labels)
    point = velocity.sel(centre(96), method="nearest")
    assert np.allclose([point.vx, point.vy], [480, -360], atol=30) and point["flags"] in (0, 2), (
        point
    )
    assert point.of_summer == 1 and velocity.attrs["travel_years"] < 0.5
    velocity.gdiv.to_geotiff("velocity")
    with rasterio.open("velocity/of_summer.tif") as file:
        assert np.isclose(float(file.tags()["TRAVEL_YEARS"]), velocity.attrs["travel_years"])

lazy = joint.assess_motion(frames, labels, chunks=64)
assert lazy.v.chunks and np.allclose(lazy.v, velocity.v, atol=0.1, equal_nan=True)
with contextlib.suppress(ValueError):
    joint.prepare_frames(cube, max_speed=-1)
    raise AssertionError("a negative limit was accepted")
print(point.vx.item(), point.vy.item(), velocity.attrs["travel_years"])
