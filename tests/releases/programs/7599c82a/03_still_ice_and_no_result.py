"""docs/trust.md: ice that is still has a limit of its speed, and a map without a result has no
trusted vector.
"""

import contextlib
import json
import tempfile
import warnings
from pathlib import Path

import _synthetic
import xarray as xr
from _command import command

import gdiv

STATIONARY = 512
_synthetic.SPEED = 0.0
warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    dates = [
        f"{year}-{month}-{day}"
        for year in (2019, 2020, 2021)
        for month in ("07", "08", "09")
        for day in ("03", "11", "18", "27")
    ]
    _synthetic.write_scenes("scenes", 96, dates, 20)
    command("stack scenes --outline glacier.gpkg -o out")
    summary = json.loads(Path("out/summary.json").read_text("utf-8"))
    still = xr.open_zarr("out/velocity.zarr").load()
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg").load()

assert not still.attrs["verdict"] and 0 < still.attrs["still_below"] < 5, still.attrs
assert (still.flags.values[cube.glacier.values] & STATIONARY > 0).mean() > 0.5
assert summary["trusted_ice"]["speed"] < summary["trusted_ice"]["below"] < 5, summary

few = gdiv.velocity_from_stack(cube.isel(scene=[0, 6, 12, 18]))  # too few to prove stillness
assert few.attrs["verdict"] and "still_below" not in few.attrs
assert (few.flags != 0).all() and (gdiv.annual_velocity(few).flags != 0).all()
print(still.attrs["still_below"])
