"""Results keep the form that each release gave them; ``result_forms.py`` writes the lists."""

import json

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from places import ROOT
from result_forms import METHODS, describe, list_breaks, open_stored

LISTS = sorted((ROOT / "tests" / "releases" / "results").glob("forms-*.json"))
MAP = xr.Dataset(
    {"v": (("y", "x"), np.ones((2, 2), "float32"), {"units": "m/yr"})},
    {"x": [0.0, 10.0]},
    {"reach": 4},
)
TABLE = pd.DataFrame({"name": ["A"], "speed": [40.0]})


def check_forms(part, results):
    assert LISTS
    for path in LISTS:
        breaks = list_breaks(json.loads(path.read_text(encoding="utf-8"))[part], results)
        assert not breaks, "\n".join([f"results differ from {path.name}:", *breaks])


@pytest.mark.slow
@pytest.mark.push
@pytest.mark.parametrize("method", METHODS)
def test_results_of_a_method_keep_their_form(method, tmp_path):
    check_forms(method, METHODS[method](tmp_path))


def test_stored_results_of_a_study_keep_their_form(smoke):
    check_forms("study", open_stored(smoke))


CHANGES = {
    "lost variable": (MAP.assign(vx=MAP.v), MAP),
    "lost coordinate": (MAP, MAP.drop_vars("x")),
    "variable as coordinate": (MAP, MAP.set_coords("v")),
    "dtype": (MAP, MAP.assign(v=MAP.v.astype("float64"))),
    "units": (MAP, MAP.assign(v=MAP.v.assign_attrs(units="m/d"))),
    "order of dimensions": (MAP, MAP.transpose("x", "y")),
    "added dimension": (MAP, MAP.assign(days=("scene", [0, 5]))),
    "lost attribute": (MAP.assign_attrs(solver="joint"), MAP),
    "type of attribute": (MAP, MAP.assign_attrs(reach="4")),
    "type of result": (MAP, MAP.v),
    "lost column": (TABLE, TABLE[["name"]]),
    "type of column": (TABLE, TABLE.astype({"speed": int})),
    "lost key": ({"share": 1.0}, {}),
    "type of key": ({2020: MAP}, {"2020": MAP}),
    "map in a dictionary": ({2020: MAP}, {2020: MAP.expand_dims("time")}),
}


@pytest.mark.parametrize(("before", "after"), CHANGES.values(), ids=CHANGES)
def test_a_changed_form_is_noticed(before, after):
    recorded = {"result": describe(before)}
    assert not list_breaks(recorded, {"result": before})
    assert list_breaks(recorded, {"result": after})


def test_a_lost_result_is_noticed():
    assert list_breaks({"result": describe(MAP)}, {}) == ["result is gone"]


def test_results_may_gain_variables_attributes_columns_and_keys():
    before = {"map": MAP, "table": TABLE, "scores": {"share": 1.0}}
    after = {
        "map": MAP.assign(vx=MAP.v).assign_attrs(solver="joint"),
        "table": TABLE.assign(error=1.0),
        "scores": {"share": 0.9, "reversed": -1.0},
    }
    assert not list_breaks({name: describe(each) for name, each in before.items()}, after)
