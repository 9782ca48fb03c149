"""Velocity between two images: units, signs, registration, errors, export."""

import geopandas as gpd
import numpy as np
import pytest
import rasterio
import shapely
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox
from scipy import ndimage

import gdiv
from gdiv.base.methods import get_matcher
from gdiv.images.textures import fractal_texture
from gdiv.velocity import displacement
from gdiv.velocity.flags import FLAGS
from gdiv.velocity.pair import summarise_pair

GRID = GeoBox((256, 256), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
ICE = shapely.box(340700, 5088200, 341900, 5089400)  # 120 x 120 pixels in the middle
MISREGISTRATION = 0.6  # pixels along columns, of the whole secondary


@pytest.fixture(scope="module")
def pair():
    """Ice that moves 3 pixels east and 1 south in one year, surrounded by stable ground."""
    texture = fractal_texture(512, 1.2, seed=1)
    columns, rows = np.meshgrid(np.arange(256) + 128.0, np.arange(256) + 128.0)
    ice = np.zeros((256, 256))
    ice[60:180, 70:190] = 1
    ice = ndimage.gaussian_filter(ice, 3)
    reference = ndimage.map_coordinates(texture, [rows, columns], order=3)
    source = [rows - 1 * ice, columns - 3 * ice - MISREGISTRATION]
    secondary = ndimage.map_coordinates(texture, source, order=3)
    outline = gpd.GeoDataFrame(geometry=[ICE], crs=32632)
    return gdiv.open_pair(
        reference, secondary, geobox=GRID, dates=("2020-08-01", "2021-08-01"), outline=outline
    )


@pytest.fixture(scope="module")
def velocity(pair):
    return gdiv.velocity_from_pair(pair, matcher="dis")


def test_velocity_is_in_metres_per_year_east_and_north(velocity):
    middle = velocity.isel(x=slice(100, 160), y=slice(90, 150))
    assert float(middle.vx.median()) == pytest.approx(30, abs=0.5)
    assert float(middle.vy.median()) == pytest.approx(-10, abs=0.5)
    assert float(middle.v.median()) == pytest.approx(np.hypot(30, 10), abs=0.5)


def test_a_coarsened_or_transposed_pair_has_the_same_velocity(pair):
    coarse = pair.coarsen(x=2, y=2).mean().transpose("x", "y")
    velocity = gdiv.velocity_from_pair(coarse, matcher="dis")
    middle = velocity.isel(x=slice(50, 80), y=slice(45, 75))
    assert float(middle.vx.median()) == pytest.approx(30, abs=1)
    assert float(middle.vy.median()) == pytest.approx(-10, abs=1)
    assert summarise_pair(coarse, velocity)["stable_bias"] < 1


def test_large_images_are_matched_in_blocks(pair, velocity, monkeypatch):
    for name, value in {"LARGE": 0, "BLOCK": 128, "HALO": 64}.items():
        monkeypatch.setattr(displacement, name, value)
    in_blocks = gdiv.velocity_from_pair(pair, matcher="dis")
    difference = np.abs(in_blocks.vx - velocity.vx)
    assert float(difference.median()) < 0.5 and float(difference.quantile(0.95)) < 3
    assert np.array_equal(in_blocks.vx.isnull(), in_blocks.vx_error.isnull())


def test_the_shift_of_stable_ground_is_removed(velocity):
    assert velocity.attrs["shift_x"] == pytest.approx(MISREGISTRATION, abs=0.03)
    corner = velocity.isel(x=slice(16, 40), y=slice(16, 40))
    assert abs(float(corner.vx.median())) < 0.5


def test_errors_are_positive_and_larger_at_the_margin(velocity):
    valid = np.isfinite(velocity.vx.values)
    for name in ("vx_error", "vy_error", "v_error"):
        assert (velocity[name].values[valid] > 0).all()
        assert np.isnan(velocity[name].values[~valid]).all()
    middle = velocity.vx_error.values[100:140, 110:150]
    margin = velocity.vx_error.values[55:66, 110:150]
    assert np.nanmedian(margin) > 2 * np.nanmedian(middle)


def test_attributes_follow_cf_and_name_the_matcher(velocity):
    assert velocity.attrs["Conventions"] == "CF-1.8" and velocity.attrs["matcher"] == "dis"
    assert velocity.vx.attrs["standard_name"] == "land_ice_surface_x_velocity"
    assert velocity.v_error.attrs["units"] == "meter/year"
    assert velocity.rio.crs.to_epsg() == 32632


def test_poor_matches_are_excluded(pair):
    noise = np.random.default_rng(0).normal(size=pair.secondary.shape)
    changed = (pair.x < float(pair.x[64])) & (pair.y > float(pair.y[64]))
    degraded = pair.assign(secondary=pair.secondary.where(~changed, noise))
    strict = gdiv.velocity_from_pair(degraded, matcher="dis", min_quality=0.95)
    everything = gdiv.velocity_from_pair(degraded, matcher="dis", min_quality=0)
    assert strict.vx.notnull().sum() < everything.vx.notnull().sum()
    assert (strict.quality.values[strict.vx.notnull().values] >= np.float32(0.95)).all()
    assert set(strict.coords) == {"x", "y", "spatial_ref"}


def test_pairs_without_outline_are_not_registered(pair):
    with pytest.warns(UserWarning, match="not registered.*pass an outline.*--outline"):
        plain = gdiv.velocity_from_pair(pair.drop_vars(["glacier", "stable"]), matcher="dis")
    assert plain.attrs["shift_x"] == 0 and plain.attrs["registration_blocks"] == 0
    assert plain.v_error.notnull().any()


def test_a_matcher_of_another_package_gives_velocities(pair):
    velocity = gdiv.velocity_from_pair(pair, matcher="phase-correlation")
    middle = velocity.isel(x=slice(100, 160), y=slice(90, 150))
    assert float(middle.vx.median()) == pytest.approx(30, abs=4)


def test_a_matcher_object_need_not_be_registered(pair, velocity):
    class Unregistered(type(get_matcher("dis"))):
        name, label = "mine", "My DIS"

    own = gdiv.velocity_from_pair(pair, matcher=Unregistered())
    assert own.attrs["matcher"] == "mine" and "from My DIS" in own.attrs["title"]
    assert own.vx.median() == pytest.approx(float(velocity.vx.median()), abs=0.1)


def test_components_and_their_errors_are_in_metres_on_the_ground(pair):
    """The matcher states its errors; a metre on the ground is 1.1 m on the map."""

    class Constant(type(get_matcher("dis"))):
        name, label = "constant", "Constant"

        def match(self, reference, secondary):
            return tuple(np.full(reference.shape, value) for value in (3, 1, 0.1, 0.2))

    small = pair.drop_vars(["glacier", "stable"]).isel(x=slice(0, 32), y=slice(0, 32))
    on_map = small.assign_coords(map_scale=1.1 * xr.ones_like(small.map_scale))
    with pytest.warns(UserWarning, match="not registered"):
        velocity = gdiv.velocity_from_pair(on_map, Constant(), min_quality=0)
    for name, pixels in {"vx": 3, "vy": -1, "vx_error": 0.1, "vy_error": 0.2}.items():
        assert float(velocity[name].median()) == pytest.approx(10 * pixels / 1.1, rel=0.01), name


def test_velocities_are_exported_on_the_grid_of_the_images(velocity, tmp_path):
    written = velocity.gdiv.to_geotiff(tmp_path / "out")
    layers = {"v", "vx", "vy", "v_error", "vx_error", "vy_error", "flags"}
    assert {path.stem for path in written} == layers
    with rasterio.open(tmp_path / "out" / "vx.tif") as file:
        assert file.crs.to_epsg() == 32632 and file.transform == GRID.affine
        assert np.array_equal(file.read(1), velocity.vx.values, equal_nan=True)


def test_a_masked_velocity_keeps_its_crs(velocity, tmp_path):
    masked = velocity.where(velocity.quality > 0.6)
    assert masked.rio.crs.to_epsg() == masked.v.rio.crs.to_epsg() == 32632
    masked.gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "v.tif") as file:
        assert file.crs.to_epsg() == 32632
    masked.gdiv.to_zarr(tmp_path / "velocity.zarr")
    assert xr.open_zarr(tmp_path / "velocity.zarr", decode_coords="all").rio.crs == file.crs


def test_the_mean_speed_of_an_area_has_an_error(velocity):
    middle = velocity.isel(x=slice(100, 160), y=slice(90, 150))
    mean, error = middle.gdiv.mean_speed(length=50)
    assert mean == pytest.approx(np.hypot(30, 10), abs=0.5)
    assert 0 < error < float(middle.v_error.mean())
    with pytest.raises(ValueError, match=r"correlation length of the errors is unknown.*length="):
        middle.gdiv.mean_speed()


def test_unusable_arguments_raise_an_error_that_names_the_remedy(pair):
    with pytest.raises(TypeError, match=r"needs a pair from gdiv\.open_pair"):
        gdiv.velocity_from_pair("a.tif")
    with pytest.raises(ValueError, match=r"min_quality .*0 and 1.* 2"):
        gdiv.velocity_from_pair(pair, min_quality=2)
    with pytest.raises(ValueError, match=r"no v_error.*gdiv.add_errors"):
        pair.assign(vx=pair.reference, vy=pair.reference).gdiv.plot()


def test_a_constant_image_is_rejected_before_it_is_matched(pair):
    blank = pair.assign(secondary=xr.ones_like(pair.secondary))
    with pytest.raises(ValueError, match=r"secondary .*same value.*check its file"):
        gdiv.velocity_from_pair(blank)


def test_a_shift_that_cannot_be_registered_is_part_of_the_errors(pair):
    """The scenes differ by six pixels, but block shifts are limited to four."""
    moved = pair.assign(secondary=pair.secondary.roll(x=6))
    with pytest.warns(UserWarning, match=r"not be registered: .*smaller margin"):
        velocity = gdiv.velocity_from_pair(moved, matcher="dis")
    corner = velocity.isel(x=slice(16, 40), y=slice(16, 40))
    assert abs(float(corner.vx.median())) > 40
    assert float(corner.vx_error.median()) > 40


@pytest.mark.parametrize("packed", [False, True])
def test_a_reopened_store_can_be_exported(velocity, tmp_path, packed):
    store = velocity.gdiv.to_zarr(tmp_path / "velocity.zarr", packed=packed)
    again = xr.open_zarr(store, consolidated=False)
    again.where(again.v >= 0).gdiv.to_geotiff(str(tmp_path / "out"))
    with rasterio.open(tmp_path / "out" / "v.tif") as file:
        assert file.crs.to_epsg() == 32632
        assert np.allclose(file.read(1), velocity.v, atol=0.01, equal_nan=True)
    with pytest.raises(ValueError, match="the product has no CRS"):
        again.drop_vars("spatial_ref").gdiv.to_geotiff(tmp_path / "none")


def test_a_store_replaces_nothing_else(velocity, tmp_path):
    velocity.gdiv.to_geotiff(tmp_path)
    with pytest.raises(FileExistsError, match="is not a Zarr store; choose another name"):
        velocity.gdiv.to_zarr(tmp_path)
    assert (tmp_path / "v.tif").exists()
    for _ in range(2):
        velocity.gdiv.to_zarr(tmp_path / "velocity.zarr")


def test_a_few_pixels_are_plotted(velocity):
    small = velocity.isel(x=slice(100, 108), y=slice(100, 108))
    assert len(small.gdiv.plot().axes) >= 3


def test_a_user_function_with_a_reversed_sign_gives_a_warning(pair):
    def backwards(reference, secondary):
        return gdiv.match_images(secondary, reference, "dis")[:2]

    with pytest.warns(UserWarning, match="backwards returns .* check the sign"):
        gdiv.velocity_from_pair(pair, backwards)


def test_the_limit_of_the_error_has_its_own_option_and_flag(pair):
    unrelated = fractal_texture(256, 1.2, seed=2)
    degraded = pair.assign(secondary=pair.secondary.where(pair.x > float(pair.x[64]), unrelated))
    default = gdiv.velocity_from_pair(degraded, "dis")
    unlimited = gdiv.velocity_from_pair(degraded, "dis", max_error=None)
    xr.testing.assert_equal(default.quality, unlimited.quality)
    xr.testing.assert_equal(unlimited.v.notnull(), unlimited.quality >= 0.3)
    removed = (default["flags"] & FLAGS["large_error"]) > 0
    assert (removed & unlimited.v.notnull()).sum() > 1000
    xr.testing.assert_equal(default.v, unlimited.v.where(~removed))
    assert summarise_pair(degraded, default)["max_error"] == 0.5
    assert summarise_pair(degraded, unlimited)["max_error"] is None
