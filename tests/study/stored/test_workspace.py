"""The folder of a run: its location, lock and errors, its journal, and its disk space."""

import errno
import os
import shutil
import subprocess
import sys
import threading
from collections import namedtuple

import numpy as np
import pytest
import xarray as xr
from places import ROOT

from gdiv.base.errors import StudyError
from gdiv.base.safe_writing import locked
from gdiv.command import main
from gdiv.study.stored.workspace import (
    JOURNAL,
    check_space,
    describe_space,
    log_access,
    prepare,
    read_journal,
    split_source,
)

HOLD = """
import sys, time
from pathlib import Path
from gdiv.base.safe_writing import locked
with locked(Path(sys.argv[1])):
    print("held", flush=True)
    time.sleep(600)
"""


@pytest.fixture
def holding_process(tmp_path):
    """Process that holds the workspace `tmp_path`."""
    command = [sys.executable, "-c", HOLD, str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "held\n"
        yield process
        process.kill()


@pytest.mark.slow
def test_a_second_run_is_refused_in_one_line(holding_process, tmp_path, capsys):
    assert main(["run", "synthetic", "--profile", "smoke", "--workspace", str(tmp_path)]) == 1
    message = capsys.readouterr().err
    assert "in use by another run" in message and message.count("\n") == 1


def test_a_killed_run_leaves_no_lock(holding_process, tmp_path):
    with pytest.raises(StudyError, match="in use by another run"), locked(tmp_path):
        pass
    holding_process.kill()
    holding_process.wait()
    with locked(tmp_path):
        pass
    assert (tmp_path / "run.lock").read_text(encoding="utf-8") == "", "the lock file is empty"


@pytest.mark.slow
def test_a_lock_can_be_awaited(holding_process, tmp_path):
    threading.Timer(0.5, holding_process.kill).start()
    with locked(tmp_path, wait=True):
        assert holding_process.wait() != 0


def test_a_file_instead_of_a_folder_raises_a_one_sentence_error(tmp_path):
    (tmp_path / "taken").write_text("a file")
    for path in (tmp_path / "taken", tmp_path / "taken" / "below"):
        with pytest.raises(
            StudyError, match=r"is a file, or is inside one; name a folder: --workspace"
        ):
            prepare(path)


@pytest.mark.slow
def test_a_read_only_folder_raises_a_one_sentence_error(unprivileged_user, tmp_path):
    tmp_path.chmod(0o500)
    code = "import sys; from gdiv.command import main; sys.exit(main(sys.argv[1:]))"
    command = ["run", "synthetic", "--profile", "smoke", "--workspace", str(tmp_path / "run")]
    done = subprocess.run(
        [sys.executable, "-c", code, *command],
        capture_output=True,
        text=True,
        cwd=ROOT,
        **unprivileged_user,
    )
    tmp_path.chmod(0o700)
    assert done.returncode == 1 and done.stderr.count("\n") == 1
    assert "(Permission denied); choose a writable folder: --workspace DIR" in done.stderr


def test_a_disk_without_locks_is_used_all_the_same(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(pytest.importorskip("fcntl"), "flock", refuse)
    with locked(tmp_path, keep_file=False):
        (tmp_path / "result").touch()
    assert [path.name for path in tmp_path.iterdir()] == ["result"]


@pytest.mark.slow
def test_runs_are_in_the_checkout_regardless_of_its_name(tmp_path):
    clone = tmp_path / "mit Leerzeichen und ä"
    clone.mkdir()
    shutil.copytree(ROOT / "gdiv", clone / "gdiv", ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copytree(ROOT / "notebooks", clone / "notebooks")
    shutil.copy(ROOT / "data_catalog.yaml", clone)
    code = """
from gdiv.study.stored.workspace import default_workspace
print(default_workspace("synthetic", "demo", ""))
"""
    environment = os.environ | {"PYTHONPATH": str(clone), "PYTHONIOENCODING": "utf-8"}
    done = subprocess.run(
        [sys.executable, "-c", code],
        cwd=tmp_path,
        env=environment,
        capture_output=True,
        encoding="utf-8",
        check=True,
    )
    assert done.stdout.strip() == str(clone / "runs" / "synthetic-demo")


@pytest.mark.parametrize(
    ("name", "key", "location"),
    [
        ("earth-search-c1@a/items.json", "earth-search-c1", "a/items.json"),
        ("data/me@host/items.json", "", "data/me@host/items.json"),
        (
            "planetary-computer@https://user:word@x.org",
            "planetary-computer",
            "https://user:word@x.org",
        ),
    ],
)
def test_split_source_separates_a_source_key(name, key, location):
    assert split_source(name) == (key, location)


def test_accesses_are_sorted_by_kind_without_duplicates(tmp_path, monkeypatch):
    path = tmp_path / "journal"
    monkeypatch.setenv(JOURNAL, str(path))
    for name in ("data/pairs.csv", "NOTE.md", "data/pairs.csv"):
        log_access("read", name)
    log_access("wrote", "figures/a map.png")
    assert read_journal(path, "read") == ["NOTE.md", "data/pairs.csv"]
    assert read_journal(path, "wrote") == ["figures/a map.png"]


def test_nothing_is_logged_outside_a_run(tmp_path, monkeypatch):
    monkeypatch.delenv(JOURNAL, raising=False)
    monkeypatch.chdir(tmp_path)
    log_access("read", "data/pairs.csv")
    assert not list(tmp_path.iterdir())


@pytest.fixture
def little_room(monkeypatch):
    """A disk with one megabyte left."""
    usage = namedtuple("usage", "total used free")
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: usage(10**9, 10**9 - 10**6, 10**6))


def make_dataset(values):
    return xr.Dataset({"u": ("x", np.zeros(values, np.float32))})


def test_a_store_that_does_not_fit_is_refused_before_it_is_computed(tmp_path, little_room):
    path = tmp_path / "paper-labels.zarr"
    check_space(make_dataset(800_000), path)
    with pytest.raises(OSError, match=r"paper-labels needs .*free some space") as error:
        check_space(make_dataset(900_000), path)
    assert error.value.errno == errno.ENOSPC


def test_the_unfinished_part_counts_as_free_and_an_earlier_store_does_not(tmp_path, little_room):
    path = tmp_path / "labels.zarr"
    for store in (path, path.with_suffix(".part")):
        store.mkdir()
        (store / "c").write_bytes(bytes(500_000))
    check_space(make_dataset(1_200_000), path)
    shutil.rmtree(path.with_suffix(".part"))
    with pytest.raises(OSError, match="labels needs"):
        check_space(make_dataset(1_200_000), path)


def test_a_run_that_will_not_fit_is_announced(tmp_path, little_room):
    (tmp_path / "labels.zarr").write_bytes(bytes(10**6))  # an earlier result, to be replaced
    (tmp_path / "cube.zarr").write_bytes(bytes(10**6))
    assert describe_space(2e6, tmp_path).startswith("all results need about 1.91 MiB")
    assert describe_space(3e6, tmp_path).startswith("note: ")
