"""Claims of a study: their declarations, and their text."""

import pytest
from gdiv.old_names.retired_study import format_claims

from gdiv.base.errors import StudyError
from gdiv.study.claims import DECLARED, find_claim, row_claims


def test_keys_are_unique_and_claims_have_unit_and_meaning():
    keys = [claim.key for claim in DECLARED]
    assert len(set(keys)) == len(keys)
    assert all(claim.unit and claim.meaning for claim in DECLARED)


def test_claims_of_rows_name_their_row():
    for claim in DECLARED:
        assert ("*" in claim.key) == ("{row}" in claim.meaning), claim.key


def test_a_row_is_one_part_of_the_key():
    assert find_claim("mosaic.raft-mean.rmse").key == "mosaic.*.rmse"
    with pytest.raises(StudyError, match=r"no claim 'mosaic.raft.mean.rmse' is declared"):
        find_claim("mosaic.raft.mean.rmse")
    with pytest.raises(StudyError, match=r"no claim 'mosaic.rmse' is declared"):
        find_claim("mosaic.rmse")


def test_claims_of_rows_are_listed_by_column():
    claims = row_claims("mosaic")
    assert claims["rmse"].unit == "m/yr"
    assert "speed" not in claims
    assert list(row_claims("training")) == ["labels", "truth", "truth_low", "truth_high"]
    assert row_claims("nothing") == {}


def make_claim(value, meaning="a meaning"):
    return {"value": value, "unit": "m/yr", "meaning": meaning}


def test_formatted_claims_are_tabulated_and_fit_a_page():
    matchers = ("horn-schunck-median", "raft", "zero")
    checks = ("along", "covered", "rmse", "stakes", "valid")
    made = {
        f"mosaic.{name}.{check}": make_claim(1.2345678) for name in matchers for check in checks
    }
    made |= {
        "mosaic.speed": make_claim(30.4, "a meaning that is given at length, " * 6),
        "scenes.used": make_claim(8),
    }
    lines = format_claims(made).splitlines()
    assert all(len(line) < 100 for line in lines)
    assert any(line.split()[:3] == ["scenes.used", "8", "m/yr"] for line in lines)
    row = next(line for line in lines if line.strip().startswith("raft"))
    assert row.split() == ["raft", *["1.23"] * 5]
    assert lines[lines.index(row) - 3].split() == ["mosaic", *checks]
