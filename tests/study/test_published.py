"""Published results: their provenance, their table, and the numbers of the paper."""

import math
import re

import pytest

from gdiv.base.errors import StudyError
from gdiv.base.installation import versions
from gdiv.study import published
from gdiv.study.claims import find_claim
from gdiv.study.published import STAKES, fill_in_claims, read_published


def test_versions_name_the_packages_that_results_depend_on():
    for name in ("opencv", "numpy", "numba", "torch"):
        assert re.search(rf"\b{name} \d+\.\d+", versions())


def test_published_claims_are_declared_and_have_value_unit_and_meaning():
    claims = read_published("rhone-scores")
    assert "answer.speed" in claims
    for key, claim in claims.items():
        assert set(claim) == {"value", "unit", "meaning"}
        assert claim["unit"] == find_claim(key).unit


def test_the_errors_at_gps_are_those_of_the_published_claims():
    errors = published.errors_at_gps().set_index("method")
    values = {key: claim["value"] for key, claim in read_published("rhone-scores").items()}
    mean, low, high = (values[f"means.stack.at_stakes{end}"] for end in ("", "_low", "_high"))
    assert errors.loc["the stack", "all 12 sites"] == f"{mean:.1f} ({low:.1f} to {high:.1f})"
    assert errors.loc["zero motion", "firn"] == f"{values['means.zero.firn']:.1f}"
    assert errors.loc["joint RAFT", "6 test sites"] == f"{values['means.joint-raft.test']:.1f}"


def test_the_speeds_of_the_paper_have_one_row_per_stake_and_method():
    *row, error = published.paper_stakes().values[-1]
    assert row == ["stake 4", 31.28, "RAFT of the paper", 25.05]
    assert math.isnan(error)


def test_sentences_whose_claims_a_run_lacks_are_omitted():
    text = """The error is {training.zero-motion.truth:.1f} px. The ice moves by
        {pairs.shift:.1f} px, not 0.5 px. No claim."""
    claims = {"pairs.shift": {"value": 3.04}}
    assert fill_in_claims(text, claims) == "The ice moves by 3.0 px, not 0.5 px. No claim."
    with pytest.raises(StudyError, match="no claim 'pairs.shiff'"):
        fill_in_claims("{pairs.shiff:.1f}", claims)


def test_a_percentage_has_a_space_before_its_sign():
    text = "{joint.unflagged:.0%} are reliable. The error is {pairs.after:.2f} px."
    assert fill_in_claims(text, {"joint.unflagged": {"value": 0.73}}) == "73 % are reliable."


def test_the_table_gives_the_quoted_mean_differences():
    errors = STAKES.sub(STAKES.measured, axis=0).abs().mean()
    assert errors["horn-schunck"] == pytest.approx(1.71, abs=0.005)
    assert errors["raft"] == pytest.approx(7.69, abs=0.005)
