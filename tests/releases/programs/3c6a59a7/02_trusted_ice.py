"""docs/trust.md: the stated mean leaves out ice in doubt, here the half that an elevation model
calls uphill.
"""

import contextlib
import json
import tempfile
from pathlib import Path

import numpy as np
import xarray as xr
from _command import command
from _synthetic import DOWN, RIGHT, write_map, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", stretch=0.02, standing=0.2)  # 40 m/yr in the middle, and slower above it
    down, right = np.indices((128, 128)) - 63.5
    write_map(
        "dem.tif", 2500 + 3 * abs(RIGHT * right + DOWN * down), "m"
    )  # it rises again below the middle
    command("stack scenes --outline glacier.gpkg --dem dem.tif -o out")
    summary = json.loads(Path("out/summary.json").read_text("utf-8"))
    velocity = xr.open_zarr("out/velocity.zarr").load()  # plain, without decode_coords

trusted, good = summary["trusted_ice"], velocity.where(velocity.flags == 0)
assert 0.3 < trusted["share"] < 0.6 and 0.3 < summary["flagged"]["against_slope"] < 0.6, summary
assert (
    abs(trusted["area"] - 1.04) < 0.05
    and 0 < trusted["error"] < 5
    and trusted["fast"] > trusted["speed"]
)  # km², m/yr
assert np.isclose(trusted["speed"], good.v.mean(), rtol=0.02) and 23 < trusted["speed"] < 33, (
    trusted
)
assert np.isclose(velocity.glacier_speed.mean(), trusted["speed"], rtol=0.05)
everything = velocity.gdiv.area_means().loc[0]  # includes the vectors in doubt
assert everything.v > trusted["speed"] + 2 and everything.doubted > 0.3, everything
assert velocity.attrs["held_out_score"] >= 3.5 and (velocity.fillna(0) / 365.25).v.max() < 0.2
assert gdiv.annual_velocity(velocity).attrs["date_start"].startswith("2019")
print(trusted, everything.v)
