"""A stack that is written tile by tile equals one that is held in memory."""

import json

import dask.array as da
import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from stack_folder import write_folder
from two_layers import make_cube

import gdiv
from gdiv.base.errors import LimitError
from gdiv.command import main
from gdiv.maps import tiled
from gdiv.pixels.cells import CELL, GROUND, ICE, spread
from gdiv.scenes import elevation, grid
from gdiv.stack import layout
from gdiv.stack.blending import Blend
from gdiv.stack.checkpoints import list_blocks, read_block


@pytest.fixture(scope="module")
def cube():
    """Ice that flows uphill, beside as much ground without data."""
    small = make_cube()
    wide = small.reindex(x=small.x.values[0] + 10 * np.arange(260))
    heights = 0.2 * wide.x + 0 * wide.y
    return wide.assign(glacier=wide.glacier == 1, stable=wide.stable == 1, elevation=heights)


@pytest.fixture(scope="module")
def solved(cube, tmp_path_factory):
    folder = tmp_path_factory.mktemp("tiles")
    options = {"max_speed": 80, "checkpoints": folder}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(tiled, "TILE", 64)
        patch.setattr(layout, "WHOLE", 100)
        patch.setattr(layout, "BLOCK", 100)
        patch.setattr(layout, "HALO", 24)
        lazy = gdiv.velocity_from_stack(cube, store=folder / "v.zarr", **options)
        return folder, lazy, gdiv.velocity_from_stack(cube, **options)


@pytest.mark.slow
def test_tiles_equal_the_whole_map(solved):
    folder, lazy, whole = solved
    assert lazy.vx.chunks and lazy.rio.crs == whole.rio.crs
    xr.testing.assert_allclose(lazy, whole)
    xr.testing.assert_allclose(*map(gdiv.annual_velocity, (lazy, whole)))
    for name, value in whole.attrs.items():
        assert lazy.attrs[name] == (value if isinstance(value, str) else pytest.approx(value, 1e-4))
    assert not (folder / "v.zarr" / "vx" / "0.3").exists()


@pytest.mark.slow
def test_a_thinned_map_has_the_values_of_its_pixels(solved, monkeypatch):
    folder, lazy, _ = solved
    monkeypatch.setattr(tiled, "TILE", 64)
    monkeypatch.setattr(tiled, "MAX_VALUES", 100_000)
    stored = tiled.StoredMap(folder / "v.zarr")
    thinned, step = stored.thin()
    assert step == 3
    xr.testing.assert_equal(thinned, lazy.thin(x=3, y=3))
    sample = stored.sample(["v"]).v
    assert sample.size < lazy.v.count() / 2
    assert float(sample.mean()) == pytest.approx(float(lazy.v.mean()), 0.02)


def to_pixels(block, values, shaped):
    """Interpolate ice and ground apart, in the plainest way."""
    cells, profile = block.cells, block.profile if shaped else np.ones_like(block.profile)
    grid = cells.to_grid(np.float32(values / cells.average(profile)))
    ice, ground = (spread(grid, cells.zones == n, CELL, block.ice.shape) for n in (ICE, GROUND))
    return np.where(block.seen, np.where(block.ice, ice, ground) * profile, np.nan)


@pytest.mark.slow
@pytest.mark.parametrize("shaped", [False, True])
def test_a_blend_of_one_block_equals_its_pixels(solved, shaped):
    block = read_block(min(list_blocks(solved[0]).values()))
    window = layout.whole_of(block.ice.shape)
    blend = Blend([(layout.Place(window, window), block)], window)
    expected = to_pixels(block, block.velocity[:, 0], shaped)
    np.testing.assert_allclose(blend.lengths(lambda b: b.velocity[:, 0], shaped), expected, 1e-6)


def test_a_folder_with_other_files_is_not_replaced(cube, tmp_path):
    (tmp_path / "own.txt").touch()
    with pytest.raises(FileExistsError, match="choose another name"):
        gdiv.velocity_from_stack(cube, store=tmp_path)


def test_pixels_times_scenes_are_counted_before_any_is_read():
    axis = 10.0 * np.arange(10_000)
    axes = {"time": pd.date_range("2020", periods=300), "y": -axis, "x": axis}
    images = xr.DataArray(da.ones((300, 10_000, 10_000), chunks=-1), axes)
    with pytest.raises(LimitError, match="30,000,000,000 pixels times scenes"):
        gdiv.velocity_from_stack(images)


@pytest.mark.slow
@pytest.mark.filterwarnings("always:the map is large")
def test_the_command_writes_the_same_files_through_a_store(tmp_path, monkeypatch):
    scenes = write_folder(tmp_path / "scenes")
    axes = make_cube()
    hollow = 0 * axes.y + 0.2 * abs(axes.x - 500_800)  # the eastern ice moves uphill
    hollow.rio.write_crs(32632).rio.to_raster(scenes / "dem.tif")
    (scenes / "stakes.csv").write_text("name,lon,lat,year,speed\nA,9.007,45.959,2021,40\n")
    small, large = tmp_path / "small", tmp_path / "large"
    assert main(["stack", str(scenes), "-o", str(small)]) == 0
    monkeypatch.setattr(tiled, "MAX_VALUES", 200_000)
    for module in (grid, elevation):
        monkeypatch.setattr(module, "EAGER_PIXELS", 100)
    assert main(["stack", str(scenes), "-o", str(large)]) == 0 == main(["check", str(large)])
    assert {path.name for path in large.iterdir()} == {path.name for path in small.iterdir()}
    for name in ("velocity.zarr", "years.zarr"):
        found, expected = (xr.open_zarr(each / name) for each in (large, small))
        if name == "velocity.zarr":  # the series is the mean of every second pixel
            series = (gdiv.annual_velocity(each).glacier_speed for each in (found, expected))
            xr.testing.assert_allclose(*series, rtol=0.002)
        xr.testing.assert_allclose(found, expected, atol=1e-3)
        assert found.attrs.keys() == expected.attrs.keys() and found.vx.attrs == expected.vx.attrs
    for path in small.glob("*.tif"):
        with rasterio.open(path) as expected, rasterio.open(large / path.name) as found:
            np.testing.assert_allclose(found.read(), expected.read(), atol=1e-3)
            assert str(found.profile) == str(expected.profile)
            assert found.tags()["DATE_END"] == expected.tags()["DATE_END"]
    found, expected = (json.loads((each / "summary.json").read_text()) for each in (large, small))
    assert found["median_speed"] == pytest.approx(expected["median_speed"], 0.01)
    assert found["stakes"]["status"] == {"compared": 1}
    assert "one of 2 x 2 pixels" in " ".join(found["notes"])
