"""Save, open and record the results of a study."""

import re
from dataclasses import replace

import pandas as pd
import pytest
import xarray as xr

from gdiv.base.errors import StudyError
from gdiv.study import claims
from gdiv.study.opening import open_study
from gdiv.study.stored.results import find_result


def test_a_missing_result_raises_an_error_that_names_the_command(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    command = f"gdiv run synthetic --profile smoke --workspace {tmp_path}"
    with pytest.raises(StudyError, match=re.escape(f"run the study first: {command}")):
        study.open("paper-labels")
    (tmp_path / "run.json").write_text('{"01": {}, "02": {}}')
    only = re.escape(f"run notebook 03 first: {command} --only 03")
    with pytest.raises(StudyError, match=only):
        study.open("paper-labels")


def test_a_stored_result_opens_without_a_declaration(tmp_path):
    """Earlier releases made results that no notebook makes any more."""
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    mosaic = xr.Dataset({"vx": ("x", [1.0, 2.0]), "spread_x": ("x", [3.0, 4.0])})
    mosaic.to_zarr(tmp_path / "data" / "mosaic-dis.zarr", consolidated=False)
    (tmp_path / "data" / "stakes.csv").write_text("name,measured\nA,30.5\n")
    (tmp_path / "data" / "stakes.geojson").write_text("{}")  # an input of the same name
    xr.testing.assert_identical(study.open("mosaic-dis").load(), mosaic)
    assert study.open("stakes").measured.tolist() == [30.5]
    with pytest.raises(StudyError, match="a study has no result 'mosaic-ilk'"):
        study.open("mosaic-ilk")


def test_saved_results_open_unchanged(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    content = find_result("pairs").content
    date = pd.to_datetime(["2020-08-18 10:25:59"])
    table = pd.DataFrame({name: [1.5] for name in content}).assign(
        reference="a", secondary="b", reference_date=date
    )
    study.save("pairs", table)
    pd.testing.assert_frame_equal(
        study.open("pairs"), table.astype({"reference_date": "datetime64[ns]"})
    )
    study.record("stack.speed", 1.23456789)
    study.record("means.stack.rmse", float("nan"), row="stack")
    meaning = "stack: median speed on the glacier"
    assert claims.read_claims(study.folder) == {
        "stack.speed": {"value": 1.235, "unit": "m/yr", "meaning": meaning}
    }


def test_undeclared_results_and_claims_raise_an_error(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    with pytest.raises(StudyError, match="the result 'tiles' lacks pair, row, column, turns, set"):
        study.save("tiles", pd.DataFrame({"x": [1]}))
    with pytest.raises(StudyError, match=r"no claim 'speed.of.light' is declared"):
        study.record("speed.of.light", 3e8)


def test_rows_of_a_table_become_claims(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    table = pd.DataFrame({"misfit": [1.0], "speed_bias": [-0.02]}, ["joint-raft, one year"])
    study.record_rows("stakes", table)
    made = claims.read_claims(study.folder)
    assert made["stakes.joint-raft-one-year.misfit"]["value"] == 1
    assert made["stakes.joint-raft-one-year.speed_bias"] == {
        "value": -2.0,
        "unit": "%",
        "meaning": "RAFT, joint, one year: bias of the speed at the stakes",
    }


def test_numeric_names_remain_text(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    scenes = pd.DataFrame({name: [1.0] for name in find_result("scenes").content})
    date = pd.to_datetime(["2020-07-31"])
    study.save("scenes", scenes.assign(id="20200731", date=date))
    stakes = pd.DataFrame({name: [1.0, 2.0] for name in find_result("surveys").content})
    study.save("surveys", stakes.assign(name=["1", "2"]))
    assert study.open("scenes").id.tolist() == ["20200731"]
    assert study.open("surveys").name.tolist() == ["1", "2"]


def test_the_colour_limit_is_raised_for_ice_that_is_faster_than_expected(smoke):
    study = open_study("synthetic", "smoke", workspace=str(smoke))
    assert study.speed_limit() == 90
    slow = replace(study, glacier=study.glacier.model_copy(update={"speed": (0, 10)}))
    assert 60 < slow.speed_limit() < 90
