"""The estimated time of a study's training, and the progress of a run."""

import json
import shutil
import subprocess
import sys

import pytest

from gdiv.base.errors import StudyError
from gdiv.catalog import load_catalog
from gdiv.command import main
from gdiv.study.runner import plan
from gdiv.study.runner.execution import RunError, run_notebook
from gdiv.study.runner.notebook import Progress
from gdiv.study.runner.plan import describe_training, estimate_training, training_device
from gdiv.study.runner.run import notebooks, run_study

FULL = load_catalog().profiles["full"]


def test_estimate_follows_steps_batch_tile_and_cores():
    one_core = estimate_training(FULL, 1)
    for change in ({"train_steps": 5000}, {"batch": 2}, {"tile": 128}):
        assert estimate_training(FULL.model_copy(update=change), 1) == pytest.approx(one_core / 4)
    assert one_core / 2 < estimate_training(FULL, 2) < one_core


def test_fewer_refinements_save_time_but_not_that_of_the_encoders():
    paper = load_catalog().profiles["paper"]
    chains = (paper.chain.model_copy(update={"refinements": n}) for n in (4, 16, None))
    few, many, usual = (estimate_training(paper.model_copy(update={"chain": c})) for c in chains)
    assert many / 4 < few < many / 2 and many == usual


def test_description_states_hours_or_minutes(monkeypatch):
    monkeypatch.setattr(plan, "count_cores", lambda: 2)
    assert describe_training(FULL) == "20,000 steps, about 16 h on the CPU (2 cores)"
    assert "about 1 min" in describe_training(load_catalog().profiles["smoke"])


@pytest.mark.slow
def test_estimate_does_not_import_torch():
    code = "import sys, gdiv.study.runner.plan; sys.exit('torch' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_only_a_long_training_on_the_cpu_needs_consent(monkeypatch):
    monkeypatch.setenv("GDIV_DEVICE", "cpu")
    with pytest.raises(StudyError, match=r"20,000 steps, about \d+ h on the CPU .*--train-on-cpu"):
        training_device(FULL)
    assert training_device(FULL, train_on_cpu=True) == "cpu"
    assert training_device(FULL.model_copy(update={"train_steps": 20})) == "cpu"
    monkeypatch.setattr("gdiv.raft.device.choose_device", lambda: "cuda")
    assert training_device(FULL) == "cuda"


@pytest.fixture
def command(tmp_path, monkeypatch):
    """Command that runs a user's own profile with a long training, without a GPU."""
    profile = load_catalog().profiles["smoke"].model_dump() | {"train_steps": 10**6}
    (tmp_path / "my.yaml").write_text(json.dumps({"profiles": {"mine": profile}}))
    monkeypatch.setenv("GDIV_CATALOG", str(tmp_path / "my.yaml"))
    monkeypatch.setenv("GDIV_DEVICE", "cpu")
    return ["run", "synthetic", "--profile", "mine", "--workspace", str(tmp_path / "run")]


@pytest.fixture
def executed(monkeypatch):
    """Parameters of each notebook that a run executes; the notebooks are only copied."""
    calls = {}

    def copy(path, folder, parameters):
        calls[path.name[:2]] = parameters
        shutil.copy(path, folder / "notebooks")
        return 60.0, [], []

    monkeypatch.setattr("gdiv.study.runner.notebook.run_notebook", copy)
    monkeypatch.setattr("gdiv.study.runner.run._describe_space", lambda *_: "")
    return calls


def test_a_run_stops_before_any_notebook_and_its_advice_works(command, executed, capsys):
    assert main(command) != 0
    assert "--train-on-cpu" in capsys.readouterr().err and not executed
    assert main([*command, "--only", "01"]) == 0, "other notebooks need no consent"
    assert main([*command, "--train-on-cpu"]) == 0
    assert [number for number in executed if executed[number].get("train_on_cpu")] == ["04"]
    printed = capsys.readouterr().out
    assert "training: 1,000,000 steps" in printed
    assert " h on the CPU" in printed
    assert "done: 5 of 11 notebooks" in printed


def test_a_finished_training_is_neither_refused_nor_repeated(command, executed):
    assert main([*command, "-p", "train_on_cpu=true"]) == 0
    executed.clear()
    assert main(command) == 0 and not executed
    assert main([*command, "--only", "04"]) != 0


@pytest.mark.run
def test_the_notebook_alone_stops_before_it_reads_anything(command, tmp_path):
    (tmp_path / "notebooks").mkdir()
    parameters = {"profile": "mine", "workspace": command[-1]}
    with pytest.raises(RunError, match="on the CPU .*train_on_cpu=True"):
        run_notebook(notebooks("04")[0], tmp_path, parameters)


def test_the_progress_counts_notebooks_that_are_up_to_date_and_ends_with_the_last():
    progress = Progress(["01", "04", "05"])
    progress.skip("01")
    assert progress.finish("04") == "done: 2 of 3 notebooks"
    assert progress.finish("05") == ""


def test_a_long_training_of_the_joint_network_needs_consent_too(tmp_path, monkeypatch):
    monkeypatch.setenv("GDIV_DEVICE", "cpu")
    with pytest.raises(StudyError, match=r"1,000,000 steps of the joint RAFT.*--train-on-cpu"):
        run_study("synthetic", "smoke", workspace=tmp_path, parameters={"joint_steps": 10**6})
