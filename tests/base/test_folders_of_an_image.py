"""Results are replaced where a folder cannot be renamed, as in the image of a container."""

import errno
import itertools
import os
import shutil
from pathlib import Path

import pytest
from tiny_study import TinyStudy, read_text_of

from gdiv.base.files import ZARR_ROOT, list_files
from gdiv.base.safe_writing import publish, replacing, swap
from gdiv.jobs.replaced import Replaced

NAMES = (ZARR_ROOT, "v/zarr.json", "v/c/0/0", "v/c/0/1")


@pytest.fixture(autouse=True)
def no_folder_is_renamed(monkeypatch):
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
def test_a_folder_is_moved_and_nothing_is_left_behind(name, tmp_path):
    move, expected = MOVES[name]
    move(prepare(tmp_path))
    assert sorted(list_stores(tmp_path)) == expected
    assert len(list_files(tmp_path)) == len(NAMES) * len(expected)


@pytest.mark.parametrize("name", ["swap", "publish", "set aside"])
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
@pytest.mark.push
def test_a_study_is_repeated_by_hand_and_keeps_its_earlier_results(tmp_path):
    tiny = TinyStudy(tmp_path)
    tiny.run()
    tiny.change("pixels", 7)
    for number in ("01", "02"):
        tiny.by_hand(number)
    assert "2007" in read_text_of(tiny.begin("03"), "cube")
    assert len(list(tiny.folder.glob(f"replaced/*/data/cube.zarr/{ZARR_ROOT}"))) == 1
