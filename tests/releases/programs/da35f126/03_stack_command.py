"""docs/stack.md, docs/howto/export_products.md: gdiv stack with its flags, its files and gdiv
check.
"""

import contextlib
import json
import tempfile
from pathlib import Path

import numpy as np
import rasterio
import xarray as xr
from _command import command as gdiv
from _synthetic import centre, write_scenes

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("my-scenes")
    with rasterio.open("my-scenes/scene_20190720.tif") as file:
        profile = file.profile | {"dtype": "float32"}
    with rasterio.open("rising.tif", "w", **profile) as file:  # the ice flows up this slope
        file.write(2000 + 2 * np.indices((128, 128), "f4").sum(0), 1)
    flags = "--max-speed 80 --bands 1 --no-fill --dem rising.tif --margin 50 --overwrite"
    gdiv(f"stack my-scenes --outline glacier.gpkg {flags} -o velocity")
    files = "v.tif vx.tif vy.tif v_error.tif vx_error.tif vy_error.tif flags.tif"
    files += " velocity.zarr map.png errors.png"
    assert all(Path("velocity", name).exists() for name in files.split())
    velocity = xr.open_zarr("velocity/velocity.zarr", decode_coords="all").load()
    point = velocity.sel(centre(), method="nearest")
    assert np.allclose([point.vx, point.vy], [32, -24], atol=1.5), (
        point.vx.item(),
        point.vy.item(),
    )
    assert point.flags == 32, f"--dem flags uphill motion, but the flags are {point.flags.item()}"
    assert velocity.attrs["max_speed"] == 80 and velocity.annual_v.dims == ("time", "y", "x")
    assert velocity.v.where(velocity.flags & 1024 > 0).isnull().all(), "--no-fill"
    summary = json.loads(Path("velocity/summary.json").read_text(encoding="utf-8"))
    assert summary["scenes"] == 9 and list(summary["annual_speed"]) == ["2020", "2021"]
    assert "undamaged" in gdiv("check velocity")
