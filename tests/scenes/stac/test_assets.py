"""Load assets: exact pixels of every archive, few requests."""

import numpy as np
import odc.stac
import pystac
import pytest
import rasterio
from affine import Affine
from gdiv.scenes.stac import archive, assets
from local_archive import make_source, relocate
from odc.geo.geobox import GeoBox
from places import file_source
from rasterio.windows import from_bounds
from rasters import write_geotiff
from stac_server import StacServer
from tiles import make_item, read_joined

from gdiv.catalog import load_catalog
from gdiv.scenes.by_place import grid_of_items

pytestmark = pytest.mark.usefixtures("short_waits")


def test_loaded_pixels_equal_the_pixels_of_the_file(twin):
    """Compared with rasterio for the image, and with odc-stac for the coarser mask."""
    grid = twin["grid"]
    item = next(
        i for i in twin["items"] if i["id"] == twin["table"].query("verdict == 'use'").id.iloc[0]
    )
    ours = assets.load_asset([item], twin["source"], "image", grid)[0].compute()
    with rasterio.open(item["assets"]["nir"]["href"]) as file:
        plain = file.read(
            1,
            window=from_bounds(*grid.boundingbox, transform=file.transform),
            boundless=True,
            fill_value=0,
        )
    assert np.array_equal(ours.values, plain)
    assert float(ours.x[0]) == grid.affine.c + 5 and float(ours.y[0]) == grid.affine.f - 5
    mask = assets.load_asset([item], twin["source"], "mask", grid)[0].compute()
    oracle = odc.stac.load(
        [pystac.Item.from_dict(item)], bands=["scl"], geobox=grid, resampling="nearest"
    )
    assert np.array_equal(mask.values, oracle.scl[0].values)


@pytest.mark.slow
def test_loading_fetches_few_bytes_with_a_small_graph(glacier, twin_folder, twin):
    """At most 10 % more bytes than odc-stac fetches for the same window."""
    with StacServer(twin_folder) as server:
        archive_items = archive.find_items(make_source(server), glacier, [2020])
        archive_items = [item for item in archive_items if "nir" in item["assets"]]
        grid = twin["grid"][32:160, 16:144]
        server.bytes = 0
        data = assets.load_asset(archive_items, make_source(server), "image", grid)
        assert len(data.__dask_graph__()) <= 4 * len(archive_items) + 10
        ours = data.compute().values
        fetched, server.bytes = server.bytes, 0
    with StacServer(twin_folder) as other:
        odc.stac.configure_rio(cloud_defaults=True)
        named = [pystac.Item.from_dict(item) for item in relocate(archive_items, server, other)]
        theirs = odc.stac.load(named, bands=["nir"], geobox=grid, groupby="id")
        limit = other.bytes
    assert np.array_equal(ours, theirs.nir.values)
    assert fetched <= 1.1 * limit


def test_real_scenes_are_loaded_exactly(real):
    """The grid has a nominal 6.08 m spacing, and its origin is not a multiple of it."""
    moreno = load_catalog().glaciers["perito-moreno"]
    source = file_source(real / "perito-moreno-2020" / "items.json")
    archive_items = archive.find_items(source, moreno, [2020])
    grid = grid_of_items(archive_items, "nir", moreno)
    ours = assets.load_asset(archive_items[:1], source, "image", grid)[0].compute().values
    with rasterio.open(archive_items[0]["assets"]["nir"]["href"]) as file:
        plain, transform = file.read(1), file.transform
    column, row = (
        round((transform.c - grid.affine.c) / 6.08),
        round((grid.affine.f - transform.f) / 6.08),
    )
    rows, columns = (
        min(plain.shape[0], ours.shape[0] - row),
        min(plain.shape[1], ours.shape[1] - column),
    )
    ours = np.nan_to_num(ours[row : row + rows, column : column + columns])
    assert np.array_equal(ours, plain[:rows, :columns])


def test_a_zone_counted_from_north_is_read_exactly_in_the_south(tmp_path):
    """Landsat uses northern zones in the south, and 10,000 km is not a multiple of 30 m."""
    numbers = np.arange(1, 1601, dtype=np.uint16).reshape(40, 40)
    left, top = 600015.0, 4500015.0
    transform = Affine(30, 0, left, 0, -30, top - 1e7)
    path = write_geotiff(tmp_path / "a.tif", numbers, "EPSG:32618", transform, nodata=0)
    item = make_item(path, 32618, 30, (left, top - 1e7), 40)
    grid = GeoBox((20, 24), Affine(30, 0, left + 120, 0, -30, top - 150), "EPSG:32718")
    assert np.array_equal(read_joined([item], grid), numbers[5:25, 4:28])


def test_links_of_planetary_computer_are_signed_on_a_grid_without_epsg_code(twin, monkeypatch):
    opened = []
    monkeypatch.setattr(assets, "load_aligned", lambda files, *_: opened.extend(files))
    monkeypatch.setattr(assets, "_without_nodata", lambda numbers, nodata: numbers)
    custom = GeoBox((8, 8), Affine(10, 0, 0, 0, -10, 0), "+proj=tmerc +lon_0=7.5 +datum=WGS84")
    item = next(i for i in twin["items"] if "nir" in i["assets"])
    item = item | {"assets": {"nir": item["assets"]["nir"] | {"href": "https://a.example/b.tif"}}}
    source = twin["source"].model_copy(update={"signing": "planetary-computer"})
    assets._load_alike([item], source, "image", custom, None)
    assert opened == ["/vsicurl?pc_url_signing=yes&url=https%3A%2F%2Fa.example%2Fb.tif"]


def test_usual_fill_values_are_no_data(tmp_path):
    """As in `gdiv.open_pair`: files do not always state them."""
    transform = Affine(10, 0, 600000, 0, -10, 5000000)
    numbers = np.full((8, 8), 7, np.int16)
    numbers[0, :3] = 0, -9999, -32768
    path = write_geotiff(tmp_path / "a.tif", numbers, "EPSG:32632", transform)
    item = make_item(path, 32632, 10, (600000, 5000000), 8)
    loaded = read_joined([item], GeoBox((8, 8), transform, "EPSG:32632"))
    assert np.isnan(loaded[0, :3]).all() and (loaded[1:] == 7).all()


@pytest.mark.parametrize("stated", [None, 255])
def test_a_coarse_mask_is_read_identically_from_any_path(stated, tmp_path):
    """stackstac cannot read paths with braces. Zero is clear ground in the Fmask."""
    numbers = np.arange(64, dtype=np.uint8).reshape(8, 8)
    numbers[0, :4] = 255
    source = load_catalog().sources["twin"].model_copy(update={"mask_kind": "fmask"})
    grid = GeoBox((12, 12), Affine(10, 0, 600020, 0, -10, 5000000), "EPSG:32632")
    transform = Affine(20, 0, 600000, 0, -20, 5000000)
    for name in ("a", "{a}"):
        path = tmp_path / f"{name}.tif"
        write_geotiff(path, numbers, grid.crs, transform, nodata=stated)
        item = make_item(path, 32632, 20, (600000, 5000000), 8)
        del item["assets"]["nir"]["gdiv:band"]
        item["assets"] = {"scl": item["assets"]["nir"]}
        read = assets.load_asset([item], source, "mask", grid)[0]
        assert np.array_equal(read, numbers[:6, 1:7].repeat(2, 0).repeat(2, 1)), name
