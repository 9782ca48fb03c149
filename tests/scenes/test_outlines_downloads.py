"""Download outlines from several addresses, check them, and cache them."""

import hashlib
import json
import shutil
from pathlib import Path

import geopandas as gpd
import pytest
from stac_server import StacServer

from gdiv.catalog import load_catalog
from gdiv.scenes.outlines import fetch_outlines, outline_addresses, read_outline

pytestmark = pytest.mark.usefixtures("short_waits", "use_catalog")
NAME = "11_rgi60_CentralEurope.zip"


@pytest.fixture
def server(twin_folder, tmp_path):
    """Serve the twin's outline as a zipped shapefile in `good`, and a web page in `moved`."""
    for folder in ("shapes", "good", "moved"):
        (tmp_path / folder).mkdir()
    gpd.read_file(twin_folder / "outline.geojson").to_file(tmp_path / "shapes" / "ice.shp")
    shutil.make_archive(tmp_path / "good" / Path(NAME).stem, "zip", tmp_path / "shapes")
    (tmp_path / "moved" / NAME).write_text("<!DOCTYPE html><p>We have moved.")
    with StacServer(tmp_path, items=[]) as running:
        yield running


def test_folders_are_tried_in_turn_and_the_file_is_downloaded_once(
    server, glacier, twin, use_catalog
):
    folders = [f"{server.url}/files/{name}" for name in ("gone", "moved", "good")]
    use_catalog(f"services: {{outlines: {['http://127.0.0.1:9', *folders]}}}")
    for _ in range(2):
        assert len(read_outline(glacier.outline, glacier, twin["grid"])) == 1
        assert server.requested == [f"{name}/{NAME}" for name in ("gone", "moved", "good")]


def test_every_built_in_outline_has_several_addresses():
    catalog = load_catalog()
    for glacier in catalog.glaciers.values():
        if glacier.outline:
            assert len(outline_addresses(glacier.outline, catalog.services)) > 1


def test_a_stated_checksum_is_verified_also_in_the_cache(server, tmp_path):
    address = f"{server.url}/files/good/{NAME}"
    checksum = hashlib.sha256((tmp_path / "good" / NAME).read_bytes()).hexdigest()
    path = fetch_outlines([address], checksum)
    for location in (address, path):
        with pytest.raises(OSError, match=f"its SHA-256 is {checksum}, not the outline_sha256"):
            fetch_outlines([location], "0" * 64)


def test_interrupted_downloads_and_damaged_caches_are_downloaded_again(server, tmp_path):
    addresses = [f"{server.url}/files/good/{NAME}"]
    server.broken[NAME] = ["truncated"]
    cached = Path(fetch_outlines(addresses))
    cached.write_bytes(cached.read_bytes()[:-1])
    assert Path(fetch_outlines(addresses)).read_bytes() == (tmp_path / "good" / NAME).read_bytes()
    assert len(server.requested) == 3


def test_a_list_of_a_user_catalog_may_mix_files_and_urls(server, tmp_path, use_catalog):
    entry = load_catalog().glaciers["zmutt"].model_dump(mode="json", exclude_defaults=True)
    entry["outline"] = ["absent.gpkg", f"{server.url}/files/gone/{NAME}", f"good/{NAME}"]
    use_catalog(json.dumps({"glaciers": {"mine": entry}}))
    outline = load_catalog().glaciers["mine"].outline
    assert fetch_outlines(outline) == str(tmp_path / "good" / NAME)
    assert not server.requested
