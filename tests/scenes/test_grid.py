"""The grid of a study, and its projection."""

import numpy as np
import pytest
from affine import Affine
from odc.geo.geobox import GeoBox
from pyproj import Transformer

from gdiv.catalog import load_catalog
from gdiv.scenes.grid import (
    box_polygon,
    false_northing,
    map_scale,
    meridian_convergence,
    same_zone,
    study_grid,
    utm_half,
)


def test_study_grid_covers_the_bounding_box():
    entry = load_catalog().glaciers["tasman"]
    grid = study_grid(entry.bbox, entry.epsg)
    corners = Transformer.from_crs(4326, entry.epsg, always_xy=True).transform_bounds(*entry.bbox)
    box = grid.boundingbox
    assert (
        box.left <= corners[0]
        and box.bottom <= corners[1]
        and box.right >= corners[2]
        and box.top >= corners[3]
    )


@pytest.mark.parametrize(
    ("box", "crs"), [((179.8, -78.2, -179.8, -78.0), 3031), ((179.8, 66.0, -179.7, 66.2), 32660)]
)
def test_a_box_across_180_degrees_has_a_small_grid(box, crs):
    """The grid does not span the world."""
    made = study_grid(box, crs)
    width = (box[2] - box[0] + 360) * 111.2e3 * np.cos(np.radians(box[1]))
    assert made.width * 10 == pytest.approx(width, rel=0.1)
    to_metres = Transformer.from_crs(4326, crs, always_xy=True)
    middle = to_metres.transform(180.0, (box[1] + box[3]) / 2)
    left, bottom, right, top = made.boundingbox
    assert left < middle[0] < right and bottom < middle[1] < top


def test_only_utm_zones_have_halves():
    assert (utm_half(32618, is_southern=True), utm_half(3031, is_southern=True)) == (32718, 3031)


def test_a_box_may_cross_180_degrees():
    assert box_polygon((179, -78, -179, -77)).area == 2.0


def test_pixel_edges_lie_at_multiples_of_the_spacing():
    grid = study_grid((6.93, 45.88, 6.94, 45.89), 32632)
    assert (grid.width, grid.height) == (84, 116)
    assert (grid.affine.c % 10, grid.affine.f % 10) == (0.0, 0.0)


def test_both_halves_are_one_zone():
    assert (same_zone(32618, 32718), same_zone(32618, 32619)) == (True, False)


def test_the_halves_of_a_zone_differ_by_the_false_northing():
    assert (false_northing(32618, 32718), false_northing(32718, 32618)) == (10000000.0, -10000000.0)


def test_the_scale_on_the_central_meridian_is_that_of_utm():
    utm = GeoBox((8, 8), Affine(10, 0, 500000, 0, -10, 5000000), "EPSG:32632")
    assert round(float(map_scale(utm).mean()), 4) == 0.9996


def test_true_north_is_to_the_left_east_of_the_polar_grids_meridian():
    polar = GeoBox((8, 8), Affine(100, 0, 200000, 0, -100, -2000000), "EPSG:3413")
    assert round(float(meridian_convergence(polar).mean()), 1) == 5.7
