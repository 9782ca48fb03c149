"""Save, open and record the results of a study."""

import re
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest

from gdiv.base.errors import StudyError
from gdiv.study import claims
from gdiv.study.opening import open_study
from gdiv.study.stored.results import find_result


def test_a_missing_result_raises_an_error_that_names_the_command(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path), matchers="ilk")
    command = f"gdiv run mer-de-glace --profile smoke --workspace {tmp_path}"
    options = "--matchers horn-schunck,raft,dis,ilk"
    with pytest.raises(StudyError, match=re.escape(f"run the study first: {command} {options}")):
        study.open("labels")
    (tmp_path / "run.json").write_text('{"01": {}, "02": {}}')
    only = re.escape(f"run notebook 03 first: {command} {options} --only 03")
    with pytest.raises(StudyError, match=only):
        study.open("labels")


def test_a_missing_result_of_another_matcher_names_the_command_that_adds_it(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path), matchers="dis")
    (tmp_path / "run.json").write_text('{"01": {}, "02": {}, "03": {}, "04": {}, "05": {}}')
    with pytest.raises(StudyError, match="add ilk to the study: .* horn-schunck,raft,dis,ilk$"):
        study.open("mosaic-ilk")
    with pytest.raises(StudyError, match="run notebook 06 first: .* --only 06$"):
        study.open("mosaic-dis")


def test_saved_results_open_unchanged(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path))
    content = find_result("pairs").content
    date = pd.to_datetime(["2020-08-18 10:25:59"])
    table = pd.DataFrame({name: [1.5] for name in content}).assign(
        reference="a", secondary="b", reference_date=date
    )
    study.save("pairs", table)
    pd.testing.assert_frame_equal(
        study.open("pairs"), table.astype({"reference_date": "datetime64[ns]"})
    )
    study.record("mosaic.speed", 1.23456789)
    study.record("mosaic.raft.rmse", float("nan"), row="raft")
    meaning = "median speed on the glacier, RAFT hybrid mosaic"
    assert claims.read_claims(study.folder) == {
        "mosaic.speed": {"value": 1.235, "unit": "m/yr", "meaning": meaning}
    }


def test_undeclared_results_and_claims_raise_an_error(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path))
    with pytest.raises(StudyError, match="the result 'tiles' lacks pair, row, column, turns, set"):
        study.save("tiles", pd.DataFrame({"x": [1]}))
    with pytest.raises(StudyError, match=r"no claim 'speed.of.light' is declared"):
        study.record("speed.of.light", 3e8)


def test_rows_of_a_table_become_claims(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path))
    study.record_rows("mosaic", pd.DataFrame({"rmse": [1.0], "along": [-0.02]}, ["raft, mean"]))
    made = claims.read_claims(study.folder)
    assert made["mosaic.raft-mean.rmse"]["value"] == 1
    assert made["mosaic.raft-mean.along"] == {
        "value": -2.0,
        "unit": "%",
        "meaning": "RAFT hybrid, mean: bias along the flow (negative: motion lost)",
    }


def test_numeric_names_remain_text(tmp_path):
    study = open_study("mer-de-glace", "smoke", workspace=str(tmp_path))
    scenes = pd.DataFrame({name: [1.0] for name in find_result("scenes").content})
    date = pd.to_datetime(["2020-07-31"])
    study.save("scenes", scenes.assign(id="20200731", date=date))
    stakes = pd.DataFrame({name: [1.0, 2.0] for name in find_result("stakes").content})
    study.save("stakes", stakes.assign(name=["1", "2"]))
    assert study.open("scenes").id.tolist() == ["20200731"]
    assert study.open("stakes").name.tolist() == ["1", "2"]


def test_maps_are_drawn_on_a_hillshade_only_if_there_is_a_terrain_model(smoke, monkeypatch):
    study = open_study("mer-de-glace", "smoke", workspace=str(smoke))
    scene = study.background()
    assert study.hillshade().shape == scene.shape
    assert not np.allclose(study.hillshade(), scene, equal_nan=True)
    monkeypatch.setattr("gdiv.twin.truth.read_truth", lambda *_: None)
    assert np.array_equal(study.hillshade(), scene, equal_nan=True)


def test_the_colour_limit_is_raised_for_ice_that_is_faster_than_expected(smoke):
    study = open_study("mer-de-glace", "smoke", workspace=str(smoke))
    assert study.speed_limit() == 90
    slow = replace(study, glacier=study.glacier.model_copy(update={"speed": (0, 10)}))
    assert 60 < slow.speed_limit() < 90
