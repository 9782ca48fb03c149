"""Notebooks that run side by side give the run that they would give one after the other."""

import sys
import threading
from pathlib import Path

import nbformat
import pandas as pd
import psutil
import pytest
from papermill import iorw

from gdiv.study.claims import read_claims
from gdiv.study.opening import open_study
from gdiv.study.runner import side_by_side as module
from gdiv.study.runner.execution import RunError
from gdiv.study.runner.notebook import Notebook, Progress
from gdiv.base.cluster import ADDRESS
from gdiv.jobs.replaced import Replaced
from gdiv.study.stored.results import check_run
from gdiv.study.stored.run_record import UNFINISHED, read_run

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="it has no groups of processes")

OPEN = """import os, pathlib, time, gdiv, pandas
study = gdiv.open_study("synthetic", "smoke", workspace="..")
def wait_for(name):
    while not pathlib.Path(name).exists():
        time.sleep(0.05)"""
SCORES = {"method": ["stack"], "rmse": [7], "misfit": [1.0]}
SAVE = f"study.save('recipe-scores', pandas.DataFrame({SCORES}))"
CLAIM = "study.record('stakes.stack.compared', 2, row='stack')"


@pytest.fixture
def make_notebooks(tmp_path):
    """Make notebooks of a new run from the code of each number."""
    study = open_study("synthetic", "smoke", workspace=tmp_path / "run")
    (study.folder / "notebooks").mkdir()
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}}

    def make(codes):
        for number, code in codes.items():
            cells = [nbformat.v4.new_code_cell(each) for each in (OPEN, code)]
            content = nbformat.v4.new_notebook(cells=cells, metadata=kernel)
            nbformat.write(content, tmp_path / f"{number}_test.ipynb")
        paths = sorted(tmp_path.glob("*.ipynb"))
        shared = Progress(codes), Replaced(study.folder)
        return [Notebook(path, study, study.folder, {}, {}, *shared) for path in paths]

    return make


def run(notebooks, places=module.AT_ONCE):
    with module.running_ahead(notebooks, places):
        for notebook in notebooks:
            notebook.bring_up_to_date(forced=False)


@pytest.mark.run
@pytest.mark.timeout(300)
@pytest.mark.push
def test_a_notebook_waits_for_results_and_claims_and_keeps_its_own(make_notebooks):
    """Each waits for a file of the other, so they cannot have run one after the other."""
    maker = f"wait_for('begun'); {SAVE}; wait_for('read'); {CLAIM}"
    reader = """study.record('pairs.train', 5); pathlib.Path('begun').touch()
study.record('pairs.validation', study.open('recipe-scores').rmse[0])
pathlib.Path('read').touch()
assert study.finding('{stakes.stack.compared:.0f}').data == '2'
"""
    notebooks = make_notebooks({"06": maker, "07": reader})
    assert all(each.is_new() for each in notebooks)
    run(notebooks)
    folder = notebooks[0].folder
    state = read_run(folder)
    assert state["06"]["claims"] == ["stakes.stack.compared"] and not state[UNFINISHED]
    assert state["07"]["claims"] == ["pairs.train", "pairs.validation"]
    assert read_claims(folder)["pairs.validation"]["value"] == 7
    assert "data/recipe-scores.csv" in state["07"]["reads"] and not list(folder.rglob("*.part"))
    assert not any(each.is_new() or each.is_stale() for each in notebooks)


@pytest.mark.run
@pytest.mark.timeout(300)
@pytest.mark.push
def test_a_failure_ends_later_notebooks_which_then_resume(make_notebooks):
    codes = {
        "05": "study.record('pairs.train', 1)",
        "06": "wait_for('attempts'); assert pathlib.Path('mended').exists()",
        "07": """study.record('pairs.validation', 1)
print(os.environ['GDIV_ATTEMPT'], file=open('attempts', 'a'), flush=True); wait_for('mended')""",
    }
    before = set(psutil.Process().children())
    notebooks = make_notebooks(codes)
    with pytest.raises(RunError, match=r"06_test\.ipynb, cell 1"):
        run(notebooks)
    folder = notebooks[0].folder
    assert set(psutil.Process().children()) <= before and not list(folder.rglob("*.part"))
    assert list(read_claims(folder)) == ["pairs.train"]
    (folder / "notebooks" / "mended").touch()
    finished, *others = make_notebooks(codes)
    assert not finished.is_new() and all(each.is_new() for each in others)
    run(others)
    first, second = (folder / "notebooks" / "attempts").read_text().split()
    assert first == second, "stores of the interrupted attempt are kept"


@pytest.mark.run
@pytest.mark.timeout(300)
@pytest.mark.push
@pytest.mark.parametrize("places", [module.AT_ONCE, module.MAX_AT_ONCE])
def test_the_stack_starts_early_and_leaves_a_place_for_its_inputs(make_notebooks, places):
    """In their own order, 06 would wait for ever; so would 08, 09 and 11 if they had all places."""
    read = "assert study.open('recipe-scores').rmse[0] == 7"
    codes = dict.fromkeys(("07", "08", "09"), read)
    codes["06"] = f"wait_for('solved'); {SAVE}"
    codes["11"] = f"pathlib.Path('solved').touch(); {read}"
    notebooks = make_notebooks(codes)
    run(notebooks, places)
    assert "data/recipe-scores.csv" in read_run(notebooks[0].folder)["11"]["reads"]


def test_a_notebook_with_results_of_the_user_is_not_started_ahead(make_notebooks):
    (notebook,) = make_notebooks({"06": SAVE})
    notebook.study.save("recipe-scores", pd.DataFrame(SCORES))
    assert not notebook.is_new()


@pytest.mark.parametrize(
    ("cores", "gigabytes", "address", "profile", "expected"),
    [
        (2, 8, "", "smoke", True),
        (1, 8, "", "smoke", False),
        (2, 2, "", "smoke", False),
        (2, 8, "tcp://127.0.0.1:9", "smoke", False),
        (2, 8, "", "full", False),
    ],
)
def test_only_short_studies_with_room_run_side_by_side(
    tmp_path, twin, monkeypatch, cores, gigabytes, address, profile, expected
):
    study = open_study("synthetic", profile, "twin", tmp_path)
    assert not module.has_room(study), "its size is unknown"
    study.save("items", twin["items"])
    monkeypatch.setattr(module, "count_cores", lambda: cores)
    monkeypatch.setattr("distributed.system.MEMORY_LIMIT", gigabytes * 1e9)
    if address:
        monkeypatch.setenv(ADDRESS, address)
    assert module.has_room(study) == expected
    monkeypatch.setattr(module, "HAS_GROUPS", False)
    assert not module.has_room(study)


@pytest.mark.parametrize(("gigabytes", "places"), [(4, 3), (64, 4)])
def test_the_memory_decides_how_many_notebooks_run(tmp_path, twin, monkeypatch, gigabytes, places):
    study = open_study("mer-de-glace", "smoke", "http://127.0.0.1:9", tmp_path)
    study.save("items", twin["items"])
    monkeypatch.setattr("distributed.system.MEMORY_LIMIT", gigabytes * 1e9)
    assert module.count_places(study) == places


@pytest.mark.run
@pytest.mark.timeout(300)
def test_a_kernel_beside_others_is_a_usual_one_and_its_death_is_reported(make_notebooks):
    like_new = """import subprocess, matplotlib.pyplot as plt
assert 'inline' in plt.get_backend() and pandas.get_option('display.max_columns') == 20
assert subprocess.run(['false']).returncode == 1 and pathlib.Path.cwd().name == 'notebooks'"""
    notebooks = make_notebooks({"06": like_new, "07": "os.kill(os.getpid(), 9)"})
    with pytest.raises(RunError, match=r"07_test\.ipynb: .*killed in cell 1.*free memory"):
        run(notebooks)
    assert "06" in read_run(notebooks[0].folder)


@pytest.mark.run
@pytest.mark.timeout(300)
def test_a_kernel_needs_no_port_that_another_could_take(make_notebooks, monkeypatch):
    beats = []
    monkeypatch.setattr("jupyter_client.channels.HBChannel.start", lambda self: beats.append(self))
    code = """import ipykernel
connection = ipykernel.get_connection_info(unpack=True)
assert connection['transport'] == 'ipc'
pathlib.Path('sockets').write_text(connection['ip'])"""
    ahead, alone = make_notebooks({"06": code, "07": code})
    run([ahead])
    alone.bring_up_to_date(forced=False)
    sockets = Path((ahead.folder / "notebooks" / "sockets").read_text())
    assert not beats and not list(sockets.parent.glob(f"{sockets.name}*"))


@pytest.mark.run
@pytest.mark.timeout(300)
def test_the_start_of_kernels_prints_no_warning(make_notebooks, capfd, monkeypatch):
    monkeypatch.delenv("PYDEVD_DISABLE_FILE_VALIDATION", raising=False)
    run(make_notebooks({"03": "pass"}))
    assert capfd.readouterr().err == ""


@pytest.mark.run
@pytest.mark.timeout(300)
def test_the_end_of_a_kernel_loses_nothing_that_a_notebook_has_written(make_notebooks):
    code = """import atexit
left_open = open('left-open', 'w'); left_open.write('kept')
atexit.register(pathlib.Path('at-exit').write_text, 'kept')"""
    (notebook,) = make_notebooks({"03": code})
    run([notebook])
    for name in ("left-open", "at-exit"):
        assert (notebook.folder / "notebooks" / name).read_text() == "kept"


@pytest.mark.run
@pytest.mark.timeout(300)
@pytest.mark.parametrize("is_ahead", [True, False], ids=["ahead", "alone"])
def test_the_end_of_a_kernel_waits_for_threads_and_writes_logs(make_notebooks, is_ahead):
    code = """import logging.handlers, threading
log = logging.getLogger('own')
log.addHandler(logging.handlers.MemoryHandler(10, target=logging.FileHandler('log')))
def write_late():
    threading.main_thread().join()
    log.warning('kept')
threading.Thread(target=write_late).start()"""
    (notebook,) = make_notebooks({"03": code})
    with module.running_ahead([notebook] if is_ahead else []):
        notebook.bring_up_to_date(forced=False)
    assert (notebook.folder / "notebooks" / "log").read_text() == "kept\n"


@pytest.mark.run
@pytest.mark.timeout(300)
@pytest.mark.parametrize("is_ahead", [True, False], ids=["ahead", "alone"])
def test_a_kernel_keeps_its_output_open_for_its_last_answer(make_notebooks, is_ahead):
    """The thread that answers is held back, as on a busy machine; without output, it can hang."""
    code = """kernel = get_ipython().kernel
async def answer_late(*request, kernel=kernel, file=pathlib.Path('is-open')):
    await kernel.shutdown_request(*request)
    output = kernel.iopub_thread.thread
    output.join(0.5)
    file.write_text(f'{output.is_alive()}')
kernel.control_handlers['shutdown_request'] = answer_late"""
    (notebook,) = make_notebooks({"03": code})
    with module.running_ahead([notebook] if is_ahead else []):
        notebook.bring_up_to_date(forced=False)
    assert (notebook.folder / "notebooks" / "is-open").read_text() == "True"


@pytest.mark.run
@pytest.mark.push
@pytest.mark.timeout(300)
def test_a_killed_kernel_leaves_the_results_claims_and_copy_of_the_last_run(make_notebooks):
    (notebook,) = make_notebooks({"06": f"{SAVE}; {CLAIM}"})
    notebook.bring_up_to_date(forced=False)
    (edited,) = make_notebooks({"06": "study.record('pairs.train', 1); os.kill(os.getpid(), 9)"})
    with pytest.raises(RunError, match="killed"):
        edited.bring_up_to_date(forced=False)
    assert set(check_run(notebook.folder).values()) == {""}
    assert list(read_claims(notebook.folder)) == ["stakes.stack.compared"]
    assert notebook.study.open("recipe-scores").rmse[0] == 7


def test_notebooks_that_overlap_leave_papermill_in_no_earlier_folder(
    make_notebooks, monkeypatch, tmp_path
):
    """The first begins before the second, and also ends before it."""
    first_began, second_began, first_ended = (threading.Event() for _ in range(3))

    def execute(path, *_, **__):
        is_first = path.name.startswith("02")
        assert is_first or first_began.wait(60)
        with iorw.local_file_io_cwd():  # as in papermill.execute_notebook
            (first_began if is_first else second_began).set()
            assert (second_began if is_first else first_ended).wait(60)
        first_ended.set()

    monkeypatch.setattr(module, "execute", execute)
    monkeypatch.chdir(tmp_path / "run")
    with module.running_ahead(make_notebooks({"02": "", "03": ""})):
        assert first_ended.wait(60)
    monkeypatch.chdir(tmp_path)
    assert "./02_test.ipynb" in iorw.list_notebook_files("./")


@pytest.mark.run
@pytest.mark.timeout(300)
def test_a_notebook_that_has_ended_before_its_turn_reports_its_own_time(make_notebooks):
    codes = {"06": "wait_for('ended'); time.sleep(5)", "07": "time.sleep(2); open('ended', 'w')"}
    notebooks = make_notebooks(codes)
    run(notebooks)
    assert read_run(notebooks[0].folder)["07"]["seconds"] >= 2
