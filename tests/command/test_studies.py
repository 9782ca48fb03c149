"""Commands of a study."""

import shlex

import pytest
from stack_folder import write_folder

from gdiv.command import main, studies


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "name a glacier of the catalog"),
        (["synthetic", "--scenes", "x"], "replaces GLACIER"),
        (["synthetic", "--aligned"], "require --scenes"),
        (["--scenes", "x"], "--outline FILE"),
        (["--scenes", "x", "--outline", "nowhere.gpkg"], "nowhere.gpkg does not exist"),
    ],
)
def test_user_scenes_require_their_options(arguments, message, capsys):
    assert main(["run", *arguments]) == 1
    assert message in capsys.readouterr().err


def test_user_scenes_run_without_a_catalog_entry(tmp_path, monkeypatch, capsys):
    """The catalog entry is printed, and the study uses the scenes of the folder."""
    monkeypatch.chdir(tmp_path)
    scenes = write_folder(tmp_path / "Mont Miné")
    outline = (scenes / "outline.geojson").rename(tmp_path / "outline.geojson")
    called = {}

    def run_study(glacier, profile, source, workspace, **options):
        called.update(glacier=glacier, source=source, workspace=workspace)
        return tmp_path

    monkeypatch.setattr(studies, "run_study", run_study)
    monkeypatch.setattr(studies, "_report", lambda *_: None)
    assert main(["run", "--scenes", str(scenes), "--outline", str(outline)]) == 0
    assert called["glacier"] == "mont-miné"
    assert called["source"] == str(scenes / "items.json")
    assert called["workspace"].startswith(str(tmp_path / "runs"))
    out = capsys.readouterr().out
    assert "rule: annual" in out and "epsg: 32632" in out and "outline: ../outline.geojson" in out
    first = called.copy()
    called.clear()
    assert main(shlex.split(out.partition("run: gdiv")[2])) == 0
    assert called == first, "the printed command repeats the same study"


@pytest.mark.parametrize(
    ("files", "first"),
    [
        ([], "notebooks/06_b.ipynb"),
        (["index.html"], "index.html"),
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


def test_the_options_reach_the_study(monkeypatch, tmp_path):
    called = {}
    monkeypatch.setattr(studies, "run_study", lambda **given: called.update(given) or tmp_path)
    assert main("run Tasman --years 2019 2023 -p a=b=c --notebooks mine --overwrite".split()) == 0  # noqa: SIM905
    assert called["parameters"] == {"a": "b=c", "years": [2019, 2023]} and called["overwrite"]
    assert (called["glacier"], called["notebooks"], called["workspace"]) == ("Tasman", "mine", "")


def test_a_run_is_found_by_its_glacier_checked_and_removed(tiny, monkeypatch, capsys):
    monkeypatch.chdir(tiny.root)
    tiny.workspace = "runs/tiny-tiny-scenes"
    tiny.run()
    words = ["tiny", "--catalog", "catalog.yaml", "--source", "scenes/items.json", "--profile"]
    assert main(["check", *words, "tiny"]) == 0
    assert main(["check", *words, "demo"]) == 1 and "has no run" in capsys.readouterr().err
    tiny.change("outline", 2)
    assert main(["check", tiny.workspace]) == 1
    assert "\n  data/scenes.csv is out of date" in capsys.readouterr().err
    (tiny.folder / "mine.txt").touch()
    assert main(["clean", *words, "tiny"]) == 0 and "mine.txt" in capsys.readouterr().out
    assert [path.name for path in tiny.folder.iterdir()] == ["mine.txt"]
