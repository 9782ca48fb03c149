"""Grids of a study and of an archive."""

import numpy as np
import pytest
from affine import Affine
from odc.geo.geobox import GeoBox
from pyproj import Transformer

from gdiv.catalog import load_catalog
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.grid import (
    box_polygon,
    false_northing,
    map_scale,
    meridian_convergence,
    same_zone,
    study_grid,
    utm_half,
)


def test_grid_aligns_with_the_pixels_of_the_archive(twin):
    grid, item = twin["grid"], next(i for i in twin["items"] if "nir" in i["assets"])
    transform = item["assets"]["nir"]["proj:transform"]
    assert (grid.affine.c - transform[2]) % 10 == 0 and (grid.affine.f - transform[5]) % 10 == 0
    assert grid.shape[0] % 4 == grid.shape[1] % 4 == 0


def test_an_unusual_pixel_size_is_kept(glacier):
    item = make_item("a", [6.08, 0, 330001, 0, -6.08, 5090003], 32632)
    grid = grid_of_items([item], "nir", glacier)
    offset = (grid.affine.c - 330001) / 6.08
    assert abs(grid.resolution.x) == 6.08 and offset == pytest.approx(round(offset), abs=1e-6)


def test_a_missing_transform_raises_an_error(glacier):
    with pytest.raises(ValueError, match="proj:transform is missing"):
        grid_of_items([make_item("a", None, 32632)], "nir", glacier)


def test_an_asset_that_no_scene_has_is_named_with_those_that_exist(glacier):
    item = {"id": "a", "properties": {}, "assets": {"analytic": {"href": "a.tif"}}}
    with pytest.raises(ValueError, match=r"no scene has an asset 'nir', only analytic; rename"):
        grid_of_items([item], "nir", glacier)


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


def make_item(name, transform, epsg=32718):
    """Make an item of Landsat, which uses northern zones in both hemispheres."""
    assets = {"nir": {"href": "a.tif", "proj:transform": transform}}
    return {"id": name, "properties": {"proj:epsg": epsg}, "assets": assets}


def test_zones_counted_from_north_and_south_are_one_projection():
    glacier = load_catalog().glaciers["perito-moreno"]
    south = grid_of_items([make_item("s", [30, 0, 600015, 0, -30, 4500015])], "nir", glacier)
    north = grid_of_items(
        [make_item("n", [30, 0, 600015, 0, -30, 4500015 - 1e7], 32618)], "nir", glacier
    )
    assert north == south
    assert same_zone(32618, 32718) and not same_zone(32618, 32719)


def test_the_most_common_pixels_define_the_grid():
    glacier = load_catalog().glaciers["perito-moreno"]
    items = [
        make_item("coarse", [20, 0, 600000, 0, -20, 4500000]),
        make_item("turned", [10, 1, 600000, 1, -10, 4500000]),
        make_item("text", ["10", 0, 600000, 0, "-10", 4500000]),
        make_item("fine", [10, 0, 600000, 0, -10, 4500000]),
    ]
    assert grid_of_items(items, "nir", glacier).resolution.x == 10


def test_a_scene_across_180_degrees_does_not_cut_the_grid(glacier):
    """The other scene covers half of the glacier's box."""
    beside = glacier.model_copy(update={"bbox": (179.1, 65.0, 179.9, 65.4), "epsg": 32660})
    item = make_item("a", [10, 0, 600000, 0, -10, 7300000], 32660)
    items = [item | {"bbox": [178, 64, 179.5, 66]}, item | {"bbox": [-180.9, 64, -178.5, 66]}]
    assert grid_of_items(items, "nir", beside).shape == study_grid(beside.bbox, 32660).shape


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
