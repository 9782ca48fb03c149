"""The benchmark runs for registered matchers and user-defined functions, and resumes."""

import importlib
import sys
from functools import partial

import numpy as np
import pytest

import gdiv
from gdiv.command import main
from gdiv.flow.matchers import zero
from gdiv.validation.benchmark import evaluation, running
from gdiv.validation.benchmark.cases import BenchmarkError
from gdiv.validation.benchmark.results import format_results

CASES = ["dev-drawn-tongue", "dev-drawn-bend"]


@pytest.mark.slow
def test_a_user_function_is_scored_alongside_dis(tmp_path, monkeypatch):
    (tmp_path / "still.py").write_text(
        "def match(reference, secondary):\n    return 0 * reference, 0 * reference\n"
    )
    monkeypatch.chdir(tmp_path)
    results = gdiv.run_benchmark(["still:match"], "dev", CASES, store=tmp_path / "store")
    rows = {row["matcher"]: row for row in results["rows"] if row["group"] == "ice"}
    assert set(rows) == {"dis", "still:match"}
    assert rows["dis"]["relative"]["ice"] == [1.0, 1.0, 1.0]
    assert rows["still:match"]["classes"]["fast"]["bias"][0] == pytest.approx(-1)
    assert rows["still:match"]["relative"]["ice"][1] > 1, "no motion is worse than DIS"


@pytest.mark.slow
def test_an_unwritable_store_raises_an_error_at_once(tmp_path):
    (tmp_path / "file").write_text("")
    with pytest.raises(BenchmarkError, match=r"scores cannot be stored: .*file.*pass a folder"):
        gdiv.run_benchmark(["zero"], "dev", CASES, store=tmp_path / "file" / "store")


@pytest.mark.slow
def test_a_benchmark_resumes_without_matching_again(tmp_path, monkeypatch, capsys):
    first = gdiv.run_benchmark(["zero"], "dev", CASES, store=tmp_path)
    monkeypatch.setattr(evaluation, "match_contestant", lambda *_: pytest.fail("matched again"))
    second = gdiv.run_benchmark(["zero"], "dev", CASES, store=tmp_path)
    assert first["rows"] == second["rows"]
    assert capsys.readouterr().out.count("scores reused") == 1


@pytest.mark.slow
def test_a_setting_that_only_affects_large_motion_is_noticed(monkeypatch):
    def match(reference, secondary):
        return np.clip(gdiv.match_images(reference, secondary, "dis")[:2], -limit, limit)

    # By name, so that only its results on the test pairs can reveal the setting.
    monkeypatch.setattr("fractions.match", match, raising=False)
    limit = 40
    first = running.contestant("fractions:match").identity
    assert running.contestant("fractions:match").identity == first
    limit = 6
    assert running.contestant("fractions:match").identity != first


@pytest.mark.slow
def test_a_setting_that_only_affects_large_images_is_noticed():
    def match(reference, secondary, scale=1):
        return 0 * reference + scale * (len(reference) > side), 0 * reference

    side = 200
    first = running.contestant(match).identity
    side = 1000
    assert running.contestant(match).identity != first
    assert running.contestant(partial(match, scale=2)).name.endswith(":match(scale=2)")


@pytest.mark.slow
def test_an_edit_of_a_module_that_the_matcher_imports_is_noticed(tmp_path, monkeypatch):
    (tmp_path / "wrapper.py").write_text(
        "def match(reference, secondary):\n"
        "    import its_settings\n"
        "    return 0 * reference, 0 * reference\n"
    )
    (tmp_path / "its_settings.py").write_text("LEVELS = 2")
    monkeypatch.chdir(tmp_path)
    first = running.contestant("wrapper:match").identity
    (tmp_path / "unrelated.py").write_text("")
    assert running.contestant("wrapper:match").identity == first
    (tmp_path / "its_settings.py").write_text("LEVELS = 5")
    assert running.contestant("wrapper:match").identity != first


@pytest.mark.slow
def test_a_reversed_sign_gives_a_warning():
    with pytest.warns(UserWarning, match=r"\(-2, -1\) .*\(2, 1\); check the sign"):
        running.contestant(lambda a, b: gdiv.match_images(b, a, "dis"))


@pytest.mark.slow
def test_new_weights_of_a_function_are_scored_again(tmp_path, monkeypatch):
    (tmp_path / "weighted.py").write_text(
        "from pathlib import Path\n"
        "def match(reference, secondary):\n"
        "    weight = float(Path('weights.txt').read_text())\n"
        "    reference *= 0\n"  # changes a copy
        "    return reference + weight, reference\n"
    )
    monkeypatch.chdir(tmp_path)
    errors = []
    for weight in ("0", "50", "0"):
        (tmp_path / "weights.txt").write_text(weight)
        results = gdiv.run_benchmark(["weighted:match"], "dev", CASES, store=tmp_path / "store")
        rows = {row["matcher"]: row for row in results["rows"] if row["group"] == "ice"}
        errors.append(rows["weighted:match"]["classes"]["ice"]["error"][0])
    assert errors[0] == errors[2] < 40 < errors[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("result", "message"),
    [
        ("reference", r"fails on a pair of 128 x 128 pixels: .* values of shape \(128, 128\)"),
        ("{}['flow']", r"KeyError: 'flow' \(faulty.py, line 2\)"),
        ("[reference * 0 - 3] * 4", "return standard errors in pixels, not their logarithm"),
        (
            "reference.reshape(128, 128), reference",
            "failed on case dev-",
        ),
    ],
)
def test_a_function_that_fails_is_named(result, message, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = f"def match(reference, secondary):\n    return {result}\n"
    (tmp_path / "faulty.py").write_text(text)
    monkeypatch.delitem(sys.modules, "faulty", raising=False)
    importlib.invalidate_caches()
    with pytest.raises(BenchmarkError, match=message):
        gdiv.run_benchmark(["faulty:match"], "dev", CASES, store=tmp_path / "store")


@pytest.mark.slow
def test_cases_are_given_by_name():
    with pytest.raises(TypeError, match=r"case\.name"):
        gdiv.run_benchmark("zero", cases=gdiv.list_cases("dev", CASES))


@pytest.mark.slow
def test_functions_and_matcher_objects_are_scored_directly(tmp_path):
    def static(reference, secondary):
        return 0 * reference, 0 * reference

    results = gdiv.run_benchmark([static, zero.MATCHER], "dev", CASES, store=tmp_path)
    rows = {row["matcher"]: row for row in results["rows"] if row["group"] == "ice"}
    assert rows[f"{__name__}:static"]["relative"] == rows["zero"]["relative"]


@pytest.mark.slow
def test_a_matcher_without_vectors_misses_all_ice(tmp_path):
    with pytest.warns(UserWarning, match="returns only NaN"):
        results = gdiv.run_benchmark(
            lambda a, b: (a * np.nan, b * np.nan), "dev", CASES, store=tmp_path
        )
    assert " 100 %" in format_results(results).splitlines()[-1]


@pytest.mark.slow
def test_matchers_of_the_same_name_are_rejected():
    with pytest.raises(BenchmarkError, match=r"2 matchers are named .*<lambda>"):
        gdiv.run_benchmark([lambda a, b: (0 * a, 0 * b), lambda a, b: (0 * a + 1, 0 * b)])


@pytest.mark.slow
def test_stated_errors_of_a_function_are_scored(tmp_path, monkeypatch):
    (tmp_path / "careful.py").write_text(
        "import numpy as np\n"
        "def match(reference, secondary):\n"
        "    zero = 0 * reference\n"
        "    return zero, zero, zero + 100, zero + 100\n"
    )
    monkeypatch.chdir(tmp_path)
    results = gdiv.run_benchmark(["careful:match"], "dev", CASES, store=tmp_path / "store")
    row = next(row for row in results["rows"] if row["matcher"] == "careful:match")
    assert row["classes"]["ice"]["coverage"][0] == 1
    assert row["ause"] is not None


@pytest.mark.slow
def test_a_matcher_scored_on_its_training_cases_is_marked(tmp_path, monkeypatch):
    assert running.contestant("raft").trained_on
    monkeypatch.setitem(running.TRAINED_ON, "zero", ("dev-drawn-tongue",))
    table = format_results(gdiv.run_benchmark(["zero"], "dev", CASES, store=tmp_path))
    assert "zero *" in table
    assert "dis *" not in table
    assert "* trained on the texture or the glacier of" in table.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--matcher", "horn"], "no matcher 'horn'"),
        (["--matcher", "no_module:match"], "in the folder of no_module.py, or install"),
        (["--matcher", "fractions:Fraction"], "Fraction is a class"),
        (["--matcher", "mine.py:match"], "without .py: mine:match"),
        (["--matcher", "math:pi"], "neither a function nor a matcher: "),
        (["--output", "nowhere/scores.json"], "must name a file in an existing folder"),
        (["--cases", "surge"], "no case 'surge'"),
        (["--scenes", "nowhere"], "the folder of real scenes, nowhere, does not exist"),
        (
            ["--split", "dev", "--cases", "real"],
            "real pairs belong to the test split; add --split test",
        ),
    ],
)
def test_invalid_arguments_are_rejected_before_work_starts(arguments, message, capsys):
    assert main(["bench", *arguments]) == 1
    assert message in capsys.readouterr().err


@pytest.mark.slow
def test_the_command_prints_a_table_and_skipped_cases(tmp_path, capsys):
    target = tmp_path / "scores.json"
    command = ["bench", "--matchers", "zero", "--split", "dev", "--store", str(tmp_path / "store")]
    assert main([*command, "--cases", "dev-drawn,dev-moved-bend", "--output", str(target)]) == 0
    printed = capsys.readouterr().out
    assert "skipped 2 cases: real scenes are needed" in printed
    assert "1 dis" in printed
    assert target.is_file()
