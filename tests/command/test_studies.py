"""Commands of a study."""

import shlex

import geopandas as gpd
import pytest
import shapely

from gdiv.command import main, studies


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "name a glacier of the catalog"),
        (["synthetic", "--scenes", "x"], "replaces GLACIER"),
        (["--scenes", "x"], "--outline FILE"),
        (["--scenes", "x", "--outline", "nowhere.gpkg"], "nowhere.gpkg does not exist"),
    ],
)
def test_user_scenes_require_their_options(arguments, message, capsys):
    assert main(["run", *arguments]) == 1
    assert message in capsys.readouterr().err


def test_user_scenes_run_without_a_catalog_entry(tmp_path, monkeypatch, capsys, twin):
    """The catalog entry is printed, and the study uses the scenes of the folder."""
    from shutil import copy

    scenes = tmp_path / "Mont Miné"
    scenes.mkdir()
    for item in twin["items"]:
        if "nir" in item["assets"]:
            copy(
                item["assets"]["nir"]["href"], scenes / f"{item['properties']['datetime'][:10]}.tif"
            )
    west, south, east, north = twin["grid"].geographic_extent.boundingbox
    ice = shapely.box(west + 0.01, south + 0.005, east - 0.01, north - 0.005)
    outline = tmp_path / "outline.gpkg"
    gpd.GeoDataFrame(geometry=[ice], crs=4326).to_file(outline)
    called = {}

    def run_study(glacier, profile, source, workspace, *rest, **options):
        called.update(glacier=glacier, source=source, workspace=workspace)
        return tmp_path

    monkeypatch.setattr(studies, "run_study", run_study)
    monkeypatch.setattr(studies, "_report", lambda *_: None)
    assert main(["run", "--scenes", str(scenes), "--outline", str(outline)]) == 0
    assert called["glacier"] == "mont-miné"
    assert called["source"] == str(scenes / "items.json")
    out = capsys.readouterr().out
    assert "rule: annual" in out and "epsg: 32632" in out and "outline: ../outline.gpkg" in out
    first = called.copy()
    called.clear()
    assert main(shlex.split(out.partition("run: gdiv")[2])) == 0
    assert called == first, "the printed command repeats the same study"


@pytest.mark.parametrize(
    ("files", "first"),
    [
        ([], "notebooks/06_b.ipynb"),
        (["products/map.html"], "products/map.html"),
        (["products/map.html", "index.html"], "index.html"),
    ],
)
def test_a_run_ends_with_the_file_that_has_its_results(files, first, tmp_path, monkeypatch, capsys):
    executed = [f"notebooks/{name}.ipynb" for name in ("00_a", "06_b", "unfinished-07_c")]
    for name in executed + files:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.setattr(studies, "run_study", lambda *_, **__: tmp_path)
    assert main(["run", "synthetic"]) == 0
    printed = capsys.readouterr().out
    assert f"start with: {tmp_path / first}\n" in printed and len(printed.splitlines()) < 25
