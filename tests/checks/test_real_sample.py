"""`gdiv sample --real` and the sets, from a local host with invented or mirrored originals."""

import json
import re
import runpy
import threading
from contextlib import ExitStack
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from places import ROOT
from real_sets import need_set

import gdiv
from gdiv.archives.choose import grid_of_items
from gdiv.archives.stac_items import tabulate_files
from gdiv.base.files import hash_file
from gdiv.checks import data_sets
from gdiv.checks.data_sets import read_registry
from gdiv.checks.swiss_data import CROPS, CRS, Crop, tabulate_cells, write_bands
from gdiv.command import main
from gdiv.scenes.load import read_numbers

CROP = Crop(453000, 5162000, 48, 40)
PIXELS = np.random.default_rng(0).integers(1000, 6000, (3, 40, 48), np.uint16)
SCENES = ("ice_20150908.tif", "ice_20160909.tif")
SURVEY = {"stake": "1505", "glacier": "Rhonegletscher", "dx": 30, "dy": -40, "altitude": 2600}
SURVEY |= {"date_from": "2015-09-10", "date_to": "2016-09-09"}
SAMPLE = ["sample", "--real", "rhone"]
#: The mirror has only an excerpt of the surveys.
EXCERPT = "127469837df52ab05ecd0f9f65c6b5fd7e9013adb3a7411fd28b6b9aa6c841c7  velocity_map.html"


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        self.server.requested.append(self.path)

    def do_GET(self):
        if not self.server.pauses:
            return super().do_GET()
        self.send_response(429)
        self.send_header("Retry-After", self.server.pauses.pop(0))
        return self.end_headers()

    def copyfile(self, source, target):
        target.write(source.read(100 if self.server.is_cut else -1))


@pytest.fixture
def serve(tmp_path, monkeypatch, short_waits):
    """Serve a folder in place of the public host."""
    with ExitStack() as servers:

        def start(folder):
            server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=folder))
            server.requested, server.is_cut = [], False
            server.pauses = []
            servers.enter_context(server)
            threading.Thread(target=server.serve_forever, args=[0.01]).start()
            servers.callback(server.shutdown)
            monkeypatch.setenv("GDIV_DATA_URL", f"http://127.0.0.1:{server.server_port}/")
            monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
            return server

        yield start


@pytest.fixture
def host(serve, tmp_path, monkeypatch):
    (www := tmp_path / "www").mkdir()
    for name in SCENES:
        stretched = PIXELS.repeat(2, 1).repeat(2, 2)
        write_bands(www / name, stretched, "abc", "EPSG:2056", CROP.transform)
    others = [{"stake": "R5"}, {"glacier": "another"}, {"date_to": "2019-09-01"}]
    point = {"coordinates": [8.389, 46.608]}
    features = [{"geometry": point, "properties": SURVEY | each} for each in [{}, *others]]
    (www / "map.html").write_text(f"const GEOJSON = {json.dumps({'features': features})};\n")
    files = dict.fromkeys(SCENES, "swiss/rhone") | {"map.html": "gps"}
    rows = [f"{key},{name},1,{hash_file(www / name)}" for name, key in files.items()]
    (www / "list.csv").write_text("\n".join(["set,path,size,sha256", *rows]))
    monkeypatch.setattr("gdiv.checks.data_sets.REGISTRY", www / "list.csv")
    monkeypatch.setitem(CROPS, "rhone", CROP)
    monkeypatch.setenv("GDIV_DATA", str(tmp_path / "own"))
    monkeypatch.chdir(tmp_path)
    return serve(www)


def test_the_sample_is_a_stack_with_stakes_and_credit(host, tmp_path):
    assert main(SAMPLE) == 0
    with rasterio.open("rhone/2016-09-09.tif") as file:
        np.testing.assert_array_equal(file.read(), PIXELS)
        assert (file.crs, file.transform) == ("EPSG:32632", CROP.transform)
    assert gdiv.open_stack("rhone").orbit.values.tolist() == [108, 65]
    (survey,) = pd.read_csv("rhone/stakes.csv").itertuples()
    assert (survey.name, survey.speed) == ("S05", pytest.approx(50, abs=0.05))
    assert survey.vx == pytest.approx(29.2, abs=0.1), "the axes of UTM are turned by 1.1 degrees"
    note = (tmp_path / "rhone/NOTE.md").read_text()
    assert all(word in note for word in ("Copernicus", "GLAMOS", "non-commercial"))
    host.requested.clear()
    assert main(SAMPLE) == main([*SAMPLE, "elsewhere"]) == 0
    assert not host.requested


@pytest.mark.parametrize(
    ("fault", "words"),
    [("cut", "network"), ("absent", "404"), ("changed", "checksum")],
)
def test_a_failed_download_leaves_one_error_and_no_partial_file(
    host, tmp_path, capsys, fault, words
):
    host.is_cut = fault == "cut"
    if fault == "absent":
        (tmp_path / "www" / SCENES[1]).unlink()
    elif fault == "changed":
        (tmp_path / "www" / SCENES[1]).write_text("the page of a hotel's network")
    assert main(SAMPLE) == 1
    (message,) = [line for line in capsys.readouterr().err.splitlines() if "gdiv: " in line]
    assert words in message
    assert not (tmp_path / "rhone").exists()
    assert {path.name for path in (tmp_path / "cache").rglob("*") if path.is_file()} <= {SCENES[0]}


@pytest.mark.slow
def test_the_scenes_are_kept_without_the_surveys_which_a_repeat_adds(host, tmp_path):
    page = (tmp_path / "www/map.html").rename(tmp_path / "aside")
    with pytest.warns(UserWarning, match="surveys are missing"):
        assert main(SAMPLE) == 0
    assert gdiv.open_stack("rhone").sizes["scene"] == 2
    page.rename(tmp_path / "www/map.html")
    assert main(SAMPLE) == 0
    assert (tmp_path / "rhone/stakes.csv").exists()


def test_no_file_of_the_user_is_replaced(host, tmp_path, capsys):
    assert main(SAMPLE) == 0
    (outline := tmp_path / "rhone/outline.geojson").write_text("mine")
    assert main(SAMPLE) == 1
    assert outline.read_text() == "mine"
    assert main(["sample", "--real", "rhine"]) == 1
    assert "choose from: rhone, zmutt" in capsys.readouterr().err


def test_a_set_comes_from_the_users_folder_or_else_from_the_host(host, tmp_path):
    assert data_sets.find_set("swiss/rhone") is None
    (own := tmp_path / "own/swiss/rhone").mkdir(parents=True)
    assert data_sets.fetch_stack("rhone") == own
    assert not host.requested
    fetched = data_sets.fetch_set(data_sets.RHONE_GPS)
    assert host.requested and fetched == data_sets.find_set(data_sets.RHONE_GPS)


@pytest.mark.slow
def test_the_items_of_make_real_give_the_same_pixels_through_stackstac(host, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "archive")
    real = runpy.run_path(ROOT / "archive" / "real.py")
    assert main(SAMPLE) == 0
    file = real["describe_scenes"](tmp_path / "rhone", tmp_path / "items")
    study = gdiv.open_study("rhone", "smoke", f"{real['SOURCE']}@{file}", tmp_path / "run")
    items = gdiv.find_items(study.source, study.glacier, [2015, 2016])
    files = tabulate_files(items, study.source).query("band == 'nir'").to_dict("records")
    numbers = read_numbers(files, grid_of_items(items, "nir", study.glacier))[0].compute()
    np.testing.assert_array_equal(numbers[numbers > 0], PIXELS[2].ravel())
    assert study.stakes().name.tolist() == ["S05"]


@pytest.mark.parametrize("options", [[], ["-o", "mine"], ["--output=mine"]])
def test_make_real_names_one_folder(options, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "archive")
    calls = []
    monkeypatch.setattr("gdiv.command.main", calls.append)
    run = runpy.run_path(ROOT / "archive" / "real.py")["main"]
    monkeypatch.setitem(run.__globals__, "describe_scenes", lambda *_: tmp_path / "items.json")
    run(options)
    assert sum(word.startswith(("-o", "--output")) for word in calls[-1]) == 1


@pytest.mark.slow
def test_cells_of_the_other_map_lie_wholly_on_the_ice(host, tmp_path):
    axes = {"y": 5162070.0 - 100 * np.arange(6), "x": 452930.0 + 100 * np.arange(7)}
    one = xr.DataArray(np.ones((6, 7)), axes)
    layers = {"millan_vx": 30 * one, "millan_vy": -40 * one, "topo": 2600 * one}
    xr.Dataset(layers, attrs={"pyproj_srs": CRS}).to_netcdf(tmp_path / "grid.nc")
    cells = tabulate_cells(tmp_path / "grid.nc", data_sets.fetch_stack("rhone") / "outline.geojson")
    assert sorted(set(cells.y)) == [5161670, 5161770, 5161870]
    assert set(zip(cells.vx, cells.vy, strict=True)) == {(30, -40)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("asked", "status"), [(["7", "60"], 0), (["1"] * 6, 1)], ids=["for a while", "for good"]
)
def test_a_busy_host_gets_the_pauses_that_it_asks_for(host, monkeypatch, asked, status):
    slept = []
    monkeypatch.setattr("urllib3.util.retry.time.sleep", slept.append)
    host.pauses = list(asked)
    assert main(SAMPLE) == status
    assert slept == list(map(int, asked[:5]))


@pytest.fixture
def mirror(serve, tmp_path, monkeypatch):
    serve(need_set("sources/mirror"))
    (tmp_path / "sums").write_text(EXCERPT)
    monkeypatch.setenv("GDIV_DATA_CHECKSUMS", str(tmp_path / "sums"))


def test_every_set_has_originals_that_are_pinned_to_a_commit():
    registry = read_registry()
    assert set(registry) == {each.originals for each in data_sets.SETS.values()}
    for original in (each for files in registry.values() for each in files):
        assert re.fullmatch("[0-9a-f]{40}", original.path.split("/")[2])
        assert re.fullmatch("[0-9a-f]{64}", original.sha256)


@pytest.mark.slow
def test_a_stack_has_the_published_pixels(mirror):
    published, made = need_set("more-ice/silvretta"), data_sets.make_set("more-ice/silvretta")
    for file in ("scenes.csv", "outline.geojson"):
        assert (made / file).read_text() == (published / file).read_text()
    for file in pd.read_csv(published / "scenes.csv").file:
        with rasterio.open(made / file) as ours, rasterio.open(published / file) as theirs:
            np.testing.assert_array_equal(ours.read(), theirs.read())
            assert (ours.profile, ours.descriptions) == (theirs.profile, theirs.descriptions)


@pytest.mark.parametrize(
    "name", [data_sets.RHONE_GPS, data_sets.RHONE_TEST_GPS, data_sets.SILVRETTA_GPS]
)
def test_the_surveys_are_the_published_ones(mirror, name):
    assert need_set(name).read_text() == data_sets.make_set(name).read_text()


@pytest.mark.slow
def test_a_decade_is_a_stack_with_stable_ground_stakes_and_its_live(serve, tmp_path, monkeypatch):
    host = serve(need_set("decade/mirror"))
    monkeypatch.setenv("GDIV_DATA", str(tmp_path))
    assert main(["sample", "--real", "corbassiere-decade", str(tmp_path)]) == 0
    assert len(host.requested) == 17
    cube = gdiv.open_stack(folder := tmp_path / "corbassiere-decade")
    assert cube.time.dt.year.values.tolist() == list(range(2016, 2027)) and cube.stable.any()
    stakes, cells = pd.read_csv(folder / "stakes.csv"), pd.read_csv(folder / "its-live.csv")
    assert len(stakes) == 63 and stakes.speed.median() == pytest.approx(8, abs=3)
    on_grid = cube.glacier.sel(x=cells.x.to_xarray(), y=cells.y.to_xarray(), method="nearest")
    assert on_grid.mean() > 0.5, "most cells of ITS_LIVE lie on the ice"
    assert all(word in (folder / "NOTE.md").read_text() for word in ("SEN2SR", "CC BY", "GLAMOS"))
