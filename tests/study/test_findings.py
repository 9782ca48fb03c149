"""The main findings as text."""

import re

import pytest

from gdiv.base.errors import StudyError
from gdiv.study.published import fill_in_claims, published_findings


def test_the_difference_between_the_two_errors_is_significant():
    accuracy = published_findings().splitlines()[0]
    *_, (low, high) = re.findall(r"\(([\d.-]+) to ([\d.-]+)\)", accuracy)
    assert 0 < float(low) < float(high)


def test_sentences_whose_claims_a_run_lacks_are_omitted():
    text = """The error is {pairs.horn-schunck.error:.1f} px. The ice moves by
        {labels.motion:.1f} px, not 0.5 px. No claim."""
    claims = {"labels.motion": {"value": 3.04}}
    assert fill_in_claims(text, claims) == "The ice moves by 3.0 px, not 0.5 px. No claim."
    with pytest.raises(StudyError, match="no claim 'labels.moton'"):
        fill_in_claims("{labels.moton:.1f}", claims)
