"""Numbers of the paper."""

import pytest

from gdiv.study.published import STAKES


def test_the_table_gives_the_quoted_mean_differences():
    errors = STAKES.sub(STAKES.measured, axis=0).abs().mean()
    assert errors["horn-schunck"] == pytest.approx(1.71, abs=0.005)
    assert errors["raft"] == pytest.approx(7.69, abs=0.005)
