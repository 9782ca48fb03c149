"""Reference, gdiv.velocity.inversion: a series from a network of pairs."""

import numpy as np
import xarray as xr

from gdiv.velocity import annual, inversion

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
series = inversion.invert_network(annual.to_velocity(displacement)).compute()
assert series.sizes["interval"] == 2 and np.allclose(
    annual.speed(series), np.hypot(30, 10), atol=0.2
)
