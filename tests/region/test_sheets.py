"""Glaciers on different grids get mosaics of their own, whose pages link to each other."""

import geopandas as gpd
import pandas as pd
import pytest
import shapely
import xarray as xr
from known_flow import make_flow, with_years

from gdiv.jobs.replaced import Replaced
from gdiv.maps.export import write_zarr
from gdiv.region.atlas import write_atlas
from gdiv.region.folders import list_sheets


@pytest.mark.slow
def test_each_grid_has_a_sheet_and_an_obsolete_one_is_set_aside(tmp_path):
    stack = with_years(make_flow(lambda x, y: (40 + 0 * x, 0 * y)))
    stack["flags"].attrs["flag_masks"] = [1, 2, 16]
    stack.attrs |= dict.fromkeys(("verdict", "matcher", "source", "licence"), "")
    stack.attrs |= {"travel_years": 1, "date_start": "2020-08-01", "date_end": "2022-08-01"}
    for key, east in {"shifted": 3, "west": 0, "east": 6000}.items():
        products = tmp_path / key / "products"
        products.mkdir(parents=True)
        moved = stack.assign_coords(x=stack.x + east)
        write_zarr(moved, products / "velocity.zarr")
        outline = gpd.GeoSeries([shapely.box(*moved.rio.transform_bounds(4326))], crs=4326)
        outline.to_file(products / "outline.geojson")
        (products / "checksums.json").touch()
    keys = ["shifted", "west", "east"]
    table = pd.DataFrame({"glacier": keys, "name": keys, "status": "done", "flagged": 0.7})
    table = table.assign(area=1, mean_speed=40, mean_error=1, scenes=9)
    table = table.assign(verdict="", notes="", change="")
    write_atlas(table, Replaced(tmp_path))
    both, single = (xr.open_zarr(sheet / "velocity.zarr").v for sheet in list_sheets(tmp_path))
    assert int(both.count()) == 2 * int(single.count()) > 0
    page = (tmp_path / "atlas" / "index.html").read_text(encoding="utf-8")
    assert "../atlas.2/index.html#shifted" in page and "most vectors are in doubt" in page
    write_atlas(table[1:], Replaced(tmp_path))
    assert list_sheets(tmp_path) == [tmp_path / "atlas"]
