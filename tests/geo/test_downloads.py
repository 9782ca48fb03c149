"""Download outlines from several addresses, check them, and cache them."""

import hashlib
import random
import shutil
from pathlib import Path

import geopandas as gpd
import pooch
import pytest
from stac_server import StacServer

from gdiv.geo.downloads import fetch_file, read_remote
from gdiv.geo.outlines import read_outline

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


def test_a_stated_checksum_is_verified_also_in_the_cache(server, tmp_path):
    address = f"{server.url}/files/good/{NAME}"
    checksum = hashlib.sha256((tmp_path / "good" / NAME).read_bytes()).hexdigest()
    path = fetch_file([address], checksum)
    for location in (address, path):
        with pytest.raises(OSError, match=f"its SHA-256 is {checksum}, not the outline_sha256"):
            fetch_file([location], "0" * 64)


def test_interrupted_downloads_and_damaged_caches_are_downloaded_again(server, tmp_path):
    addresses = [f"{server.url}/files/good/{NAME}"]
    server.broken[NAME] = ["truncated", 503]
    with pytest.raises(OSError, match=NAME):
        fetch_file(addresses)
    cached = Path(fetch_file(addresses))
    cached.write_bytes(cached.read_bytes()[:-1])
    assert Path(fetch_file(addresses)).read_bytes() == (tmp_path / "good" / NAME).read_bytes()
    assert len(server.requested) == 4


def test_a_failed_request_leads_to_a_mirror_but_not_to_another_file(server, tmp_path):
    shutil.copy(tmp_path / "good" / NAME, tmp_path / "good" / "older.zip")
    busy, older = f"{server.url}/files/busy/{NAME}", f"{server.url}/files/good/older.zip"
    server.broken["busy"] = 503
    with pytest.raises(OSError, match="HTTP 503"):
        fetch_file([busy, older])
    assert fetch_file([busy, older, busy.replace("busy", "good")]).endswith(NAME)
    assert fetch_file([busy.replace("busy", "gone"), older]).endswith("older.zip")


def test_a_password_is_refused_and_no_secret_is_shown(server, caplog):
    address = f"{server.url}/files/gone/{NAME}"
    with pytest.raises(OSError, match="netrc") as error:
        fetch_file([address.replace("://", "://me:secret@")])
    assert not server.requested and "secret" not in str(error.value)
    pooch.get_logger().addHandler(caplog.handler)
    try:
        with pytest.raises(OSError, match="HTTP 404") as error:
            fetch_file([f"{address}?token=secret"])
    finally:
        pooch.get_logger().removeHandler(caplog.handler)
    assert NAME in caplog.text and "secret" not in f"{error.value} {caplog.text}"


def test_a_long_part_of_a_remote_file_is_requested_in_short_ranges(server, tmp_path):
    (tmp_path / "large").write_bytes(content := random.Random(0).randbytes(3_500_000))

    def read(file):
        file.seek(100)
        return file.read(3_000_000)

    assert read_remote(f"{server.url}/files/large", read) == content[100:3_000_100]
    assert server.bytes == 3_000_000 and server.requested.count("large") >= 3
