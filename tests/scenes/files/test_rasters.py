"""Check which pixels can be matched."""

import numpy as np
import pytest
from affine import Affine
from gdiv.scenes.files.rasters import find_fill, utm_code
from gdiv.scenes.files.reprojection import PixelError
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError
from gdiv.scenes.grid import crs_name
from gdiv.scenes.placing import metric_grid
from gdiv.scenes.stac_items import read_grid


def grid(crs, transform):
    return GeoBox((20, 20), Affine(*transform), crs)


@pytest.mark.parametrize(
    ("crs", "transform"),
    [
        ("EPSG:32632", (10, 0, 3e5, 0, -10, 5e6)),
        ("EPSG:32718", (6.08, 0, 6e5, 0, -6.08, 4.4e6)),
        ("EPSG:3413", (15, 0, -2e5, 0, -15, -2.2e6)),
        ("EPSG:3031", (15, 0, -1.6e6, 0, -15, -3e5)),
        ("EPSG:2056", (0.5, 0, 2.6e6, 0, -0.5, 1.1e6)),
    ],
)
def test_square_pixels_in_metres_are_accepted(crs, transform):
    assert metric_grid(grid(crs, transform)) == grid(crs, transform)
    assert crs_name(grid(crs, transform)) == crs


@pytest.mark.parametrize(
    ("crs", "transform", "epsg"),
    [
        ("EPSG:4326", (1e-4, 0, 7, 0, -1e-4, 46), 32632),
        ("EPSG:2277", (10, 0, 2.4e6, 0, -10, 1e7), 32614),  # feet
        ("EPSG:3857", (10, 0, 7e5, 0, -10, 5.7e6), 32632),  # a metre is 1.4 m on the map
        ("EPSG:32632", (10, 2, 3e5, 2, -10, 5e6), 32632),
        ("EPSG:32632", (0, 10, 3e5, 10, 0, 5e6), 32632),
        ("EPSG:32632", (10, 0, 3e5, 0, 10, 5e6), 32632),
        ("EPSG:32632", (10, 0, 3e5, 0, -10.0001, 5e6), 32632),
    ],
)
def test_other_pixels_become_square_and_north_up_in_metres(crs, transform, epsg):
    metric = metric_grid(grid(crs, transform))
    width, shear, _, turn, height, _ = metric.affine[:6]
    assert metric.crs.epsg == epsg and width == -height > 0 and shear == turn == 0


@pytest.mark.parametrize(
    ("longitude", "latitude", "epsg"), [(7, 46, 32632), (15, 79, 32633), (100, -85, 3031)]
)
def test_degrees_become_pixels_of_their_north_south_size(longitude, latitude, epsg):
    metric = metric_grid(grid("EPSG:4326", (9e-5, 0, longitude, 0, -9e-5, latitude)))
    assert metric.crs.epsg == epsg and metric.affine.a == pytest.approx(10, abs=0.3)
    assert metric_grid(metric) == metric


def test_a_projection_without_a_position_is_rejected():
    """Drone mosaics are sometimes delivered like this."""
    local = 'LOCAL_CS["site",UNIT["metre",1],AXIS["X",EAST],AXIS["Y",NORTH]]'
    with pytest.raises(InputError, match="no position on the Earth; georeference it"):
        metric_grid(grid(local, (1, 0, 0, 0, -1, 0)))


def test_the_utm_zone_is_correct_on_both_sides_of_180_degrees():
    assert utm_code(179.9, 66) == 32660
    assert utm_code(-179.9, -66) == 32701
    assert utm_code(180.0, 66) == 32601


def test_utm_zones_of_norway_and_svalbard_are_those_of_the_scenes():
    assert [utm_code(longitude, 61.7) for longitude in (2.9, 5.6, 12)] == [32631, 32632, 32633]
    svalbard = [utm_code(longitude, 79) for longitude in (-1, 8, 9, 20, 21, 32, 33, 41, 42)]
    assert svalbard == [32630, 32631, 32633, 32633, 32635, 32635, 32637, 32637, 32638]


def test_the_value_of_a_frame_is_found():
    image = np.arange(10000, dtype=np.float32).reshape(100, 100)
    image[:30] = 255
    assert find_fill(image.__getitem__, image.shape) == 255.0


def test_degrees_become_their_utm_zone():
    grid = metric_grid(GeoBox((10, 10), Affine(9e-5, 0, 7.0, 0, -9e-5, 46.0), "EPSG:4326"))
    assert (crs_name(grid), grid.resolution.x) == ("EPSG:32632", 10.0)


def test_utm_codes_differ_by_hemisphere():
    assert (utm_code(6.9, 45.9), utm_code(-73.2, -50.5)) == (32632, 32718)


@pytest.mark.parametrize(
    ("name", "package"),
    [("B08.JP2", "libgdal-jp2openjpeg"), ("scenes.nc/B08", "libgdal-netcdf")],
)
def test_a_missing_driver_is_named_with_its_package(name, package, tmp_path, monkeypatch):
    (tmp_path / name.partition("/")[0]).touch()
    monkeypatch.setattr("rasterio.Env.drivers", lambda gdal: {"GTiff": "GeoTIFF"})
    with pytest.raises(PixelError, match=f"conda install {package}"):
        read_grid(str(tmp_path / name))
