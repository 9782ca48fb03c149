"""Errors name the extra of a missing package, and refuse inputs beyond a limit."""

import json
import subprocess
import sys
import textwrap

import pytest
from core_install import BLOCK
from places import ROOT

import gdiv
from gdiv.base.errors import LIMITS, LimitError, counted, listed
from gdiv.scenes import item_files
from gdiv.scenes.by_place import grid_of_items


def run_core(code):
    """Run `code` where none of the optional packages can be imported."""
    done = subprocess.run(
        [sys.executable, "-c", BLOCK + textwrap.dedent(code)],
        capture_output=True,
        text=True,
        timeout=600,
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.slow
def test_the_command_and_a_pair_need_only_the_core(tmp_path):
    code, out = run_core(
        f"""
        import os
        import gdiv
        from gdiv.command import main
        assert main(["glaciers"]) == main(["sources"]) == main(["catalog"]) == 0
        os.chdir({str(tmp_path)!r})
        assert main(["sample"]) == 0
        files = "scene_20200803.tif", "scene_20210808.tif"
        pair = gdiv.open_pair(*files, outline="glacier.gpkg")
        assert gdiv.velocity_from_pair(pair).v.where(pair.glacier).median() > 10
        """
    )
    assert code == 0, out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "package", "extra"),
    [
        ("import gdiv\ngdiv.velocity_from_raft(None)", "torch", "train"),
        ("import gdiv.figures\ngdiv.figures.draw_outline('a.tif')", "bokeh", "maps"),
    ],
)
def test_a_missing_package_is_named_with_its_extra(code, package, extra):
    status, out = run_core(code)
    last = out.strip().splitlines()[-1]
    assert status == 1 and package in last and f'pip install "gdiv[{extra}]"' in last


@pytest.mark.slow
def test_a_run_without_its_packages_raises_a_one_sentence_error():
    code, out = run_core("from gdiv.command import main; sys.exit(main(['run', 'mer-de-glace']))")
    assert (
        code == 1
        and out.startswith("gdiv: running notebooks needs papermill")
        and "gdiv[study]" in out
    )
    assert len(out.strip().splitlines()) == 1


@pytest.mark.parametrize("kind", LIMITS)
def test_the_page_states_each_limit(kind):
    page = (ROOT / "docs" / "inputs.md").read_text(encoding="utf-8")
    assert f"| {kind} | {LIMITS[kind][0]:,} |" in page


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_items_are_counted_before_they_are_parsed(encoding, tmp_path, monkeypatch):
    text = json.dumps({"type": "FeatureCollection", "features": [{"type": "Feature"}] * 50_001})
    (tmp_path / "items.json").write_text(text[:-1], encoding=encoding)  # it cannot be parsed
    with pytest.raises(LimitError, match=r"50,001 items.*50,000; keep only"):
        item_files.read_collection(tmp_path / "items.json")


def test_scenes_are_counted_before_they_are_opened(twin, glacier, tmp_path, monkeypatch):
    monkeypatch.setitem(LIMITS, "scenes", (2, "use fewer"))
    for day in (1, 2, 3):
        (tmp_path / f"2020080{day}.tif").touch()
    with pytest.raises(LimitError, match="has 3 scenes"):
        gdiv.open_stack(tmp_path)
    with pytest.raises(LimitError, match=r"scenes.*limit of 2; use fewer"):
        gdiv.find_items(twin["source"], glacier, [2020, 2021])


def test_the_grid_of_a_study_is_limited(twin, glacier, monkeypatch):
    monkeypatch.setitem(LIMITS, "pixels", (1000, "use fewer"))
    with pytest.raises(LimitError, match=r"has .* pixels.*; use fewer"):
        grid_of_items(twin["items"], "nir", glacier)


def test_messages_count_things_and_name_the_first_ten():
    assert (counted(1, "pair"), counted(12, "pair")) == ("1 pair", "12 pairs")
    assert listed("abcdefghijkl") == "a, b, c, d, e, f, g, h, i, j and 2 more"
