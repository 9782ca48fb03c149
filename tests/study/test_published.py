"""Published results: their provenance, their findings, and the numbers of the paper."""

import math
import re

import pytest
from places import ROOT

from gdiv.base import installation
from gdiv.base.errors import StudyError
from gdiv.base.installation import code_hash, versions
from gdiv.study import published
from gdiv.study.published import STAKES, fill_in_claims, published_findings

PUBLISHED = sorted(path.stem for path in (ROOT / "results" / "published").glob("*.json"))


def test_the_code_hash_depends_on_modules_and_weights(tmp_path, monkeypatch):
    hashes = set()
    monkeypatch.setattr(installation, "PACKAGE", tmp_path)
    (tmp_path / "published").mkdir()
    changes = {"a.py": "1", "b.safetensors": "1", "calibration.json": "1"}
    for name, content in (
        *changes.items(),
        ("a.py", "2"),
        ("c.md", "1"),
        ("published/d.json", "1"),
    ):
        (tmp_path / name).write_text(content)
        code_hash.cache_clear()
        hashes.add(code_hash())
    code_hash.cache_clear()
    assert len(hashes) == 4, "documents and published results must not affect the hash"
    assert all(re.fullmatch("[0-9a-f]{16}", code) for code in hashes)


def test_versions_name_the_packages_that_results_depend_on():
    for name in ("opencv", "numpy", "numba", "torch"):
        assert re.search(rf"\b{name} \d+\.\d+", versions())


@pytest.mark.parametrize("name", PUBLISHED)
def test_published_results_can_be_loaded(name):
    assert published.load_published(name)


def test_published_claims_have_value_unit_and_meaning():
    for claim in published.load_published().values():
        assert set(claim) == {"value", "unit", "meaning"}


@pytest.mark.filterwarnings("ignore:.*no longer computed")
def test_the_difference_between_the_two_errors_is_significant():
    accuracy = published_findings().splitlines()[0]
    assert accuracy.startswith("1. **Accuracy.** The aver")
    *_, (low, high) = re.findall(r"\(([\d.-]+) to ([\d.-]+)\)", accuracy)
    assert 0 < float(low) < float(high)


def test_the_speeds_of_the_paper_have_one_row_per_stake_and_method():
    *row, error = published.paper_stakes().values[-1]
    assert row == ["stake 4", 31.28, "RAFT of the paper", 25.05]
    assert math.isnan(error)


def test_sentences_whose_claims_a_run_lacks_are_omitted():
    text = """The error is {pairs.horn-schunck.error:.1f} px. The ice moves by
        {labels.motion:.1f} px, not 0.5 px. No claim."""
    claims = {"labels.motion": {"value": 3.04}}
    assert fill_in_claims(text, claims) == "The ice moves by 3.0 px, not 0.5 px. No claim."
    with pytest.raises(StudyError, match="no claim 'labels.moton'"):
        fill_in_claims("{labels.moton:.1f}", claims)


def test_a_percentage_has_a_space_before_its_sign():
    text = "{labels.trusted:.0%} are reliable. The error is {labels.error:.2f} px."
    assert fill_in_claims(text, {"labels.trusted": {"value": 0.73}}) == "73 % are reliable."


def test_the_table_gives_the_quoted_mean_differences():
    errors = STAKES.sub(STAKES.measured, axis=0).abs().mean()
    assert errors["horn-schunck"] == pytest.approx(1.71, abs=0.005)
    assert errors["raft"] == pytest.approx(7.69, abs=0.005)
