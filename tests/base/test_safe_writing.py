"""A result is written whole or not at all, and never over a file that gdiv did not make."""

import os
from pathlib import Path

import pytest

from gdiv.base.errors import ForeignFileError
from gdiv.base.safe_writing import has_mark, write_result, write_results

IS_OWN = has_mark(rb"^gdiv")
EARLIER = {"a.txt": "gdiv old a", "b.txt": "gdiv old b"}
needs_links = pytest.mark.skipif(os.name == "nt", reason="links need a privilege on Windows")


def read_all(folder):
    return {path.name: path.read_text() for path in folder.iterdir()}


def test_own_and_empty_files_are_replaced(tmp_path):
    (tmp_path / "c.txt").touch()
    write_results(tmp_path, EARLIER, IS_OWN)
    new = {"a.txt": b"gdiv a", "b.txt": lambda path: path.write_text("gdiv b"), "c.txt": "gdiv c"}
    assert write_results(tmp_path, new, IS_OWN) == [tmp_path / name for name in new]
    assert read_all(tmp_path) == {"a.txt": "gdiv a", "b.txt": "gdiv b", "c.txt": "gdiv c"}


def test_one_foreign_file_stops_all_before_any_work(tmp_path):
    (tmp_path / "b.txt").write_text("mine")
    with pytest.raises(ForeignFileError, match=r"b\.txt exists.*choose another name"):
        write_results(tmp_path, dict.fromkeys(EARLIER, pytest.fail), IS_OWN)
    assert read_all(tmp_path) == {"b.txt": "mine"}


def test_a_failed_write_changes_no_file(tmp_path):
    def fail(path):
        path.write_text("half")
        raise OSError("full")

    write_results(tmp_path, EARLIER, IS_OWN)
    with pytest.raises(OSError, match="full"):
        write_results(tmp_path, {"a.txt": "gdiv new", "c.txt": fail}, IS_OWN, ["b.txt"])
    assert read_all(tmp_path) == EARLIER


@pytest.mark.parametrize("failing", range(4))
def test_a_failed_renaming_is_undone(tmp_path, monkeypatch, failing):
    write_results(tmp_path, EARLIER, IS_OWN)
    calls, replace = iter(range(99)), Path.replace

    def fail_once(source, target):
        if next(calls) == failing:
            raise OSError("busy")
        return replace(source, target)

    monkeypatch.setattr(Path, "replace", fail_once)
    with pytest.raises(OSError, match="busy"):
        write_results(tmp_path, {"c.txt": "gdiv c", "a.txt": "gdiv a"}, IS_OWN, ["b.txt"])
    assert read_all(tmp_path) == EARLIER


def test_only_own_outdated_files_are_removed(tmp_path):
    write_results(tmp_path, EARLIER | {"b.txt": "mine"}, IS_OWN)
    write_results(tmp_path, {"c.txt": "gdiv c"}, IS_OWN, ["a.txt", "b.txt", "missing.txt"])
    assert read_all(tmp_path) == {"b.txt": "mine", "c.txt": "gdiv c"}


@needs_links
def test_a_link_stays_and_is_judged_by_its_target(tmp_path):
    link, target = tmp_path / "link.txt", tmp_path / "scratch" / "a.txt"
    link.symlink_to(target)
    for text in ("gdiv first", "mine"):
        write_result(link, text, IS_OWN)
    with pytest.raises(ForeignFileError):
        write_result(link, "gdiv third", IS_OWN)
    assert link.is_symlink() and target.read_text() == "mine"


@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="Windows has no such pipes")
def test_a_pipe_is_not_replaced_although_it_has_no_size(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(ForeignFileError):
        write_result(tmp_path / "pipe", "gdiv", IS_OWN)
