"""Any pixels get a north-up grid in metres, and their difference from a grid is described."""

import pytest
from affine import Affine
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError
from gdiv.scenes.grid import choose_projection
from gdiv.scenes.placing import describe_difference, metric_grid


def grid(crs, *transform):
    return GeoBox((20, 20), Affine(*transform), crs)


@pytest.mark.parametrize(
    "given",
    [
        grid(32718, 6.08, 0, 6e5, 0, -6.08, 4.4e6),
        grid(3413, 15, 0, -2e5, 0, -15, -2.2e6),
        grid(3031, 15, 0, -1.6e6, 0, -15, -3e5),
        grid(2056, 0.5, 0, 2.6e6, 0, -0.5, 1.1e6),
    ],
)
def test_square_pixels_in_metres_are_kept(given):
    assert metric_grid(given) == given


@pytest.mark.parametrize(
    ("given", "epsg", "size"),
    [
        (grid(4326, 9e-5, 0, 7, 0, -9e-5, 46), 32632, 10),
        (grid(4326, 9e-5, 0, 15, 0, -9e-5, 79), 32633, 10),
        (grid(4326, 9e-5, 0, 100, 0, -9e-5, -85), 3031, 9.8),
        (grid(2277, 10, 0, 2.4e6, 0, -10, 1e7), 32614, 3),  # feet
        (grid(3857, 10, 0, 7e5, 0, -10, 5.7e6), 32632, 7),
        (grid(32632, 10, 2, 3e5, 2, -10, 5e6), 32632, 10),
        (grid(32632, 0, 10, 3e5, 10, 0, 5e6), 32632, 10),
        (grid(32632, 10, 0, 3e5, 0, -10.0001, 5e6), 32632, 10),
    ],
)
def test_other_pixels_become_square_and_north_up_in_metres(given, epsg, size):
    metric = metric_grid(given)
    width, shear, _, turn, height, _ = metric.affine[:6]
    assert (metric.crs.epsg, width, height, shear, turn) == (epsg, size, -size, 0, 0)
    assert metric_grid(metric) == metric


def test_a_projection_without_a_position_is_refused():
    local = 'LOCAL_CS["site",UNIT["metre",1],AXIS["X",EAST],AXIS["Y",NORTH]]'
    with pytest.raises(InputError, match="no position on the Earth; georeference it"):
        metric_grid(grid(local, 1, 0, 0, 0, -1, 0))


def test_zones_are_those_of_the_scenes_at_180_degrees_and_in_norway():
    places = [(179.9, 66), (-179.9, -66), (180, 66), (2.9, 61.7), (5.6, 61.7), (12, 61.7)]
    assert [choose_projection(*each) for each in places] == [
        32660,
        32701,
        32601,
        32631,
        32632,
        32633,
    ]
    svalbard = [choose_projection(east, 79) % 100 for east in (-1, 8, 9, 20, 21, 32, 33, 41, 42)]
    assert svalbard == [30, 31, 33, 33, 35, 35, 37, 37, 38]


@pytest.mark.parametrize(
    ("stored", "difference"),
    [
        (grid(32632, 10, 0, 3e5 + 500, 0, -10, 5e6 - 30), ""),
        (grid(32732, 10, 0, 3e5, 0, -10, 1.5e7), ""),
        (grid(32632, 10, 0, 3e5, 0, 10, 5e6), ""),
        (
            grid(32632, 10, 0, 3e5 + 4, 0, -10, 5e6),
            "pixels 0.40 px east and 0.00 px south of the grid",
        ),
        (grid(32632, 15, 0, 3e5, 0, -15, 5e6), "pixels of 15 m"),
        (grid(32632, 8, 6, 3e5, 6, -8, 5e6), "rotated pixels"),
        (grid(2154, 10, 0, 3e5, 0, -10, 5e6), "pixels of EPSG:2154"),
    ],
)
def test_differences_from_a_grid_are_described(stored, difference):
    assert describe_difference(stored, grid(32632, 10, 0, 3e5, 0, -10, 5e6)) == difference


def test_projections_without_codes_are_distinguished_by_their_definitions():
    near, far = (
        grid(f"+proj=tmerc +lon_0={n} +datum=WGS84", 10, 0, 0, 0, -10, 5e6) for n in (7, 8)
    )
    assert describe_difference(GeoBox(near.shape, near.affine, near.crs.to_wkt()), near) == ""
    assert describe_difference(far, near).startswith("pixels of")
