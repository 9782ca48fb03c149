"""docs/composites.md: one image of each summer, and its velocity with two matchers."""

import contextlib
import tempfile

import numpy as np
import xarray as xr
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    dates = [f"{year}-{day}" for year in range(2019, 2023) for day in ("07-20", "08-12", "09-05")]
    write_scenes("scenes", dates=dates)
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg")
    summers = gdiv.seasonal_composites(cube)
    assert summers.contrast.chunks and summers.contrast.dims == ("season", "y", "x")
    summers = summers.load()
    assert summers.season.values.tolist() == [2019, 2020, 2021, 2022] and {
        "glacier",
        "stable",
        "duration",
    } <= set(summers)
    point = summers.sel(centre(), method="nearest")
    assert np.allclose(point.scenes, 3) and np.allclose(np.diff(point.date), 1, atol=0.1)  # years
    first, second = (summers.contrast - summers.stationary)[:2]
    middle = first[56:72, 56:72]
    assert xr.corr(middle, second.shift(x=-3, y=-2)) > 0.4 > xr.corr(middle, second), (
        "it moves by 3.2 and 2.4 pixels"
    )

    for matcher in (None, "raft-alone"):
        velocity = gdiv.velocity_from_composites(cube, matcher=matcher)
        point = velocity.sel(centre(), method="nearest")
        assert np.allclose([point.vx, point.vy], [32, -24], atol=4), (
            matcher,
            point.vx.item(),
            point.vy.item(),
        )
        assert point.flags == 0 and 0 < point.v_error < 12 and not velocity.attrs["verdict"]
        print(matcher, point.v.item())
    stored = xr.open_zarr(velocity.gdiv.to_zarr("velocity.zarr")).load()
    years = gdiv.annual_velocity(stored).sel(centre(), method="nearest")
    assert years.year.values.tolist() == [2020, 2021, 2022] and np.allclose(years.v, 40, atol=6), (
        years.v.values
    )
