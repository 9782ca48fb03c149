"""Declared claims of a study."""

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
    assert find_claim("mosaic.raft-mean.rmse").key == "mosaic.*.rmse"
    with pytest.raises(StudyError, match=r"no claim 'mosaic.raft.mean.rmse' is declared"):
        find_claim("mosaic.raft.mean.rmse")
    with pytest.raises(StudyError, match=r"no claim 'mosaic.rmse' is declared"):
        find_claim("mosaic.rmse")


def test_claims_of_rows_are_listed_by_column():
    claims = row_claims("mosaic")
    assert claims["rmse"].unit == "m/yr"
    assert "speed" not in claims
    assert row_claims("nothing") == {}
