"""The columns and the names of RGI 7 as it is published."""

import warnings

import geopandas as gpd
import pandas as pd
import pytest
import shapely
import yaml

import gdiv
from gdiv.scenes.inventory.finding import _warn_of_sector
from gdiv.scenes.inventory.spelling import match_names


def test_an_ending_counts_also_if_it_is_written_apart():
    names = pd.Series(["Rotmoos Ferner", "Rotmoos Kees", "Rotmoos"])
    assert match_names("Rotmooskees", names).tolist() == [False, True, True]
    assert match_names("Rotmoos", names).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "fix"),
    [
        ("Vadret del Forno", "11-02143"),
        ("Fieschergletscher", "11-02611"),
        ("Fornogletscher", "11-02143"),
        ("Glacier de Leschaux", "LON,LAT"),
    ],
)
def test_a_small_namesake_is_not_taken_in_silence(name, fix, real, use_catalog, tmp_path):
    table = pd.read_csv(real / "rgi7-alps-names.csv").assign(src_date="2003", surge_type=0)
    shapes = shapely.buffer(shapely.points(table.cenlon, table.cenlat), 0.002)
    gpd.GeoDataFrame(table, geometry=shapes, crs=4326).to_parquet(tmp_path / "rgi.parquet")
    inventory = {"glaciers": [str(tmp_path / "rgi.parquet")]}
    use_catalog(yaml.safe_dump({"services": {"inventory": inventory, "outlines": None}}))
    warnings.simplefilter("error", UserWarning)
    with pytest.raises((LookupError, UserWarning), match=fix):
        gdiv.find_glacier(name)


def test_each_of_two_names_finds_its_glacier():
    assert match_names("Fox", pd.Series(["Fox Glacier / Moeka o Tuawe", "Foxfonna"])).tolist() == [
        True,
        False,
    ]


def test_one_basin_of_an_ice_cap_is_named_as_such():
    ice = gpd.GeoDataFrame(geometry=shapely.box([0, 0.01], 0, [0.01, 0.02], 0.02), crs=4326)
    with pytest.warns(UserWarning, match="gdiv region"):
        _warn_of_sector(ice[:1], ice[1:])
