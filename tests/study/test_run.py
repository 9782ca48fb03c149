"""`gdiv run` repeats only what has changed, and keeps what it replaces; no kernel is started."""

import errno
import json
import os
import re
import shutil
from pathlib import Path

import pytest
from tiny_study import NUMBERS, TinyStudy, dataset, read_text_of, write_notebook

import gdiv
from gdiv.base.errors import FixableError, StudyError
from gdiv.base.files import list_files
from gdiv.base.safe_writing import locked
from gdiv.study import records
from gdiv.study.run import copy_notebooks
from gdiv.study.upkeep import check_study, was_interrupted

ALL = list(NUMBERS)
#: A cell that saves lazy pairs, and adds those that it computes to a file beside the run.
COUNTED = """
from counted_pairs import make_counted_pairs
calls = []
study.save("paper-predictions", make_counted_pairs(calls, 2))
with (study.folder.parent / "calls").open("a") as file:
    file.write("x" * len(calls))
assert not (study.folder.parent / "fails").exists()
"""
#: A cell that trains, adds its steps to a file beside the run, and may fail afterwards.
TRAINED = """
from small_networks import MovedTextures, make_network
config, draw = gdiv.training_config(4, batch=1), MovedTextures(32).draw
training = gdiv.Training(make_network(), draw, config, study.checkpoint("raft"), title="")
for pair, flow in training:
    training.update(gdiv.sequence_loss(training.predict(pair), flow))
    with (study.folder.parent / "steps").open("a") as file:
        file.write(str(training.step))
assert study.save("weights", training.network) is training.network
assert not (study.folder.parent / "fails").exists()
"""


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    tiny = TinyStudy(tmp_path_factory.mktemp("original"))
    assert tiny.run() == ALL
    return tiny


@pytest.fixture
def done(original, tmp_path):
    return original.copy(tmp_path / "project")


def edit_copy(path, change):
    notebook = json.loads(path.read_text())
    change(notebook["cells"])
    path.write_text(json.dumps(notebook, indent=2))


@pytest.mark.parametrize(
    ("name", "repeated"),
    [("pixels", ALL), ("train_steps", ["04"]), ("country", [])],
)
def test_a_run_repeats_only_what_an_input_reaches(done, name, repeated):
    done.change(name, 2)
    assert done.run() == repeated
    assert (done.folder / "replaced").exists() == bool(repeated)
    assert not any(check_study(done.folder).values()) and not was_interrupted(done.folder)
    assert done.run() == []


def test_a_parameter_counts_by_its_value(done):
    assert done.run(parameters={"steps": "7", "filter": ""}) == ["04"]
    done.change("train_steps", 3)
    assert done.run(parameters={"steps": 7}, train_on_cpu=True) == []
    assert done.run() == ["04"]


def test_an_edited_cell_runs_and_its_equal_results_end_the_repetition(done):
    done.edit("02", then="print('another figure')")
    assert done.run() == ["02"]
    done.edit("03", 'f"filter', 'f"my filter')
    assert done.run() == ["03", "04"]
    assert "my filter" in (done.folder / "index.html").read_text()


def test_only_a_run_by_hand_that_changes_something_is_undone(done, capsys):
    done.by_hand("03")
    assert done.run() == []
    done.by_hand("03", filter="none")
    kept = re.search(r"index.html is .* to (replaced/\S+);.* notebook 07", capsys.readouterr().out)
    assert (done.folder / kept[1] / "index.html").exists()
    assert done.run() == ["03", "04"], "the page has been withdrawn meanwhile"
    assert "sobel" in read_text_of(done.begin("05"), "paper-labels")


@pytest.mark.slow
@pytest.mark.push
def test_a_notebook_follows_what_it_reads_after_its_last_save(tiny):
    tiny.edit("02", then="study.stakes()")
    tiny.run()
    (tiny.folder / "stakes.csv").write_text("name,year,speed,lon,lat\nA,2021,9,6.94,45.94")
    assert read_text_of(tiny.begin("05"), "history")
    assert tiny.run() == ["02"]


@pytest.mark.slow
@pytest.mark.push
def test_a_result_that_is_no_longer_made_is_set_aside(tiny):
    tiny.edit("03", then="if study.setting('max_pairs') == 1: study.save('series', table(''))")
    tiny.run()
    tiny.change("max_pairs", 2)
    tiny.run()
    assert [path.parts[-4] for path in tiny.folder.rglob("series.csv")] == ["replaced"]
    assert tiny.run() == []


def test_a_moved_study_is_up_to_date(done, original):
    assert done.run() == []
    for path in done.folder.rglob("*"):
        assert path.is_dir() or bytes(original.root) not in path.read_bytes(), path


def test_damage_repeats_only_its_notebook(done):
    (done.folder / "data" / "cube.zarr" / "v" / "c" / "0" / "0").unlink()
    assert done.run() == ["02"]
    (done.folder / "notebooks" / "03_tiny.ipynb").unlink()
    assert done.run() == ["03"]


@pytest.mark.slow
@pytest.mark.push
def test_a_failed_notebook_of_gdiv_reuses_its_datasets_and_a_forced_one_does_not(tiny, monkeypatch):
    monkeypatch.setattr("gdiv.study.run.shipped_path", lambda name: tiny.root / name)
    tiny.edit("04", then=COUNTED)
    (tiny.root / "fails").touch()
    with pytest.raises(StudyError, match="AssertionError"):
        tiny.run()
    assert was_interrupted(tiny.folder)
    (tiny.root / "fails").unlink()
    assert tiny.run() == ["04"] and (tiny.root / "calls").read_text() == "xx"
    assert tiny.run() == [] and tiny.begin("05").open("paper-predictions")
    assert tiny.run("4") == ["04"] and (tiny.root / "calls").read_text() == "xxxx"


def test_a_failed_notebook_of_the_user_computes_its_lazy_datasets_again(done):
    code = """
gain = int((study.folder.parent / "gain").read_text())
assert (study.save("mine", gain * dataset("").chunk()).v == 2).all()"""
    done.edit("04", then=code)
    (done.root / "gain").write_text("1000")
    with pytest.raises(StudyError, match="AssertionError"):
        done.run()
    (done.root / "gain").write_text("2")
    assert done.run() == ["04"]


def test_a_copy_of_a_record_is_no_result(done):
    record = done.folder / "records" / "data" / "pairs.csv.json"
    for name in ("pairs-Copy1.csv.json", ".ipynb_checkpoints/pairs.csv-checkpoint.json"):
        (record.parent / name).parent.mkdir(exist_ok=True)
        shutil.copy(record, record.parent / name)
    assert not any(check_study(done.folder).values())


def test_the_cost_of_saving_grows_only_in_proportion_to_the_earlier_results(tiny, monkeypatch):
    study, reads, costs = tiny.begin(), [], []
    read = records.read_record
    monkeypatch.setattr(records, "read_record", lambda path: reads.append(path) or read(path))
    for number in range(40):
        reads.clear()
        study.save(f"variant-{number}", [number])
        costs.append(len(reads))
    assert costs[39] <= 4 * costs[9]


@pytest.mark.slow
@pytest.mark.push
def test_a_resumed_notebook_does_not_apply_a_step_twice(tiny):
    code = """
first = study.save("mine", dataset("").chunk())
study.save("mine", first + 1)
assert (study.folder.parent / "mended").exists()"""
    tiny.edit("02", then=code)
    with pytest.raises(StudyError, match="AssertionError"):
        tiny.run()
    (tiny.root / "mended").touch()
    tiny.run()
    assert (tiny.begin("03").open("mine").v == 2).all()


#: A cell that saves lazy variants under one name, and fails at the one that a file names.
VARIANTS = """
failing = study.folder.parent / "failing"
for speed in (10, 20, 30, 40):
    study = {study}
    saved = study.save("mine", dataset("").chunk() * speed)
    assert (saved.v == speed).all(), "another variant"
    assert not failing.exists() or failing.read_text() != str(speed), "on request"
"""


@pytest.mark.slow
@pytest.mark.push
@pytest.mark.parametrize(
    "study", ["study", "gdiv.open_study(glacier, profile, source, workspace, '03')"]
)
def test_each_save_of_a_loop_stores_its_own_dataset_also_after_a_failure(done, study):
    done.edit("03", then=VARIANTS.format(study=study))
    for speed in ("30", "10", "20"):
        (done.root / "failing").write_text(speed)
        with pytest.raises(StudyError, match="on request"):
            done.run()
    (done.root / "failing").unlink()
    done.run()
    assert (done.begin("04").open("mine").v == 40).all()


@pytest.mark.slow
@pytest.mark.push
def test_a_save_does_not_resume_the_draft_of_an_earlier_call(done, monkeypatch):
    monkeypatch.setattr("gdiv.study.results.BATCH_BYTES", 1)
    monkeypatch.setattr("gdiv.study.results.count_threads", lambda: 2)
    code = """
from contextlib import suppress
from counted_pairs import make_counted_pairs
with suppress(KeyboardInterrupt):
    study.save("mine", make_counted_pairs([], 4, killed_from=2))
study.save("mine", make_counted_pairs([], 4) * 2)"""
    done.edit("03", then=code)
    done.run()
    assert (done.begin("04").open("mine").u == 2).all()


def test_after_a_kill_only_the_chunks_of_a_draft_are_discarded(done):
    results, record = done.begin().results, {"by": "03", "results": {}, "inputs": {}}
    names = ("data/lost.zarr", "data/noted.zarr", "notebooks/05_tiny.ipynb")
    writings = [results.writing(name, record) for name in names]  # which never end
    lost, noted, notebook = (each.__enter__() for each in writings)
    for store in (lost, noted):
        dataset("").to_zarr(store, consolidated=False)
    (lost / "v" / f"zarr.{'0' * 32}.partial").write_text("as Zarr leaves it")
    (noted / "notes.txt").write_text("mine")
    write_notebook(notebook, [], "# mine")
    assert was_interrupted(done.folder)
    assert done.run() == [] and not (done.folder / "unfinished").exists()
    kept = {path.name for path in done.folder.glob("replaced/*/unfinished/*")}
    assert kept == {noted.name, notebook.name}


def test_a_file_of_the_user_is_no_draft(done):
    (done.folder / "unfinished").mkdir()
    for name in ("pairs.csv", "chapter.tex"):
        (done.folder / "unfinished" / name).write_text(name)
    assert not was_interrupted(done.folder)
    done.run("02", overwrite=True)
    done.run()
    assert list(list_files(done.folder / "unfinished")) == ["chapter.tex"]
    assert [path.read_text() for path in done.folder.glob("replaced/*/unf*/*")] == ["pairs.csv"]


@pytest.mark.slow
@pytest.mark.push
def test_scenes_that_a_service_failed_to_give_are_tried_again(tiny, monkeypatch):
    code = "table('').assign(cause=(study.folder.parent / 'cause').read_text())"
    tiny.edit("01", 'table(f"area {study.outline().area.sum():.0f}")', code)
    (tiny.root / "cause").write_text("unreadable")
    tiny.run()
    assert tiny.run() == [], "a local file would fail again"
    monkeypatch.setattr("gdiv.study.run._Step._is_remote", True)
    (tiny.root / "cause").write_text("cloud")
    assert tiny.run()[:2] == ["01", "02"]
    assert tiny.run() == []


def test_a_notebook_that_was_only_read_is_no_change(done):
    def save_as_jupyterlab(cells):
        cells.append(cells[-1] | {"id": "new", "source": []})
        for cell in cells:
            cell |= {"source": "".join(cell["source"]).splitlines(True), "execution_count": 7}

    edit_copy(done.folder / "notebooks" / "03_tiny.ipynb", save_as_jupyterlab)
    (done.folder / "notebooks" / ".ipynb_checkpoints").mkdir()
    assert done.run() == []


def test_overwriting_keeps_only_what_the_user_has_edited(done):
    (done.folder / "data" / "pairs.csv").write_text("mine")
    edit_copy(done.folder / "notebooks" / "03_tiny.ipynb", lambda cells: cells.pop(1))
    done.change("pixels", 2)
    assert done.run(overwrite=True) == ALL
    (place,) = done.folder.glob("replaced/*")
    kept = [name for name in list_files(place) if not name.startswith("records/")]
    assert kept == ["data/pairs.csv", "notebooks/03_tiny.ipynb"]


def test_a_notebook_alone_stops_at_a_stale_result(done):
    done.change("pixels", 2)
    with pytest.raises(StudyError, match="run notebook 01"):
        done.run("02")
    done.change("pixels", 1)
    assert done.run() == ["04"], "only the page had been withdrawn"


def test_a_parameter_of_a_notebook_that_is_left_out_is_not_ignored(done):
    with pytest.raises(StudyError, match="03 .*not run .*filter=none"):
        done.run("04", {"filter": "none"})
    assert done.run("03", {"filter": "none", "steps": 2}) == ["03"]
    assert done.run("04", {"filter": "none"}) == ["04"]


def test_parameters_of_the_user_get_their_declared_types(tiny):
    write_notebook(tiny.notebook("09"), [], "assert (flag, rate) == (False, 0.5)")
    declared = {"source": "flag: bool = True\nrate: float = 1.0"}
    edit_copy(tiny.notebook("09"), lambda cells: cells[0].update(declared))
    assert tiny.run("09", {"flag": "false", "rate": "0.5"}) == ["09"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"only": "05"}, "choose from: 01"),
        ({"parameters": {"colour": 1}}, "choose from: years"),
        ({"parameters": {"steps": "many"}}, "steps=many"),
        ({"parameters": {"filter": "sobol"}}, "sobel"),
        ({"parameters": {"years": "2019 2023"}}, "in the catalog"),
        ({"profile": "none"}, "smoke"),
        ({"glacier": " "}, "glacier is empty"),
        ({"source": "https://me:secret@archive.example/v1"}, "netrc"),
        ({"cluster": "local:many"}, "local:N"),
    ],
)
def test_a_bad_request_is_refused_and_leaves_no_folder(tiny, options, message):
    with pytest.raises(FixableError, match=message) as error:
        tiny.run(**options)
    assert "secret" not in str(error.value) and not tiny.folder.exists()


def test_unusable_notebooks_are_refused(tiny):
    with pytest.raises(StudyError, match="would replace the notebooks"):
        tiny.run(workspace=tiny.root)
    copy = Path(shutil.copy(tiny.notebook("03"), tiny.root / "notebooks" / "03_tiny-Copy1.ipynb"))
    with pytest.raises(StudyError, match="the same number"):
        tiny.run()
    copy.replace(tiny.notebook("05")).write_text("{")
    with pytest.raises(StudyError, match="not a notebook"):
        tiny.run()


def test_unusable_folders_are_refused(tiny, monkeypatch):
    with pytest.raises(StudyError, match="is a file"):
        tiny.run(workspace=tiny.root / "catalog.yaml" / "run")
    with locked(tiny.folder):
        for call in (tiny.run, lambda: tiny.begin().save("mine", 1)):
            with pytest.raises(StudyError, match="in use"):
                call()


def test_a_read_only_study_opens_but_refuses_to_save(done, monkeypatch):
    def open_read_only(path, flags, *arguments, **options):
        if flags & (os.O_WRONLY | os.O_RDWR) and str(done.folder) in str(path):
            raise OSError(errno.EROFS, os.strerror(errno.EROFS))
        return usual(path, flags, *arguments, **options)

    usual = os.open
    monkeypatch.setattr(os, "open", open_read_only)
    assert read_text_of(done.begin("05"), "history")
    for call in (done.run, lambda: done.begin().save("mine", 1)):
        with pytest.raises(StudyError, match="choose a writable folder"):
            call()


@pytest.mark.slow
@pytest.mark.push
def test_a_long_training_needs_consent_only_if_it_would_run(tiny):
    tiny.change("train_steps", 10**7)
    with pytest.raises(StudyError, match="--train-on-cpu"):
        tiny.run()
    assert not (tiny.folder / "data").exists()
    assert tiny.run("01") == ["01"]
    assert tiny.run(train_on_cpu=True) == ALL[1:]
    assert tiny.run() == []


def test_results_go_below_the_current_folder_or_the_home(tiny, tmp_path, monkeypatch):
    monkeypatch.chdir(tiny.root)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("USERPROFILE", str(tmp_path))
    tiny.run("01", workspace="", source="scenes/items.json")
    assert (tiny.root / "runs" / "tiny-tiny-scenes" / "data" / "scenes.csv").exists()
    assert tiny.by_hand("01", workspace="~/mine").folder == tmp_path / "mine"


def test_an_executed_notebook_finds_its_catalog_and_spares_its_run(done, monkeypatch):
    monkeypatch.chdir(done.folder / "notebooks")
    monkeypatch.setenv("GDIV_CATALOG", "")
    study = gdiv.open_study("tiny", "tiny", "../../scenes/items.json", "..", "05")
    assert read_text_of(study, "history")
    other = gdiv.open_study("synthetic", "smoke", "", "..", "02")
    assert other.folder == done.root / "synthetic-smoke"


def test_a_copy_of_the_notebooks_replaces_no_edited_one(tmp_path):
    copy_notebooks(tmp_path)
    first, *others = sorted(tmp_path.glob("*.ipynb"))
    first.write_text("mine")
    copy_notebooks(tmp_path)
    assert len(others) == 8 and first.read_text() == "mine"


@pytest.mark.parametrize(("edit", "steps"), [("", "4"), ("# another loss", "1234")])
def test_a_failure_after_a_training_repeats_it_only_if_the_notebook_changed(done, edit, steps):
    done.edit("04", then=TRAINED)
    (done.root / "fails").touch()
    with pytest.raises(StudyError, match="AssertionError"):
        done.run()
    (done.root / "fails").unlink()
    done.edit("04", then=TRAINED + edit)
    assert done.run() == ["04"]
    assert (done.root / "steps").read_text() == "1234" + steps
    assert not list(done.folder.glob("checkpoints/*"))
