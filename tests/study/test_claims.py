"""Claims of a study: their declarations."""

import pytest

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
    assert find_claim("means.joint-raft.rmse").key == "means.*.rmse"
    with pytest.raises(StudyError, match=r"no claim 'means.joint.raft.rmse' is declared"):
        find_claim("means.joint.raft.rmse")
    with pytest.raises(StudyError, match=r"no claim 'means.rmse' is declared"):
        find_claim("means.rmse")


def test_claims_of_rows_are_listed_by_column():
    assert row_claims("means")["rmse"].unit == "m/yr"
    assert "validation" not in row_claims("training")
    assert list(row_claims("training")) == ["labels", "truth", "truth_low", "truth_high"]
    assert row_claims("nothing") == {}
