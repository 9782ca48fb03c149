"""Flags of pixels."""

import numpy as np
import pytest
import xarray as xr

from gdiv.maps.flags import FLAGS, GCOS_GOAL, describe_doubts, flag_pixels, share_within


@pytest.mark.parametrize(
    ("name", "value", "flag"),
    [
        ("v_error", 49.0, 0),
        ("v_error", 51.0, FLAGS["uncertain"]),  # two standard errors are above 100 m/yr
        ("count", 2.0, FLAGS["few_pairs"]),
        ("vx", np.nan, FLAGS["no_vector"]),
    ],
)
def test_each_fault_of_a_pixel_has_its_flag(name, value, flag):
    values = {"vx": 30, "v_error": 2, "count": 4, name: value}
    velocity = xr.Dataset({key: ("x", [float(number)]) for key, number in values.items()})
    ice = xr.DataArray([True], dims="x")
    assert flag_pixels(velocity, ice, uphill=~ice).item() == flag
    assert flag_pixels(velocity, ice, uphill=ice).item() == flag + FLAGS["against_slope"]


def test_only_doubts_that_occur_are_labelled():
    labels = describe_doubts({"unregistered": 0.001, "other_orbit": 1.0, "uncertain": 0.0})
    assert labels == {"unregistered": "< 1 % unregistered", "other_orbit": "100 % other orbit"}


def test_the_share_within_a_limit_counts_two_sigma_and_ignores_gaps():
    assert share_within(xr.DataArray([1.0, 4.0, 6.0, np.nan, 60.0]), GCOS_GOAL) == 0.5


def test_stored_flags_keep_their_bits():
    names = "no_vector few_pairs pairs_disagree uncertain outside_outline against_slope large_error"
    names += " unregistered other_orbit stationary filled"
    assert [FLAGS[name] for name in names.split()] == [2**bit for bit in range(11)]
