"""An outline is of one survey, without rock, for a pair, a study and a region alike."""

from datetime import datetime

import geopandas as gpd
import numpy as np
import pytest
import shapely
from affine import Affine
from odc.geo.geobox import GeoBox

import gdiv
from gdiv.region.entries import Selection, describe_glaciers
from gdiv.scenes.outlines import read_area, read_outline

GRID = GeoBox((200, 200), Affine(10, 0, 339500, 0, -10, 5085500), "EPSG:32632")
WHEN = datetime(2021, 1, 1)


def square(left, side):
    return shapely.box(339600 + left, 5083700, 339600 + left + side, 5083700 + side)


def shapes(*squares, **columns):
    return gpd.GeoDataFrame(columns, geometry=list(squares), crs=32632)


def area(source, when=WHEN, kind="outline"):
    return read_area(source, kind, GRID, when).union_all().area


OLD, NEW, ROCK = square(0, 1200), square(100, 600), square(200, 100)


@pytest.mark.parametrize(
    "columns",
    [
        {
            "src_date": ["1850-09-01T00:00:00", "2015-08-29T00:00:00"],
            "anlys_time": ["2020", "2016"],
        },
        {"BgnDate": ["18509999", "20159999"]},
        {"year_acq": [1850, 2015]},
        {"Jahr": [1850.0, 2015.0]},
        {"created_date": ["2021-01-01", "1999-01-01"], "Date": ["1.9.1850", "29.8.2015"]},
        {"Name": ["Outline 1850", "Outline 2015"]},
    ],
    ids=lambda columns: list(columns)[-1],
)
def test_the_survey_nearest_to_the_scenes_is_used(columns):
    with pytest.warns(UserWarning, match="several dates; used: 2015.*; left out: 1850"):
        assert area(shapes(OLD, NEW, **columns)) == NEW.area
    with pytest.warns(UserWarning, match="used: 1850"):
        assert area(shapes(OLD, NEW, **columns), datetime(1900, 1, 1)) == OLD.area


def test_neighbours_of_different_dates_are_all_kept():
    assert area(shapes(square(0, 500), square(490, 500), year=[2003, 2015])) == 990 * 500


def test_parts_of_an_older_survey_that_have_melted_are_left_out():
    melted = square(1300, 100)
    with pytest.warns(UserWarning, match="left out: 1850"):
        assert area(shapes(OLD, melted, NEW, year=[1850, 1850, 2015])) == NEW.area
    inventory = shapes(OLD, melted, NEW, year=[1850, 1850, 2015], glac_id=["a", "b", "a"])
    with pytest.warns(UserWarning, match="used: 1850, 2015"):  # b has no other outline
        assert area(inventory) == NEW.area + melted.area


def test_polygons_named_as_rock_or_lakes_are_not_ice():
    drawn = shapes(NEW, ROCK, square(800, 100), Name=["Black Rock Glacier", "Nunatak 1", "lake"])
    with pytest.warns(UserWarning, match="rock is subtracted|other ground: 1 polygon"):
        assert area(drawn) == NEW.area - ROCK.area


def test_overlapping_outlines_without_dates_are_named():
    with pytest.warns(UserWarning, match="overlap and have no dates"):
        assert area(shapes(OLD, NEW)) == OLD.area


def test_pair_study_and_region_read_the_same_ice(glacier, tmp_path):
    """Only the rock of the selected survey is subtracted."""
    path = tmp_path / "glims.gpkg"
    kinds = ["glac_bound", "intrnl_rock"] * 2 + ["pro_lake"]
    dates = ["1850-09-01"] * 2 + ["2015-08-29"] * 3
    polygons = OLD, square(400, 50), NEW, ROCK, square(800, 100)
    shapes(*polygons, line_type=kinds, src_date=dates).to_file(path)
    images = np.random.default_rng(0).normal(size=(2, *GRID.shape))
    with pytest.warns(UserWarning, match="several dates|rock is subtracted|as lakes") as notes:
        pair = gdiv.open_pair(
            *images, geobox=GRID, dates=("2020-08-03", "2021-08-08"), outline=path
        )
        study = read_outline(path, glacier, GRID)
        (entry,) = describe_glaciers(
            path, tmp_path / "outlines", Selection([2020, 2021], min_area=0.1)
        ).values()
    region = gpd.read_file(entry["outline"]).to_crs(32632)
    areas = [100 * int(pair.glacier.sum()), study.area.sum(), region.area.sum()]
    assert areas == pytest.approx([NEW.area - ROCK.area] * 3)
    assert sum(note.category is UserWarning for note in notes) == 9


@pytest.mark.parametrize(
    ("layers", "kind", "expected"),
    [
        ({"basin": NEW, "tongue": square(700, 100)}, "outline", NEW.area + 100**2),
        ({"extent_1850": OLD, "extent_2015": NEW}, "outline", NEW.area),
        ({"glacier": NEW, "nunataks": ROCK, "lakes": OLD}, "outline", NEW.area - ROCK.area),
        ({"rock glacier": NEW, "stable_ground": OLD}, "outline", NEW.area),
        ({"glacier": NEW, "stable_ground": ROCK}, "stable ground", ROCK.area),
    ],
)
def test_layers_are_joined_or_selected_by_their_names(layers, kind, expected, tmp_path):
    for number, (name, polygon) in enumerate(layers.items()):
        shapes(polygon).to_crs(2056 if number else 32632).to_file(tmp_path / "a.gpkg", layer=name)
    with pytest.warns(UserWarning, match="layers read as|several dates|rock is subtracted"):
        assert area(tmp_path / "a.gpkg", kind=kind) == pytest.approx(expected, rel=1e-4)
