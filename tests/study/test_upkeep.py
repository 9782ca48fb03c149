"""Checking finds each fault of a study, and cleaning removes nothing of the user's."""

import json

from tiny_study import table

from gdiv.base.files import list_files
from gdiv.jobs.output_folder import write_outputs
from gdiv.study.upkeep import check_study, clean_study, is_study


def list_faults(folder):
    return {name: fault for name, fault in check_study(folder).items() if fault}


def test_damage_to_any_result_is_found(tiny):
    tiny.run()
    for name in check_study(tiny.folder):
        path = tiny.folder / name
        path = path if path.is_file() else path / "v" / "c" / "0" / "0"
        content = path.read_bytes()
        path.write_bytes(content[:-2])
        assert name in list_faults(tiny.folder)
        path.write_bytes(content)
    assert list_faults(tiny.folder) == {}


def test_a_check_lists_stale_results_without_being_told_the_catalog(tiny):
    tiny.run()
    tiny.change("train_steps", 2)
    stale = {"data/history.csv", "index.html"}
    assert list_faults(tiny.folder).keys() == stale


def test_cleaning_removes_a_whole_run_with_its_replaced_results(tiny):
    tiny.run()
    tiny.change("pixels", 2)
    tiny.run()
    replaced = tiny.begin().results.replaced.within("products/raft")
    replaced.folder.mkdir(parents=True)
    for text in ("first", "second"):
        write_outputs(replaced, {"v.txt": text}, text)
    assert clean_study(tiny.folder) == [] and not tiny.folder.exists()


def test_cleaning_leaves_the_files_of_the_user(tiny):
    tiny.run()
    tiny.begin("03").save("mine", table(""))
    own = ["raft", "joint-replaced-2", "joint.12-34.part"]
    users = ["checkpoints/raft-final.safetensors", "data/pairs.csv", "records/a.json", "stakes.csv"]
    for name in (*users, *(f"checkpoints/{name}.safetensors" for name in own)):
        (tiny.folder / name).parent.mkdir(exist_ok=True)
        (tiny.folder / name).write_text("mine")
    assert clean_study(tiny.folder) == sorted([*users, "data/mine.csv"])


def test_a_folder_with_names_like_those_of_a_study_is_none(tmp_path):
    (tmp_path / "records").mkdir()
    for name in ("records/2020.json", "study.json", "run.json"):
        (tmp_path / name).write_text(json.dumps({"glacier": "mine"}))
    assert not is_study(tmp_path)


def test_a_record_cannot_make_cleaning_leave_the_folder(tiny):
    tiny.folder.mkdir()
    (tiny.folder / "run.json").write_text(json.dumps({"01": {"outputs": ["../ice.geojson"]}}))
    clean_study(tiny.folder)
    assert "ice.geojson" in list_files(tiny.root)
