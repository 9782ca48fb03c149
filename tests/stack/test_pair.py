"""Velocity between two images: units, signs, reach, registration, doubts and export."""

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
from gdiv.maps import tiled
from gdiv.maps.flags import has_flag, is_doubted
from gdiv.pixels.textures import fractal_texture
from gdiv.stack import layout

GRID = GeoBox((256, 256), Affine(10, 0, 500000, 0, -10, 5090000), "EPSG:32632")
DATES = ("2020-08-01", "2021-08-01")
ICE = shapely.box(500700, 5088200, 501900, 5089400)  # 120 x 120 pixels in the middle
MIDDLE = {"x": slice(100, 160), "y": slice(90, 150)}
BESIDE = {"x": slice(100, 160), "y": slice(28, 44)}  # ground
MISREGISTRATION = 0.6  # pixels along columns, of the whole secondary
ROWS, COLUMNS = np.indices(GRID.shape, float)
TEXTURE = fractal_texture(512, 1.2, seed=1)


def open_moved(right, down=0.0, dates=DATES, stays=0.0, **options):
    """Open a pair whose texture moves by some pixels, under a pattern that `stays`."""
    images = (
        stays + ndimage.map_coordinates(TEXTURE, [ROWS + 128 - dy, COLUMNS + 128 - dx], order=3)
        for dx, dy in ((0, 0), (right, down))
    )
    return gdiv.open_pair(*(20 + each for each in images), geobox=GRID, dates=dates, **options)


def open_stream(pixels, **options):
    """Open a pair with ice between the rows 78 and 178, which moves east as a block."""
    outline = gpd.GeoDataFrame(geometry=[shapely.box(*GRID[78:178].boundingbox)], crs=32632)
    return open_moved(pixels * (abs(ROWS - 127.5) < 50), outline=outline, **options)


def median_vector(velocity, window=MIDDLE):
    return [float(velocity[name].isel(window).median()) for name in ("vx", "vy")]


@pytest.fixture(scope="module")
def pair():
    """Ice that moves 3 pixels east and 1 south in one year, surrounded by stable ground."""
    ice = np.zeros(GRID.shape)
    ice[60:180, 70:190] = 1
    ice = ndimage.gaussian_filter(ice, 3)
    outline = gpd.GeoDataFrame(geometry=[ICE], crs=32632)
    return open_moved(3 * ice + MISREGISTRATION, ice, outline=outline)


@pytest.fixture(scope="module")
def velocity(pair):
    return gdiv.velocity_from_pair(pair)


def test_velocity_is_in_metres_per_year_east_and_north_against_the_ground(velocity):
    assert median_vector(velocity) == pytest.approx([30, -10], abs=0.5)
    assert median_vector(velocity, BESIDE) == pytest.approx([0, 0], abs=0.5)
    assert float(velocity.v.isel(MIDDLE).median()) == pytest.approx(np.hypot(30, 10), abs=0.5)
    assert velocity.vx.standard_name == "land_ice_surface_x_velocity"
    assert set(velocity.coords) == {"x", "y", "spatial_ref"}


def test_good_vectors_have_no_flag_and_their_errors_grow_at_the_margin(velocity):
    assert not velocity["flags"].isel(MIDDLE).any()
    assert has_flag(velocity["flags"], "outside_outline").isel(BESIDE).all()
    assert (velocity.v_error > 0).equals(velocity.vx.notnull())
    errors = velocity.vx_error[:, 110:150]
    assert errors[60:66].median() > 1.5 * errors[100:140].median()


@pytest.mark.slow
def test_a_coarsened_or_transposed_pair_has_the_same_velocity():
    coarse = open_stream(8).coarsen(x=2, y=2).mean().transpose("x", "y")
    window = {"x": slice(50, 80), "y": slice(50, 78)}
    assert median_vector(gdiv.velocity_from_pair(coarse), window) == pytest.approx([80, 0], abs=1)


def test_a_pair_of_hours_keeps_its_times_and_is_in_metres_on_the_ground(pair):
    """A metre on the ground is 1.1 m on the map."""
    times = {"reference_date": "2020-08-01T08:00:00", "secondary_date": "2020-08-01T20:00:00"}
    on_map = pair.assign_coords(map_scale=1.1 * xr.ones_like(pair.map_scale)).assign_attrs(times)
    velocity = gdiv.velocity_from_pair(on_map)
    assert median_vector(velocity)[0] == pytest.approx(30 * 730.5 / 1.1, rel=0.02)
    assert [velocity.date_start, velocity.date_end] == list(times.values())
    assert "2020-08-01 08:00 to 2020-08-01 20:00" in velocity.title


@pytest.mark.slow
def test_a_large_pair_is_solved_in_blocks_and_joined_in_a_store(pair, velocity, monkeypatch):
    for name, value in {"WHOLE": 100, "BLOCK": 128}.items():
        monkeypatch.setattr(layout, name, value)
    monkeypatch.setattr(tiled, "MAX_VALUES", 100_000)
    in_blocks = gdiv.velocity_from_pair(pair)
    assert not in_blocks.chunks and set(in_blocks.variables) == set(velocity.variables)
    assert float(abs(in_blocks.vx - velocity.vx).isel(MIDDLE).max()) < 1
    assert not in_blocks["flags"].isel(MIDDLE).any()


@pytest.mark.slow
@pytest.mark.parametrize(("pixels", "end"), [(28, DATES[1]), (64, DATES[1]), (64, "2020-08-17")])
def test_a_pair_reaches_64_pixels(pixels, end):
    days = (np.datetime64(end) - np.datetime64(DATES[0])).astype(int)
    velocity = gdiv.velocity_from_pair(open_stream(pixels, dates=(DATES[0], end)))
    window = {"x": slice(70, 150), "y": slice(100, 156)}
    found = np.array(median_vector(velocity, window)) * days / 365.25 / 10
    # The prior expects shear margins, which this block lacks, and so lifts its middle a little.
    assert found == pytest.approx([pixels, 0], rel=0.015, abs=0.3)
    assert (velocity["flags"].isel(window) == 0).mean() > 0.9


@pytest.mark.slow
def test_distant_ground_registers_a_pair():
    stream = abs(ROWS - 60) < 40
    masks = xr.Dataset({"glacier": (("y", "x"), stream), "stable": (("y", "x"), ROWS > 180)})
    pair = open_moved(2.6 * stream + 1.5, -1.0).assign_attrs(baselines="05.00 05.00")
    velocity = gdiv.velocity_from_pair(pair, masks=masks)
    core = {"x": slice(40, 200), "y": slice(40, 80)}
    assert median_vector(velocity, core) == pytest.approx([26, 0], abs=1)
    assert not velocity["flags"].isel(core).any() and velocity.v_error.isel(core).median() < 3


@pytest.mark.slow
def test_a_pattern_that_stays_does_not_slow_the_ice():
    shading = 1.5 * fractal_texture(256, 1.2, seed=2) * (abs(ROWS - 127.5) < 50)
    velocity = gdiv.velocity_from_pair(open_stream(4, stays=shading))
    trusted = velocity.vx.where(velocity["flags"] == 0).isel(y=slice(93, 163))
    assert trusted.count() > 10_000 and float(trusted.mean()) == pytest.approx(40, rel=0.05)


@pytest.mark.filterwarnings("ignore:these scenes show no motion")
def test_without_masks_the_geolocation_places_the_images():
    with pytest.warns(UserWarning, match="not co-registered.*--outline"):
        velocity = gdiv.velocity_from_pair(open_moved(1.0))
    assert median_vector(velocity) == pytest.approx([10, 0], abs=1)
    assert not (velocity["flags"] == 0).any(), "a shift between the images could be as large"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:most .*seems still")
def test_without_masks_the_ice_moves_and_the_rock_does_not():
    moving = 5 * (1 - ((ROWS - 127.5) / 50) ** 4).clip(0)
    velocity = gdiv.velocity_from_pair(open_moved(moving + 0.5))
    core = velocity.isel(y=slice(116, 140), x=slice(40, 200))
    assert float(core.vx.median()) == pytest.approx(55, abs=1.5)
    assert (core["flags"] == 0).mean() > 0.9 and (core.vx_error > 5).all(), "it covers the shift"
    assert median_vector(velocity, BESIDE) == pytest.approx([5, 0], abs=2)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("right", [6.0, 0.04 * (ROWS - 128)], ids=["shifted", "sheared"])
def test_images_that_cannot_be_registered_are_flagged(right):
    outline = gpd.GeoDataFrame(geometry=[ICE], crs=32632)
    velocity = gdiv.velocity_from_pair(open_moved(right, outline=outline))
    assert has_flag(velocity["flags"], "unregistered").equals(velocity.vx.notnull())
    assert "not be co-registered" in velocity.notes and "selects none" in velocity.notes


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:(every vector has the flag|the seasons hardly share)")
def test_a_coordinate_states_the_orbits_of_a_pair(pair):
    unknown = pair.assign_attrs(relative_orbits="unknown unknown")
    known = gdiv.velocity_from_pair(unknown.assign_coords(orbit=108))
    assert known.relative_orbits == "108 108" and "unknown orbits" not in known.notes
    assert gdiv.velocity_from_pair(pair.assign_coords(orbit=[108, 65])).relative_orbits == "108 65"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:(every vector has the flag|the seasons hardly share)")
@pytest.mark.parametrize(("orbits", "is_flagged"), [("108 unknown", False), ("108 65", True)])
def test_two_orbits_are_flagged(pair, orbits, is_flagged):
    velocity = gdiv.velocity_from_pair(pair.assign_attrs(relative_orbits=orbits))
    assert has_flag(velocity["flags"], "other_orbit").isel(MIDDLE).mean() == is_flagged


def test_velocities_are_exported_on_the_grid_of_the_images(velocity, tmp_path):
    written = velocity.gdiv.to_geotiff(tmp_path / "out")
    layers = {"v", "vx", "vy", "v_error", "vx_error", "vy_error", "flags"}
    assert {path.stem for path in written} == layers
    with rasterio.open(tmp_path / "out" / "vx.tif") as file:
        assert file.crs.to_epsg() == 32632 and file.transform == GRID.affine
        undoubted = velocity.vx.where(~is_doubted(velocity["flags"].values))
        assert np.array_equal(file.read(1), undoubted, equal_nan=True)


def test_unusable_arguments_raise_an_error_that_names_the_remedy(pair):
    with pytest.raises(TypeError, match=r"pair .*gdiv\.open_pair"):
        gdiv.velocity_from_pair("a.tif")
    with pytest.raises(ValueError, match="speed .*above 0"):
        gdiv.velocity_from_pair(pair, max_speed=-1)
    with pytest.raises(ValueError, match="stable ground .*all pixels"):
        gdiv.velocity_from_pair(pair.drop_vars("glacier").assign(stable=pair.reference.notnull()))
    with pytest.raises(ValueError, match=r"secondary .*same value.*check its file"):
        gdiv.velocity_from_pair(pair.assign(secondary=xr.ones_like(pair.secondary)))
