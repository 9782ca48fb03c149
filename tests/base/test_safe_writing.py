"""A result is written whole or not at all, and never over a file that gdiv did not make."""

import errno
import itertools
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from damage import limited_files
from known_flow import make_channel

from gdiv.base.errors import ForeignFileError
from gdiv.base.files import ZARR_ROOT, list_files, read_record
from gdiv.base.safe_writing import (
    has_mark,
    publish,
    remove_own,
    replacing,
    swap,
    write_json,
    write_result,
    write_results,
)
from gdiv.jobs.output_folder import Replaced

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


def test_only_an_edited_file_is_kept_when_it_is_replaced_or_outdated(tmp_path):
    write_results(tmp_path, EARLIER | {"c.txt": "gdiv old c"}, IS_OWN)
    for name in EARLIER:
        (tmp_path / name).write_text(f"gdiv edited {name}")
    write_results(tmp_path, dict.fromkeys(["a.txt", "c.txt"], "gdiv new"), IS_OWN, ["b.txt"])
    (place,) = tmp_path.glob("replaced/*")
    assert read_all(place) == {name: f"gdiv edited {name}" for name in EARLIER}
    assert [path.read_text() for path in tmp_path.glob("*.txt")] == ["gdiv new"] * 2


def test_a_file_is_kept_if_the_cache_does_not_show_that_it_is_unchanged(tmp_path, monkeypatch):
    write_result(tmp_path / "a.txt", "gdiv first", IS_OWN)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache of another machine"))
    for text in ("gdiv second", "gdiv third"):
        write_result(tmp_path / "a.txt", text, IS_OWN)
    assert [path.read_text() for path in tmp_path.glob("replaced/*/*")] == ["gdiv first"]


def test_a_file_within_a_store_survives_its_replacement_and_its_removal(tmp_path):
    store = tmp_path / "a.zarr"
    for text in ("first", "second"):
        write_result(store, lambda path, text=text: write_store(path, text), lambda _: True)
        (store / "v" / "notes.txt").write_text(f"on the {text}")
    remove_own(store)
    assert list(list_files(store)) == ["v/notes.txt"]
    assert [path.read_text() for path in tmp_path.glob("replaced/*/*/v/*.txt")] == ["on the first"]


@pytest.mark.slow
@pytest.mark.parametrize("size", [0, 100, 5_000])
def test_netcdf_on_a_full_disk_raises_the_error_of_the_system(tmp_path, size):
    velocity = make_channel()
    with pytest.raises(OSError) as error, limited_files(size):
        velocity.gdiv.to_netcdf(tmp_path / "velocity.nc")
    assert error.value.errno == errno.EFBIG and not list(tmp_path.iterdir())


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


def test_a_refused_renaming_is_repeated(tmp_path, monkeypatch):
    def refuse_once(*_):
        monkeypatch.undo()
        raise PermissionError

    monkeypatch.setattr(Path, "replace", refuse_once)
    write_json(tmp_path / "a.json", {"a": 1})
    assert read_record(tmp_path / "a.json") == {"a": 1}


NAMES = (ZARR_ROOT, "v/zarr.json", "v/c/0/0", "v/c/0/1")


@pytest.fixture
def no_folder_is_renamed(monkeypatch):
    """Refuse to rename folders, as the file system of a container does."""

    def refusing(rename):
        def refuse(source, target, **options):
            if Path(source).is_dir():
                raise OSError(errno.EXDEV, "Invalid cross-device link")
            return rename(source, target, **options)

        return refuse

    for name in ("rename", "replace"):
        monkeypatch.setattr(os, name, refusing(getattr(os, name)))


def write_store(path, text):
    for name in NAMES:
        (path / name).parent.mkdir(parents=True, exist_ok=True)
        (path / name).write_text(text)
    return path


def read_store(path):
    """The one text of a whole store; None if it is incomplete or mixed."""
    texts = {(path / name).read_text() if (path / name).exists() else None for name in NAMES}
    return texts.pop() if len(texts) == 1 else None


def replace_store(folder):
    with replacing(folder / "a.zarr") as partial:
        write_store(partial, "new")


#: Every way in which the package moves a folder, and the texts that it must leave.
MOVES = {
    "swap": (lambda folder: swap(folder / "b.zarr", folder / "a.zarr"), ["new"]),
    "publish": (lambda folder: publish(folder / "b.zarr", folder / "c.zarr"), ["new", "old"]),
    "replacing": (replace_store, ["new", "new"]),
    "set aside": (lambda folder: Replaced(folder).set_aside(["a.zarr"]), ["new", "old"]),
}


def prepare(folder):
    write_store(folder / "a.zarr", "old")
    write_store(folder / "b.zarr", "new")
    return folder


def list_stores(folder):
    """The texts of all folders that would open as a store."""
    roots = (path.parent for path in folder.rglob(ZARR_ROOT) if path.parent.name != "v")
    return [read_store(root) for root in roots]


@pytest.mark.parametrize("name", MOVES)
@pytest.mark.usefixtures("no_folder_is_renamed")
def test_a_folder_is_moved_and_nothing_is_left_behind(name, tmp_path):
    move, expected = MOVES[name]
    move(prepare(tmp_path))
    assert sorted(list_stores(tmp_path)) == expected
    assert len(list_files(tmp_path)) == len(NAMES) * len(expected)


@pytest.mark.parametrize("name", ["swap", "publish", "set aside"])
@pytest.mark.usefixtures("no_folder_is_renamed")
def test_a_kill_at_any_moment_leaves_whole_stores(name, tmp_path, monkeypatch):
    """The disk is inspected before each file is copied or removed, as a kill would leave it."""
    states = []

    def inspecting(change):
        def inspect(*arguments, **options):
            states.append(list_stores(tmp_path))
            return change(*arguments, **options)

        return inspect

    prepare(tmp_path)
    monkeypatch.setattr(os, "unlink", inspecting(os.unlink))
    monkeypatch.setattr(shutil, "copyfile", inspecting(shutil.copyfile))
    MOVES[name][0](tmp_path)
    assert len(states) >= 2 * len(NAMES)
    for stores in states:
        assert None not in stores, "an incomplete store would open"
        assert "new" in stores
        assert "old" in stores or (name == "swap" and stores == ["new"])


@pytest.mark.parametrize("failing", range(2 * len(NAMES)))
@pytest.mark.usefixtures("no_folder_is_renamed")
def test_a_full_disk_leaves_the_earlier_store_in_place(failing, tmp_path, monkeypatch):
    calls, copy = itertools.count(), shutil.copyfile

    def copy_until_full(*arguments, **options):
        if next(calls) == failing:
            raise OSError(errno.ENOSPC, "No space left on device")
        return copy(*arguments, **options)

    prepare(tmp_path)
    monkeypatch.setattr(shutil, "copyfile", copy_until_full)
    with pytest.raises(OSError, match="No space"):
        swap(tmp_path / "b.zarr", tmp_path / "a.zarr")
    assert {path.name: read_store(path) for path in tmp_path.iterdir()} == {
        "a.zarr": "old",
        "b.zarr": "new",
    }


@pytest.mark.slow
def test_the_remains_of_a_killed_writer_are_removed_but_not_those_of_another_result(tmp_path):
    code = (
        "import os, sys; from gdiv.base.safe_writing import write_result\n"
        "write_result(sys.argv[1], lambda path: (path.write_text('half'), os._exit(1)), bool)"
    )
    for name in ("a.txt", "a.txt", "a.csv"):
        subprocess.run([sys.executable, "-c", code, tmp_path / name], check=False)
    assert len(list(tmp_path.glob("*.part.*"))) == 2
    write_result(tmp_path / "a.txt", "gdiv", IS_OWN)
    assert [name for name in read_all(tmp_path) if ".csv" not in name] == ["a.txt"]
    assert len(list(tmp_path.glob("*.part.csv"))) == 1


def test_a_second_writer_of_a_result_waits_for_the_first(tmp_path):
    def write_slowly(path):
        path.write_text("gdiv")
        time.sleep(0.05)
        assert path.exists()

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda _: write_result(tmp_path / "a.txt", write_slowly, IS_OWN), range(3)))
    assert read_all(tmp_path) == {"a.txt": "gdiv"}
