"""A token service that refuses or hangs ends the run soon, and no scene is dropped for it."""

import pytest
from gdiv.scenes.files import signing
from local_archive import judge, judge_from, make_source
from planetary_computer.settings import Settings
from stac_server import StacServer

from gdiv.base.errors import UnreachableError
from gdiv.scenes.archive import find_items
from gdiv.scenes.clearest import load_cube
from gdiv.study.stored.writing import write_dataset

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]


@pytest.fixture
def server(archive_folder, monkeypatch):
    """Tokens last under a minute, so the client asks for a new one for each file."""
    with StacServer(archive_folder("planetary-computer"), signed=True, lifetime=30) as server:
        monkeypatch.setenv("GDAL_HTTP_PROXY", server.url)
        monkeypatch.setattr(Settings.get(), "sas_url", f"{server.url}/token")
        monkeypatch.setattr(signing, "RETRIES", 1)
        yield server


@pytest.mark.parametrize(("fault", "reason"), [(429, "429"), ("slow", "no response within")])
def test_the_search_of_a_service_ends_without_a_token(fault, reason, server, glacier, monkeypatch):
    monkeypatch.setattr(signing, "PATIENCE", 1 if fault == "slow" else 30)
    server.broken["/token"] = fault
    with pytest.raises(UnreachableError, match=f"did not sign .*{reason}.*another source"):
        find_items(make_source(server, "planetary-computer"), glacier, [2020])
    assert not server.requested


def test_one_refusal_is_overcome(server, glacier):
    server.broken["/token"] = [429]
    assert find_items(make_source(server, "planetary-computer"), glacier, [2020])


def test_a_later_refusal_drops_no_scene(server, glacier, twin, tmp_path):
    source, items, table = judge_from(server, glacier, twin, "planetary-computer", (2020, 2021))
    server.broken["/token"] = 429
    with pytest.raises(signing.SigningError, match="resumes"):
        judge(items, source, glacier, twin)
    cube = load_cube(items, table, source, twin["grid"])
    with pytest.raises(signing.SigningError, match="resumes"):
        write_dataset(cube, tmp_path / "cube.zarr", glacier.epsg)


def test_no_other_host_gets_a_token():
    link = "http://127.0.0.1:9/a.blob.core.windows.net/b/c.tif"
    assert signing.sign_link(link) == link
