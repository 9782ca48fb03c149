"""A map or a row is kept exactly as long as its method, its data and its scorer."""

import sys
from fnmatch import fnmatch

import pytest
import xarray as xr
from places import ROOT

from gdiv.base.files import read_record
from gdiv.base.safe_writing import write_json

sys.path.insert(0, str(ROOT / "bench"))
import code_identity
import kept_results
import site_scores
import small_cases
from method_versions import METHODS, find_owner


@pytest.fixture
def empty(tmp_path, monkeypatch):
    monkeypatch.setattr(kept_results, "KEPT", tmp_path / "kept")
    monkeypatch.setattr(kept_results, "SIGNATURES", tmp_path)


def raise_version(monkeypatch, name):
    monkeypatch.setitem(METHODS, name, METHODS[name]._replace(version="next"))


@pytest.mark.core
@pytest.mark.slow
@pytest.mark.parametrize("case", small_cases.CASES)
def test_numbers_change_only_with_the_version_of_their_method(case):
    assert small_cases.find_faults([case]) == []


def test_changed_numbers_can_be_recorded_only_under_a_new_version(monkeypatch):
    monkeypatch.setattr(small_cases, "measure", small_cases.measure.__wrapped__)
    monkeypatch.setitem(small_cases.CASES, "tongues", lambda: {"detail": 1, "truth": 2})
    assert "raise its version" in small_cases.find_faults(["tongues"], is_recording=True)[0]
    raise_version(monkeypatch, "tongues")
    assert not small_cases.find_faults(["tongues"], is_recording=True)
    assert "small_cases.py" in small_cases.find_faults(["tongues"])[0]


def test_every_declared_version_has_a_case_and_every_numerical_file_a_method():
    declared = {name for name, method in METHODS.items() if method.version and method.files}
    assert declared - {"study"} == {case.split()[0] for case in small_cases.CASES}
    files = [path.relative_to(ROOT / "gdiv").as_posix() for path in (ROOT / "gdiv").rglob("*.*")]
    rooms = (
        "pixels/",
        "scenes/",
        "stack/",
        "paper/",
        "raft/",
        "maps/",
        "twin/",
        "checks/",
    )
    assert all(find_owner(file) for file in files if file.startswith(rooms))
    for name, method in METHODS.items():
        for pattern in method.files.split():
            assert any(find_owner(f) == name for f in files if fnmatch(f, pattern)), pattern


def test_a_setting_counts_but_a_message_does_not(tmp_path):
    source = 'HINT = "a"\nLIMIT = 30\nclass C:\n  on: bool = True\ndef f(n=2):\n  raise E("b")'

    def hash_edited(old, new):
        (tmp_path / "module.py").write_text(source.replace(old, new))
        return code_identity.hash_settings(tmp_path / "module.py")

    assert hash_edited('"a"', '"c"') == hash_edited('"b"', '"c"') == hash_edited("", "")
    for edit in (("30", "5"), ("True", "False"), ("n=2", "n=3")):
        assert hash_edited(*edit) != hash_edited("", "")


def test_a_change_to_one_method_repeats_only_its_maps(empty, monkeypatch):
    solved = []

    def solve(cube):
        solved.append(cube.v.item())
        return cube

    def ask(first, second):
        kept_results.kept_map("stack", solve, xr.Dataset({"v": first}))
        kept_results.kept_map("dis", solve, xr.Dataset({"v": second}))

    ask(1, 2)
    raise_version(monkeypatch, "stack")
    ask(1, 2)
    ask(1, 3)
    assert solved == [1, 2, 1, 3]


def test_a_row_follows_the_values_of_its_scorer_and_cannot_be_edited(empty, tmp_path, monkeypatch):
    (tmp_path / "published").mkdir()
    rows, scores = kept_results.Rows(tmp_path / "published" / "table.json"), iter(range(9))

    def ask():
        key = kept_results.identify("stack", site_scores.read_cells)
        return rows.keep(("stack", "lang"), key, lambda: next(scores))

    assert ask() == ask() == 0
    monkeypatch.setattr(site_scores, "FAST", 50)
    assert ask() == ask() == 1
    write_json(rows.target, {"stack": {"lang": 0}})
    assert ask() == read_record(rows.target)["stack"]["lang"] == 2
