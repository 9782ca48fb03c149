"""A notebook runs again for a stated reason, and keeps the results that it replaces."""

import json
import shutil

import pandas as pd
import pytest
from damage import flip_bit

from gdiv.base.installation import environment
from gdiv.base.safe_writing import write_json
from gdiv.study.claims import read_claims
from gdiv.study.opening import open_study
from gdiv.study.runner import notebook as module
from gdiv.study.runner.execution import RunError
from gdiv.study.runner.notebook import Notebook, Progress, retire_removed
from gdiv.study.runner.run import _warn_of_stale, notebooks
from gdiv.jobs.replaced import Replaced, repair_record
from gdiv.study.stored.results import check_run
from gdiv.study.stored.run_record import RECORD, UNFINISHED, read_run, write_run
from gdiv.study.stored.workspace import JOURNAL, read_journal

TABLE = pd.DataFrame({"pair": [0], "row": [0], "column": [0], "turns": [0], "set": ["train"]})


class Training:
    """Notebook 04, with a function in place of its kernel."""

    def __init__(self, folder):
        self.folder = folder / "run"
        self.study = open_study("synthetic", "smoke", workspace=self.folder)
        self.path = folder / notebooks("04")[0].name
        shutil.copy(notebooks("04")[0], self.path)
        (self.folder / "notebooks").mkdir()
        self.parameters, self.runs, self.fails_after = {}, 0, None

    def execute(self, path, folder, parameters):
        self.runs += 1
        content = json.loads(path.read_text(encoding="utf-8"))
        for cell in content["cells"]:
            cell["outputs"] = [{"output_type": "stream", "name": "stdout", "text": cell["id"]}]
        journal = folder.with_name("journal")
        journal.write_text("")
        with environment(**{JOURNAL: str(journal)}):
            for done, name in enumerate(("tiles", "extra")):
                if done == self.fails_after:
                    raise RunError("stopped")
                self.study.save(name, TABLE.assign(row=self.runs))
                self.study.record("pairs.train", self.runs)
        self.study.checkpoint("raft").parent.mkdir(exist_ok=True)
        if not self.study.checkpoint("raft").exists():
            self.study.checkpoint("raft").write_text(f"run {self.runs}")
        write_json(folder / "notebooks" / path.name, content)
        return 1.0, [], read_journal(journal, "wrote")

    def notebook(self, overwrite=False):
        others = self.parameters, Progress(["04"]), Replaced(self.folder, overwrite)
        return Notebook(self.path, self.study, self.folder, {}, *others)

    def run(self, forced=False, overwrite=False):
        notebook = self.notebook(overwrite)
        repair_record(notebook.replaced)
        notebook.bring_up_to_date(forced)

    def edit(self, kind, text):
        content = json.loads(self.path.read_text(encoding="utf-8"))
        [cell for cell in content["cells"] if cell["cell_type"] == kind][-1]["source"].append(text)
        write_json(self.path, content)

    def kept(self):
        """The one folder of replaced results, as a study."""
        (place,) = (self.folder / "replaced").iterdir()
        return open_study("synthetic", "smoke", workspace=place)


@pytest.fixture
def training(tmp_path, monkeypatch):
    training = Training(tmp_path)
    monkeypatch.setattr(module, "run_notebook", training.execute)
    return training


def test_results_are_stale_if_an_input_has_changed(training, capsys):
    assert not training.notebook().is_stale(), "it has never run"
    training.run()
    record = read_run(training.folder)
    capsys.readouterr()
    _warn_of_stale([training.notebook()])
    assert not capsys.readouterr().out
    training.parameters["seed"] = "2"
    assert training.notebook().is_stale()
    _warn_of_stale([training.notebook()])
    assert "notebooks 04 are out of date (the parameters changed)" in capsys.readouterr().out
    assert read_run(training.folder) == record, "nothing is changed"


def test_changed_text_and_comments_reach_the_executed_notebook_without_a_run(training):
    training.run()
    training.edit("markdown", " A new sentence.")
    training.edit("code", "\n# A new comment.")
    training.run()
    cells = json.loads((training.folder / "notebooks" / training.path.name).read_text())["cells"]
    assert training.runs == 1 and not any(check_run(training.folder).values())
    assert "A new sentence" in str(cells) and "A new comment" in str(cells)
    ran = [cell for cell in cells if cell["cell_type"] == "code"]
    assert [cell["outputs"][0]["text"] for cell in ran] == [cell["id"] for cell in ran]


def test_stale_results_are_kept_and_open_as_a_study(training, capsys):
    training.run()
    training.edit("code", "\nprint(1)")
    training.run()
    assert "out of date: the notebook's code changed" in capsys.readouterr().out
    assert training.study.open("tiles").row[0] == 2 and training.kept().open("tiles").row[0] == 1
    assert read_claims(training.kept().folder)["pairs.train"]["value"] == 1
    assert training.study.checkpoint("raft").read_text() == "run 1", "training may resume"


def test_a_new_method_does_not_resume_from_the_checkpoints_of_the_old(training, monkeypatch):
    training.run()
    monkeypatch.setitem(module.VERSIONS, "04", "later")
    assert training.notebook().describe_change() == "the method in gdiv changed"
    training.run()
    assert training.study.checkpoint("raft").read_text() == "run 2"
    assert training.kept().checkpoint("raft").read_text() == "run 1"


@pytest.mark.parametrize(
    "reads",
    [{}, {"reads": [], "measures": {}}, {"reads": [], "measures": {}, "inputs": {}}],
    ids=["0", "1", "2 and 3"],
)
def test_results_of_earlier_releases_are_kept(reads, training, capsys):
    TABLE.assign(row=-1).to_csv(training.study.path("tiles"), index=False)
    training.study.checkpoint("raft").parent.mkdir()
    training.study.checkpoint("raft").write_text("hours of work")
    entry = {"fingerprint": "0", "seconds": 1, "outputs": ["data/tiles.csv"], "claims": []}
    write_json(training.folder / RECORD, {"04": entry | reads})
    before = (training.folder / RECORD).read_bytes()
    training.run()
    assert "the release of gdiv changed" in capsys.readouterr().out
    assert training.kept().open("tiles").row[0] == -1
    assert training.kept().checkpoint("raft").read_text() == "hours of work"
    assert (training.kept().folder / RECORD).read_bytes() == before


def test_results_that_an_earlier_release_left_unfinished_are_kept(training):
    TABLE.assign(row=-1).to_csv(training.study.path("tiles"), index=False)
    write_run(training.folder, {UNFINISHED: {"04": {"method": "6"}}})
    training.run()
    assert training.study.open("tiles").row[0] == 1 and training.kept().open("tiles").row[0] == -1


def test_the_results_of_a_removed_notebook_are_set_aside(training):
    training.run()
    training.study.record("pairs.validation", 3)
    (training.folder / "notebooks" / "10_gone.ipynb").write_text("executed")
    entry = {"fingerprint": "0", "outputs": ["notebooks/10_gone.ipynb"]}
    entry["claims"] = ["pairs.validation"]
    write_run(training.folder, read_run(training.folder) | {"10": entry})
    retire_removed(Replaced(training.folder))
    assert (training.kept().folder / "notebooks" / "10_gone.ipynb").read_text() == "executed"
    assert "pairs.validation" in read_claims(training.kept().folder)
    assert list(read_claims(training.folder)) == ["pairs.train"]
    assert "10" not in read_run(training.folder) and not training.notebook().is_stale()


def test_results_of_a_run_by_hand_are_kept_and_others_stay(training):
    training.study.save("tiles", TABLE.assign(row=-1))
    history = pd.DataFrame({"network": ["a"], "step": [1], "loss": [1.0], "validation": [1.0]})
    training.study.save("history", history)
    training.run()
    assert training.kept().open("tiles").row[0] == -1
    assert len(training.study.open("history")) == 1


@pytest.mark.parametrize(("forced", "parameters"), [(True, {}), (False, {"seed": 2})])
def test_nothing_is_kept_of_a_repetition_or_if_the_user_says_so(forced, parameters, training):
    training.run()
    training.parameters = parameters
    training.run(forced, overwrite=not forced)
    assert training.runs == 2 and not (training.folder / "replaced").exists()


def test_a_failed_run_leaves_the_results_that_it_has_not_replaced(training, capsys):
    training.run()
    training.parameters, training.fails_after = {"seed": 2}, 1
    with pytest.raises(RunError):
        training.run()
    assert training.study.open("extra").row[0] == 1 and training.study.open("tiles").row[0] == 2
    training.fails_after = None
    training.run()
    assert [training.kept().open(name).row[0] for name in ("tiles", "extra")] == [1, 1]
    assert read_run(training.folder)["04"]["claims"] == ["pairs.train"]
    assert "damaged" not in capsys.readouterr().out


def test_a_repair_computes_only_the_damaged_result(training):
    training.run()
    flip_bit(training.study.path("extra"))
    training.run()
    assert training.study.open("tiles").row[0] == 1 and training.study.open("extra").row[0] == 2
    assert not any(check_run(training.folder).values())
    assert training.kept().path("extra").exists(), "it may have been edited on purpose"


@pytest.mark.parametrize("name", ["run.json", "run.spare.json", "claims.json"])
def test_a_damaged_record_is_restored_without_a_run(name, training):
    training.run()
    content = (training.folder / name).read_bytes()
    flip_bit(training.folder / name)
    assert check_run(training.folder)[name]
    training.run()
    assert training.runs == 1 and (training.folder / name).read_bytes() == content


def test_stale_results_are_kept_after_an_interrupted_repair(training):
    training.run()
    training.study.path("extra").unlink()
    training.fails_after = 1
    with pytest.raises(RunError):
        training.run()
    training.parameters, training.fails_after = {"seed": 2}, None
    training.run()
    kept = (training.folder / "replaced").glob("*/data/tiles.csv")
    assert [pd.read_csv(path).row[0] for path in kept] == [1]


def test_an_input_that_changes_while_a_notebook_runs_makes_it_stale(training, monkeypatch):
    training.study = open_study("synthetic", "smoke", "earth-search", training.folder)

    def execute(*arguments):
        seconds, _, outputs = training.execute(*arguments)
        (training.folder / "NOTE.md").write_text("written after the notebook has looked for it")
        return seconds, ["NOTE.md"], outputs

    monkeypatch.setattr(module, "run_notebook", execute)
    training.run()
    assert training.notebook().describe_change() == "NOTE.md changed"
