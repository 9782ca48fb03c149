"""A known motion is recovered on every kind of grid, by a pair and by a study."""

import shlex
import subprocess
import sys
import tracemalloc
import warnings
from pathlib import Path

import cv2
import numpy as np
import odc.geo.xr
import pyproj
import pytest
import rasterio
import rioxarray
from affine import Affine
from gdiv.scenes.files import reprojection
from gdiv.scenes.local.image import open_lazily
from moving_scenes import DATES, GRID, ICE, LEFT, MOTION, TOP, render, study_images, write
from odc.geo.geobox import GeoBox
from rasterio.control import GroundControlPoint
from rasterio.windows import Window

import gdiv
from gdiv.base.errors import InputError, LimitError
from gdiv.scenes.placing import metric_grid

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
FEET = "+proj=utm +zone=32 +datum=WGS84 +units=us-ft"
KINDS = {
    "degrees": (DEGREES, DEGREES),
    "degrees and metres": (DEGREES, GRID),
    "Web Mercator": (other("EPSG:3857", 14.4),) * 2,
    "feet": (other(FEET, 33),) * 2,
    "two zones": (GRID, other("EPSG:32631", 10)),
    "not square": (other("EPSG:32632", 10, 14),) * 2,
    "turned": (other("EPSG:32632", 10, turn=30), other("EPSG:32632", 10, turn=-12)),
    "shifted": (GRID, other("EPSG:32632", 10, shift=(0.25, 0.4))),
    "similar sizes": (GRID, other("EPSG:32632", 9.746)),
    "two sizes": (other("EPSG:32632", 3, shape=(320, 320)), GRID),
}
UNCHANGED = {
    "heights": GeoBox(GRID.shape, GRID.affine, pyproj.CRS("EPSG:32632+5773").to_wkt()),
    "south up": GRID.flipy(),
    "east to west": GRID.flipx(),
    "swapped axes": GeoBox(GRID.shape, GRID.affine @ Affine.permutation(), GRID.crs),
    "other half of the zone": other("EPSG:32732", 10),
}


def write_pair(folder, grids):
    return [
        write(folder / f"scene_{date}.tif", render(grid, moved), grid)
        for moved, (date, grid) in enumerate(zip(DATES, grids, strict=True))
    ]


def open_image(image, grid=None):
    """Read one image on the grid that a pair would have."""
    with open_lazily(image, None, None, grid, None) as opened:
        return opened.to_xarray(metric_grid(opened.layer.grid))


def motion_error(first, second, spacing):
    """Measure the error of the median displacement in pixels."""
    images = np.array([first, second], np.float32)
    is_valid = np.isfinite(images).all(axis=0)
    filled = np.where(is_valid, images, np.nanmean(images))
    levels = cv2.normalize(filled, None, 0, 255, cv2.NORM_MINMAX).round().astype(np.uint8)
    dis = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    dis.setFinestScale(0)
    u, v = np.median(dis.calc(*levels, None)[is_valid], axis=0)
    found = spacing * u, -spacing * v
    return np.hypot(*np.subtract(found, MOTION)) / spacing


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_known_motion_is_found_within_a_twentieth_of_a_pixel(kind, tmp_path):
    """Without registration, which would hide a shift that resampling has added."""
    with pytest.warns(UserWarning, match="resampled the .* once to pixels of .* m in EPSG:32632"):
        pair = gdiv.open_pair(*write_pair(tmp_path, KINDS[kind]))
    assert pair.attrs["spacing"] == pytest.approx(10, rel=0.03)
    assert motion_error(pair.reference, pair.secondary, pair.attrs["spacing"]) < 0.05
    # A shift of both images by a tenth of a pixel would cause a difference of 30.
    assert np.nanmedian(abs(pair.reference - render(pair.odc.geobox))) < 12
    images = study_images(tmp_path)[2]
    assert motion_error(*images, float(images.x[1] - images.x[0])) < 0.05


@pytest.mark.slow
@pytest.mark.parametrize("kind", UNCHANGED)
def test_pixels_that_coincide_are_not_resampled(kind, tmp_path):
    with warnings.catch_warnings(action="error", category=UserWarning):
        pair = gdiv.open_pair(*write_pair(tmp_path, (GRID, UNCHANGED[kind])))
    assert "resampled" not in pair.attrs and pair.odc.geobox == GRID
    assert np.allclose(pair.secondary, render(moved=True), atol=1)
    assert np.allclose(study_images(tmp_path, grid=GRID)[2][1], pair.secondary)


@pytest.mark.filterwarnings("ignore:(these scenes show no|stable ground could|every vector has)")
def test_the_products_state_the_resampling(tmp_path):
    pair = gdiv.open_pair(*write_pair(tmp_path, (GRID, DEGREES)), outline=ICE)
    assert pair.attrs["resampled"].startswith("the secondary (pixels of EPSG:4326) once to")
    assert pair.glacier.sum() == 900
    gdiv.velocity_from_pair(pair).gdiv.to_geotiff(tmp_path / "out")
    with rasterio.open(tmp_path / "out" / "v.tif") as file:
        assert file.tags()["RESAMPLED"] == pair.attrs["resampled"]


@pytest.mark.parametrize("grid", [DEGREES, KINDS["turned"][0]], ids=["degrees", "turned"])
def test_files_and_arrays_give_the_same_pixels(grid, tmp_path):
    file = write(tmp_path / "a.tif", grid=grid)
    expected = open_image(file)
    with rioxarray.open_rasterio(file) as opened:
        for image in (render(grid), odc.geo.xr.wrap_xr(render(grid), grid), opened):
            assert np.allclose(open_image(image, grid), expected, 1e-4, equal_nan=True)
        part = open_image(opened[:, 20:, 30:])
    assert np.nanmedian(abs(part - expected)) < 5


@pytest.mark.parametrize("west", [179.995, 309.995])
def test_longitudes_may_cross_180_degrees_or_run_to_360(west):
    grid = GeoBox((96, 96), Affine(1e-4, 0, west, 0, -1e-4, 66), 4326)
    image = open_image(render(), grid)
    assert image.notnull().mean() > 0.75


def test_fill_values_are_not_mixed_into_their_neighbours(tmp_path):
    numbers = render(DEGREES).astype(np.float32)
    numbers[:20], numbers[50:55, 50:55], numbers[70, 70] = 60000, -9999, np.inf
    for date in DATES:
        write(tmp_path / f"{date}.tif", numbers, DEGREES)
    pair = gdiv.open_pair(*sorted(tmp_path.glob("*.tif")))
    for image in (pair.reference, study_images(tmp_path)[2]):
        assert image.min() > 2000 and image.max() < 8000


def test_large_windows_are_resampled_in_parts(tmp_path, monkeypatch):
    file = write(tmp_path / "a.tif", grid=KINDS["shifted"][1])
    pair = gdiv.open_pair(write(tmp_path / "b.tif"), file, dates=DATES)
    monkeypatch.setattr(reprojection, "MAX_WINDOW", 2000)
    parts = gdiv.open_pair(tmp_path / "b.tif", file, dates=DATES)
    assert np.allclose(parts.secondary, pair.secondary, equal_nan=True)


@pytest.mark.slow
@pytest.mark.parametrize("grid", [GRID, DEGREES], ids=["metres", "degrees"])
def test_only_the_surroundings_of_the_outline_are_read(grid, tmp_path):
    file = tmp_path / "mosaic.tif"
    profile = {"crs": str(grid.crs), "transform": grid.affine @ Affine.translation(-4096, -4096)}
    profile |= {"tiled": True, "blockxsize": 512, "blockysize": 512, "sparse_ok": True}
    with rasterio.open(file, "w", "GTiff", 100_000, 100_000, 1, dtype="uint16", **profile) as out:
        out.write(render(grid), 1, window=Window(4096, 4096, *grid.shape.xy))
    tracemalloc.start()
    pair = gdiv.open_pair(file, file, dates=DATES, outline=ICE)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < 1e8 and pair.reference.shape == (430, 430)
    assert np.nanmedian(abs(pair.reference - render(pair.odc.geobox))) < 12
    with pytest.raises(
        LimitError, match="pixels, above the limit of 1,000,000,000; use an outline"
    ):
        gdiv.open_pair(file, file, dates=DATES)


@pytest.mark.slow
@pytest.mark.parametrize("has_points", [False, True], ids=["no CRS", "control points"])
def test_advised_commands_are_installed_and_can_be_pasted(has_points, tmp_path):
    file = tmp_path / "it's (raw).tif"
    corners = [(row, column) for row in (0, 96) for column in (0, 96)]
    points = [GroundControlPoint(*each, *GRID.affine @ each[::-1]) for each in corners]
    place = {"gcps": points, "crs": "EPSG:32632"} if has_points else {"transform": GRID.affine}
    with rasterio.open(file, "w", "GTiff", 96, 96, 1, dtype="uint16", **place) as out:
        out.write(render(), 1)
    with pytest.raises(InputError, match=": rio ") as error:
        open_image(file)
    arguments = shlex.split(str(error.value).partition(": rio ")[2])
    subprocess.run([Path(sys.executable).with_name("rio"), *arguments], cwd=tmp_path, check=True)
    image = open_image(tmp_path / "out.tif" if has_points else file)
    assert np.nanmedian(abs(image - render(image.odc.geobox))) < 12


def test_a_study_keeps_a_year_that_has_only_coarse_scenes(tmp_path):
    write_pair(tmp_path, (other("EPSG:32632", 5, shape=(192, 192)), GRID))
    images = study_images(tmp_path)[2]
    assert images.x[1] - images.x[0] == 10
