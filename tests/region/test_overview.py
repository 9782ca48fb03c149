"""Collection of the products of a region."""

import shapely

from gdiv.region.overview import _collection


def test_the_extent_contains_a_glacier_across_180_degrees(tmp_path):
    dates = {"start_datetime": "2020-08-01T00:00:00Z", "end_datetime": "2021-08-01T00:00:00Z"}
    items = {"a": {"bbox": [179.8, -78.2, -179.8, -78.0], "properties": dates}}
    ((west, south, east, north),) = _collection(items, tmp_path)["extent"]["spatial"]["bbox"]
    assert shapely.box(west, south, east, north).contains(shapely.Point(179.9, -78.1))
