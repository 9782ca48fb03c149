"""The CRS of products."""

import numpy as np
import xarray as xr

from gdiv.scenes.grid import with_crs


def test_adding_a_crs_neither_copies_pixels_nor_changes_the_input():
    plain = xr.Dataset({"v": (("y", "x"), np.ones((2, 2)))}, {"y": [10.0, 0], "x": [0, 10.0]})
    georeferenced = with_crs(plain, 32632)
    xr.testing.assert_identical(georeferenced, plain.rio.write_crs(32632))
    assert georeferenced.v.rio.crs == "EPSG:32632"
    assert np.shares_memory(georeferenced.v.values, plain.v.values)
    assert not plain.v.encoding and "spatial_ref" not in plain
