"""Positions of items, for all notations of their fields."""

import pyproj
import pytest

from gdiv.scenes import grid
from gdiv.scenes.stac_items import read_box, read_grid

NIR = {"href": "nir.tif", "proj:transform": [10, 0, 1, 0, -10, 2, 0, 0, 1]}


def read_epsg(properties, asset=(), **item):
    item |= {"properties": properties, "assets": {"nir": NIR | dict(asset)}}
    found = read_grid(item, "nir")
    return found and found.crs.epsg


@pytest.mark.parametrize(
    ("box", "area"),
    [((6, 45, 7, 46), 1.0), ((179, -78, -179, -77), 2.0), ((-180, 60, 180, 61), 360.0)],
)
def test_a_box_across_180_degrees_is_two_rectangles(box, area):
    polygon = grid.box_polygon(box)
    assert polygon.area == area and polygon.is_valid


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"proj:epsg": 32632}, 32632),
        ({"proj:epsg": "EPSG:EPSG:32632"}, 32632),
        ({"proj:epsg": None, "proj:code": "EPSG:3413"}, 3413),
        ({"proj:epsg": "32632.0"}, 32632),
        ({"proj:wkt2": "nonsense"}, None),
        ({"proj:code": ["EPSG:32632"]}, None),
        ({}, None),
    ],
)
def test_the_code_of_a_projection_is_found(fields, code):
    assert read_epsg(fields) == read_epsg({}, fields) == code


def test_a_preview_in_another_projection_is_ignored():
    assets = {"preview": NIR | {"proj:code": "EPSG:3857"}, "nir": NIR | {"proj:code": "EPSG:32632"}}
    assert read_grid({"properties": {}, "assets": assets}, "nir").crs.epsg == 32632


def test_the_code_follows_from_a_definition_in_json():
    """STAC permits any one of three forms; the code is then null."""
    fields = {"proj:code": None, "proj:projjson": pyproj.CRS(32632).to_json_dict()}
    assert read_epsg(fields) == 32632


@pytest.mark.parametrize(
    "fields", [{"proj:projjson": {"init": "epsg:32632"}}, {"proj:wkt2": "+init=epsg:32632"}]
)
def test_proj_parameters_do_not_count_as_a_definition(fields):
    """They can name a file, which an item must not make PROJ read."""
    assert read_epsg(fields) is None


def test_a_transform_is_taken_from_the_asset_before_the_item():
    item = {
        "properties": {"proj:epsg": 32632, "proj:transform": [20, 0, 0, 0, -20, 0]},
        "assets": {"nir": NIR, "scl": {"href": "scl.tif"}},
    }
    assert read_grid(item, "nir").affine[:6] == (10, 0, 1, 0, -10, 2)
    assert read_grid(item, "scl").affine[:6] == (20, 0, 0, 0, -20, 0)
    assert read_grid(item, "red") is None


@pytest.mark.parametrize(
    ("latitude", "northing", "stated", "code"),
    [
        (48, 5_400_000, 32732, 32632),
        (-50, 4_500_000, 32618, 32718),
        (-50, -5_500_000, 32618, 32618),
    ],
)
def test_the_half_of_a_utm_zone_follows_from_the_northings(latitude, northing, stated, code):
    asset = {"proj:transform": [30, 0, 399960, 0, -30, northing]}
    assert read_epsg({"proj:code": stated}, asset, bbox=[6, latitude - 1, 7, latitude]) == code


def test_longitudes_beyond_180_degrees_are_converted():
    assert read_box({"bbox": [-180.5, -18, -178.5, -16]}) == (179.5, -18, -178.5, -16)
    assert read_box({"bbox": [-180, -18, 180, -16]}) == (-180, -18, 180, -16)
