"""Results record the settings of the paper's method, and later steps follow them."""

import json

import numpy as np
import pandas as pd
import pytest
import xarray as xr

from gdiv import open_study
from gdiv.base.errors import StudyError
from gdiv.base.formats import STATED_CHAIN
from gdiv.command import main
from gdiv.raft.paper_network import new_network
from gdiv.study.settings import PairingError
from gdiv.study.stored.results import find_result


@pytest.fixture
def study(tmp_path):
    return open_study("synthetic", "demo", workspace=tmp_path)


def table(name):
    return pd.DataFrame({column: [0] for column in find_result(name).content})


def labels():
    names = find_result("paper-labels").content
    images = {name: (("y", "x"), np.zeros((2, 2))) for name in names}
    return xr.Dataset(images, {"y": [15.0, 5.0], "x": [5.0, 15.0]})


def test_text_is_converted_and_empty_text_keeps_the_profile(study):
    varied = study.with_settings(registration="true", steps="20", filter="", mask="after")
    chain = varied.profile.chain
    assert (chain.registration, chain.filter, chain.mask) == (True, "sobel", "after")
    assert varied.profile.train_steps == 20 and chain.network == "narrow"
    assert study.profile.chain.mask == "before"


@pytest.mark.parametrize(
    ("change", "remedy"),
    [({"filter": "canny"}, "'none'"), ({"steps": "-1"}, "greater"), ({"colour": "red"}, "mask")],
)
def test_a_wrong_setting_names_the_right_ones(study, change, remedy):
    with pytest.raises(StudyError, match=remedy):
        study.with_settings(**change)


def test_the_pairing_reaches_the_glacier(study, tmp_path):
    study.with_settings(pairing="paper").save("scenes", table("scenes"))
    assert study.with_settings("scenes").glacier.pairing.rule == "paper"
    paper = open_study("synthetic", "paper", "twin", tmp_path / "paper")
    assert paper.with_settings(pairing="glacier").glacier.pairing == study.glacier.pairing
    with pytest.raises(PairingError):
        open_study("perito-moreno", "full", workspace=tmp_path).with_settings(pairing="paper")


def test_a_later_step_follows_the_labels(study):
    study.with_settings(registration=True).save("pairs", table("pairs"))
    study.with_settings("pairs", filter="none").save("paper-labels", labels())
    chain = study.with_settings("paper-labels", split="date").profile.chain
    assert (chain.registration, chain.filter, chain.split) == (True, "none", "date")


def test_labels_of_a_copied_chain_record_that_chain(study):
    own = study.profile.chain.model_copy(update={"filter": "none"})
    stated = labels().assign_attrs({STATED_CHAIN: own.model_dump_json()})
    study.with_settings().save("paper-labels", stated)
    assert study.with_settings("paper-labels").profile.chain.filter == "none"


def test_new_labels_under_old_weights_name_the_notebook_to_repeat(study):
    study.save("paper-labels", labels())
    another = open_study("synthetic", "demo", workspace=study.folder)  # it has read no labels
    another.save("weights", new_network("narrow", 0))
    assert (
        study.with_settings("weights").profile == study.profile
    )  # neither has a record of settings
    study.with_settings(filter="none").save("paper-labels", labels())
    with pytest.raises(StudyError, match=r"filter=none.*notebook 04"):
        study.with_settings("weights")
    study.save("paper-labels", labels())  # by a program that knows no settings
    assert study.with_settings("weights").profile.chain.filter == "sobel"


def test_a_damaged_record_is_not_taken_for_the_profile(study):
    study.with_settings(filter="none").save("paper-labels", labels())
    (study.folder / "data" / "paper-labels-settings.json").write_text("{")
    with pytest.raises(StudyError, match="--only 03"):
        study.with_settings("paper-labels")


@pytest.mark.parametrize(
    ("given", "remedy"), [("network=small", "narrow"), ("steps=999999", "-on-cpu")]
)
def test_the_command_checks_settings_before_any_work(tmp_path, capsys, monkeypatch, given, remedy):
    monkeypatch.setenv("GDIV_DEVICE", "cpu")
    assert main(["run", "synthetic", "--workspace", str(tmp_path), "-p", given]) != 0
    assert remedy in capsys.readouterr().err
    assert not list(tmp_path.glob("notebooks/*.ipynb"))


@pytest.mark.parametrize("name", ["matchers", "labels", "composites", "pretrained"])
def test_a_removed_parameter_is_unknown(name, tmp_path, capsys):
    assert main(["run", "synthetic", "-o", str(tmp_path / "run"), "-p", f"{name}=true"]) == 1
    assert f"no notebook parameter {name!r}; choose from" in capsys.readouterr().err
    assert not (tmp_path / "run").exists()


def test_a_run_records_the_settings_of_each_stage(smoke):
    recorded = json.loads((smoke / "data" / "displacement-paper-raft-settings.json").read_text())
    assert recorded.items() >= {"pairing": "glacier", "filter": "sobel", "steps": 8}.items()
    stored = open_study("synthetic", "smoke", workspace=smoke).open("paper-labels")
    assert json.loads(stored.attrs[STATED_CHAIN])["filter"] == "sobel"
