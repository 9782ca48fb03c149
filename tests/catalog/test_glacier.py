"""Positions and seasons of the glaciers of the catalog."""

from datetime import date

import pyproj
import pytest
from pydantic import ValidationError

from gdiv.catalog import Glacier, load_catalog


def moved(**changes):
    """Make Mer de Glace's entry with a different position."""
    entry = load_catalog().glaciers["mer-de-glace"].model_dump(exclude={"twin", "stakes"})
    return Glacier(**entry | changes)


@pytest.mark.parametrize(
    ("box", "epsg", "longitude"),
    [
        ((179.8, 66.0, -179.6, 66.2), 32660, -179.9),
        ((179.6, 66.0, -179.8, 66.2), 32601, 179.9),
        ((179.8, -78.2, -179.8, -78.0), 3031, 180.0),
    ],
)
def test_a_box_may_cross_180_degrees(box, epsg, longitude):
    glacier = moved(bbox=box, epsg=epsg)
    assert glacier.centre == (pytest.approx(longitude), pytest.approx((box[1] + box[3]) / 2))


@pytest.mark.parametrize(
    ("box", "message"),
    [
        ((6.95, 45.88, 6.92, 45.93), "west < east"),
        ((170.0, 45.88, -170.0, 45.93), "km"),
        ((179.8, 66.0, -179.6, 66.2), "epsg 32632 is used"),
    ],
)
def test_an_invalid_box_is_rejected(box, message):
    with pytest.raises(ValidationError, match=message):
        moved(bbox=box)


def test_a_box_outside_the_area_of_a_projection_without_code_is_rejected():
    wkt = pyproj.CRS(32632).to_wkt()
    with pytest.raises(ValidationError, match=r"wkt .* 0 to 84 N.*\[west, south, east, north\]"):
        moved(bbox=(179.8, 66.0, -179.6, 66.2), epsg=None, wkt=wkt)


def test_a_season_over_new_year_belongs_to_the_year_it_ends_in():
    season = load_catalog().glaciers["perito-moreno"].season
    assert season.dates(2020) == (date(2019, 12, 1), date(2020, 3, 31))
    assert season.year_of(date(2019, 12, 15)) == season.year_of(date(2020, 2, 1)) == 2020
    assert season.year_of(date(2020, 7, 1)) is None
    northern = load_catalog().glaciers["mer-de-glace"].season
    assert (
        northern.year_of(date(2020, 8, 1)) == 2020 and northern.year_of(date(2020, 12, 1)) is None
    )
