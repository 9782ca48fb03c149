"""A bucket is read with no more simultaneous requests than its account allows."""

import json
import threading
import time

import pytest
from local_archive import judge_from
from stac_server import Handler, StacServer

from gdiv.catalog import load_catalog
from gdiv.scenes.clearest import load_cube
from gdiv.study.stored.writing import write_dataset

pytestmark = pytest.mark.usefixtures("short_waits")


def test_copernicus_has_the_limit_of_a_free_account():
    assert load_catalog().buckets["eodata"].connections == 4


@pytest.fixture
def waiting(monkeypatch):
    """Delay each request for a file, and list the number of requests that wait with it."""
    counts, requests, send_file = [], set(), Handler.file

    def delay(handler, *arguments):
        requests.add(threading.get_ident())
        counts.append(len(requests))
        time.sleep(0.02)
        requests.remove(threading.get_ident())
        return send_file(handler, *arguments)

    monkeypatch.setattr(Handler, "file", delay)
    return counts


@pytest.mark.slow
@pytest.mark.parametrize("band", [{}, {"gdiv:band": 1}], ids=["stackstac", "warped"])
@pytest.mark.parametrize("limit", [2, None])
def test_judging_and_loading_keep_the_limit(
    limit, band, waiting, twin_folder, twin, glacier, use_catalog, tmp_path
):
    name = f"scenes-{limit}-{len(band)}"  # GDAL caches files by their link
    with StacServer(twin_folder) as server:
        bucket = {"access": "public", "endpoint": server.url, "connections": limit}
        use_catalog(json.dumps({"buckets": {name: bucket}}))
        server.buckets.append(name)
        for item in server.items:
            for asset in item["assets"].values():
                asset |= band | {"href": f"s3://{name}/{asset['href'].removeprefix('./')}"}
        source, items, table = judge_from(server, glacier, twin, years=(2020, 2021))
        cube = load_cube(items, table, source, twin["grid"])
        assert write_dataset(cube, tmp_path / "cube.zarr", glacier.epsg) == []
    assert max(waiting) == limit if limit else max(waiting) > 2
