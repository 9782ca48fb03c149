"""Read ``s3://`` links as their bucket requires, from a store on this machine."""

import copy
import json

import numpy as np
import pytest
import rasterio
from gdiv.scenes.stac.assets import load_asset
from local_archive import judge, judge_from
from stac_server import StacServer

from gdiv.catalog import load_catalog
from gdiv.scenes.access import bucket_options
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.clearest import load_cube
from gdiv.scenes.elevation import read_elevation

pytestmark = pytest.mark.usefixtures("short_waits")


@pytest.fixture
def serve(twin_folder, use_catalog, monkeypatch):
    """Make a server the endpoint of a built-in bucket, for a user with made-up keys."""
    monkeypatch.delenv("AWS_NO_SIGN_REQUEST")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "made-up")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "made-up")

    def redirect(server, name, link=None):
        entry = load_catalog().buckets[name].model_dump() | {"endpoint": server.url}
        use_catalog(json.dumps({"buckets": {name: entry}}))
        server.buckets.append(name)
        for item in server.items:
            for asset in item["assets"].values():
                asset["href"] = (link or f"s3://{name}/") + asset["href"].removeprefix("./")

    return redirect


@pytest.mark.slow
def test_the_public_elevation_model_is_read_without_a_signature(serve, twin_folder, twin, glacier):
    with StacServer(twin_folder) as server:
        tile = server.items[0]
        server.items = [tile | {"collection": "dem", "assets": {"data": tile["assets"]["nir"]}}]
        serve(server, "copernicus-dem-30m")
        link = server.items[0]["assets"]["data"]["href"]
        for location in (f"{server.url}/collections/dem", link):
            assert np.isfinite(read_elevation(location, glacier, twin["grid"])).mean() > 0.9
    assert server.headers and not any("authorization" in each for each in server.headers)


@pytest.mark.slow
@pytest.mark.parametrize("band", [{}, {"gdiv:band": 1}], ids=["stackstac", "warped"])
def test_level_1c_is_read_from_its_own_bucket_at_the_readers_cost(
    band, serve, twin_folder, twin, glacier, tmp_path
):
    """Earth Search links the scenes before July 2023 to the bucket of Level 2A."""
    (tmp_path / "tiles").symlink_to(twin_folder)
    with StacServer(twin_folder) as server:
        server.folder = tmp_path
        for item in server.items:
            item["collection"] = "sentinel-2-l1c"
            item["assets"] = {
                name: asset | band for name, asset in item["assets"].items() if name == "nir"
            }
        serve(server, "sentinel-s2-l1c", "s3://sentinel-s2-l2a/tiles/")
        source, items, table = judge_from(server, glacier, twin, "earth-search-l1c", (2020, 2021))
        assert (table.verdict == "use").sum() >= 4
        assert {each["x-amz-request-payer"] for each in server.headers} == {"requester"}
        assert np.isfinite(load_asset(items[:1], source, "image", twin["grid"])).any()


def as_copernicus(item, source, target):
    """Convert an item to the form of Copernicus Data Space, and its files to JPEG 2000."""
    item = copy.deepcopy(item)
    fields = item["properties"]
    code = fields.pop("proj:code", None) or f"EPSG:{fields.pop('proj:epsg')}"
    baseline = fields.pop("s2:processing_baseline").replace(".", "")
    is_removed = fields.pop("earthsearch:boa_offset_applied")
    item["id"] += f"_N{baseline}_"
    assets = {}
    for old, new in (("nir", "B08_10m"), ("scl", "SCL_20m")):
        if old not in item["assets"]:
            continue
        name = f"{item['id']}{new}.jp2"
        with rasterio.open(source / item["assets"][old]["href"]) as file:
            pixels = file.read()
            if old == "nir" and is_removed:
                pixels[pixels > 0] += 1000
            lossless = {"driver": "JP2OpenJPEG", "nodata": None, "quality": 100, "reversible": True}
            tiles = {"blockxsize": 64, "blockysize": 64}  # GDAL decodes tiles in several threads
            with rasterio.open(target / name, "w", **file.meta | lossless | tiles) as written:
                written.write(pixels)
            place = {"proj:code": code, "proj:bbox": list(file.bounds), "proj:shape": file.shape}
        assets[new] = place | {"href": name, "raster:offset": -0.1 if baseline >= "0400" else 0}
    return item | {"stac_version": "1.1.0", "collection": "sentinel-2-l2a", "assets": assets}


@pytest.mark.slow
def test_copernicus_data_space_gives_the_same_reflectance(
    serve, twin_folder, twin, twin_cube, glacier, tmp_path
):
    used = set(twin_cube.scene.values)
    features = json.loads((twin_folder / "items.json").read_text(encoding="utf-8"))["features"]
    converted = [
        as_copernicus(each, twin_folder, tmp_path) for each in features if each["id"] in used
    ]
    with StacServer(tmp_path, items=converted) as server:
        serve(server, "eodata")
        source, items, table = judge_from(server, glacier, twin, "copernicus")
        assert grid_of_items(items, source.image, glacier) == twin["grid"]
        theirs = load_cube(items, table, source, twin["grid"]).reflectance.values
        assert all("made-up" in each["authorization"] for each in server.headers)
        assert not any("x-amz-request-payer" in each for each in server.headers)
        items[0]["assets"]["B08_10m"]["href"] += ".absent"
        reason = judge(items[:1], source, glacier, twin).reason[0]
    assert np.allclose(theirs, twin_cube.reflectance, rtol=0, atol=1e-6, equal_nan=True)
    assert "needs S3 keys of 127.0.0.1" in reason and "requester-pays" not in reason


def test_a_public_bucket_needs_no_signature():
    assert bucket_options("s3://copernicus-dem-30m/tile.tif")["AWS_NO_SIGN_REQUEST"] == "YES"
