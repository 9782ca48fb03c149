"""Files on the grid of the study, in a projection without EPSG code."""

import numpy as np
import pyproj
import pytest
import rasterio
from affine import Affine
from gdiv.scenes.files.reprojection import load_aligned, read_aligned
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasters import write_geotiff
from stac_server import StacServer

from gdiv.scenes.rasters import REMOTE_OPTIONS

#: A transverse Mercator projection without an EPSG code.
CRS = pyproj.CRS.from_proj4("+proj=tmerc +lon_0=7.646 +k=0.9996 +datum=WGS84 +units=m").to_wkt()
TRANSFORM = Affine(10, 0, 500, 0, -10, 5000)


@pytest.fixture
def file(tmp_path):
    numbers = np.arange(1, 1201, dtype=np.uint16).reshape(30, 40)
    return write_geotiff(tmp_path / "scene.tif", numbers, CRS, TRANSFORM), numbers


def grid(left, top, width, height, step=10):
    return GeoBox((height, width), Affine(step, 0, left, 0, -step, top), CRS)


def test_pixels_are_cropped_and_padded(file):
    path, numbers = file
    inner = load_aligned([str(path)], [1], grid(520, 4970, 8, 8), np.float32)
    assert np.array_equal(inner[0], numbers[3:11, 2:10])
    beyond = load_aligned([str(path)], [1], grid(480, 5010, 6, 6), np.float32).values[0]
    assert np.isnan(beyond[0]).all()
    assert np.array_equal(beyond[1:, 2:], numbers[:5, :4])


def test_a_coarse_grid_takes_the_pixels_at_its_centres(file):
    path, numbers = file
    coarse = load_aligned([str(path)], [1], grid(500, 5000, 10, 7, step=40), np.uint16, 0)
    assert coarse.dtype == np.uint16
    assert np.array_equal(coarse[0], numbers[2::4, 2::4])


def test_failed_requests_for_pixels_are_repeated(tmp_path, monkeypatch):
    monkeypatch.setitem(REMOTE_OPTIONS, "GDAL_HTTP_RETRY_DELAY", "0.01")
    # A file larger than the first request of GDAL, which is for its header.
    numbers = np.arange(1, 60001, dtype=np.uint16).reshape(200, 300)
    write_geotiff(tmp_path / "scene.tif", numbers, CRS, TRANSFORM)
    (tmp_path / "items.json").write_text('{"features": []}')
    with StacServer(tmp_path) as server:
        file = f"{server.url}/files/scene.tif"
        lazy = load_aligned([file], [1], grid(500, 5000, 300, 200), np.float32)
        server.broken = {"scene.tif": [503]}
        assert np.array_equal(lazy[0], numbers)
        assert server.broken == {"scene.tif": []}


def test_one_band_of_several_is_read_with_its_nodata_value(tmp_path):
    numbers = np.arange(1, 2401, dtype=np.int16).reshape(2, 30, 40) - 1000
    numbers[1, :5] = -9999
    path = write_geotiff(tmp_path / "scene.tif", numbers, CRS, TRANSFORM, nodata=-9999)
    read = load_aligned([str(path)], [2], grid(500, 5000, 40, 28), np.float32).values[0]
    assert np.isnan(read[:5]).all()
    assert np.array_equal(read[5:], numbers[1, 5:28])


@pytest.mark.parametrize("nodata", [None, -9999])
def test_resampled_pixels_keep_the_mask_and_the_nodata_value_of_their_band(nodata, tmp_path):
    numbers = np.full((2, 30, 40), 100, np.int16)
    numbers[:, :10] = 0 if nodata is None else 100
    numbers[1, 20:] = 100 if nodata is None else nodata
    path = write_geotiff(tmp_path / "scene.tif", numbers, CRS, TRANSFORM, nodata=nodata)
    if nodata is None:
        with rasterio.open(path, "r+") as file:
            file.write_mask(np.repeat(np.arange(30) < 20, 40).reshape(30, 40))
    shifted = grid(504, 4996, 30, 28)
    read = load_aligned([str(path)], [2], shifted, np.float32, resampling=Resampling.bilinear)
    assert np.isnan(read[0, 20:]).all()
    assert np.allclose(read[0, 11:19], 100)
    assert not (read[0] < 100).any(), "zeros that the mask keeps are no data, and are not mixed in"


def test_a_row_of_blocks_downloads_neither_its_gaps_nor_the_next_blocks(tmp_path):
    numbers = np.random.default_rng(0).integers(1, 2**16, (1024, 2560), np.uint16)
    blocks = {"tiled": True, "blockxsize": 512, "blockysize": 512, "compress": "deflate"}
    write_geotiff(tmp_path / "scene.tif", numbers, CRS, TRANSFORM, **blocks)
    columns = (0, 1, 4)
    squares = [grid(500 + 5120 * column, 5000, 512, 512) for column in columns]
    with StacServer(tmp_path, items=[]) as server:
        parts = read_aligned(f"{server.url}/files/scene.tif", 1, squares)
    for column, part in zip(columns, parts, strict=True):
        assert np.array_equal(part, numbers[:512, 512 * column :][:, :512])
    assert server.bytes < 1.1 * 3 * numbers[:512, :512].nbytes
