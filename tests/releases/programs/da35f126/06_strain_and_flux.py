"""docs/howto/strain_and_flux.md, on the Zarr store of a pair with the default matcher."""

import contextlib
import tempfile

import numpy as np
import rioxarray  # noqa: F401
import shapely
import xarray as xr
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes(
        "scenes", 192, dates=["2020-08-12", "2021-08-12"], half_width=44, stretch=0.02, standing=0
    )
    pair = gdiv.open_pair(
        "scenes/scene_20200812.tif", "scenes/scene_20210812.tif", outline="glacier.gpkg"
    )
    gdiv.velocity_from_pair(pair).gdiv.to_zarr("velocity.zarr")
    velocity = xr.open_zarr("velocity.zarr", decode_coords="all").load()

good = velocity.where(velocity.flags == 0)
smooth = good[["vx", "vy"]].rolling(x=41, y=41, center=True, min_periods=840).mean()
e_xx, e_yy = smooth.vx.differentiate("x"), smooth.vy.differentiate("y")
e_xy = (smooth.vx.differentiate("y") + smooth.vy.differentiate("x")) / 2
speed = np.hypot(smooth.vx, smooth.vy)
along_x, along_y = smooth.vx / speed, smooth.vy / speed
longitudinal = e_xx * along_x**2 + 2 * e_xy * along_x * along_y + e_yy * along_y**2
found = float(longitudinal.sel(centre(192), method="nearest"))
assert abs(found - 0.02) < 0.003, found  # 1/yr

gate = shapely.LineString([(340840, 5088880), (341080, 5089200)])  # the middle 400 m of the glacier
thickness, step = 200.0, 10.0
x, y = shapely.get_coordinates(gate.interpolate(np.arange(step / 2, gate.length, step))).T
on_gate = good[["vx", "vy", "v_error"]].interp(x=("gate", x), y=("gate", y))
(x0, y0), (x1, y1) = shapely.get_coordinates(gate)[[0, -1]]
across = (on_gate.vx * (y1 - y0) - on_gate.vy * (x1 - x0)) / gate.length
flux = float((across * thickness * step).sum())
assert across.notnull().all() and abs(flux / (40 * 400 * thickness) - 1) < 0.04, flux  # m³/yr
