"""Labels for training, and the motion of matched pairs."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from velocity_fields import make_displacement

from gdiv.velocity.chain import training_arrays
from gdiv.velocity.displacement import summarise_pairs

ICE = np.ones((40, 40), bool)


@pytest.fixture
def pair():
    """One annual pair that moves by (3, 4) pixels, without its shift of (0.5, -0.25)."""
    dates = pd.to_datetime(["2020-08-01", "2021-08-01"])
    return make_displacement(3, 4, pairs=1).assign_coords(
        reference_date=("pair", dates[:1]),
        secondary_date=("pair", dates[1:]),
        days=("pair", [365.25]),
        shift_x=("pair", [0.5]),
        shift_y=("pair", [-0.25]),
    )


def test_labels_are_the_displacement_between_the_images_as_they_are(pair):
    cube = xr.Dataset(
        {"reflectance": (("scene", "y", "x"), np.zeros((3, 40, 40)))},
        {"scene": ["s0", "other", "r0"]},
    )
    _, scenes, flows = training_arrays(cube, pair, ICE)
    assert scenes == [(2, 0)]
    assert flows[0, :, 5, 5].tolist() == [3.5, 3.75]


def test_speeds_are_in_metres_on_the_ground(pair):
    """Map distances are 10 % longer than ground distances."""
    scale = xr.full_like(pair.u.isel(pair=0, drop=True), 1.1)
    summary = summarise_pairs(pair.assign_coords(map_scale=scale), ICE).iloc[0]
    assert summary.median_px == pytest.approx(5)
    assert summary.m_per_year == pytest.approx(50 / 1.1)
    assert summary.as_seen_px == pytest.approx(np.hypot(3.5, 3.75))
