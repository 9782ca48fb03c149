"""A notebook uses a result only with the inputs that made it, whoever runs it."""

from pathlib import Path
from types import SimpleNamespace

import pandas as pd
import pytest

from gdiv.base.errors import SceneError, StudyError
from gdiv.base.safe_writing import write_json
from gdiv.study.runner.parameters import convert_parameter
from gdiv.study.stored.failed_reads import find_unread
from gdiv.study.stored.lineage import Lineage, record_of
from gdiv.study.stored.uses import select_results

STEPS = {"01": ("", "scenes"), "02": ("scenes", "cube"), "03": ("cube", "joint-labels")}


def notebook(number, catalog="first"):
    return Lineage(number, SimpleNamespace(sign_settings=lambda _: {"glacier.years": catalog}))


def run(folder, number, stamp="first"):
    lineage, (read, written) = notebook(number), STEPS[number]
    lineage.use(folder, Path(read))
    lineage.record(folder, written, stamp)


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "data").mkdir()
    for number in STEPS:
        run(tmp_path, number)
    return tmp_path


def test_the_first_notebook_to_repeat_is_named_until_none_is_left(folder):
    run(folder, "01", "other")
    for number in ("02", "03"):
        with pytest.raises(StudyError, match=f"run notebook {number} again"):
            notebook("04").use(folder, Path("joint-labels"))
        run(folder, number, "other")
    notebook("04").use(folder, Path("joint-labels"))


def test_a_change_that_is_undone_outdates_nothing(folder):
    run(folder, "01", "other")
    run(folder, "01")
    reader = notebook("04")
    reader.use(folder, Path("joint-labels"))
    assert reader.stamps == {"joint-labels": "first"}


def test_an_open_notebook_cannot_write_after_its_input_was_replaced(folder):
    left_open = notebook("03")
    left_open.use(folder, Path("cube"))
    run(folder, "02", "other")
    with pytest.raises(StudyError, match="again from its first cell"):
        left_open.note_output(folder)


def test_an_edited_catalog_stops_a_notebook(folder):
    with pytest.raises(StudyError, match="years changed; run notebook 01"):
        notebook("04", "edited").use(folder, Path("joint-labels"))


def test_a_program_still_opens_a_stale_result_with_a_warning(folder):
    run(folder, "02", "other")
    with pytest.warns(UserWarning, match="run notebook 03"):
        Lineage().use(folder, Path("joint-labels"))


def test_a_failed_read_is_kept_for_the_next_run_and_many_stop_it():
    items = [{"id": n, "properties": {}, "assets": {"nir": {"href": "http://x"}}} for n in "abcd"]
    scenes = pd.DataFrame({"id": list("abcd"), "reason": ["could not be read", "", "", "cloud"]})
    with pytest.warns(UserWarning, match="until the next run"):
        assert find_unread(items, scenes, "nir") == ["a"]
    with pytest.raises(SceneError, match="check the network"):
        find_unread(items, scenes.assign(reason="could not be read"), "nir")


def test_the_parameters_of_papermill_get_their_types():
    assert convert_parameter("aligned", "false", True) is False
    assert convert_parameter("years", [2019, 2023], "") == "2019 2023"
    with pytest.raises(StudyError, match="non-negative integer"):
        convert_parameter("steps", "many", 0)


def test_the_map_of_horn_schunck_uses_no_result_of_the_network():
    names = ["displacement-paper-horn-schunck", "displacement-paper-raft", "weights"]
    used = select_results("mosaic-paper-horn-schunck", dict.fromkeys(names, "a"))
    assert list(used) == names[:1]


@pytest.mark.parametrize("record", [None, {"stamp": "first", "parameters": {"network": "small"}}])
def test_only_a_program_opens_a_result_of_an_earlier_release(record, folder):
    path = folder / record_of("scenes")
    write_json(path, record) if record else path.unlink()
    with pytest.raises(StudyError, match="release of gdiv changed; run notebook 01"):
        notebook("03").use(folder, Path("cube"))
    Lineage().use(folder, Path("scenes"))
