"""Reference, gdiv.velocity.annual: displacement to m/yr, and many pairs to one map."""

import numpy as np
import xarray as xr

from gdiv.velocity import annual

axes = ("pair", "y", "x")
ones = np.ones((3, 4, 4), np.float32)
dates = np.array(["2020-08-01", "2021-08-01", "2022-08-01"], "datetime64[ns]")
years = np.array([1.0, 1.0, 2.0])
displacement = xr.Dataset(  # 3 px of 10 m a year along columns, 1 px along rows
    {
        "u": (axes, 3 * ones * years[:, None, None]),
        "v": (axes, ones * years[:, None, None]),
        "quality": (axes, ones),
    },
    coords={
        "years": ("pair", years),
        "reference_date": ("pair", dates[[0, 1, 0]]),
        "secondary_date": ("pair", dates[[1, 2, 2]]),
    },
    attrs={"spacing": 10.0},
)
mosaic = annual.mosaic(annual.to_velocity(displacement), "median")
assert np.allclose(mosaic.vx, 30) and np.allclose(mosaic.vy, -10)
