"""Neighbours share their scenes but keep their own numbers, and form one mosaic and one page."""

import json
from collections import Counter

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rioxarray
import shapely
import xarray as xr
from browsing import needs_chromium, watch_page
from damage import truncate
from known_flow import make_flow, with_years
from stac_server import StacServer
from two_layers import make_cube

import gdiv
from gdiv.catalog import OWN_CATALOG
from gdiv.command import main
from gdiv.jobs.output_folder import Replaced
from gdiv.maps.flags import is_trusted
from gdiv.maps.stores import write_zarr
from gdiv.region import connected_ice, groups, running
from gdiv.region.atlas import write_atlas
from gdiv.region.folders import list_sheets
from gdiv.scenes import fetch
from gdiv.stack.within_season import describe_months

pytestmark = pytest.mark.usefixtures("blank_pictures")

#: First and last row of each glacier. The first two touch, and the last lies beyond the scenes.
ROWS = {"Steady": (12, 84), "Slowing": (84, 156), "Atlas <b>": (180, 252), "Unseen": (330, 400)}


def write_valley(folder):
    scenes = folder / "scenes"
    scenes.mkdir()
    steady, slowing, still = (
        make_cube(masked=False, **options).reflectance
        for options in ({}, {"speed": 30, "later": 0.7}, {"speed": 0})
    )
    images = xr.concat([steady[:, :84], slowing[:, 12:], still], "y")
    images["y"] = 5_089_995 - 10.0 * np.arange(images.sizes["y"])
    names = images.time.dt.strftime("%Y%m%d_N0301_B08.tif").values  # with one terrain model
    for name, image in zip(names, images, strict=True):
        (10000 * image).astype("uint16").rio.write_crs(32632).rio.to_raster(scenes / name)
    pd.DataFrame({"file": names, "orbit": images.orbit}).to_csv(scenes / "scenes.csv", index=False)
    north, south = 5_090_000 - 10 * np.array(list(ROWS.values())).T
    boxes = shapely.box(500_000, south, 501_120, north)
    gpd.GeoDataFrame({"name": list(ROWS)}, geometry=boxes, crs=32632).to_file(folder / "ice.gpkg")
    assert main(["items", str(scenes)]) == 0


def run(region):
    """Run the region in this process, and count the downloads of each square."""
    reads = Counter()
    request = fetch.request_numbers

    def count_request(file, grid, chunks):
        corners = (grid.affine @ (512 * column, 512 * row) for row, column in chunks)
        reads.update((file["id"], file["band"], corner) for corner in corners)
        return request(file, grid, chunks)

    def run_here(keys, task, workers, rows, count):
        for key in keys:
            rows |= task(key)
        return []

    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(region.parent)
        patch.delenv(OWN_CATALOG, raising=False)
        patch.setenv("XDG_CACHE_HOME", str(region.parent / "cache"))
        patch.setattr(running, "_run_pool", run_here)
        patch.setattr(fetch, "request_numbers", count_request)
        options = "--years 2020 2022 --min-area 0.1 --source scenes/items.json"
        assert main(["region", "ice.gpkg", "--run", *options.split()]) == 0
    return reads


@pytest.fixture(scope="module")
def valley(tmp_path_factory):
    region = tmp_path_factory.mktemp("valley") / "region"
    write_valley(region.parent)
    file = region.parent / "scenes" / "items.json"
    with StacServer(file.parent, items=[]) as server:
        items = map(server.absolute, json.loads(file.read_text())["features"])
        file.write_text(json.dumps({"type": "FeatureCollection", "features": list(items)}))
        with pytest.warns(UserWarning, match="show no motion"):
            reads = run(region)
        yield region, pd.read_csv(region / "summary.csv", index_col="name").fillna(""), reads


def open_product(region, key):
    return xr.open_zarr(region / key / "products" / "velocity.zarr")


def test_groups_follow_overlaps_up_to_a_size():
    starts = {"a": 0, "far": 90, "c": 18, "b": 9, "d": 27}
    boxes = {key: shapely.box(1e3 * km, 0, 1e3 * km + 1e4, 1e4) for key, km in starts.items()}
    assert groups._gather(boxes) == [["a", "b", "c"], ["far"], ["d"]]


@pytest.mark.run
def test_neighbours_read_each_scene_once_and_connected_ice_is_one_stack(valley):
    region, table, reads = valley
    assert set(reads.values()) == {1} and len({scene for scene, *_ in reads}) == 9
    assert table.solved_with[list(ROWS)].tolist() == ["slowing", "steady", "", ""]
    assert table.status["Unseen"] == "failed" and "two dates" in table.reason["Unseen"]
    assert len(json.loads((region / "collection.json").read_text())["links"]) == 3
    assert not list(region.rglob(".blocks"))


@pytest.mark.run
def test_each_glacier_has_its_own_speed_change_and_verdict(valley):
    region, table, _ = valley
    ice = gpd.read_file(region.parent / "ice.gpkg")
    cube = gdiv.open_stack(region.parent / "scenes", outline=ice[1:2], unstable=ice.drop(1))
    alone = gdiv.velocity_from_stack(cube)
    assert table.speed["Steady"] == pytest.approx(40, rel=0.1)
    assert (
        abs(table.speed["Slowing"] - alone.v.where(cube.glacier).median()) < table.error["Slowing"]
    )
    assert table.change["Steady"].startswith("no trend")
    assert table.change["Slowing"].startswith("slowed")
    slowing = open_product(region, "slowing")
    assert abs(slowing.relative_trend - alone.relative_trend) < slowing.relative_trend_error
    assert slowing.v.sel(y=5_089_505).isnull().all(), "the neighbour is no moving ground"
    assert not table.verdict["Steady"] and table.flagged["Steady"] < 0.2
    assert "do not use" in table.verdict["Atlas <b>"] and not table.change["Atlas <b>"]


@pytest.mark.run
def test_the_mosaic_has_the_pixels_of_the_glaciers_with_a_result(valley):
    region, _, _ = valley
    with rioxarray.open_rasterio(region / "atlas" / "vx.tif") as file:
        mosaic = file[0].load()
    count = 0
    for key in ("steady", "slowing"):
        product = open_product(region, key).load()
        own = product.vx.where(is_trusted(product["flags"]))
        assert mosaic.sel(x=own.x, y=own.y).where(own.notnull()).variable.equals(own.variable)
        count += own.count()
    # As in gdiv stack, the four columns at each edge of the scenes are flagged.
    assert mosaic.count() == count == 2 * 72 * (112 - 2 * 4)


@pytest.mark.run
def test_the_atlas_is_written_again_only_if_it_is_damaged(valley):
    region, _, _ = valley
    file = region / "atlas" / "v.tif"
    written = file.stat().st_mtime_ns
    assert not run(region) and file.stat().st_mtime_ns == written
    truncate(file)
    assert main(["check", str(region)]) == 1
    assert not run(region) and main(["check", str(region)]) == 0


@needs_chromium
@pytest.mark.run
@pytest.mark.enable_socket
def test_the_table_leads_to_the_map_and_to_the_reports(valley, browser):
    page, requests, errors = watch_page(browser, width=1200, height=900)
    page.goto((valley[0] / "atlas" / "index.html").as_uri())
    assert "2 of 4 glaciers" in page.inner_text("#verdict")
    assert "no result" in page.inner_text("tr:has-text('Atlas <b>')")
    page.click("a[href='#steady']")
    speed = float(page.inner_text("#point td:nth-child(2)").split()[0])
    assert speed == pytest.approx(40, rel=0.1) and len(requests) == 1
    page.click("a:text('Slowing')")
    assert "slowed" in page.inner_text("#verdict") and not errors


@pytest.mark.run
def test_a_glacier_does_not_inherit_the_months_of_connected_ice(valley):
    months = describe_months([np.ones((2, 12))])
    velocity = open_product(valley[0], "steady").assign_attrs(months)
    own = connected_ice.cut_out(velocity, velocity["flags"].values == 0, 0.3)
    assert months and not set(months) & set(own.attrs)


@pytest.mark.slow
def test_each_grid_has_a_sheet_and_an_obsolete_one_is_set_aside(tmp_path):
    stack = with_years(make_flow(lambda x, y: (40 + 0 * x, 0 * y)))
    stack["flags"].attrs["flag_masks"] = [1, 2, 16]
    stack.attrs |= dict.fromkeys(("verdict", "matcher", "source", "licence"), "")
    stack.attrs |= {"travel_years": 1, "date_start": "2020-08-01", "date_end": "2022-08-01"}
    for key, east in {"shifted": 3, "west": 0, "east": 6000}.items():
        products = tmp_path / key / "products"
        products.mkdir(parents=True)
        moved = stack.assign_coords(x=stack.x + east).assign_attrs(shared_error=1 + east / 6000)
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
    assert xr.open_zarr(list_sheets(tmp_path)[0] / "velocity.zarr").shared_error == 2
    assert int(both.count()) == 2 * int(single.count()) > 0
    page = (tmp_path / "atlas" / "index.html").read_text(encoding="utf-8")
    assert "../atlas.2/index.html#shifted" in page and "most vectors" in page
    write_atlas(table[1:], Replaced(tmp_path))
    assert list_sheets(tmp_path) == [tmp_path / "atlas"]
