"""A rerun repeats only what has changed, keeps what it replaces, and says what it uses."""

import json
import shlex

import matplotlib.pyplot as plt
import pytest
from tiny_study import TinyStudy, read_text_of

import gdiv
from gdiv.base.errors import StudyError
from gdiv.catalog import Chain, Glacier, Profile
from gdiv.command import main
from gdiv.command.parser import make_parser
from gdiv.study import story
from gdiv.study.claims import read_claims
from gdiv.study.runner.freshness import FILES, VERSIONS, Inputs
from gdiv.study.runner.parameters import find_notebook, merge_parameters, read_defaults
from gdiv.study.stored import uses
from gdiv.study.stored.results import check_run

pytestmark = [pytest.mark.slow, pytest.mark.push]


@pytest.fixture
def tiny(tmp_path):
    tiny = TinyStudy(tmp_path)
    with tiny.catalog():
        tiny.run()
        yield tiny


def test_every_setting_of_the_catalog_is_used_or_known_to_be_unused(tiny):
    settings = Inputs(tiny.begin("01")).sign_settings({})
    used = {name for number in VERSIONS for name in uses.select_settings(number, settings)}
    unused = {
        model.__name__: {key for key in model.model_fields if f"{prefix}.{key}" not in used}
        for prefix, model in {"glacier": Glacier, "profile": Profile, "chain": Chain}.items()
    }
    # Apart from texts, these are signed with the files, the source or the twin that they choose.
    assert unused == {
        "Glacier": {
            "country",
            "references",
            "outline",
            "outline_sha256",
            "dem",
            "stakes",
            "source",
        },
        "Profile": {"label", "brief_by_name", "usable_scenes", "chain"},
        "Chain": set(),
    }
    texts = [each.inputs for each in uses.OF_RESULT.values()]
    named = " ".join([*texts, *uses.OF_SCORES.values(), uses.OF_REGION]).split()
    assert set(named) <= {*settings, *FILES}


def test_a_setting_counts_by_its_value_wherever_it_is_given(tiny):
    assert tiny.run(steps="1", pair=0) == []
    assert tiny.run(steps="7") == ["04"]
    tiny.change("train_steps", 3)
    assert read_text_of(tiny.begin("05"), "history").startswith("history(7")
    assert tiny.run(steps="7") == []


def test_only_a_run_by_hand_that_changes_something_is_undone(tiny):
    tiny.by_hand("03")
    assert tiny.run() == []
    assert not (tiny.folder / "replaced").exists()
    tiny.by_hand("04", steps="5")
    assert tiny.run() == ["04"]
    kept = "".join(path.read_text() for path in tiny.folder.glob("replaced/*/data/history*.csv"))
    assert "history(5" in kept


def test_one_cell_that_is_repeated_outdates_the_next(tiny):
    study = tiny.begin("01")
    study.save("items", [item | {"text": "other"} for item in study.open("items")])
    with pytest.raises(StudyError, match="'items' changed; run notebook 01"):
        tiny.begin("02").open("scenes")
    tiny.begin("02").open("items")


def test_a_result_that_a_program_has_put_in_place_is_used(tiny, capsys):
    study = gdiv.open_study(**tiny.common)
    study.save("cube", study.open("cube").assign_attrs(text="mine"))
    assert "still in use: pairs" in capsys.readouterr().out
    assert tiny.run() == ["03"]
    assert "mine" in read_text_of(tiny.begin("04"), "joint-labels")


def test_a_refused_rerun_leaves_the_study_whole(tiny):
    claims = read_claims(tiny.folder)
    tiny.change("pixels", 2)
    with pytest.raises(StudyError, match="run notebook 01"):
        tiny.run("02")
    assert read_claims(tiny.folder) == claims != {}
    assert not any(check_run(tiny.folder).values())
    assert not (tiny.folder / "replaced").exists()
    tiny.change("pixels", 1)
    assert tiny.run() == []


def test_the_advised_command_has_the_parameters_of_the_run(tiny):
    tiny.run(steps="7", filter="none")
    with pytest.raises(StudyError) as error:
        tiny.begin("07").open("mosaic-paper-raft")
    advised = make_parser().parse_args(shlex.split(str(error.value).partition(": gdiv ")[2]))
    assert advised.parameter == ["filter=none", "steps=7"]
    assert advised.workspace == str(tiny.folder)


def test_the_run_names_the_files_that_it_uses_and_those_that_it_hides(tiny, capsys):
    (tiny.root / "scenes" / "dem.tif").touch()
    assert tiny.run() == []
    printed = capsys.readouterr().out
    assert "outline: ../ice.geojson" in printed
    assert "elevation: dem.tif; ../scenes/dem.tif is not used" in printed


def test_an_edited_figure_is_kept(tiny):
    study = gdiv.open_study(**tiny.common)
    study.figure("site", plt.figure())
    (tiny.folder / "figures" / "site.svg").write_text("with my labels")
    study.figure("site", plt.figure())
    assert [each.read_text() for each in tiny.folder.glob("replaced/*/figures/*")] == [
        "with my labels"
    ]


def test_cleaning_leaves_the_files_of_the_user(tiny):
    (tiny.folder / "data" / "pairs.csv").write_text("edited")
    (tiny.folder / "checkpoints").mkdir()
    for name in ("checkpoints/mine.pt", "data/stakes.csv"):
        (tiny.folder / name).touch()
    tiny.change("pixels", 2)
    tiny.run()
    assert main(["clean", str(tiny.folder)]) == 0
    left = {path.name for path in tiny.folder.rglob("*") if path.is_file()}
    assert left == {"dem.tif", "pairs.csv", "mine.pt", "stakes.csv"}


def test_an_executed_notebook_has_one_cell_of_parameters(tmp_path):
    from papermill.iorw import load_notebook_node
    from papermill.parameterize import parameterize_notebook

    given = {"glacier": 'Glacier "du" Miné  # 2', "joint_steps": 200, "train_on_cpu": True}
    notebook = parameterize_notebook(load_notebook_node(str(find_notebook("04"))), given)
    merge_parameters(notebook)
    (tmp_path / "copy").write_text(json.dumps(notebook))
    assert read_defaults(tmp_path / "copy") == read_defaults(find_notebook("04")) | given
    assert "injected-parameters" not in json.dumps(notebook)


def test_another_glacier_in_an_executed_notebook_gets_its_own_run(tmp_path, monkeypatch, capsys):
    (folder := tmp_path / "tasman-demo" / "notebooks").mkdir(parents=True)
    metadata = {"papermill": {"parameters": {"glacier": "tasman"}}}
    (folder / "01_a.ipynb").write_text(json.dumps({"cells": [], "metadata": metadata}))
    monkeypatch.chdir(folder)
    study = story.begin_notebook("01", {"glacier": "synthetic", "workspace": ".."})
    assert study.folder == tmp_path / "synthetic-demo"
    assert "synthetic scenes with known motion; for real ones: gdiv run" in capsys.readouterr().out


def test_a_notebook_warns_if_other_kernels_hold_the_memory(tiny, monkeypatch):
    monkeypatch.setattr("gdiv.study.story.beginning.memory_limit", lambda: 0.3e9)
    with pytest.warns(UserWarning, match="shut down the kernels"):
        tiny.begin("04")


def test_a_new_method_stops_a_single_notebook_and_the_run_repeats_it(tiny, monkeypatch):
    monkeypatch.setitem(VERSIONS, "03", "later")
    with pytest.raises(StudyError, match="method of notebook 03 changed; run notebook 03"):
        tiny.by_hand("04")
    assert tiny.run() == ["03"]


def test_a_notebook_uses_what_a_program_has_saved_in_a_new_folder(tiny, tmp_path):
    given = tiny.common | {"workspace": str(tmp_path / "new")}
    gdiv.open_study(**given).save("pairs", tiny.begin("03").open("pairs"))
    assert read_text_of(story.begin_notebook("03", given), "pairs").startswith("pairs(")
