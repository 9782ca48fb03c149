"""On every kind of grid, pixels keep their position, and only the necessary ones are read."""

import sys
import tracemalloc
import warnings
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import odc.geo.xr
import pyproj
import pytest
import rasterio
import rioxarray
from affine import Affine
from moving_scenes import (
    DATES,
    DAYS,
    GRID,
    ICE,
    LEFT,
    TOP,
    open_folder,
    render,
    study_images,
    write,
)
from odc.geo.geobox import GeoBox
from rasterio.windows import Window
from scipy import ndimage

import gdiv
from gdiv.base.errors import LimitError
from gdiv.scenes.load import read_numbers

pytestmark = pytest.mark.filterwarnings("ignore:resampled the")


def other(crs, width, height=None, shape=(96, 96), turn=0, shift=(0, 0)):
    """Make a grid around the centre of the usual one."""
    centre = pyproj.Transformer.from_crs(32632, crs, always_xy=True).transform(
        LEFT + 480, TOP - 480
    )
    pixels = Affine.rotation(turn) @ Affine.scale(width, -(height or width))
    corner = Affine.translation(shift[0] - shape[1] / 2, shift[1] - shape[0] / 2)
    return GeoBox(shape, Affine.translation(*centre) @ pixels @ corner, crs)


DEGREES = other("EPSG:4326", 10 / 111319.49, shape=(96, 136))
NO_CODE = other("+proj=tmerc +lon_0=7.646 +k=0.9996 +datum=WGS84 +units=m", 10)
KINDS = {
    "degrees": (DEGREES, DEGREES),
    "Web Mercator": (other("EPSG:3857", 14.4),) * 2,
    "feet": (other("+proj=utm +zone=32 +datum=WGS84 +units=us-ft", 33),) * 2,
    "two zones": (GRID, other("EPSG:32631", 10)),
    "not square": (other("EPSG:32632", 10, 14),) * 2,
    "turned": (other("EPSG:32632", 10, turn=30), other("EPSG:32632", 10, turn=-12)),
    "shifted": (GRID, other("EPSG:32632", 10, shift=(0.25, 0.4))),
    "shifted in the other half": (GRID, other("EPSG:32732", 10, shift=(0.25, 0.4))),
    "two sizes": (other("EPSG:32632", 3, shape=(320, 320)), GRID),
}
UNCHANGED = {
    "heights": (GRID, GeoBox(GRID.shape, GRID.affine, pyproj.CRS("EPSG:32632+5773").to_wkt())),
    "south up": (GRID, GRID.flipy()),
    "swapped axes": (GRID, GeoBox(GRID.shape, GRID.affine @ Affine.permutation(), GRID.crs)),
    "other half of the zone": (GRID, other("EPSG:32732", 10)),
    "no code": (NO_CODE, NO_CODE),
}


def write_pair(folder, grids):
    return [write(folder / f"{day}.tif", grid=grid) for day, grid in zip(DAYS, grids, strict=True)]


def measure_offset(image, crs):
    """Measure the distance of an image from the true texture, pixels, by least squares."""
    truth = render(image.assign_attrs(crs=crs).odc.geobox).astype(float)
    is_inner = ndimage.binary_erosion(np.isfinite(image.values), iterations=4)
    terms = np.stack([*np.gradient(truth), truth, np.ones_like(truth)], -1)[is_inner]
    down, right, gain, _ = np.linalg.lstsq(terms, image.values[is_inner], rcond=None)[0]
    assert is_inner.mean() > 0.3
    return np.hypot(down, right) / gain


@pytest.mark.parametrize("kind", KINDS)
def test_resampled_images_keep_their_position(kind, tmp_path):
    with pytest.warns(UserWarning, match="resampled the .* once to pixels of"):
        pair = gdiv.open_pair(*write_pair(tmp_path, KINDS[kind]))
    assert pair.spacing == pytest.approx(10, rel=0.03) and "cubic" in pair.resampled
    assert max(measure_offset(pair[role], pair.crs) for role in ("reference", "secondary")) < 0.01


def test_a_stack_and_a_study_keep_the_position_too(tmp_path):
    write_pair(tmp_path, (DEGREES, other("EPSG:32631", 10)))
    for cube in (open_folder(tmp_path).isel(band=0), study_images(tmp_path)):
        assert max(measure_offset(image, cube.crs) for image in cube.reflectance) < 0.01


@pytest.mark.slow
def test_positions_are_exact_along_a_wide_image_in_degrees(tmp_path):
    """GDAL would interpolate them, and so displace the image by 0.04 pixels."""
    wide = GeoBox((64, 1000), GRID.affine, GRID.crs)
    degrees = GeoBox.from_bbox(wide.pad(9).extent.to_crs(4326).boundingbox, resolution=9e-5)
    pair = gdiv.open_pair(*write_pair(tmp_path, (wide, degrees)))
    assert measure_offset(pair.secondary, pair.crs) < 0.005


def test_a_narrow_strip_is_not_blurred(tmp_path):
    """GDAL would take the window around the turned strip for a sign of finer pixels."""
    strip = other("EPSG:32632", 10, shape=(8, 90))
    pair = gdiv.open_pair(*write_pair(tmp_path, (strip, other("EPSG:32632", 10, turn=30))))
    assert abs(pair.secondary - pair.reference).median() < 5


@pytest.mark.filterwarnings("error:resampled the")
@pytest.mark.parametrize("kind", UNCHANGED)
def test_pixels_that_coincide_are_not_resampled(kind, tmp_path):
    grid = UNCHANGED[kind][0]
    pair = gdiv.open_pair(*write_pair(tmp_path, UNCHANGED[kind]))
    assert "resampled" not in pair.attrs
    assert pair.odc.geobox.affine.almost_equals(grid.affine)
    np.testing.assert_allclose(pair.secondary, render(grid), atol=1.01)


@pytest.mark.slow
@pytest.mark.parametrize("grid", [DEGREES, KINDS["turned"][0]], ids=["degrees", "turned"])
def test_files_and_arrays_give_the_same_pixels(grid, tmp_path):
    def read(image):
        return gdiv.open_pair(image, image, dates=DATES, geobox=grid).reference

    expected = read(file := write(tmp_path / "a.tif", grid=grid))
    with rioxarray.open_rasterio(file) as opened:
        for image in (render(grid), odc.geo.xr.wrap_xr(render(grid), grid), opened):
            np.testing.assert_allclose(read(image), expected, 1e-4)
        assert np.nanmedian(abs(read(opened[:, 20:, 30:]) - expected)) < 5


@pytest.mark.parametrize("west", [179.995, 309.995])
def test_longitudes_may_cross_180_degrees_or_run_to_360(west, tmp_path):
    grid = GeoBox((96, 96), Affine(1e-4, 0, west, 0, -1e-4, 66), 4326)
    pair = gdiv.open_pair(
        write(tmp_path / "a.tif", render(), grid), render(), dates=DATES, geobox=grid
    )
    assert pair.reference.notnull().mean() > 0.75 and pair.secondary.notnull().mean() > 0.75
    assert np.nanmedian(abs(pair.reference - pair.secondary)) < 5


@pytest.mark.slow
@pytest.mark.parametrize("grid", [GRID, DEGREES], ids=["metres", "degrees"])
def test_only_the_surroundings_of_the_outline_are_read(grid, tmp_path):
    profile = {"crs": str(grid.crs), "transform": grid.affine @ Affine.translation(-4096, -4096)}
    profile |= {"tiled": True, "blockxsize": 512, "blockysize": 512, "sparse_ok": True}
    files = [tmp_path / f"{day}.tif" for day in DAYS]
    for file in files:
        with rasterio.open(file, "w", "GTiff", 10**5, 10**5, 1, dtype="uint16", **profile) as out:
            out.write(render(grid), 1, window=Window(4096, 4096, *grid.shape.xy))
    tracemalloc.start()
    pair, stack = gdiv.open_pair(*files, outline=ICE), open_folder(tmp_path).load()
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1e8 and pair.reference.shape == (430, 430) and stack.reflectance.count() > 16_000
    assert np.nanmedian(abs(pair.reference - render(pair.odc.geobox))) < 12
    with pytest.raises(LimitError, match="above the limit of 1,000,000,000; use an outline"):
        gdiv.open_pair(*files)


@pytest.mark.slow
def test_more_files_are_read_than_can_be_open_at_once(tmp_path):
    resource = pytest.importorskip("resource")
    for day in np.arange("2020-01-01", "2020-11-01", dtype="datetime64[D]"):
        write(tmp_path / f"{day}.tif")
    stack = open_folder(tmp_path)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, limits[1]))  # the default of macOS
    try:
        assert stack.reflectance.notnull().all()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)


@pytest.mark.slow
def test_a_study_keeps_a_year_that_has_only_coarse_scenes(tmp_path):
    write_pair(tmp_path, (other("EPSG:32632", 5, shape=(192, 192)), GRID))
    assert study_images(tmp_path).spacing == 10


@pytest.mark.slow
def test_threads_that_open_files_leave_the_filters_of_warnings_unchanged(tmp_path):
    file = {"id": "a", "time": DATES[0], "band": "nir", "number": 1, "nodata": np.nan, "grid": GRID}
    file["link"] = str(write(tmp_path / "a.tif"))
    read_numbers([file], GRID)  # imports may add filters
    before, interval = list(warnings.filters), sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(read_numbers, [[file]] * 40, [GRID] * 40))
    finally:
        sys.setswitchinterval(interval)
    assert warnings.filters == before
