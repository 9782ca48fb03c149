"""The cube of every archive has the pixels of its files, as reflectance, with its tiles joined."""

import copy
import json

import numpy as np
import odc.stac
import pandas as pd
import pystac
import pytest
import rasterio
from affine import Affine
from local_archive import judge, judge_from, load_bands, make_source
from odc.geo.geobox import GeoBox
from places import file_source
from rasterio.windows import from_bounds
from rasters import write_geotiff
from stac_server import StacServer
from tiles import TEXTURE_ERROR, make_item, open_tiles, read_joined, texture, write_tile

from gdiv import find_items, judge_scenes, load_cube, load_stack
from gdiv.base.errors import SceneError
from gdiv.catalog import load_catalog
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.choose import list_scenes
from gdiv.scenes.clearest import CLOSE_PAIRS
from gdiv.scenes.clouds import BARE, HIDDEN, SHADE, SNOW, UNKNOWN, WATER, to_view

pytestmark = pytest.mark.usefixtures("short_waits", "use_catalog")
GRID = GeoBox((400, 600), Affine(10, 0, 700000, 0, -10, 5080000), "EPSG:32632")
YEARS = [2020, 2021, 2022]


def test_loaded_pixels_equal_those_of_rasterio_and_odc_stac(twin):
    grid, scene = twin["grid"], twin["table"].query("verdict == 'use'")[:1]
    item = next(item for item in twin["items"] if item["id"] == scene.id.item())
    cube = load_bands(twin["items"], scene, twin["source"], grid, ["red", "green", "nir"])
    for band in cube.band.values:
        with rasterio.open(item["assets"][band]["href"]) as file:
            plain = file.read(1, window=from_bounds(*grid.boundingbox, transform=file.transform))
        assert np.array_equal(cube.reflectance[0].sel(band=band), plain * np.float32(1e-4))
    assert (cube.x[0], cube.y[0]) == (grid.affine.c + 5, grid.affine.f - 5)
    classes = odc.stac.load([pystac.Item.from_dict(item)], "scl", geobox=grid, resampling="nearest")
    assert np.array_equal(cube.scl[0], classes.scl[0])


def test_reflectance_does_not_depend_on_the_offset_of_a_scene(twin, twin_cube):
    """Some scenes of 2022 have the offset removed, and some still contain it."""
    used = twin["table"].query("verdict == 'use' and season_year == 2022")
    assert set(used.offset) == {0.0, -0.1}
    stable = twin["masks"].stable
    dark = twin_cube.reflectance.where(stable & ~twin_cube.snow).quantile(0.05, ("y", "x"))
    flavour = used.set_index("id").offset.reindex(twin_cube.scene.values.tolist()).to_numpy()
    removed, left_in = (float(dark.values[flavour == offset][-2:].mean()) for offset in (0.0, -0.1))
    assert abs(removed - left_in) < 0.05  # light and haze differ; the offset itself is 0.1


def test_cloud_is_no_data_and_loading_is_lazy(twin):
    lazy = load_cube(twin["items"], twin["table"], twin["source"], twin["grid"])
    assert lazy.reflectance.chunks is not None
    table = twin["table"].query("verdict == 'use'").reset_index()
    cloudiest = int(table.clear.argmin())
    cloud_fraction = float(lazy.reflectance[cloudiest].isnull().mean())
    assert (cloud_fraction > 0) == (table.clear[cloudiest] < 1)
    assert lazy.reflectance.dtype == np.float32 and lazy.snow.dtype == bool


@pytest.mark.slow
@pytest.mark.parametrize("flavour", ["earth-search", "earth-search-c1", "planetary-computer"])
def test_all_archives_give_equal_reflectance(flavour, glacier, twin, twin_cube, archive_folder):
    """Archives differ in names, fields, and whether the offset is applied."""
    with StacServer(archive_folder(flavour)) as server:
        source, archive_items, table = judge_from(server, glacier, twin, flavour)
        assert table.verdict.tolist() == twin["table"].verdict.tolist()
        for field in ("orbit", "sun_azimuth", "sun_elevation"):
            assert table[field].to_numpy() == pytest.approx(twin["table"][field].to_numpy())
        assert grid_of_items(archive_items, source.image, glacier) == twin["grid"]
        theirs = load_cube(archive_items, table, source, twin["grid"]).reflectance.values
    assert np.allclose(theirs, twin_cube.reflectance, rtol=0, atol=1e-6, equal_nan=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flavour", "key", "orbits"),
    [
        ("landsat", "earth-search-landsat", {65, 108}),
        ("hls", "planetary-computer-hls-sentinel", {100, 400}),
    ],
)
def test_other_archives_are_judged_and_loaded_like_sentinel_2(
    flavour, key, orbits, glacier, twin, twin_cube, archive_folder
):
    """Scenes have 30 m pixels, different masks and numbers; HLS states no orbit."""
    with StacServer(archive_folder(flavour)) as server:
        source = make_source(server, key)
        archive_items = find_items(source, glacier, [2020, 2021, 2022])
        grid = grid_of_items(archive_items, source.image, glacier)
        coarse = [
            twin["masks"][name].values[1::3, 1::3][: grid.shape[0], : grid.shape[1]]
            for name in ("glacier", "stable")
        ]
        padded = [
            np.pad(mask, [(0, n - m) for n, m in zip(grid.shape, mask.shape, strict=True)])
            for mask in coarse
        ]
        table = judge_scenes(archive_items, source, glacier, grid, *padded)
        data = load_cube(archive_items, table, source, grid).isel(scene=0).compute()
    assert grid.resolution.x == 30 and set(table.orbit) == orbits
    reasons = " | ".join(table.reason)
    for word in (
        "snow on",
        "of the glacier is clear",
        "duplicate",
        f"asset {source.image} is missing",
        "no partner",
    ):
        assert word in reasons
    expected = float(twin_cube.reflectance[0].median())
    assert float(data.reflectance.median()) == pytest.approx(expected, rel=0.05)


@pytest.mark.slow
def test_a_study_downloads_no_more_than_odc_stac_and_its_cube_nothing(glacier, twin_folder, twin):
    """The scenes of one season lie farther west, as those of Landsat may."""
    with StacServer(twin_folder) as server:
        for item in server.items[:2]:
            item["assets"]["nir"]["proj:transform"][2] -= 300
        source, items, table = judge_from(server, glacier, twin)
        fetched, server.requested = server.bytes, []
        load_cube(items, table[2:], source, twin["grid"]).load()
        assert not server.requested
    with StacServer(twin_folder) as other:
        read = table.id[table.clear.notna()].tolist()
        items = find_items(make_source(other), glacier, YEARS)
        named = [pystac.Item.from_dict(item) for item in items if item["id"] in read]
        odc.stac.configure_rio(cloud_defaults=True)
        odc.stac.load(named, ["nir", "scl"], geobox=twin["grid"], groupby="id")
    assert fetched <= 1.1 * other.bytes


def test_a_stored_table_of_an_earlier_release_gives_the_same_cube(twin, twin_cube, tmp_path):
    earlier = twin["table"].drop(columns="bare").assign(seam=np.nan, dark=900, offset_flag=True)
    earlier.to_csv(tmp_path / "scenes.csv")
    table = pd.read_csv(tmp_path / "scenes.csv", parse_dates=["date"])
    source = load_catalog().sources["twin"]  # it has no folder
    assert load_cube(twin["items"], table, source, twin["grid"]).equals(twin_cube)


def test_a_file_that_was_lost_after_its_verdict_is_no_empty_scene(twin, twin_cube):
    items, name = copy.deepcopy(twin["items"]), twin_cube.scene.item(0)
    next(item for item in items if item["id"] == name)["assets"]["nir"]["href"] += ".gone"
    with pytest.raises(SceneError, match=f"{name}: .*restore its file"):
        load_cube(items, twin["table"], twin["source"], twin["grid"])


@pytest.mark.slow
def test_scenes_with_equal_ids_are_kept_once(twin, twin_cube, glacier):
    """Ids are only unique within a collection; the first scene with an id is used."""
    used = twin["table"].query("verdict == 'use'").id.tolist()
    first, second = (
        next(i for i in twin["items"] if i["id"] == name) for name in (used[0], used[3])
    )
    others = [i for i in twin["items"] if i["id"] not in (used[0], used[3])]
    renamed = [first, second | {"id": first["id"]}, *others]
    table = judge(renamed, twin["source"], glacier, twin)
    assert table.reason[1] == "has the id of an earlier scene" and table.verdict[0] == "use"
    data = load_cube(renamed, table, twin["source"], twin["grid"])
    assert data.indexes["scene"].is_unique
    images = [c.reflectance.sel(scene=used[0]).values for c in (data, twin_cube)]
    assert np.array_equal(*images, equal_nan=True)


def test_real_scenes_are_loaded_exactly(real):
    """The grid has a nominal 6.08 m spacing, and its origin is not a multiple of it."""
    moreno = load_catalog().glaciers["perito-moreno"]
    source = file_source(real / "perito-moreno-2020" / "items.json")
    archive_items = find_items(source, moreno, [2020])
    grid = grid_of_items(archive_items, "nir", moreno)
    ours = open_tiles(archive_items[:1], grid).reflectance[0, 0].values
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


def test_usual_fill_values_are_no_data(tmp_path):
    """As in `gdiv.open_pair`: files do not always state them."""
    transform = Affine(10, 0, 600000, 0, -10, 5000000)
    numbers = np.full((8, 8), 7, np.int16)
    numbers[0, :3] = 0, -9999, -32768
    path = write_geotiff(tmp_path / "a.tif", numbers, "EPSG:32632", transform)
    item = make_item(path, 32632, 10, (600000, 5000000), 8)
    loaded = read_joined([item], GeoBox((8, 8), transform, "EPSG:32632"))
    assert np.isnan(loaded[0, :3]).all() and (loaded[1:] == 7).all()


@pytest.mark.parametrize("name", ["a", "{a}"])
@pytest.mark.parametrize("stated", [None, 255])
def test_a_coarse_mask_keeps_its_classes(stated, name, tmp_path):
    """stackstac takes braces for a format. Zero is clear ground in the Fmask."""
    numbers = np.arange(64, dtype=np.uint8).reshape(8, 8)
    numbers[0, :4] = 255
    transform = Affine(20, 0, 699980, 0, -20, 5080000)
    path = write_geotiff(tmp_path / f"{name}.tif", numbers, GRID.crs, transform, nodata=stated)
    item = write_tile(tmp_path / "image.tif", GRID[:12, :12], 32632)
    item["assets"]["scl"] = {"href": str(path)}
    classes = open_tiles([item], GRID[:12, :12], mask_kind="fmask").fmask[0].fillna(255)
    assert np.array_equal(classes, numbers[:6, 1:7].repeat(2, 0).repeat(2, 1))


@pytest.mark.parametrize(
    ("kind", "views"),
    [
        (
            "scl",
            {UNKNOWN: [0], HIDDEN: [1, 3, 8, 9, 10], BARE: [4], SHADE: [2], WATER: [6], SNOW: [11]},
        ),
        ("qa_pixel", {UNKNOWN: [1], HIDDEN: [8, 16], BARE: [64], SNOW: [96], WATER: [128]}),
        ("fmask", {UNKNOWN: [255], HIDDEN: [2, 8], BARE: [0, 192], SNOW: [16], WATER: [32]}),
    ],
)
def test_the_classes_of_each_archive_are_understood(kind, views):
    for view, classes in views.items():
        assert (to_view(np.array(classes, float), kind) == view).all()


@pytest.mark.parametrize(("zone", "error"), [(32632, 0.5), (32633, TEXTURE_ERROR)])
def test_tiles_are_joined_exactly_in_one_zone_and_resampled_from_another(zone, error, tmp_path):
    west = write_tile(tmp_path / "a.tif", GRID[:, :340], 32632)
    east = write_tile(tmp_path / "b.tif", GRID[:, 260:], zone)
    assert np.abs(read_joined([west, east], GRID) - texture(GRID))[8:-8, 8:-8].max() <= error


@pytest.mark.slow
def test_a_study_across_two_tiles_equals_one_on_a_single_tile(
    twin, twin_cube, twin_folder, glacier, tmp_path
):
    """Every scene of the twin is cut into two tiles that overlap."""
    content = json.loads((twin_folder / "items.json").read_text(encoding="utf-8"))
    cut = []
    for item in content["features"]:
        for name, half in (("32TLR", slice(0, 6)), ("32TLS", slice(4, 10))):
            cut.append(_cut(item, name, half, twin_folder, tmp_path))
    (tmp_path / "items.json").write_text(
        json.dumps({"type": "FeatureCollection", "features": cut}), encoding="utf-8"
    )
    open_tile = glacier.model_copy(update={"tile": None})
    source = file_source(tmp_path / "items.json")
    items = find_items(source, open_tile, [2020, 2021, 2022])
    table = judge(items, source, open_tile, twin)
    used = table[table.verdict == "use"]
    whole = twin["table"][twin["table"].verdict == "use"]
    assert used.date.tolist() == whole.date.tolist()
    assert set(used.tile) <= {"32TLR+32TLS", "32TLS+32TLR"}
    assert used.reason.str.startswith("clear; joined from 2 tiles").all()
    assert table.reason.str.startswith("joined to ").sum() >= len(used)
    joined = load_cube(items, table, source, twin["grid"])
    for name in ("reflectance", "snow"):
        assert np.array_equal(joined[name], twin_cube[name], equal_nan=True)


def _cut(item, tile, tenths, source, target):
    """Cut the files of an item to a part of their columns, and return its item."""
    properties = item["properties"] | {"grid:code": f"MGRS-{tile}"}
    assets = {}
    for name, asset in item["assets"].items():
        path = source / asset["href"]
        if not path.is_file():
            assets[name] = asset
            continue
        with rasterio.open(path) as file:
            tenth = file.width // 10 // 4 * 4
            left = tenths.start * tenth
            width = (file.width if tenths.stop == 10 else tenths.stop * tenth) - left
            window = rasterio.windows.Window(left, 0, width, file.height)
            profile = file.profile | {"width": width, "transform": file.window_transform(window)}
            numbers = file.read(window=window)
        written = target / tile / asset["href"]
        written.parent.mkdir(parents=True, exist_ok=True)
        with rasterio.open(written, "w", **profile) as file:
            file.write(numbers)
        assets[name] = asset | {
            "href": str(written),
            "proj:shape": [profile["height"], width],
            "proj:transform": list(profile["transform"])[:6],
        }
    west, south, east, north = item.get("bbox") or (6.92, 45.88, 6.96, 45.91)
    span = (east - west) / 10
    box = [west + span * tenths.start, south, west + span * tenths.stop, north]
    ring = [[box[0], south], [box[2], south], [box[2], north], [box[0], north], [box[0], south]]
    return item | {
        "id": f"{item['id']}-{tile}",
        "bbox": box,
        "geometry": {"type": "Polygon", "coordinates": [ring]},
        "properties": properties,
        "assets": assets,
    }


def test_a_scene_with_other_pixels_is_resampled_and_reported(glacier, tmp_path):
    grid = GRID[:100, :100]
    item = write_tile(tmp_path / "a.tif", grid, 32632, step=12.0)
    assert np.abs(read_joined([item], grid) - texture(grid))[8:-8, 8:-8].max() < 2 * TEXTURE_ERROR
    table, _ = list_scenes([item], file_source("items.json"), glacier, grid)
    assert table.reason[0].endswith("; resampled: pixels of 12 m")


@pytest.mark.parametrize("limit", [None, 3])
def test_the_stack_of_a_study_has_the_scenes_and_pixels_of_gdiv_glacier(twin, glacier, limit):
    items, source, grid = twin["items"], twin["source"], twin["grid"]
    ice, stable = twin["masks"].glacier.values, twin["masks"].stable.values
    table = judge_scenes(
        items, source, glacier, grid, ice, stable, for_stack=True, max_scenes=limit
    )
    expected = ArchiveStack(items, source, glacier, grid, ice)
    expected.screen(limit or len(items), CLOSE_PAIRS if limit else 0)
    expected.fetch()

    cube = load_stack(items, table, source, grid, near=ice)
    assert cube.reflectance.chunks and cube.sizes["band"] == 3
    assert list(cube.scene.values) == list(expected.used.id)
    assert cube.isel(band=0).equals(expected.open().isel(band=0))
    if limit:
        assert np.unique(cube.season_year, return_counts=True)[1].tolist() == [limit] * 3
    else:
        assert set(cube.scene.values) > set(table.id[table.verdict == "use"]), "cloudy ones too"


def test_scenes_that_were_judged_for_the_stack_are_loaded_without_a_request(
    twin_folder, twin, glacier
):
    grid, ice, stable = twin["grid"], twin["masks"].glacier.values, twin["masks"].stable.values
    with StacServer(twin_folder) as server:
        source = make_source(server)
        items = find_items(source, glacier, [2020, 2021])
        table = judge_scenes(
            items, source, glacier, grid, ice, stable, for_stack=True, max_scenes=2
        )
        server.requested.clear()
        load_stack(items, table, source, grid, near=ice).compute()
        load_cube(items, table, source, grid, near=ice).compute()
        assert server.requested == []


def test_pixels_far_from_the_wanted_ones_are_not_downloaded(twin_folder, twin, twin_cube, glacier):
    grid = twin["grid"].pad(1500, 0)
    near = np.zeros(grid.shape, bool)
    near[:, :10] = True
    scene = twin["table"].query("verdict == 'use'")[:1]
    with StacServer(twin_folder) as server:
        source = make_source(server)
        items = find_items(source, glacier, [2020])
        assert load_cube(items, scene, source, grid, near=near).reflectance.isnull().all()
        near[:, 1500:-1500] = True
        close = load_cube(items, scene, source, grid, near=near).reflectance[0, :, 1500:-1500]
        np.testing.assert_array_equal(close, twin_cube.reflectance[0])


@pytest.mark.parametrize("load", [load_cube, load_stack])
def test_a_table_without_a_usable_scene_is_refused(twin, load):
    table = twin["table"].assign(verdict="drop", offset=np.nan)
    with pytest.raises(SceneError, match="no scene is usable"):
        load(twin["items"], table, twin["source"], twin["grid"])
