"""Execution of one notebook: kernels that die or cannot start, missing homes."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest

from gdiv.base.installation import environment
from gdiv.study.runner.execution import RunError, read_notebook, run_notebook, usable_home
from gdiv.study.stored.workspace import JOURNAL


def write_notebook(folder, *cells):
    """Write a notebook of code cells into `folder`, with the workspace `folder / "run"`."""
    (folder / "run" / "notebooks").mkdir(parents=True)
    content = nbformat.v4.new_notebook(
        cells=[nbformat.v4.new_code_cell(cell) for cell in cells],
        metadata={
            "kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}
        },
    )
    path = folder / "00_a_test.ipynb"
    nbformat.write(content, path)
    return path, folder / "run"


@pytest.mark.slow
def test_a_killed_kernel_raises_an_error_with_cell_and_likely_cause(tmp_path):
    kill = getattr(signal, "SIGKILL", signal.SIGTERM)  # Windows has only the second
    path, run = write_notebook(
        tmp_path, "1 + 1", f"import os, signal\nos.kill(os.getpid(), {kill:d})", "2 + 2"
    )
    with pytest.raises(RunError) as error:
        run_notebook(path, run, {})
    message = str(error.value)
    assert "00_a_test.ipynb: its kernel was killed in cell 1 ('import os, signal')" in message
    assert "memory" in message and "The same command resumes" in message and "\n" not in message


def install_broken_kernel(folder):
    """Install a kernel python3 whose interpreter does not exist into a data folder of Jupyter."""
    specification = {
        "argv": ["/nowhere/python", "{connection_file}"],
        "display_name": "x",
        "language": "python",
    }
    kernel = folder / "kernels" / "python3"
    kernel.mkdir(parents=True)
    (kernel / "kernel.json").write_text(json.dumps(specification))
    return str(folder)


def test_a_kernel_that_cannot_start_raises_a_one_sentence_error(tmp_path, monkeypatch):
    environment_path = [install_broken_kernel(tmp_path / "jupyter")]
    monkeypatch.setattr("jupyter_core.paths.ENV_JUPYTER_PATH", environment_path)
    path, run = write_notebook(tmp_path, "1 + 1")
    with pytest.raises(RunError, match=r"kernel python3 cannot start .*jupyter kernelspec list"):
        run_notebook(path, run, {})


@pytest.mark.slow
def test_settings_of_the_user_do_not_change_a_notebook(tmp_path, monkeypatch):
    """Another kernel, startup files, and Matplotlib with LaTeX and a backend that shows nothing."""
    home = tmp_path / "home"
    (home / "profile_default" / "startup").mkdir(parents=True)
    for startup in (home / "profile_default" / "startup" / "00.py", home / "startup.py"):
        startup.write_text("sum = None")
    (home / "matplotlibrc").write_text("text.usetex: True")
    monkeypatch.setenv("IPYTHONDIR", str(home))
    monkeypatch.setenv("PYTHONSTARTUP", str(home / "startup.py"))
    monkeypatch.setenv("MATPLOTLIBRC", str(home))
    monkeypatch.setenv("MPLBACKEND", "agg")
    monkeypatch.setenv("JUPYTER_PATH", install_broken_kernel(tmp_path / "jupyter"))
    path, run = write_notebook(
        tmp_path,
        "from matplotlib import pyplot\nassert sum([1, 2]) == 3\npyplot.title('a_b');",
    )
    run_notebook(path, run, {})
    (cell,) = read_notebook(run / "notebooks" / path.name)["cells"]
    assert [list(output["data"]) for output in cell["outputs"]] == [["image/png", "text/plain"]]


def test_a_notebook_imports_from_the_same_folders_as_the_command(tmp_path, monkeypatch):
    """Also if they are relative, as with `python -m gdiv` in one of several checkouts."""
    (tmp_path / "checkout").mkdir()
    (tmp_path / "checkout" / "only_here.py").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend("checkout")
    path, run = write_notebook(tmp_path, "import only_here")
    run_notebook(path, run, {})


@pytest.mark.slow
def test_reads_and_writes_of_a_notebook_are_listed(tmp_path):
    path, run = write_notebook(
        tmp_path,
        "import gdiv, pandas\n"
        "study = gdiv.open_study('mer-de-glace', 'smoke', 'earth-search', '.')",
        "study.stakes()\nstudy.record('pairs.train', 1)\nstudy.finding('{pairs.train:.0f}')",
        "from gdiv.study.published import read_published\nread_published('rhone-scores')",
        "columns = ['network', 'step', 'loss', 'validation']\n"
        "study.save('history', pandas.DataFrame(columns=columns))",
    )
    seconds, reads, writes = run_notebook(path, run, {})
    assert seconds > 0
    assert reads == ["claims/pairs.train", "published/rhone-scores", "stakes.geojson"]
    assert writes == ["data/history.csv"]


@pytest.mark.parametrize("home", ["", "/", "/nowhere/at/all"])
def test_a_temporary_home_is_provided_where_there_is_none(home, monkeypatch):
    monkeypatch.setenv("HOME", home)
    if not home:
        monkeypatch.delenv("HOME")
        monkeypatch.setattr(Path, "home", lambda: (_ for _ in ()).throw(RuntimeError("no home")))
    with usable_home():
        provided = Path(os.environ["HOME"])
        assert provided.is_dir() and os.access(provided, os.W_OK) and provided != Path("/")
    assert not provided.exists() and os.environ.get("HOME", "") == home


def test_environment_variables_are_restored_after_an_error(monkeypatch):
    monkeypatch.setenv("GDIV_A", "a")
    monkeypatch.setenv("GDIV_B", "b")
    with pytest.raises(ZeroDivisionError), environment(GDIV_A="1", GDIV_B=None, GDIV_C="3"):
        assert (os.environ["GDIV_A"], os.environ["GDIV_C"]) == ("1", "3")
        assert "GDIV_B" not in os.environ
        1 / 0  # noqa: B018
    assert (os.environ["GDIV_A"], os.environ["GDIV_B"]) == ("a", "b")
    assert "GDIV_C" not in os.environ


def test_a_writable_home_is_kept(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with usable_home():
        assert os.environ["HOME"] == str(tmp_path)


RUN = """
import sys
from gdiv.command import main
command = ["run", "synthetic", "--profile", "smoke", "--only", "01"]
sys.exit(main([*command, "--workspace", sys.argv[1]]))
"""


@pytest.mark.run
def test_a_user_without_name_home_or_rights_can_run_the_study(unprivileged_user, tmp_path_factory):
    """As in containers: no user entry, no HOME, read-only code and caches, ASCII terminal."""
    folder = tmp_path_factory.mktemp("nobody")
    for path in (folder, *folder.parents):
        if path == Path(tempfile.gettempdir()):
            break
        path.chmod(0o777)
    environment = {"PATH": os.environ["PATH"], "LANG": "C", "PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, "-c", RUN, str(folder / "run")]
    done = subprocess.run(
        command,
        cwd=folder,
        env=environment,
        **unprivileged_user,
        capture_output=True,
        encoding="ascii",
        errors="replace",
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert (folder / "run" / "figures" / "site.png").stat().st_size > 5000
    assert [path.name for path in folder.iterdir()] == ["run"], (
        "the run leaves nothing in the current folder"
    )


def test_a_failing_cell_raises_an_error_and_leaves_no_journal(tmp_path):
    path, run = write_notebook(tmp_path, "raise ValueError('a reason')")
    with pytest.raises(RunError, match=r"cell 0 \(.*\): ValueError: a reason"):
        run_notebook(path, run, {})
    assert JOURNAL not in os.environ
    assert [file.name for file in (run / "notebooks").iterdir()] == [path.name]


def test_only_the_last_state_of_a_progress_bar_is_kept(tmp_path):
    code = "for text in ('0/2\\r', '1/2\\r', '2/2\\n', 'saved'): print(text, end='', flush=True)"
    path, run = write_notebook(tmp_path, code)
    run_notebook(path, run, {})
    (cell,) = read_notebook(run / "notebooks" / path.name)["cells"]
    assert ["".join(output["text"]) for output in cell["outputs"]] == ["2/2\nsaved"]


def test_a_half_written_notebook_does_not_hide_the_error(tmp_path, monkeypatch):
    """A full disk truncates the notebook."""
    import papermill

    path, run = write_notebook(tmp_path, "1 + 1")

    def full(source, target, *arguments, **options):
        Path(target).write_text('{"cells": [{"cell_ty', encoding="utf-8")
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(papermill, "execute_notebook", full)
    with pytest.raises(RunError, match=r"disk .* full; free some space"):
        run_notebook(path, run, {})


def test_a_full_disk_is_reported_whatever_a_library_raises(tmp_path, monkeypatch):
    path, run = write_notebook(tmp_path, "raise ValueError('seek error')")
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(free=0))
    with pytest.raises(RunError, match="the disk of .* is full; free some space and repeat"):
        run_notebook(path, run, {})


@pytest.mark.slow
def test_a_lost_scheduler_gives_one_sentence(tmp_path):
    cell = """
import time, distributed
cluster = distributed.LocalCluster(n_workers=0, dashboard_address=":0")
future = distributed.Client(cluster).submit(time.sleep, 1)
cluster.sync(cluster.scheduler.close)
future.result(timeout=600)"""
    path, run = write_notebook(tmp_path, cell)
    with pytest.raises(RunError, match=r"^00_a_test.ipynb: .*scheduler.*start it again.*$"):
        run_notebook(path, run, {})


#: A cell whose last message arrives five seconds after its reply, as on a busy machine.
LATE_OUTPUT = """import threading
kernel = get_ipython().kernel
publish = kernel._publish_status
kernel._publish_status = lambda status, channel, parent=None: threading.Timer(
    5, publish, (status, channel, parent or kernel.get_parent(channel))
).start()
6 * 7"""


@pytest.mark.run
def test_late_output_does_not_stop_a_notebook(tmp_path):
    path, run = write_notebook(tmp_path, LATE_OUTPUT)
    run_notebook(path, run, {})
    (output,) = read_notebook(run / "notebooks" / path.name)["cells"][-1]["outputs"]
    assert "".join(output["data"]["text/plain"]) == "42"
