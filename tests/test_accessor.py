"""The accessor of velocity datasets."""

import matplotlib.pyplot as plt
import numpy as np
import pytest
import rioxarray
import xarray as xr
from figure_data import EPSG, make_velocity

import gdiv  # noqa: F401  (registers .gdiv)
from gdiv.scenes.grid import with_crs


@pytest.fixture
def velocity():
    return with_crs(make_velocity(), EPSG)


def test_velocities_are_written_as_geotiffs_and_zarr(velocity, tmp_path):
    written = velocity.gdiv.to_geotiff(tmp_path / "new" / "folder")
    assert {path.name for path in written} == {"v.tif", "vx.tif", "vy.tif", "v_error.tif"}
    speed = rioxarray.open_rasterio(tmp_path / "new" / "folder" / "v.tif")
    assert speed.rio.crs.to_epsg() == EPSG
    assert speed.values[0] == pytest.approx(velocity.v.values)
    assert velocity.transpose("x", "y").gdiv.to_geotiff(tmp_path / "new" / "folder") == written
    with pytest.raises(ValueError, match="pass a folder, not velocity.tif"):
        velocity.gdiv.to_geotiff("velocity.tif")
    packed = velocity.gdiv.to_zarr(tmp_path / "velocity.zarr", packed=True)
    raw = xr.open_zarr(packed, consolidated=False, mask_and_scale=False)
    assert raw.vx.dtype == np.int16


def test_velocities_are_plotted_with_a_given_limit(velocity):
    figure = velocity.gdiv.plot(max_speed=25)
    assert figure.axes[0].images[0].get_clim() == (0, 25)


def test_north_is_up_in_a_plot(velocity):
    velocity["v"] = velocity.v + (velocity.y - velocity.y.min()) / 10
    plotted = [data.gdiv.plot().axes[0] for data in (velocity, velocity.sortby("y"))]
    expected, upside_down = (axis.images[0] for axis in plotted)
    assert upside_down.get_extent() == expected.get_extent()
    assert np.array_equal(upside_down.get_array(), expected.get_array())


def test_a_notebook_shows_a_plot_once(velocity, monkeypatch):
    monkeypatch.setattr(plt, "get_backend", lambda: "module://matplotlib_inline.backend_inline")
    velocity.gdiv.plot()
    assert not plt.get_fignums(), "it would also show open figures"


def test_the_speed_is_added_to_a_velocity_without_it(velocity, tmp_path):
    components = velocity.drop_vars("v")
    components.vx.attrs["long_name"] = "velocity, east"
    assert components.gdiv.area_means().equals(velocity.gdiv.area_means())
    assert "v.tif" in {path.name for path in components.gdiv.to_geotiff(tmp_path)}
    assert rioxarray.open_rasterio(tmp_path / "v.tif").attrs["long_name"] == "speed"
    with pytest.raises(ValueError, match="has no v_error"):
        components.drop_vars("v_error").gdiv.plot()


def test_an_interval_of_a_stored_time_series_is_written_and_plotted_with_its_error(
    velocity, tmp_path
):
    interval = velocity[["vx", "vy", "v_error"]].rename(v_error="error")
    written = {path.name for path in interval.gdiv.to_geotiff(tmp_path)}
    assert {"v.tif", "v_error.tif", "vx_error.tif"} <= written
    assert len(interval.gdiv.plot().axes) == 4, "two maps and their colour bars"
