"""Reference, gdiv.velocity.displacement.match_pairs, on a cube as its docstring describes it."""

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.velocity.displacement import match_pairs

rng = np.random.default_rng(0)
texture = ndimage.gaussian_filter(rng.normal(size=(160, 162)), 1.5).astype(np.float32)
reference, secondary = texture[:, 2:].copy(), texture[:, :-2].copy()  # moved by 2 px along columns
axes, images = ("scene", "y", "x"), np.stack([reference, secondary])
cube = xr.Dataset(
    {"reflectance": (axes, images), "snow": (axes, np.zeros(images.shape, bool))},
    attrs={"scene_ids": ["a", "b"], "spacing": 10.0},
)
dates = {"reference_date": pd.Timestamp("2020-08-01"), "secondary_date": pd.Timestamp("2021-08-01")}
pairs = pd.DataFrame(
    [
        {
            "reference": "a",
            "secondary": "b",
            **dates,
            "days": 365.0,
            "years": 1.0,
            "shift_x": 0.5,
            "shift_y": 0.0,
        }
    ]
)
found = match_pairs(cube, pairs, np.ones(reference.shape, bool), "dis", back=True).compute()
assert abs(float(found.u.median()) - 1.5) < 0.1 and float(found.residual.median()) < 0.1
